//! Tells whether the old catalog has committed to a table since the import.
//!
//! Both catalogs count on from the imported document, so the higher number proves nothing.

use crate::Place;
use crate::metadata::{Metadata, document_number};
use crate::reader::{Fault, Reader};

/// Maximum number of earlier documents that are read. Each usually goes 100 commits back.
const STEPS_MAX: usize = 1000;

/// The relation of the old catalog's document to that of this catalog.
pub enum Lineage {
    /// This catalog has all commits of the old one.
    Contained,
    /// Only the old catalog has committed.
    Ahead,
    /// The old catalog has committed, and this one may have, too.
    Forked,
}

fn log(metadata: &Metadata) -> impl Iterator<Item = Place> {
    metadata.earlier().filter_map(|path| Place::parse(path).ok())
}

fn number(document: &Place) -> u64 {
    document_number(document.as_str())
}

/// Returns whether the old catalog has committed on top of the document `own` of this catalog.
pub fn is_ahead(old: &Metadata, own: &Place) -> bool {
    log(old).any(|earlier| earlier == *own)
}

/// Compares two different documents of one table.
///
/// # Errors
/// If the store does not deliver a file that could tell.
pub async fn trace(
    reader: &Reader<'_>,
    (document, old): (&Place, &Metadata),
    (mut own, mut new): (Place, Metadata),
) -> Result<Lineage, Fault> {
    if is_ahead(old, &own) {
        return Ok(Lineage::Ahead);
    }
    let is_later = old.version(document).is_after(&new.version(&own));
    let (mut lacked, position) = (old.last_list(), number(document));
    for _ in 0..STEPS_MAX {
        let line: Vec<_> = log(&new).chain([own.clone()]).collect();
        if line.contains(document) {
            return Ok(Lineage::Contained);
        }
        // A registration may have copied the document, with its log and the next number.
        let is_rival = |one: &Place| number(one) == position && log(old).all(|it| it != *one);
        if is_later || position > 0 && line.iter().any(is_rival) {
            return Ok(Lineage::Forked);
        }
        lacked.take_if(|list| {
            new.snapshots().iter().any(|one| one.manifest_list.as_deref() == Some(*list))
        });
        let is_between = |one: &Place| position < number(one) && number(one) < number(&own);
        let Some(earlier) = line.into_iter().filter(is_between).min_by_key(number) else { break };
        (new, own) = match reader.metadata(&earlier).await {
            Ok(metadata) => (metadata, earlier),
            Err(Fault::Missing) => break,
            Err(fault) => return Err(fault),
        };
    }
    // The documents from the time of the import are gone. A clean has then also deleted the
    // snapshots that expired here, but has kept those that this catalog never had.
    let Some(list) = lacked else { return Ok(Lineage::Contained) };
    match reader.content(list).await {
        Ok(_) => Ok(Lineage::Forked),
        Err(Fault::Missing) => Ok(Lineage::Contained),
        Err(fault) => Err(fault),
    }
}
