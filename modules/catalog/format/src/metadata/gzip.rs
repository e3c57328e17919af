//! Compresses and decompresses metadata documents.

use std::borrow::Cow;
use std::io::{Read, Write};

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;

use super::error::{Error, Result};

/// The first bytes of a file that gzip has compressed (RFC 1952).
const MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Returns a document as JSON. It is decompressed if it is compressed, whatever its name is:
/// `v1.gz.metadata.json` and `v1.metadata.json.gz` are both in use.
///
/// # Errors
/// Fails if the compressed data is damaged, or longer than `bytes_max` when decompressed.
pub fn plain(document: &[u8], bytes_max: usize) -> Result<Cow<'_, [u8]>> {
    if !document.starts_with(&MAGIC) {
        return Ok(Cow::Borrowed(document));
    }
    // The last four bytes tell the length. A buffer that grew by doubling could exceed the memory.
    let told = document.last_chunk().map_or(0, |length| u32::from_le_bytes(*length));
    let mut json = Vec::with_capacity(bytes_max.min(told as usize) + 1);
    let limit = u64::try_from(bytes_max).unwrap_or(u64::MAX).saturating_add(1);
    let outcome = MultiGzDecoder::new(document).take(limit).read_to_end(&mut json);
    outcome.map_err(|error| Error::Invalid(format!("Cannot decompress metadata: {error}")))?;
    if json.len() > bytes_max {
        return Err(Error::TooLarge(format!(
            "Cannot read metadata that is longer than {bytes_max} bytes when decompressed; expire \
             old snapshots first"
        )));
    }
    Ok(Cow::Owned(json))
}

/// Returns a document as gzip compresses it.
pub fn compressed(json: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    let written = encoder.write_all(json);
    written.and_then(|()| encoder.finish()).expect("bytes can be written to memory")
}
