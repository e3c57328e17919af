//! The description that a module gives of itself.

use std::fmt;

use crate::api::Api;
use crate::value::ColumnType;
use crate::{codec, versioned};

/// A module's description. The host reads it once, when the module is installed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Description {
    /// The module's name, the first part of `name@version`: at most 64 lower-case letters, digits,
    /// `-` and `_`.
    pub name: String,
    /// The semantic version, the second part of `name@version`.
    pub version: String,
    /// The schema version of the state that this module writes.
    pub schema: u32,
    /// The schema versions that `migrate` accepts, without the module's own.
    pub migrates_from: Vec<u32>,
    /// The versions in `migrates_from` whose rows this module can read in addition to its own. From
    /// such a schema the module is activated at once, and the migration then runs in steps between
    /// commands. Until it ends, the state holds rows of both schemas. From any other schema, the
    /// whole migration is part of the activation, and all commands wait for it.
    pub serves: Vec<u32>,
    /// The relations that SELECT can read.
    pub relations: Vec<Relation>,
    /// The statements that the module understands, as information for people. The host looks only
    /// for those by which it announces backups, take-overs and resets of the clock.
    pub statements: Vec<StatementKind>,
    /// The limits of each call. The host refuses a module whose limits exceed its own.
    pub limits: Limits,
    /// True if the module itself decides which user may use which of its objects. Otherwise only
    /// users with the privilege `USE MODULE` can use it: those with the role `root` or `db_admin`.
    pub guarded: bool,
}
versioned!(struct Description {
    2 = { name, version, schema, migrates_from, limits, relations, statements, serves, guarded },
    was 1 = DescriptionV1,
    was 3 = DescriptionV3,
});

/// The description of a module with an [`Api`]: the fields of version 2, and then the interface.
pub(crate) struct DescriptionV3 {
    first: DescriptionV1,
    guarded: bool,
    pub api: Api,
}
codec!(struct DescriptionV3 { first, guarded, api });

impl From<DescriptionV3> for Description {
    fn from(DescriptionV3 { first, guarded, .. }: DescriptionV3) -> Self {
        Self { guarded, ..first.into() }
    }
}

/// The description of modules that were built before there were accounts.
struct DescriptionV1 {
    name: String,
    version: String,
    schema: u32,
    migrates_from: Vec<u32>,
    serves: Vec<u32>,
    relations: Vec<Relation>,
    statements: Vec<StatementKind>,
    limits: Limits,
}
codec!(struct DescriptionV1 {
    name, version, schema, migrates_from, limits, relations, statements, serves,
});

impl From<DescriptionV1> for Description {
    fn from(old: DescriptionV1) -> Self {
        Self {
            name: old.name,
            version: old.version,
            schema: old.schema,
            migrates_from: old.migrates_from,
            serves: old.serves,
            relations: old.relations,
            statements: old.statements,
            limits: old.limits,
            guarded: false,
        }
    }
}

/// A kind of statement, as information for people.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatementKind {
    /// The syntax, for example `GET key`.
    pub syntax: String,
    /// True if the statement becomes a command in the log. False if the client's frontend answers
    /// it.
    pub writes: bool,
}
codec!(struct StatementKind { syntax, writes });

impl StatementKind {
    /// Creates a statement that the client's frontend answers.
    pub fn reads(syntax: &str) -> Self {
        Self { syntax: syntax.to_owned(), writes: false }
    }

    /// Creates a statement that becomes a command in the log.
    pub fn writes(syntax: &str) -> Self {
        Self { syntax: syntax.to_owned(), writes: true }
    }
}

/// The limits of one call of a module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The fuel of each command, job and migration step.
    pub fuel: u64,
    /// The linear memory in bytes.
    pub memory_bytes: u64,
}
codec!(struct Limits { fuel, memory_bytes });

impl Limits {
    const NONE: Self = Self { fuel: 0, memory_bytes: 0 };
}

impl Default for Limits {
    /// Returns 100 million units of fuel (some tens of milliseconds) and 64 MiB.
    fn default() -> Self {
        Self { fuel: 100_000_000, memory_bytes: 64 << 20 }
    }
}

/// The name of a relation. [`matches`](Self::matches) ignores the case of ASCII letters; `==` does
/// not.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RelationName {
    /// The catalog; `None` for the catalog in which sessions begin.
    pub catalog: Option<String>,
    /// The database, for example `information_schema`.
    pub schema: String,
    /// The name in that database.
    pub name: String,
}
codec!(struct RelationName { catalog, schema, name });

