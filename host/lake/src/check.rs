//! Compares a catalog with the files of its warehouse.

#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};

use crate::metadata::{document_number, is_document};
use crate::owners::Owners;
use crate::paths::{Digests, PathSet};
use crate::readable::{Harm, Lacks, way_back};
use crate::reader::{Fault, Reader};
use crate::references::{Found, References};
use crate::survey::{Heads, Survey};
use crate::{Catalog, Listed, Place, Progress, State, Store, Table};

/// Maximum number of findings about one table.
const FINDINGS_MAX: usize = 20;
/// The reason why a young document is not called newer.
const YOUNG: &str = "it is newer than the table, but its commit may still be running. Repeat the \
                     check in ten minutes";
/// The doubt about a newer document that a merge has written. A large merge writes its documents
/// before a later table can fail it.
const MERGED: &str = "a MERGE BRANCH has written it, and may have failed afterwards. Register it \
                      only if you know that the merge has succeeded";

/// A difference between the catalog and the warehouse.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Finding {
    /// The kind of the difference.
    pub kind: Kind,
    /// The name of the table, or the folder of one that the catalog does not know.
    pub table: String,
    /// The URL of the file.
    pub file: String,
    /// The reason why a file cannot be used, or a doubt about it; else empty.
    pub reason: String,
}

/// The kind of a finding, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A live table needs a file that does not exist.
    Missing,
    /// A file of a live table cannot be read.
    Damaged,
    /// A document is newer than that of its live table.
    Newer,
    /// A file is outside of the warehouses, a folder cannot be listed, or a commit may be running.
    Unchecked,
    /// A document belongs to no known table.
    Unknown,
}

impl Finding {
    fn new(kind: Kind, table: &str, file: &str, reason: String) -> Self {
        Self { kind, table: table.to_owned(), file: file.to_owned(), reason }
    }

    fn of(table: &str, file: &str, fault: &Fault) -> Self {
        match fault {
            Fault::Missing => Self::new(Kind::Missing, table, file, String::new()),
            Fault::Outside => Self::new(Kind::Unchecked, table, file, fault.to_string()),
            _ => Self::new(Kind::Damaged, table, file, fault.to_string()),
        }
    }
}

/// Compares the tables in a warehouse with its files. A newer metadata document that was created at
/// `before_us` or later is [`Kind::Unchecked`], unless it is from before a take-over.
///
/// # Errors
/// If the tables or the files cannot be listed.
pub async fn check(
    store: &dyn Store,
    catalog: &mut impl Catalog,
    (warehouse, before_us): (&Place, i64),
    progress: &mut (dyn FnMut(Progress) + Send),
) -> anyhow::Result<Vec<Finding>> {
    let inventory = catalog.look().await?;
    let reader = Reader::new(store, &inventory.warehouses).await;
    let (mut heads, mut unread) = (Heads::default(), HashMap::<&Place, &Table>::new());
    for table in inventory.tables.iter().filter(|table| table.folder.is_in(warehouse)) {
        let metadata = reader.metadata(&table.document).await.ok();
        heads.add(&table.document, metadata.as_ref());
        unread.extend(metadata.is_none().then_some((&table.folder, table)));
    }
    let holds = catalog.holds().await?;
    heads.add_forks(&holds);
    let (mut existing, mut young, mut listed) = (PathSet::new(), Digests::default(), 0);
    let see = &mut |file: &Listed| {
        listed += 1;
        progress(Progress::Files(listed));
        existing.insert(file.place.as_str());
        if file.created_us >= before_us && is_document(file.place.name()) {
            young.insert(file.place.as_str());
        }
        Ok(())
    };
    let whole = [(warehouse.clone(), true)];
    let mut survey = Survey::take(&reader, (warehouse, before_us), &whole, &heads, see).await?;
    survey.lost.forget_registered(&reader, &holds).await;

    let is_checked = |table: &&Table| table.state == State::Live && table.folder.is_in(warehouse);
    let checked: Vec<_> = inventory.tables.iter().filter(is_checked).collect();
    let is_listed = |file: Place| {
        file.is_in(warehouse)
            && !file.ancestors().any(|folder| survey.unlisted.contains_key(folder))
    };
    let lacks = |path: &str| !existing.contains(path) && Place::parse(path).is_ok_and(is_listed);
    let (mut references, mut harms) = (References::new(false), HashMap::new());
    for (done, table) in (1..).zip(&checked) {
        harms.insert(&table.document, faults(&reader, &mut references, table, &lacks).await);
        progress(Progress::Tables(done));
    }
    // A commit may have changed a table meanwhile, and an engine may have deleted what it expired.
    let (now, mut findings) = (catalog.look().await?, Vec::new());
    let suspects: HashSet<_> = harms.values().flatten().map(|harm| harm.file.clone()).collect();
    for table in now.tables.iter().filter(|table| table.folder.is_in(warehouse)) {
        if !heads.names(&table.document) {
            heads.add(&table.document, reader.metadata(&table.document).await.ok().as_ref());
        }
        match harms.remove(&table.document) {
            _ if table.state != State::Live => {}
            Some(harms) => findings.extend(harms),
            None if suspects.is_empty() => {}
            None => {
                let lacked = |path: &str| suspects.contains(path) && lacks(path);
                let again = faults(&reader, &mut References::new(false), table, &lacked).await;
                findings.extend(again.into_iter().filter(|harm| suspects.contains(&harm.file)));
            }
        }
    }
    for (file, table) in survey.lost.tips.iter().filter(|(file, _)| !heads.names(file)) {
        findings.push(Finding::new(Kind::Newer, table, file.as_str(), String::new()));
    }
    // The catalog knows these, such as a document that a registration has displaced.
    let held: HashSet<_> = holds.owners.values().flat_map(|owner| &owner.documents).collect();
    for stray in survey.strays(&now.tables, &heads, &Owners::new(&now)) {
        let numbers = stray.documents.iter().map(|(_, version)| version.number);
        let (latest, highest) = (numbers.clone().next_back(), numbers.max());
        // Without the document of a table, only their numbers tell of the others in its folder.
        // A clean keeps the others of a purged table as an unknown table, so they are listed.
        let broken = unread.get(stray.folder).copied().filter(|it| it.state != State::Purged);
        let is_behind = |table: &&Table| Some(document_number(table.document.as_str())) < highest;
        let (kind, table) = match stray.table.or(broken.filter(is_behind)) {
            Some(table) if table.state == State::Live => (Kind::Newer, &*table.name),
            None if broken.is_none() && !survey.is_foreign(stray.folder) => {
                (Kind::Unknown, stray.folder.as_str())
            }
            _ => continue,
        };
        // Two clusters may have continued a table, each in a line of its own.
        let is_last =
            |number| latest == Some(number) || kind == Kind::Newer && highest == Some(number);
        for (file, _) in stray.documents.iter().filter(|(_, one)| is_last(one.number)) {
            let may_be_running = kind == Kind::Newer && young.contains(file.as_str());
            let (kind, reason) = if may_be_running { (Kind::Unchecked, YOUNG) } else { (kind, "") };
            if !survey.lost.tips.contains_key(*file) && !held.contains(file) {
                findings.push(Finding::new(kind, table, file.as_str(), reason.to_owned()));
            }
        }
    }
    doubt_merges(&reader, &mut findings).await;
    findings.extend(unchecked_folders(&survey, &unread));
    findings.sort();
    findings.dedup();
    Ok(findings)
}

