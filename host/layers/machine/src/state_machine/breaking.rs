//! Compares two module descriptions and finds the differences that clients would notice.

mod api;

use std::collections::BTreeSet;

use quorate_wire::{Api, Description, Relation, StatementKind};

use crate::wasm::Module;

/// A difference that clients could notice when one module replaces another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Noticed {
    /// True if clients can fail because of the difference: a statement, relation or column is gone,
    /// a column has another type, or it is another module. False if it is only a hint.
    pub breaks: bool,
    /// The part of the description that differs.
    pub subject: &'static str,
    /// The difference, for people.
    pub text: String,
}

/// Returns what clients of `active` would notice if `tried` replaced it. `stored` is the schema
/// version of the stored rows. If it is `None`, a lowered schema version is not reported.
pub fn noticed(active: &Description, tried: &Description, stored: Option<u32>) -> Vec<Noticed> {
    let mut found = Vec::new();
    if active.name != tried.name {
        let text = format!(
            "it is another module, '{}' and not '{}', whose rows stay stored, but clients cannot \
             see them",
            tried.name, active.name
        );
        found.push(Noticed { breaks: true, subject: "name", text });
        return found;
    }
    let mut add = |breaks, subject, text| found.push(Noticed { breaks, subject, text });
    for statement in active.statements.iter().filter(|one| !tried.statements.contains(one)) {
        // Descriptions are written for people, so two statements that begin with the same keywords
        // count as the same.
        let same = |other: &&StatementKind| words(&other.syntax).eq(words(&statement.syntax));
        let told = told(statement);
        let (breaks, text) = match tried.statements.iter().find(same) {
            Some(other) => (false, format!("'{told}' is described as '{}' now", self::told(other))),
            None => (true, format!("'{told}' is not understood any more")),
        };
        add(breaks, "statements", text);
    }
    for relation in &active.relations {
        let name = &relation.name;
        let same = |other: &&Relation| other.name == relation.name;
        let Some(other) = tried.relations.iter().find(same) else {
            add(true, "relations", format!("{name} is gone"));
            continue;
        };
        for column in &relation.columns {
            let kept = other.columns.iter().find(|other| other.name == column.name);
            let (breaks, what) = match kept {
                None => (true, "is gone"),
                Some(kept) if kept.column_type != column.column_type => (true, "has another type"),
                Some(kept) if column.constrainable && !kept.constrainable => {
                    (false, "no longer limits which rows a query reads")
                }
                Some(_) => continue,
            };
            add(breaks, "relations", format!("column {} of {name} {what}", column.name));
        }
    }
    if let Some(stored) = stored.filter(|stored| tried.schema < *stored) {
        add(false, "schema", format!("it is lowered from {stored} to {}", tried.schema));
    }
    let lowered = [
        ("fuel of a command", active.limits.fuel, tried.limits.fuel),
        ("memory in bytes", active.limits.memory_bytes, tried.limits.memory_bytes),
    ];
    for (what, before, now) in lowered.into_iter().filter(|(_, before, now)| now < before) {
        add(false, "limits", format!("{what}: {now}, until now {before}"));
    }
    found
}

/// Works as [`noticed`], and also compares the interfaces for applications. `checked` has the
/// tags of the tables that a review of the rows has compared.
pub(super) fn noticed_with_api(
    active: &Module,
    (tried, tried_api): (&Description, Option<&Api>),
    stored: Option<u32>,
    checked: &BTreeSet<u8>,
) -> Vec<Noticed> {
    let mut present = active.description().clone();
    let Some(api) = active.api().filter(|_| present.name == tried.name) else {
        return noticed(&present, tried, stored);
    };
    // The interface says more about the statements of calls.
    let calls: Vec<_> = api.calls.iter().map(|call| call.syntax()).collect();
    present.statements.retain(|statement| !calls.contains(&statement.syntax));
    let is_compared = |tag| present.schema == tried.schema && !checked.contains(&tag);
    let mut found = api::breaks(api, tried_api, is_compared);
    found.extend(noticed(&present, tried, stored));
    found
}

