//! Finds the changes of *guards* that can cost a protected table files, snapshots or checks.
//!
//! A guard is a property such as `gc.enabled`. A merge does not carry guards, so `rule.merge-only`
//! must let users change them directly in the main catalog. But the rule lets an ordinary writer
//! make only harmless changes: for example, the writer may turn `gc.enabled` off, but not on. The
//! removal of a property counts as a change to the value that the table then inherits.
//!
//! `Settings` has the properties of an object together with those that it inherits; `own` gives
//! only the object's. `is_on` means that maintenance is on.

use quorate_guest::ReadStore;

use crate::format::metadata::properties::{
    CHECK_APPENDS, GC, MERGE_APPENDS, PATHS, may_delete_files,
};
use crate::state::maintenance::settings::{SWITCH, Settings};
use crate::state::owners::databases::LOCATION;
use crate::state::rules::PREFIX;

/// Returns a harmful one among the `changed` properties of a table, view or database.
pub fn property<'n>(
    store: &dyn ReadStore,
    [before, after]: [&Settings<'_>; 2],
    changed: &[&'n str],
) -> Option<&'n str> {
    let becomes = |name: &str, value: bool, default: bool| {
        let [old, new] = [before, after].map(|side| side.is_true(name).unwrap_or(default));
        old != value && new == value
    };
    // The names are `gc.enabled`, the switches for the check and the rebase of appends, and
    // `maintenance`.
    let is_harmful = |name: &str| match name {
        GC => !may_delete_files(before.own()) && may_delete_files(after.own()),
        CHECK_APPENDS => becomes(name, false, true),
        MERGE_APPENDS => becomes(name, true, false),

        // `is_on` would not see this value yet, because the commit records the switch later.
        SWITCH => {
            !before.is_on(store)
                && after.own().get(SWITCH).is_some_and(|value| value.eq_ignore_ascii_case("on"))
        }

        // These decide where later files go, and who can read them.
        _ => name == LOCATION || PATHS.contains(&name) || name.starts_with("encryption."),
    };
    if let Some(name) = changed.iter().copied().find(|name| is_harmful(name)) {
        return Some(name);
    }

    // Any other name may have an effect on maintenance, even a misspelt one. The policy says how
    // many snapshots an expiry keeps, and for how long.
    let [old, new] = [before, after].map(Settings::policy);
    let keeps_less = new.age_ms < old.age_ms
        || new.keep < old.keep
        || new.ref_age_ms < old.ref_age_ms
        || new.pause_ms < old.pause_ms
        || !before.is_on(store) && after.is_on(store);
    if !keeps_less {
        return None;
    }
    // Blame a property that is no commit rule (`rule.*`).
    changed.iter().copied().find(|name| !name.starts_with(PREFIX))
}
