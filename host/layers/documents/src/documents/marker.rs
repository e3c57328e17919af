//! Markers: the documents that name the owner of a folder.
//!
//! The first marker of a folder is `.quorate.json`. Markers are never changed. A takeover adds
//! `.quorate-2.json`, the next one `.quorate-3.json`, and the last one names the owner. So a
//! takeover needs only what every store has: the creation of a document that does not exist yet. Of
//! two concurrent takeovers, one fails.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::Location;
use crate::types::{ClusterId, Generation};

/// Maximum number of markers in one folder.
pub(super) const MARKERS_MAX: u32 = 1000;

/// The content of a marker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Marker {
    /// The id of the cluster.
    pub cluster: u64,
    /// The generation of the cluster.
    pub generation: u64,
    /// The time of the recovery that began the generation: two restores can reach one number.
    /// Generation 1 has none. Releases before 0.3.0 neither write nor read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<u64>,
    /// A text that tells this marker from all others. By it, frontends find out whether a path
    /// leads them to the same folder.
    pub claim: String,
}

/// Describes an owner, for messages.
pub(super) fn describe(
    (cluster, generation): (ClusterId, Generation),
    recovery: Option<u64>,
) -> String {
    let recovery = recovery.map(|us| format!(" (recovery {us})")).unwrap_or_default();
    format!("cluster {cluster}, epoch {generation}{recovery}")
}

impl Marker {
    /// Returns the location of a marker. Numbers begin with 1.
    pub fn location(folder: &Location, number: u32) -> Location {
        match number {
            0 | 1 => folder.join(".quorate.json"),
            _ => folder.join(&format!(".quorate-{number}.json")),
        }
    }

    /// Returns whether a location has the name of a marker.
    pub fn is_at(location: &Location) -> bool {
        let name = location.path().rsplit('/').next().unwrap_or_default();
        name == ".quorate.json" || name.starts_with(".quorate-")
    }

    /// Returns whether a marker names this owner. One that cannot be read names nobody.
    pub fn names(
        content: &[u8],
        (cluster, generation): (ClusterId, Generation),
        recovery: Option<u64>,
    ) -> bool {
        let marker = serde_json::from_slice::<Self>(content);
        marker.is_ok_and(|marker| {
            (marker.cluster, marker.generation) == (cluster.0, generation.0)
                && (marker.recovery.is_none() || marker.recovery == recovery)
        })
    }

    /// Returns the owner that a marker names, for messages.
    pub fn owner(content: &[u8]) -> String {
        match serde_json::from_slice::<Self>(content) {
            Ok(Self { cluster, generation, recovery, .. }) => {
                describe((ClusterId(cluster), Generation(generation)), recovery)
            }
            Err(_) => "an unknown owner, because its marker is damaged".to_owned(),
        }
    }

    /// Returns the content of the marker.
    pub fn pack(&self) -> Bytes {
        serde_json::to_vec(self).expect("numbers and texts can be written as JSON").into()
    }
}
