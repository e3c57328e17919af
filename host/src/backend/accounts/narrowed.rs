//! Lets filters on catalog, database and table reach the relations with privileges on objects.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use quorate_wire::{Constraint, Failure, Operator, Relation, Rows, Value};

use super::grants::{ObjectGrants, object_grants};
use super::relations::Reader;
use crate::state_machine::MachineView;
use crate::types::{Caller, Cancel};

/// The names of the columns with the catalog, the database and the object.
const PLACES: [[&str; 2]; 3] = [
    ["OBJECT_CATALOG", "TABLE_CATALOG"],
    ["OBJECT_DATABASE", "TABLE_SCHEMA"],
    ["OBJECT_NAME", "TABLE_NAME"],
];
/// Maximum number of scans of one query that pass their filters to the module, which may ignore
/// them. Further ones share one read of all privileges.
const SCANS_MAX: usize = 8;

/// A relation of one query that is read when its filters are known.
pub struct Narrowed {
    read: fn(&Reader<'_>) -> Rows,
    scans: AtomicUsize,
    whole: OnceLock<Result<Rows, Failure>>,
}

impl Narrowed {
    /// Returns a relation without the privileges on objects, and its reader if it has any of these.
    ///
    /// # Errors
    /// 1045 if the user was dropped.
    pub fn begin(
        view: &MachineView,
        caller: &Caller,
        read: fn(&Reader<'_>) -> Rows,
    ) -> Result<(Rows, Option<Self>), Failure> {
        let rows = read(&Reader::new(view, caller, ObjectGrants::new())?);
        let has_objects = rows.columns.iter().any(|it| PLACES[1].contains(&&*it.name));
        let (scans, whole) = Default::default();
        Ok((rows, has_objects.then_some(Self { read, scans, whole })))
    }

    /// Returns whether a filter on a column narrows a scan.
    pub fn narrows(column: &str) -> bool {
        PLACES.as_flattened().contains(&column)
    }

    /// Returns at least the rows that fulfil the constraints. Blocks.
    ///
    /// # Errors
    /// As [`object_grants`].
    pub fn scan(
        &self,
        (view, caller): (&MachineView, &Caller),
        (relation, constraints): (&Relation, &[Constraint]),
        deadline: Instant,
        cancel: &Cancel,
    ) -> Result<Rows, Failure> {
        let read = |[catalog, database, object]: [Option<&Value>; 3]| {
            let objects = object_grants(view, [None, catalog, database, object], deadline, cancel)?;
            Ok((self.read)(&Reader::new(view, caller, objects)?))
        };
        let wanted = wanted(relation, constraints);
        if wanted != [None; 3] && self.scans.fetch_add(1, Ordering::Relaxed) < SCANS_MAX {
            return read(wanted);
        }
        self.whole.get_or_init(|| read([None; 3])).clone()
    }
}

/// Returns the demanded catalog, database and object. In MySQL's tables, `%` is no name.
fn wanted<'c>(relation: &Relation, constraints: &'c [Constraint]) -> [Option<&'c Value>; 3] {
    PLACES.map(|names| {
        let at = relation.columns.iter().position(|it| names.contains(&&*it.name))?;
        let is_equal = |it: &&Constraint| it.column as usize == at && it.operator == Operator::Eq;
        Some(&constraints.iter().find(is_equal)?.value).filter(|it| **it != Value::from("%"))
    })
}
