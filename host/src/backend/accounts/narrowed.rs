//! Lets filters on catalog, database and table reach the relations with privileges on objects.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use quorate_wire::{Codec as _, Constraint, Failure, Operator, Relation, Rows, Value};

use super::grants::{ObjectGrants, Position, object_grants};
use super::relations::Reader;
use crate::query::Page;
use crate::state_machine::MachineView;
use crate::types::{Caller, Cancel};

/// The names of the columns with the catalog, the database and the object.
const PLACES: [[&str; 2]; 3] = [
    ["OBJECT_CATALOG", "TABLE_CATALOG"],
    ["OBJECT_DATABASE", "TABLE_SCHEMA"],
    ["OBJECT_NAME", "TABLE_NAME"],
];
/// Maximum number of scans of one query that pass their filters to the module, which may ignore
/// them. Further ones share one read of all privileges, if these fit into a page.
const SCANS_MAX: usize = 8;
/// The number of grants from which a page takes no further user or role.
const PAGE_GRANTS: usize = 10_000;

/// A relation of one query that is read when its filters are known.
pub struct Narrowed {
    read: fn(&Reader<'_>) -> Rows,
    scans: AtomicUsize,
    whole: OnceLock<Result<Option<Page>, Failure>>,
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
        let rows = read(&Reader::new(view, caller)?);
        let has_objects = rows.columns.iter().any(|it| PLACES[1].contains(&&*it.name));
        let (scans, whole) = Default::default();
        Ok((rows, has_objects.then_some(Self { read, scans, whole })))
    }

    /// Returns whether a filter on a column narrows a scan.
    pub fn narrows(column: &str) -> bool {
        PLACES.as_flattened().contains(&column)
    }

    /// Returns a page of at least the rows that fulfil the constraints. Blocks.
    ///
    /// # Errors
    /// As [`object_grants`].
    pub fn scan(
        &self,
        (view, caller): (&MachineView, &Caller),
        (relation, constraints): (&Relation, &[Constraint]),
        cursor: Option<&[u8]>,
        deadline: Instant,
        cancel: &Cancel,
    ) -> Result<Page, Failure> {
        let read = |wanted: [Option<&Value>; 3]| -> Result<Page, Failure> {
            let reader = Reader::new(view, caller)?;
            let (grantees, mut objects) = (reader.grantees(), ObjectGrants::new());
            // A cursor has the number of finished grantees, and the position within the next one.
            let unpack = |cursor| <(u64, Position)>::unpack(cursor).expect("a page has made it");
            let (mut done, mut from) = cursor.map(unpack).unwrap_or_default();
            let mut count = 0;
            while let Some(grantee) = grantees.get(done as usize).filter(|_| count < PAGE_GRANTS) {
                let start = std::mem::take(&mut from);
                let (part, next) =
                    object_grants(view, (*grantee, wanted), start, deadline, cancel)?;
                count += part.values().map(|grants| grants.len()).sum::<usize>();
                objects.extend(part);
                if let Some(next) = next {
                    from = next;
                    break;
                }
                done += 1;
            }
            let rows = (self.read)(&reader.of_page(objects, cursor.is_none())).rows;
            Ok(Page { rows, next: (done < grantees.len() as u64).then(|| (done, from).pack()) })
        };
        let wanted = wanted(relation, constraints);
        if cursor.is_some() || self.scans.fetch_add(1, Ordering::Relaxed) < SCANS_MAX {
            return read(wanted);
        }
        let whole = || read([None; 3]).map(|page| page.next.is_none().then_some(page));
        self.whole.get_or_init(whole).clone()?.map_or_else(|| read(wanted), Ok)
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
