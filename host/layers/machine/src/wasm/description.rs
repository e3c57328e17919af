//! Checks the description that a module gives of itself.

use std::collections::BTreeSet;

use quorate_wire::{Description, Limits, Relation, RelationName, StatementKind};

use super::engine::{FUEL_MAX, MEMORY_BYTES_MAX};

/// The maximum length of the name of a module, relation or column, and of a version, in bytes. A
/// relation is a table that SELECT can read.
const NAME_BYTES_MAX: usize = 64;
/// The maximum number of relations of a module, and of columns of a relation.
const RELATIONS_MAX: usize = 256;
const COLUMNS_MAX: usize = 1024;
/// The maximum number of statement kinds of a module, and the maximum length of each.
const STATEMENTS_MAX: usize = 256;
const SYNTAX_BYTES_MAX: usize = 256;
/// The least fuel that a module can ask for. No `apply` can finish with less.
const FUEL_MIN: u64 = 10_000;
/// The least memory that a module can ask for: one page.
const MEMORY_BYTES_MIN: u64 = 64 << 10;

/// Checks a description. The error is the reason why it cannot be used.
pub(super) fn check(description: &Description) -> Result<(), String> {
    let Description { name, version, schema, migrates_from, serves, .. } = description;
    check_name(name, version)?;
    if migrates_from.contains(schema) {
        return Err(format!(
            "the module lists its own schema {schema} among those that it migrates from"
        ));
    }
    if let Some(served) = serves.iter().find(|served| !migrates_from.contains(served)) {
        return Err(format!("the module serves schema {served}, but cannot migrate from it"));
    }
    check_limits(&description.limits)?;
    check_statements(&description.statements)?;
    check_relations(&description.relations)
}

/// Checks the name and the version of a module or rule.
pub(super) fn check_name(name: &str, version: &str) -> Result<(), String> {
    let letters = |byte: u8| {
        byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'_'
    };
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(letters) {
        return Err(format!(
            "name {name:?} is not 1 to {NAME_BYTES_MAX} lower-case letters, digits, '-' and '_'"
        ));
    }
    if version.len() > NAME_BYTES_MAX || !is_semantic(version) {
        return Err(format!("version {version:?} is not a semantic version such as 1.0.0"));
    }
    Ok(())
}

fn check_statements(statements: &[StatementKind]) -> Result<(), String> {
    if statements.len() > STATEMENTS_MAX {
        return Err(format!("{} statements are more than {STATEMENTS_MAX}", statements.len()));
    }
    for StatementKind { syntax, .. } in statements {
        let printable = !syntax.is_empty() && !syntax.chars().any(char::is_control);
        if !printable || syntax.len() > SYNTAX_BYTES_MAX {
            return Err(format!(
                "statement {syntax:?} is not 1 to {SYNTAX_BYTES_MAX} bytes of text"
            ));
        }
    }
    Ok(())
}

fn check_limits(limits: &Limits) -> Result<(), String> {
    let Limits { fuel, memory_bytes } = *limits;
    if !(FUEL_MIN..=FUEL_MAX).contains(&fuel) {
        return Err(format!("fuel {fuel} is not between {FUEL_MIN} and {FUEL_MAX}"));
    }
    if !(MEMORY_BYTES_MIN..=MEMORY_BYTES_MAX).contains(&memory_bytes) {
        return Err(format!(
            "memory of {memory_bytes} bytes is not between {MEMORY_BYTES_MIN} and {MEMORY_BYTES_MAX}"
        ));
    }
    Ok(())
}

fn check_relations(relations: &[Relation]) -> Result<(), String> {
    if relations.len() > RELATIONS_MAX {
        return Err(format!("{} relations are more than {RELATIONS_MAX}", relations.len()));
    }
    let mut names = BTreeSet::new();
    for relation in relations {
        check_relation(relation)?;
        let name = relation.name.to_string();
        if !names.insert(name.to_ascii_lowercase()) {
            return Err(format!("there are two relations {name:?}"));
        }
    }
    Ok(())
}

/// Checks a relation of the description. The error is the reason why it cannot be used.
fn check_relation(relation: &Relation) -> Result<(), String> {
    let Relation { name: RelationName { catalog, schema, name }, columns } = relation;
    for part in catalog.iter().chain([schema, name]) {
        check_identifier(part)?;
    }
    if columns.len() > COLUMNS_MAX {
        return Err(format!("relation '{}' has {} columns", relation.name, columns.len()));
    }
    columns.iter().try_for_each(|column| check_identifier(&column.name))?;
    check_found(relation)
}