impl RelationName {
    /// Creates a name in the catalog in which sessions begin.
    pub fn new(schema: &str, name: &str) -> Self {
        Self { catalog: None, schema: schema.to_owned(), name: name.to_owned() }
    }

    /// Returns whether `other`, as a client wrote it, names this relation.
    pub fn matches(&self, other: &Self) -> bool {
        let same = |a: &str, b: &str| a.eq_ignore_ascii_case(b);
        let same_catalog = match (&self.catalog, &other.catalog) {
            (None, None) => true,
            (Some(own), Some(others)) => same(own, others),
            _ => false,
        };
        same_catalog && same(&self.schema, &other.schema) && same(&self.name, &other.name)
    }
}

impl fmt::Display for RelationName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(catalog) = &self.catalog {
            write!(f, "{catalog}.")?;
        }
        write!(f, "{}.{}", self.schema, self.name)
    }
}

/// A table that SELECT can read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Relation {
    /// The name of the relation.
    pub name: RelationName,
    /// The columns of the relation.
    pub columns: Vec<RelationColumn>,
}
codec!(struct Relation { name, columns });

/// A column of a relation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RelationColumn {
    /// The name of the column.
    pub name: String,
    /// The type of its values.
    pub column_type: ColumnType,
    /// True if `scan` uses constraints on this column.
    pub constrainable: bool,
}
codec!(struct RelationColumn { name, column_type, constrainable });

impl RelationColumn {
    /// Creates a column on which `scan` ignores constraints.
    pub fn new(name: &str, column_type: ColumnType) -> Self {
        Self { name: name.to_owned(), column_type, constrainable: false }
    }

    /// Creates a column on which `scan` uses constraints.
    pub fn constrainable(name: &str, column_type: ColumnType) -> Self {
        Self { name: name.to_owned(), column_type, constrainable: true }
    }
}

impl Description {
    /// Creates a description without migrations, relations, statements and access control, with the
    /// default limits.
    pub fn new(name: &str, version: &str, schema: u32) -> Self {
        Self {
            name: name.to_owned(),
            version: version.to_owned(),
            schema,
            migrates_from: Vec::new(),
            serves: Vec::new(),
            relations: Vec::new(),
            statements: Vec::new(),
            limits: Limits::default(),
            guarded: false,
        }
    }

    /// Creates the description under which the host installs a commit rule. The limits of a rule
    /// are constants of the host, so it has none here. No module can have such limits.
    pub fn rule(name: &str, version: &str) -> Self {
        Self { limits: Limits::NONE, ..Self::new(name, version, 0) }
    }

    /// Returns whether this describes a commit rule instead of a module.
    pub fn is_rule(&self) -> bool {
        self.limits == Limits::NONE
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Codec;

    fn description() -> Description {
        Description {
            name: "kv".into(),
            version: "1.0.0".into(),
            schema: 2,
            migrates_from: vec![1],
            serves: vec![1],
            relations: vec![Relation {
                name: RelationName::new("kv", "pairs"),
                columns: vec![RelationColumn::constrainable("key", ColumnType::Bytes)],
            }],
            statements: vec![
                StatementKind::reads("GET key"),
                StatementKind::writes("PUT key value"),
            ],
            limits: Limits::default(),
            guarded: true,
        }
    }

    #[test]
    fn packing_and_unpacking_give_the_same_description() {
        let mut description = description();
        let mut other = description.relations[0].clone();
        other.name.catalog = Some("lake".into());
        description.relations.push(other);
        let packed = description.pack();
        for length in 0..packed.len() {
            assert!(Description::unpack(&packed[..length]).is_err());
        }
        assert_eq!(Description::unpack(&packed), Ok(description));
    }

    #[test]
    fn a_module_from_before_accounts_does_not_guard_its_objects() {
        let old = b"\x01\x02kv\x051.0.0\x01\x00\x05\x06\x00\x00\x00";
        let limits = Limits { fuel: 5, memory_bytes: 6 };
        let new = Description { limits, guarded: false, ..Description::new("kv", "1.0.0", 1) };
        assert_eq!(Description::unpack(old), Ok(new));
    }

    #[test]
    fn a_name_matches_in_any_case_and_in_its_own_catalog_only() {
        let own = RelationName::new("kv", "Pairs");
        assert!(own.matches(&RelationName::new("KV", "pairs")));
        assert!(!own.matches(&RelationName::new("kv", "pair")));
        let elsewhere = RelationName { catalog: Some("lake".into()), ..own.clone() };
        assert!(!own.matches(&elsewhere) && !elsewhere.matches(&own));
        assert_eq!(elsewhere.to_string(), "lake.kv.Pairs");
    }
}