/// Returns what some clients of `tried` would get wrong. No outcome depends on it.
pub(super) fn warnings(active: Option<&Api>, tried: Option<&Api>) -> Vec<String> {
    let Some(tried) = tried else { return Vec::new() };
    let clashing = ["error", "open"].into_iter().filter(|name| tried.topic(name).is_some());
    let mut found = Vec::from_iter(clashing.map(|name| {
        format!("live topic {name}: EventSource has an event of its own with this name; rename it")
    }));
    if active.is_some_and(|active| active.layout.is_none()) && tried.layout.is_some() {
        let text = "JSON has integers beyond 2^53 as strings from now on; if the module has such \
                    values, generate its clients again";
        found.push(text.to_owned());
        found.extend(api::doubly_optional(tried).into_iter().map(|name| {
            format!(
                "{name} is an Option in an Option: null gives Some(None) from now on, and no \
                 longer None, and JSON leaves None out; check clients that send or read null there"
            )
        }));
    }
    found
}

/// Returns the keywords with which a statement begins: all words before the first word that has a
/// lower-case letter. For `GET key` this is `GET`.
fn words(syntax: &str) -> impl Iterator<Item = &str> {
    let plain = |word: &&str| !word.bytes().any(|byte| byte.is_ascii_lowercase());
    syntax.split_whitespace().take_while(plain)
}

fn told(StatementKind { syntax, writes }: &StatementKind) -> String {
    format!("{syntax} ({})", if *writes { "writes" } else { "reads" })
}

#[cfg(test)]
mod tests {
    use quorate_wire::{ColumnType, RelationColumn, RelationName};

    use super::*;

    fn described(statements: &[&str], columns: &[(&str, ColumnType)]) -> Description {
        let mut description = Description::new("m", "1", 2);
        description.statements = statements.iter().map(|text| StatementKind::reads(text)).collect();
        let column = |(name, kind): &(&str, ColumnType)| RelationColumn::constrainable(name, *kind);
        description.relations = vec![Relation {
            name: RelationName::new("s", "r"),
            columns: columns.iter().map(column).collect(),
        }];
        description
    }

    fn found(active: &Description, tried: &Description) -> Vec<(bool, String)> {
        let all = noticed(active, tried, Some(active.schema)).into_iter();
        all.map(|one| (one.breaks, one.text)).collect()
    }

    #[test]
    fn what_clients_would_miss_is_an_error_and_what_is_new_is_nothing() {
        let columns = [("a", ColumnType::Text), ("b", ColumnType::Int)];
        let active = described(&["GET key", "LIST"], &columns);
        let added = [columns[0], columns[1], ("c", ColumnType::Int)];
        assert_eq!(found(&active, &described(&["LIST", "GET key", "NEW x"], &added)), []);
        let lacking = described(&["GET name"], &[("a", ColumnType::Int)]);
        let error = |text: &str| (true, text.to_owned());
        let notice = |text: &str| (false, text.to_owned());
        let expected = [
            notice("'GET key (reads)' is described as 'GET name (reads)' now"),
            error("'LIST (reads)' is not understood any more"),
            error("column a of s.r has another type"),
            error("column b of s.r is gone"),
        ];
        assert_eq!(found(&active, &lacking), expected);
        let mut without = described(&["GET key", "LIST"], &columns);
        without.relations.clear();
        without.schema = 1;
        without.limits.fuel -= 1;
        let expected = [
            error("s.r is gone"),
            notice("it is lowered from 2 to 1"),
            notice("fuel of a command: 99999999, until now 100000000"),
        ];
        assert_eq!(found(&active, &without), expected);
    }

    #[test]
    fn a_topic_with_a_name_of_event_source_gets_a_warning() {
        use quorate_wire::api::{Field, Shape};
        let topic =
            |name: &str| Field { name: name.into(), doc: String::new(), shape: Shape::Text };
        let mut api = Api::default();
        api.topics = ["errors", "open"].map(topic).into();
        let found = warnings(None, Some(&api));
        assert!(matches!(&found[..], [one] if one.starts_with("live topic open:")), "{found:?}");
    }

    #[test]
    fn another_module_is_a_break_whatever_it_describes() {
        let columns = [("a", ColumnType::Text)];
        let active = described(&["GET key"], &columns);
        let mut other = active.clone();
        other.name = "other".into();
        let text = "it is another module, 'other' and not 'm', whose rows stay stored, but \
                    clients cannot see them";
        assert_eq!(found(&active, &other), [(true, text.to_owned())]);
    }
}