/// Adds the doubt to the newer documents that a merge has written.
async fn doubt_merges(reader: &Reader<'_>, findings: &mut [Finding]) {
    for finding in findings.iter_mut().filter(|finding| finding.kind == Kind::Newer) {
        let Ok(file) = Place::parse(&finding.file) else { continue };
        if reader.metadata(&file).await.is_ok_and(|metadata| metadata.is_from_merge()) {
            MERGED.clone_into(&mut finding.reason);
        }
    }
}

/// Returns the folders that cannot be listed, or that have an unknown document which cannot be
/// read. `unread` has the tables whose own documents cannot be read, by their folders.
fn unchecked_folders(survey: &Survey, unread: &HashMap<&Place, &Table>) -> Vec<Finding> {
    let unlisted = survey.unlisted.iter().map(|(folder, why)| (folder, folder, why.clone()));
    let strays = survey.unread.iter().filter(|(folder, _)| !unread.contains_key(folder));
    let strays = strays.map(|(folder, (file, fault))| (folder, file, fault.to_string()));
    let own = unlisted.chain(strays).filter(|one| !survey.is_foreign(one.0));
    own.map(|(folder, file, why)| {
        Finding::new(Kind::Unchecked, folder.as_str(), file.as_str(), why)
    })
    .collect()
}

/// Returns the files of one table that are missing or cannot be read.
async fn faults(
    reader: &Reader<'_>,
    references: &mut References,
    table: &Table,
    lacks: Lacks<'_>,
) -> Vec<Finding> {
    let Table { name, document, .. } = table;
    let metadata = match reader.metadata(document).await {
        Ok(metadata) => metadata,
        Err(fault) => return vec![Finding::of(name, document.as_str(), &fault)],
    };
    let (mut found, mut more) = (Vec::new(), 0);
    let report = &mut |file: Found<'_>| {
        let finding = match file {
            Found::File(path) if lacks(path) => Finding::of(name, path, &Fault::Missing),
            Found::Unread(path, Fault::Missing) if lacks(path) => return,
            Found::Unread(path, fault) => Finding::of(name, path, &fault),
            Found::File(_) | Found::Extra(_) => return,
        };
        if found.len() < FINDINGS_MAX {
            found.push(finding);
        } else {
            more += 1;
        }
    };
    references.follow(reader, (document, &metadata), report).await;
    if let Some(last) = found.last().filter(|_| more > 0) {
        found.push(Finding::new(last.kind, name, &format!("and {more} more"), String::new()));
    }

    // If the store fails now, the findings stand without a cure.
    if !found.is_empty()
        && let Ok(Some(way_back)) = way_back(reader, &metadata, lacks).await
    {
        let Harm { file, fault } = &way_back.harm;
        let reason = format!("{fault}. {}", way_back.cure());
        found.retain(|finding| finding.file != *file);
        found.push(Finding { reason, ..Finding::of(name, file, fault) });
    }
    found
}
