//! Generated code for the gRPC services, one module per package, and its codec.

pub mod release_0_6;

use std::marker::PhantomData;

use prost::Message;
use tonic::codec::{BufferSettings, Codec};
use tonic_prost::{ProstDecoder, ProstEncoder};

/// The interface for clients.
#[allow(missing_docs, clippy::all, clippy::pedantic, reason = "generated")]
pub mod client {
    tonic::include_proto!("quorate.v1");
}

/// The packages for calls between frontends. Generated code finds the messages of another package
/// by such paths.
#[allow(missing_docs, clippy::all, clippy::pedantic, reason = "generated")]
mod packages {
    pub mod cluster {
        /// Joining, status and operations of frontends.
        pub mod v1 {
            tonic::include_proto!("quorate.cluster.v1");
        }
    }

    pub mod peer {
        /// Consensus between frontends: log, votes, snapshots, feeds and forwarded commands.
        pub mod v1 {
            tonic::include_proto!("quorate.peer.v1");
        }
    }
}

pub use packages::cluster::v1 as cluster;
pub use packages::peer::v1 as peer;

/// The descriptors of all services, for reflection.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// The first size of the two buffers of a call, in bytes. Most messages fit, and the allocator has
/// such blocks at hand for each thread. A decoded `bytes` field keeps its whole buffer in memory.
const BUFFER_BYTES: usize = 1 << 10;
/// The number of bytes at which a stream sends its ready messages. It is tonic's default.
const BATCH_BYTES: usize = 32 << 10;

/// The codec of tonic, with buffers that begin smaller than its 8 KiB. `build.rs` names it.
struct SmallBuffers<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for SmallBuffers<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T: Message + Send + 'static, U: Message + Default + Send + 'static> Codec
    for SmallBuffers<T, U>
{
    type Encode = T;
    type Decode = U;
    type Encoder = ProstEncoder<T>;
    type Decoder = ProstDecoder<U>;

    fn encoder(&mut self) -> Self::Encoder {
        ProstEncoder::new(BufferSettings::new(BUFFER_BYTES, BATCH_BYTES))
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstDecoder::new(BufferSettings::new(BUFFER_BYTES, BATCH_BYTES))
    }
}
