//! Finds the ways in which a version lets more users in than the last one. The findings decide
//! whether an activation needs the token, so they belong to level 10.

use quorate_wire::Api;
use quorate_wire::access::Access;
use quorate_wire::api::StoredTable;
use quorate_wire::layout::Fingerprint;

use super::record::Record;
use super::{RowChange, Weight};
use crate::state_machine::registry::Installed;

/// Compares a version with the last one that was active. `record` has the stored tables.
pub(super) fn widenings(last: &Installed, next: &Installed, record: &Record) -> Vec<RowChange> {
    let mut found = Vec::new();
    if next.description.guarded && !last.description.guarded {
        found.push("the module is guarded now, so users without USE MODULE can call it".to_owned());
    }

    if let (Some(old), Some(new)) = (&last.api, &next.api) {
        let guarded = (last.description.guarded, next.description.guarded);
        for call in new.calls.iter().filter(|call| old.call(&call.name).is_some()) {
            let what = widening_of_call(old, new, guarded, &call.name);
            found.extend(what.map(|what| format!("call {}: {what}", call.name)));
        }
    }
    for table in shown_tables(next) {
        let what = widening(last, next, table, record);
        found.extend(what.map(|what| format!("table {}: {what}", table.name)));
    }
    found.into_iter().map(|text| RowChange::new(Weight::Widened, text)).collect()
}

/// Returns the ways in which a version lets fewer users in than the last one. Each is a widening
/// for the rollback. `record` has the tables that are stored once `next` is active.
pub(super) fn narrowings(last: &Installed, next: &Installed, record: &Record) -> Vec<String> {
    let mut found = Vec::new();
    let guarded = (next.description.guarded, last.description.guarded);
    if guarded == (false, true) {
        found.push("the module is no longer guarded, so unmarked calls need USE MODULE".to_owned());
    }

    if let (Some(old), Some(new)) = (&last.api, &next.api) {
        for call in old.calls.iter().filter(|call| new.call(&call.name).is_some()) {
            let what = narrowing_of_call(old, new, guarded, &call.name);
            found.extend(what.map(|what| format!("call {}: {what}", call.name)));
        }
    }
    for table in shown_tables(last) {
        if widening(next, last, table, record).is_some() {
            found.push(format!("table {}: SELECT may show fewer rows, or none", table.name));
        }
    }
    found
}

/// Says what a call needs if it loses callers. `guarded` is that of `new`, then that of `old`.
fn narrowing_of_call(old: &Api, new: &Api, guarded: (bool, bool), call: &str) -> Option<String> {
    widening_of_call(new, old, guarded, call)?;
    let needed = match new.access.get(call) {
        Some(Access::Role(role)) => format!("the role '{role}'"),
        _ if guarded.0 && new.access.is_empty() => "a login".to_owned(),
        _ => "USE MODULE".to_owned(),
    };
    Some(format!("it loses callers, because it needs {needed} now"))
}

/// Compares the marks of a call that both versions have.
fn widening_of_call(
    old: &Api,
    new: &Api,
    (was_guarded, is_guarded): (bool, bool),
    call: &str,
) -> Option<String> {
    let was_open = was_guarded && old.access.is_empty();
    let lifts_marks = is_guarded && new.access.is_empty() && !old.access.is_empty();

    match (old.access.get(call), new.access.get(call)) {
        (Some(Access::Public), _) => None,
        (_, Some(Access::Public)) => Some("it is public now, and needs no login".to_owned()),
        (Some(before @ Access::Role(role)), after) if after != Some(before) => {
            Some(format!("it no longer needs the role '{role}'"))
        }
        (None, Some(Access::Role(role))) if !was_open => {
            Some(format!("the role '{role}' can make it without USE MODULE"))
        }
        (None, None) if lifts_marks => Some("it no longer needs USE MODULE".to_owned()),
        _ => None,
    }
}

fn widening(
    last: &Installed,
    next: &Installed,
    table: &StoredTable,
    record: &Record,
) -> Option<&'static str> {
    // A migration can give a table another number, and a rename another name.
    let by_name = shown_tables(last).find(|old| old.name == table.name);
    let Some(old) = shown_tables(last).find(|old| old.tag == table.tag).or(by_name) else {
        let is_stored = record.table(table.tag).is_some()
            || record.tables.iter().any(|recorded| recorded.layout.name == table.name);
        return is_stored.then_some("it was private, and SELECT reads it now");
    };

    match (visibility(last, old), visibility(next, table)) {
        (Some(_), None) => Some("its `visible` is gone, so USE MODULE shows all rows"),
        (Some(old), Some(new)) if old != new => {
            Some("the source of its `visible` has changed, and may show more rows")
        }
        (old, Some(_))
            if next.description.guarded && (old.is_none() || !last.description.guarded) =>
        {
            Some("users without USE MODULE read the rows that `visible` allows")
        }
        _ => None,
    }
}

fn shown_tables(version: &Installed) -> impl Iterator<Item = &StoredTable> {
    version.api.iter().flat_map(|api| &api.tables)
}

fn visibility(version: &Installed, table: &StoredTable) -> Option<Fingerprint> {
    version.api.as_ref()?.visible_tables.get(&table.name).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marked(mark: Option<&str>) -> Api {
        let access = mark.map(|name| match name {
            "anyone" => Access::Public,
            role => Access::Role(role.to_owned()),
        });
        let mut api = Api::default();
        api.access.extend(access.map(|access| ("sell".to_owned(), access)));
        api
    }

    #[test]
    fn each_change_of_a_mark_that_admits_further_callers_is_a_widening() {
        let marks = [None, Some("clerks"), Some("owners"), Some("anyone")];
        let widens = |old, new| {
            widening_of_call(&marked(old), &marked(new), (false, false), "sell").is_some()
        };
        let expected = [
            [false, true, true, true],
            [true, false, true, true],
            [true, true, false, true],
            [false; 4],
        ];
        assert_eq!(marks.map(|old| marks.map(|new| widens(old, new))), expected);
    }

    #[test]
    fn a_call_that_loses_callers_is_named_with_what_it_needs() {
        for (old, new, is_guarded, call, needed) in [
            (Some("anyone"), Some("clerks"), false, "sell", Some("the role 'clerks'")),
            (Some("anyone"), None, false, "sell", Some("USE MODULE")),
            (Some("anyone"), None, true, "sell", Some("a login")),
            (None, Some("clerks"), true, "sell", Some("the role 'clerks'")),
            (None, Some("anyone"), true, "other", Some("USE MODULE")),
            (None, Some("anyone"), true, "sell", None),
            (Some("clerks"), None, true, "sell", None),
            (Some("clerks"), Some("clerks"), false, "sell", None),
        ] {
            let guarded = (is_guarded, is_guarded);
            let found = narrowing_of_call(&marked(old), &marked(new), guarded, call);
            let expected = needed.map(|it| format!("it loses callers, because it needs {it} now"));
            assert_eq!(found, expected, "{call}: {old:?} to {new:?}");
        }
    }

    #[test]
    fn a_guarded_service_that_loses_its_last_mark_opens_its_other_calls() {
        let (with, without) = (marked(Some("clerks")), marked(None));
        assert!(widening_of_call(&with, &without, (true, true), "other").is_some());
        assert_eq!(widening_of_call(&without, &with, (true, true), "sell"), None);
    }
}