/// Checks a relation that a module has looked up for a client. Its names are those that users have
/// chosen, so they can be any text.
pub(super) fn check_found(Relation { name, columns }: &Relation) -> Result<(), String> {
    if columns.is_empty() {
        return Err(format!("relation '{name}' has 0 columns"));
    }
    let mut names = BTreeSet::new();
    for column in columns {
        if !names.insert(column.name.to_ascii_lowercase()) {
            return Err(format!("relation '{name}' has two columns {:?}", column.name));
        }
    }
    Ok(())
}

fn check_identifier(name: &str) -> Result<(), String> {
    let usable = |c: char| !c.is_control() && c != '`';
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.chars().all(usable) {
        return Err(format!("{name:?} cannot name a relation or column"));
    }
    Ok(())
}

/// Returns whether `version` follows Semantic Versioning 2.0.0, sections 2, 9 and 10.
fn is_semantic(version: &str) -> bool {
    let (version, build) = match version.split_once('+') {
        Some((version, build)) => (version, Some(build)),
        None => (version, None),
    };
    let (core, pre) = match version.split_once('-') {
        Some((core, pre)) => (core, Some(pre)),
        None => (version, None),
    };
    let digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let number = |part: &str| digits(part) && (part == "0" || !part.starts_with('0'));
    let word = |part: &str| {
        !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    core.split('.').count() == 3
        && core.split('.').all(number)
        && pre.is_none_or(|pre| {
            pre.split('.').all(|part| word(part) && (!digits(part) || number(part)))
        })
        && build.is_none_or(|build| build.split('.').all(word))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_wire::{ColumnType, RelationColumn};

    use super::*;

    fn relation(name: &str, columns: &[&str]) -> Relation {
        let column = |name: &&str| RelationColumn::new(name, ColumnType::Text);
        let columns = columns.iter().map(column).collect();
        Relation { name: RelationName::new("s", name), columns }
    }

    fn description() -> Description {
        Description {
            name: "kv".into(),
            version: "1.2.3".into(),
            schema: 2,
            migrates_from: vec![1],
            serves: vec![1],
            relations: vec![relation("pairs", &["key", "value"])],
            statements: vec![StatementKind::reads("GET key")],
            limits: Limits::default(),
            guarded: true,
        }
    }

    #[test]
    fn what_cannot_be_used_is_refused() {
        type Change = fn(&mut Description);
        let refused: [(&str, Change); 13] = [
            ("name", |d| d.name = "Kv".into()),
            ("name", |d| d.name = String::new()),
            ("version", |d| d.version = "1.0".into()),
            ("schema", |d| d.migrates_from = vec![2]),
            ("cannot migrate from it", |d| d.serves = vec![3]),
            ("fuel", |d| d.limits.fuel = FUEL_MAX + 1),
            ("memory", |d| d.limits.memory_bytes = MEMORY_BYTES_MAX + 1),
            ("statement", |d| d.statements.push(StatementKind::reads("GET\nkey"))),
            ("statements", |d| d.statements = vec![StatementKind::reads("GET key"); 257]),
            ("two relations", |d| d.relations.push(relation("PAIRS", &["a"]))),
            ("two columns", |d| d.relations.push(relation("other", &["a", "A"]))),
            ("columns", |d| d.relations.push(relation("other", &[]))),
            ("cannot name", |d| d.relations.push(relation("a`b", &["a"]))),
        ];
        for (word, spoil) in refused {
            let mut description = description();
            spoil(&mut description);
            let error = check(&description).unwrap_err();
            assert!(error.contains(word), "{error}");
        }
        check(&description()).unwrap();
    }

    #[test]
    fn a_relation_that_was_looked_up_has_any_names() {
        let name = format!("a`b{}$snapshots", "ü".repeat(100));
        check_found(&relation(&name, &[name.as_str()])).unwrap();
        assert!(check_found(&relation("t", &["a", "A"])).is_err());
        assert!(check_found(&relation("t", &[])).is_err());
    }

    #[test]
    fn versions_are_semantic() {
        for good in ["0.0.0", "1.10.2", "1.0.0-rc.1", "1.0.0+build.007", "1.0.0--1-x.0a+1"] {
            assert!(is_semantic(good), "{good}");
        }
        for bad in ["", "1", "1.0", "1.0.0.0", "01.0.0", "1.0.0-", "1.0.0-01", "1.0.0+", "v1.0.0"] {
            assert!(!is_semantic(bad), "{bad}");
        }
    }
}
