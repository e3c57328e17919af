//! Keys and signatures of a branch outlast its merge, and can then write files of the lake.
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

/// Takes in a `REVOKE` on any object.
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

/// Returns the note for a merge, unless the keys of the writers have ended. A load is not
/// logged, so each user who may write can have keys.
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
    if GRANTS.scan_prefix(store, &branch.securable()).any(|((_, id), _)| id != context.caller.id) {
        let text = format!(
            "{start} for {minutes} minutes after the merge, and others have USAGE on the branch. \
             If you do not trust them, revoke it that long before you review and merge"
        );
        return Some(OpenKeys { text, are_own: false });
    }
    let valid_us = minutes * 60_000_000;
    let revoked_us = REVOKED.get(store, &branch.id);
    let end_us = revoked_us.unwrap_or(0).max(branch.used_us) + valid_us;
    (context.time_us < end_us).then(|| {
        let end = timestamp_text(end_us);
        let text = format!(
            "{start} until about {end} UTC. If you do not trust its writers, merge after that"
        );
        OpenKeys {
            text,
            are_own: revoked_us.is_none_or(|at_us| at_us + valid_us <= context.time_us),
        }
    })
}
