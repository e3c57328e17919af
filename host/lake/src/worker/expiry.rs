//! Runs an expiry, unless it could remove the last snapshot of a table that can be read.
//!
//! The catalog chooses the snapshots by the metadata file. Only a worker can list and read all
//! files that the current snapshot needs.

use futures_util::StreamExt;

use super::{Ending, Outcome, Task, Worker};
use crate::parts::index::{Index, NeedsAll, Row};
use crate::paths::{Digests, PathSet};
use crate::readable::{Harm, WayBack, way_back};
use crate::reader::{Fault, Reader};
use crate::statements::Reading;
use crate::{Entry, Place};

pub(super) async fn run(worker: &Worker, task: &Task, root: Place) -> anyhow::Result<Outcome> {
    let found = match inspect(worker, task, root).await {
        // An old catalog does not describe the table of a task.
        Err(error) if error.is::<NeedsAll>() => None,
        found => found?,
    };
    if let Some(way_back) = found {
        let Harm { file, fault } = &way_back.harm;
        let message = format!("the current snapshot needs {file}: {fault}. {}", way_back.cure());
        return Ok(Outcome::of(Ending::Failed, message));
    }

    let run = format!("RUN TASK {} LEASE {}", task.id, task.lease);
    worker.parts.cluster.run(&run, Reading::Latest).await?;
    Ok(Outcome::of(Ending::Done, ""))
}

/// Returns the way back if the table of a task is broken. `root` is its warehouse.
async fn inspect(worker: &Worker, task: &Task, root: Place) -> anyhow::Result<Option<WayBack>> {
    let (cluster, store) = (&*worker.parts.cluster, &*worker.parts.store);
    let index = Index { client: cluster, numbers: (task.id, task.lease) };
    let ids = index.plan().await?.table.into_iter().collect();
    let owners = index.owners(ids).await?;
    let is_table = |row: &Row| row.part == "TABLE" && row.state == "LIVE";
    let Some(table) = owners.into_values().flatten().find(is_table) else { return Ok(None) };
    let (location, document) = (Place::parse(&table.location)?, Place::parse(&table.detail)?);

    let limit = worker.settings.memory_bytes.map(|bytes| bytes / 2);
    let roots = [root];
    let reader = Reader::within(store, &roots, limit).await;
    let metadata = match reader.metadata(&document).await {
        Ok(metadata) => metadata,
        Err(Fault::Failed(reason)) => anyhow::bail!("cannot read {document}: {reason}"),
        // The catalog reads this file too, and refuses the expiry if it cannot.
        Err(_) => return Ok(None),
    };

    // The listing begins after the commit, so it has each file of that commit which still exists.
    let (mut existing, mut unlisted) = (PathSet::new(), Digests::default());
    let mut entries = store.list(&location);
    while let Some(entry) = entries.next().await {
        match entry? {
            Entry::File(file) => existing.insert(file.place.as_str()),
            Entry::Unlisted(folder, _) => unlisted.insert(folder.as_str()),
        }
    }

    let is_listed = |file: Place| {
        file.is_in(&location) && !file.ancestors().any(|folder| unlisted.contains(folder))
    };
    let lacks = |path: &str| !existing.contains(path) && Place::parse(path).is_ok_and(is_listed);
    way_back(&reader, &metadata, &lacks).await
}
