//! Warns that credentials (*keys*) which were vended on a branch outlast its merge.
//!
//! A merge copies no data files: the main catalog's tables then name files in the branch's
//! locations. Credentials and signatures for these locations cannot be withdrawn, so their holders
//! can overwrite merged files until they expire. `prepare::merge` gets the warning from [`open`].
//!
//! | tag | key | value |
//! |---|---|---|
//! | 157 | id of a branch | the time of the last `REVOKE` on it |

use quorate_guest::{Context, ReadStore, Table, WriteStore};

use super::plan::MergePlan;
use crate::shared::calendar::timestamp_text;
use crate::shared::grants::{ObjectType, Securable};
use crate::shared::keys::{GRANTS, tag};
use crate::state::branches::{self, Branch};
use crate::state::delegation::gives_keys;
use crate::state::model::Warehouse;

/// The times at which users last lost the right on branches, in microseconds since 1970.
pub const REVOKED: Table<u64, u64> = Table::new(tag::REVOKED_BRANCHES);

/// The minutes for which the keys of a branch are valid: on S3, and in other stores.
const S3_MINUTES: u64 = 15;
const OTHER_MINUTES: u64 = 60;

/// Records the time of a `REVOKE`, if its object is a branch.
pub fn revoked(context: &Context, store: &mut dyn WriteStore, on: Securable) {
    if on.object_type == ObjectType::Catalog && branches::by_id(store, on.catalog).is_some() {
        REVOKED.put(store, &on.catalog, &context.time_us);
    }
}

/// A note on keys that can still write.
pub struct OpenKeys {
    pub text: String,
    /// True if only the caller and administrators can hold them.
    pub are_own: bool,
}

/// Returns the warning for a merge, unless all credentials of the branch have expired. The log has
/// no record of who loaded a table, so each user who may write counts as a holder.
pub fn open(
    (context, store): (&Context, &dyn ReadStore),
    (warehouse, branch): (&Warehouse, &Branch),
    plan: &MergePlan,
) -> Option<OpenKeys> {
    let has_files = plan.steps.iter().filter_map(|step| step.item()).any(|it| it.snapshots > 0);
    if !has_files || !gives_keys(warehouse) {
        return None;
    }

    let minutes = if warehouse.location.starts_with("s3:") { S3_MINUTES } else { OTHER_MINUTES };
    let start = "Credentials and signatures that were given out on the branch can still write the \
                 merged files";

    // Users who still have a grant can get new credentials until the merge.
    if GRANTS.scan_prefix(store, &branch.securable()).any(|((_, id), _)| id != context.caller.id) {
        let text = format!(
            "{start} for {minutes} minutes after the merge, and others have USAGE on the branch. \
             If you do not trust them, revoke it that long before you review and merge"
        );
        return Some(OpenKeys { text, are_own: false });
    }

    // A user whose grant was revoked keeps the last credentials until these expire.
    let valid_us = minutes * 60_000_000;
    let revoked_us = REVOKED.get(store, &branch.id);
    // `used_us` is the time of the last command for the branch.
    let end_us = revoked_us.unwrap_or(0).max(branch.used_us) + valid_us;
    if context.time_us >= end_us {
        return None;
    }

    let end = timestamp_text(end_us);
    let text =
        format!("{start} until about {end} UTC. If you do not trust its writers, merge after that");
    let are_own = revoked_us.is_none_or(|at_us| at_us + valid_us <= context.time_us);
    Some(OpenKeys { text, are_own })
}
