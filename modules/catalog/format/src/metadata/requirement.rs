//! Requirements: facts that must still hold when a change is committed. Clients compare the texts
//! of the errors.

use super::error::{Result, conflict, invalid};
use super::json::Object;
use super::partition::FIRST_FIELD_ID;
use super::snapshot::{NO_SNAPSHOT, SnapshotRef};
use super::table::Table;
use super::view::View;

/// A fact that must hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Requirement {
    /// The table does not exist yet.
    Create,
    /// The table has this UUID.
    TableUuid(String),
    /// The view has this UUID.
    ViewUuid(String),
    /// The branch or tag refers to this snapshot, or does not exist.
    RefSnapshot(String, Option<i64>),
    LastColumn(i32),
    CurrentSchema(i32),
    LastPartition(i32),
    DefaultSpec(i32),
    DefaultSortOrder(i32),
}

impl Requirement {
    pub(super) fn parse(text: &str) -> Result<Self> {
        let object = Object::parse(text)?;
        let kind = object.need::<String>("type")?.to_ascii_lowercase();
        Ok(match kind.as_str() {
            "assert-create" => Self::Create,
            "assert-table-uuid" => Self::TableUuid(object.need("uuid")?),
            "assert-view-uuid" => Self::ViewUuid(object.need("uuid")?),
            "assert-ref-snapshot-id" => {
                let id = object.get::<i64>("snapshot-id")?.filter(|id| *id != NO_SNAPSHOT);
                Self::RefSnapshot(object.need("ref")?, id)
            }
            "assert-last-assigned-field-id" => {
                Self::LastColumn(object.need("last-assigned-field-id")?)
            }
            "assert-current-schema-id" => Self::CurrentSchema(object.need("current-schema-id")?),
            "assert-last-assigned-partition-id" => {
                Self::LastPartition(object.need("last-assigned-partition-id")?)
            }
            "assert-default-spec-id" => Self::DefaultSpec(object.need("default-spec-id")?),
            "assert-default-sort-order-id" => {
                Self::DefaultSortOrder(object.need("default-sort-order-id")?)
            }
            _ => return invalid(format!("Unknown requirement: {kind}")),
        })
    }

    /// Checks the requirement for a table that exists.
    pub(super) fn check(&self, table: &Table<'_>) -> Result<()> {
        let same = |what: &str, expected: i32, found: i32| match expected == found {
            true => Ok(()),
            // A client would try again after a conflict.
            false if expected < 0 => invalid(format!(
                "Invalid requirement: {what} cannot be {expected}; the table has {found}"
            )),
            false => conflict(format!(
                "Requirement failed: {what} changed: expected id {expected} != {found}"
            )),
        };
        match self {
            Self::Create => conflict("Requirement failed: table already exists"),
            Self::ViewUuid(_) => invalid("Cannot validate assert-view-uuid against a table"),
            Self::TableUuid(uuid) => match table.uuid.as_deref() {
                Some(found) if found.eq_ignore_ascii_case(uuid) => Ok(()),
                found => {
                    let found = found.unwrap_or("null");
                    conflict(format!(
                        "Requirement failed: UUID does not match: expected {found} != {uuid}"
                    ))
                }
            },
            Self::RefSnapshot(name, snapshot) => check_ref(table.refs.get(name), name, *snapshot),
            Self::LastColumn(id) => same("last assigned field id", *id, table.last_column_id),
            Self::CurrentSchema(id) => same("current schema", *id, table.current_schema_id),
            // The client knows of no partition field.
            Self::LastPartition(-1) => {
                let none = table.last_partition_id.min(FIRST_FIELD_ID - 1);
                same("last assigned partition id", none, table.last_partition_id)
            }
            Self::LastPartition(id) => {
                same("last assigned partition id", *id, table.last_partition_id)
            }
            Self::DefaultSpec(id) => same("default partition spec", *id, table.default_spec_id),
            Self::DefaultSortOrder(id) => {
                same("default sort order", *id, table.default_sort_order_id)
            }
        }
    }

    /// Checks the requirement for a view that exists.
    pub(super) fn check_view(&self, view: &View<'_>) -> Result<()> {
        match self {
            Self::ViewUuid(uuid) if view.uuid.eq_ignore_ascii_case(uuid) => Ok(()),
            Self::ViewUuid(uuid) => conflict(format!(
                "Requirement failed: view UUID does not match: expected {} != {uuid}",
                view.uuid
            )),
            Self::Create => conflict("Requirement failed: view already exists"),
            _ => invalid("Cannot validate a requirement for tables against a view"),
        }
    }
}

/// Checks that a branch or tag is at the expected snapshot.
pub(super) fn check_ref(
    found: Option<&SnapshotRef>,
    name: &str,
    expected: Option<i64>,
) -> Result<()> {
    match (expected, found) {
        (None, None) => Ok(()),
        (Some(expected), Some(found)) if found.snapshot_id == expected => Ok(()),
        (None, Some(found)) => conflict(format!(
            "Requirement failed: {} {name} was created concurrently",
            found.kind()
        )),
        (Some(expected), Some(found)) => conflict(format!(
            "Requirement failed: {} {name} has changed: expected id {expected} != {}",
            found.kind(),
            found.snapshot_id
        )),
        (Some(expected), None) => conflict(format!(
            "Requirement failed: branch or tag {name} is missing, expected {expected}"
        )),
    }
}
