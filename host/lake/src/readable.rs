//! Finds the way back for a table whose current snapshot cannot be read.
//!
//! An engine that takes its commit for failed deletes the commit's files, and a cleanup deletes
//! those of a writer that is too slow. Later appends inherit the loss. A *harm* is such a file.

use std::collections::BTreeMap;

use anyhow::{bail, ensure};
use futures_util::future::join_all;

use crate::manifests::{self, Manifest};
use crate::metadata::{Metadata, Snapshot};
use crate::paths::Digests;
use crate::reader::{Fault, PARALLEL, Reader};

/// Returns true for the path of a data file that surely does not exist.
pub type Lacks<'a> = &'a (dyn Fn(&str) -> bool + Sync);

/// A file that a snapshot needs, and that is missing or damaged.
#[derive(Clone)]
pub struct Harm {
    pub file: String,
    pub fault: Fault,
}

/// The harm of the current snapshot, and the last snapshot that has none.
pub struct WayBack {
    pub harm: Harm,
    snapshot: i64,
}

impl WayBack {
    /// Returns the sentences that tell a user how to repair the table.
    pub fn cure(&self) -> String {
        let id = self.snapshot;
        format!(
            "The last snapshot that can be read is {id}. Restore the file, or undo the later \
             commits with ALTER TABLE .. EXECUTE rollback_to_snapshot({id})"
        )
    }
}

/// Returns `None` if the current snapshot can be read, or if no other one can. Fails if the store
/// does.
pub async fn way_back(
    reader: &Reader<'_>,
    metadata: &Metadata,
    lacks: Lacks<'_>,
) -> anyhow::Result<Option<WayBack>> {
    let snapshots = metadata.latest_first();
    let [(_, current), earlier @ ..] = &snapshots[..] else { return Ok(None) };
    let mut known = KnownManifests::default();
    let Some(harm) = known.harm_of(reader, current, lacks).await? else { return Ok(None) };

    for (id, snapshot) in earlier {
        if known.harm_of(reader, snapshot, lacks).await?.is_none() {
            return Ok(Some(WayBack { harm, snapshot: *id }));
        }
    }
    Ok(None)
}

/// The manifests that were read. Snapshots share most of them.
#[derive(Default)]
struct KnownManifests {
    whole: Digests,
    /// At most one for each snapshot, by path.
    harmed: BTreeMap<String, Harm>,
}

impl KnownManifests {
    /// Returns a harm of a snapshot, if it has any.
    async fn harm_of(
        &mut self,
        reader: &Reader<'_>,
        snapshot: &Snapshot,
        lacks: Lacks<'_>,
    ) -> anyhow::Result<Option<Harm>> {
        let mut manifests = match &snapshot.manifest_list {
            Some(list) => match read_list(reader, list).await {
                Ok(manifests) => manifests,
                Err(fault) => return as_harm(list, fault),
            },
            None => snapshot.manifests.iter().flatten().map(|path| Manifest::at(path)).collect(),
        };
        if let Some(harm) = manifests.iter().find_map(|one| self.harmed.get(&one.path)) {
            return Ok(Some(harm.clone()));
        }

        manifests.retain(|one| !self.whole.contains(&one.path));
        for some in manifests.chunks(PARALLEL) {
            let reads: Vec<_> = some.iter().map(|one| read_manifest(reader, one, lacks)).collect();
            let harms = join_all(reads).await;
            for (manifest, harm) in some.iter().zip(harms) {
                if let Some(harm) = harm? {
                    self.harmed.insert(manifest.path.clone(), harm.clone());
                    return Ok(Some(harm));
                }
                self.whole.insert_within(&manifest.path, reader.room.share / 2);
            }
        }
        Ok(None)
    }
}

async fn read_list(reader: &Reader<'_>, list: &str) -> Result<Vec<Manifest>, Fault> {
    let content = reader.content(list).await?;
    let (share, mut found, mut bytes) = (reader.room.share, Vec::new(), 0);
    let visit = |manifest: Manifest| {
        bytes += size_of::<Manifest>() + manifest.path.capacity();
        ensure!(bytes <= share, reader.room.lacks(share));
        found.push(manifest);
        Ok(())
    };
    manifests::visit_list(&content, share, visit).map_err(Fault::damaged)?;
    Ok(found)
}

/// Returns the harm of a manifest: the manifest itself, or the first data file that is missing.
async fn read_manifest(
    reader: &Reader<'_>,
    manifest: &Manifest,
    lacks: Lacks<'_>,
) -> anyhow::Result<Option<Harm>> {
    let content = match reader.content(&manifest.path).await {
        Ok(content) => content,
        Err(fault) => return as_harm(&manifest.path, fault),
    };

    let mut harm = None;
    let visit = |file: String| {
        if harm.is_none() && lacks(&file) {
            harm = Some(Harm { file, fault: Fault::Missing });
        }
    };
    match manifest.visit(&content, reader.room.share, visit) {
        Ok(()) => Ok(harm),
        Err(error) => as_harm(&manifest.path, Fault::damaged(error)),
    }
}

/// Judges a read that has failed. Engines may well read a file outside of the warehouses.
fn as_harm(file: &str, fault: Fault) -> anyhow::Result<Option<Harm>> {
    match fault {
        Fault::Outside => Ok(None),
        Fault::Failed(reason) => bail!("cannot read {file}: {reason}"),
        Fault::Missing | Fault::Damaged(_) => Ok(Some(Harm { file: file.to_owned(), fault })),
    }
}
