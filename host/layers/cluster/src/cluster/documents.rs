//! Checks that all frontends see the folders with documents under the same path. A frontend that
//! claims a folder asks the others, and one that joins looks for the folders of the cluster.
//!
//! Two frontends see the same folder if they read the same marker in it.

use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, join_all};
use sha2::{Digest, Sha256};
use tokio::time::{Instant, timeout, timeout_at};

use crate::cluster::Cluster;
use crate::documents::{DocumentStore, Location, Peers};
use crate::proto::cluster::{Marker, ReadMarkerRequest};
use crate::types::{Frontend, NodeId};

/// Time limit for the answer of one frontend, whose disk may be slow.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for reading one marker before this frontend joins.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Describes a marker, from its location and content, for a frontend that joins.
pub(super) fn marker((location, content): (Location, Bytes)) -> Marker {
    let sha256: [u8; 32] = Sha256::digest(&content).into();
    Marker { location: location.to_string(), sha256: Bytes::copy_from_slice(&sha256) }
}

/// Checks that this frontend, which is about to join, sees all folders with these markers.
///
/// # Errors
/// The first folder that it does not see, and what to do.
pub(super) async fn check_folders(
    documents: Option<&dyn DocumentStore>,
    markers: &[Marker],
) -> Result<(), String> {
    for marker in markers {
        if !reads(documents, marker).await {
            return Err(format!(
                "this frontend does not see the directory with {}, in which the cluster keeps \
                 external files, or it has another directory there. Mount the same directory here \
                 under the same path, or drop the catalog that uses it",
                marker.location
            ));
        }
    }
    Ok(())
}

/// Returns whether this frontend reads the same marker as the cluster.
async fn reads(documents: Option<&dyn DocumentStore>, wanted: &Marker) -> bool {
    let (Some(documents), Ok(location)) = (documents, Location::parse(&wanted.location)) else {
        return false;
    };
    let found = timeout(READ_TIMEOUT, documents.get(&location)).await;
    let Ok(Ok(Some(content))) = found else { return false };
    marker((location, content)).sha256 == wanted.sha256
}

impl Cluster {
    /// Checks that a frontend reads the same marker.
    async fn reads_marker(
        &self,
        (node, frontend): &(NodeId, Frontend),
        (folder, number, content): (&str, u32, &Bytes),
        deadline: Instant,
    ) -> Result<(), String> {
        let identity = self.identity();
        let request = ReadMarkerRequest {
            cluster: identity.cluster.0,
            generation: identity.generation.0,
            target: node.0,
            folder: folder.to_owned(),
            number,
        };
        let mut client = self.client(*node, &frontend.address())?;
        match timeout_at(deadline, client.read_marker(request)).await {
            Ok(Ok(answer)) => match answer.into_inner().content {
                Some(found) if found == *content => Ok(()),
                Some(_) => Err("it has another directory there".to_owned()),
                None => Err("it has no such directory".to_owned()),
            },
            Ok(Err(status)) => Err(status.message().to_owned()),
            Err(_elapsed) => Err("it does not answer".to_owned()),
        }
    }
}

impl Peers for Cluster {
    fn strangers(
        &self,
        folder: &str,
        number: u32,
        content: Bytes,
        deadline: Instant,
    ) -> BoxFuture<'_, Vec<String>> {
        let folder = folder.to_owned();
        let deadline = deadline.min(Instant::now() + ANSWER_TIMEOUT);
        let ask = async move {
            let mut others = self.machine().view().frontends();
            others.retain(|(node, _)| *node != self.identity().node);
            let marker = (folder.as_str(), number, &content);
            let ask = |other| self.reads_marker(other, marker, deadline).boxed();
            let answers = join_all(others.iter().map(ask).collect::<Vec<_>>()).await;
            let strangers = others.iter().zip(answers).filter_map(|((_, frontend), answer)| {
                Some(format!("{} ({})", frontend.address(), answer.err()?))
            });
            strangers.collect()
        };
        ask.boxed()
    }
}
