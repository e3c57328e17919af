//! Writes a change as the JSON that installed rules get. Its size has a limit, whatever the table.

use super::{FullCase, Operation, Side, append_only, may_lack_properties};
use crate::iceberg::format::metadata::json::Output;
use crate::iceberg::format::metadata::{Column, Extent, SnapshotSummary, Summary};
use crate::iceberg::state::history::rows::{self, Deleted};

/// The size of the columns and of the properties of one side, in bytes.
const COLUMNS_BYTES_MAX: usize = 64 << 10;
const PROPERTIES_BYTES_MAX: usize = 32 << 10;
/// The size of a column besides its texts, in bytes.
const COLUMN_BYTES: usize = 48;
/// The size of a property besides its texts, in bytes.
const PROPERTY_BYTES: usize = 6;
/// The number of snapshots.
const SNAPSHOTS_MAX: usize = 256;

/// Returns the change that this user makes with these roles.
pub(crate) fn change(case: &FullCase<'_>, user: &str, roles: &[String]) -> String {
    let mut out = Output::default();
    out.open('{');
    out.field("version").number(1);
    out.field("operation").string(match case.operation {
        Operation::Create => "create",
        Operation::Commit => "commit",
        Operation::Register => "register",
        Operation::Rename => "rename",
        Operation::Drop => "drop",
        Operation::Erase => "erase",
        Operation::Recover => "recover",
        Operation::Restore => "restore",
        Operation::Check => "check",
    });
    out.field("kind").string(case.object.kind.name());
    out.field("user").string(user);
    out.field("roles").strings(roles);
    out.field("catalog").string(&case.warehouse.name);
    out.field("database").strings(case.named().levels);
    out.field("name").string(case.named().name);
    let unchanged = Summary::default();
    let summary = case.summary.unwrap_or(&unchanged);
    for (field, side) in [("before", case.before), ("after", case.after)] {
        match side {
            Some(side) => definition(out.field(field), side, summary),
            None => out.field(field).raw("null"),
        }
    }
    out.field("dropped-columns").strings(&summary.dropped);
    out.field("renamed-columns").objects(&summary.renamed, |out, (from, to)| {
        out.field("from").string(from);
        out.field("to").string(to);
    });
    out.field("rollback").flag(append_only::jumps(summary));
    let omitted = summary.added.len().saturating_sub(SNAPSHOTS_MAX);
    let counts = rows::of_commit(case.store, (!case.is_replaced).then_some(case.object), summary);
    out.field("snapshots").objects(&summary.added[omitted..], |out, one| {
        snapshot(out, one, counts.get(&one.id).copied().unwrap_or_default());
    });
    count(out.field("omitted-snapshots"), omitted as u64);
    out.close('}');
    out.finish()
}

fn definition(out: &mut Output, side: Side<'_>, summary: &Summary) {
    let definition = side.definition;
    out.open('{');
    out.field("database").strings(side.levels);
    out.field("name").string(side.name);
    count(out.field("format-version"), side.format);
    out.field("location").string(side.location);

    let is_changed =
        |name: &String| summary.properties.binary_search_by(|change| change.name.cmp(name)).is_ok();
    let all = definition.properties.iter();
    let changed = all.clone().filter(|(name, _)| is_changed(name));
    let (mut bytes, mut omitted) = (0, u64::from(may_lack_properties(summary)));
    out.field("properties").open('{');
    for (name, value) in changed.chain(all.filter(|(name, _)| !is_changed(name))) {
        bytes += PROPERTY_BYTES + name.len() + value.len();
        match bytes <= PROPERTIES_BYTES_MAX {
            true => out.field(name).string(value),
            false => omitted += 1,
        }
    }
    out.close('}');
    count(out.field("omitted-properties"), omitted);

    let mut omitted = match definition.extent {
        Extent::Beginning(columns) => columns,
        _ => definition.columns.len() as u64,
    };
    bytes = 0;
    out.field("columns").open('[');
    for Column { name, sql_type, required, comment, .. } in &definition.columns {
        bytes += COLUMN_BYTES + name.len() + sql_type.len();
        bytes += comment.as_ref().map_or(0, String::len);
        if bytes > COLUMNS_BYTES_MAX {
            break;
        }
        omitted = omitted.saturating_sub(1);
        out.open('{');
        out.field("name").string(name);
        out.field("type").string(sql_type);
        out.field("required").flag(*required);
        match comment {
            Some(comment) => out.field("doc").string(comment),
            None => out.field("doc").raw("null"),
        }
        out.close('}');
    }
    out.close(']');
    count(out.field("omitted-columns"), omitted);
    out.close('}');
}

fn snapshot(out: &mut Output, snapshot: &SnapshotSummary, deleted: Deleted) {
    out.field("operation").string(&snapshot.operation);
    out.field("summary").open('{');
    let of_data = [
        ("added-records", snapshot.added_records),
        ("deleted-records", snapshot.deleted_records),
        ("total-records", snapshot.total_records),
        ("added-data-files", snapshot.added_files),
        ("deleted-data-files", snapshot.deleted_files),
        ("total-data-files", snapshot.total_files),
        ("total-files-size", snapshot.total_bytes),
    ];
    let of_deletes = (deleted != Deleted::default()).then_some([
        ("added-position-deletes", Some(deleted.stated.added_positions)),
        ("removed-position-deletes", Some(deleted.stated.removed_positions)),
        ("total-position-deletes", deleted.stated.positions),
        ("added-equality-deletes", Some(deleted.stated.added_equalities)),
        ("total-equality-deletes", deleted.stated.equalities),
        ("deleted-rows", deleted.deleted_rows(snapshot).or(Some(0))),
        ("total-rows", deleted.total_rows(snapshot)),
    ]);
    for (name, number) in of_data.into_iter().chain(of_deletes.into_iter().flatten()) {
        if let Some(number) = number {
            out.field(name).string(&number.to_string());
        }
    }
    out.close('}');
}

fn count(out: &mut Output, count: u64) {
    out.number(i64::try_from(count).unwrap_or(i64::MAX));
}
