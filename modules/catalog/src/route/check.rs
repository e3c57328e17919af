//! Finds contradictions in the stored state: names without records, records without names,
//! unassigned ids, impossible privileges, and bytes that cannot be decoded.
//!
//! The check reads all rows in the order of their keys, page by page, and passes each to its owner.

use catalog_iceberg as iceberg;
use quorate_guest::store::PAGE_ROWS_MAX;
use quorate_guest::{CheckPage, Codec, Failure, ReadStore, codec, errors};

use crate::shared::check::Audit;
use crate::shared::keys::tag;
use crate::starrocks;

/// The progress of a check after a page.
#[derive(Default)]
struct Progress {
    /// The lowest key that was not checked yet.
    next: Vec<u8>,
    internal: starrocks::Progress,
}
codec!(struct Progress { next, internal });

/// Returns one page of findings.
///
/// # Errors
/// Fails if the cursor is invalid.
pub fn check(store: &dyn ReadStore, cursor: Option<&[u8]>) -> Result<CheckPage, Failure> {
    let progress = cursor.map_or(Ok(Progress::default()), Progress::unpack);
    let Progress { next, internal } =
        progress.map_err(|error| Failure::of(errors::OTHER, format!("cursor: {error}")))?;
    let audit = Audit::new(store);
    let (mut internal, lake) =
        (starrocks::Check::new(&audit, internal), iceberg::Check::new(&audit));
    let page = store.scan(&next, &[u8::MAX], false, PAGE_ROWS_MAX);
    let mut next = page.next;
    // `None` stands for the end of the state.
    let end = next.is_none().then_some(None);
    for row in page.pairs.into_iter().map(Some).chain(end) {
        if let Some(earlier) = internal.reach(row.as_ref().map(|(key, _)| key.as_slice())) {
            next = Some(earlier);
            break;
        }
        let Some((key, value)) = row else { break };
        if audit.is_spent() {
            next = Some(key);
            break;
        }
        let verdict = match key.first().copied() {
            None => Err("an empty key".to_owned()),
            Some(tag @ (tag::NEXT_ID | tag::CHANGES | tag::GRANTS | tag::GRANTS_OF)) => {
                audit.row(tag, &key, &value)
            }
            Some(tag @ (tag::SPARED_QUEUES | tag::SPARED)) => audit.row(tag, &key, &value),
            Some(tag @ (tag::DATABASES..=tag::REMOVALS | tag::SCHEDULES | tag::SYNCHRONOUS)) => {
                internal.row(tag, &key, &value)
            }
            Some(tag @ tag::BIN..=tag::BIN_JOB) => internal.bin_row(tag, &key, &value),
            Some(tag @ (tag::MEMBERS | tag::GROUPS)) => internal.colocation_row(tag, &key, &value),
            Some(tag) => lake.row(tag, &key, &value),
        };
        audit.report(key, verdict);
    }
    let internal = internal.progress();
    let next = next.map(|next| Progress { next, internal }.pack());
    Ok(CheckPage { findings: audit.findings(), next })
}
