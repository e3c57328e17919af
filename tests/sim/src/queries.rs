//! The queries of a worker. The host runs no `SELECT` on a module that is compiled in, so a
//! request in bytes gets the same rows from the relations of the catalog, at one LSN.

use catalog::Catalog;
use quorate::types::format_time;
use quorate_guest::{Context, Machine, ReadStore};
use quorate_wire::{Column, Failure, RelationName, Rows, Value, unpack_rows};

/// A query.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Query {
    /// The numbers of tasks.
    Counts,
    /// All warehouses, tables and folders.
    Inventory,
    /// All holds.
    Holds,
    /// All folders, for the check of a merge.
    Folders,
    /// The documents of live tables, among which a merge finds its own.
    Documents,
    /// The times of the moments that a catalog keeps.
    Moments,
}

impl Query {
    /// Returns the query for which a statement stands.
    pub fn of_statement(sql: &str) -> Option<Self> {
        if sql.ends_with("AS Total FROM quorate.warehouse_folders") {
            return Some(Self::Folders);
        }
        if sql.starts_with("SELECT Location, MetadataLocation") {
            return Some(Self::Documents);
        }
        if sql.contains("FROM quorate.holds") {
            return Some(Self::Moments);
        }
        if sql.contains("warehouse_holds") {
            return Some(Self::Holds);
        }
        let query = if sql.contains("maintenance_counts") { Self::Counts } else { Self::Inventory };
        sql.starts_with("SELECT").then_some(query)
    }

    /// Returns the query that a request asks for.
    pub fn of_request(bytes: &[u8]) -> Option<Self> {
        use Query::{Counts, Documents, Folders, Holds, Inventory, Moments};
        let all = [Counts, Inventory, Holds, Folders, Documents, Moments];
        all.into_iter().find(|query| query.request() == bytes)
    }

    /// Returns the request. It begins with the first byte of the catalog's keys.
    pub fn request(self) -> [u8; 2] {
        [super::native::CATALOG[0], self as u8]
    }

    /// Returns the rows.
    pub fn run(self, context: &Context, store: &dyn ReadStore) -> Result<Vec<Vec<Value>>, Failure> {
        if self == Self::Folders {
            let rows = scan(context, store, "warehouse_folders")?;
            return Ok(rows.iter().map(|row| row[..6].to_vec()).collect());
        }
        if self == Self::Documents {
            let rows = scan(context, store, "warehouse_tables")?;
            let live = rows.iter().filter(|row| row[3] == Value::from("LIVE"));
            return Ok(live.map(|row| row[4..6].to_vec()).collect());
        }
        if self == Self::Moments {
            let kinds = ["TAG", "BACKUP", "RETENTION"].map(Value::from);
            let rows = scan(context, store, "holds")?;
            let kept = rows.iter().filter(|row| kinds.contains(&row[3]) && row[1] == Value::Null);
            let time = |row: &Vec<Value>| Some(vec![row[3].clone(), seconds(&row[5])?.into()]);
            return Ok(kept.filter_map(time).collect());
        }
        if self == Self::Counts {
            return scan(context, store, "maintenance_counts");
        }
        if self == Self::Holds {
            return scan(context, store, "warehouse_holds");
        }
        let mut rows: Vec<Vec<Value>> = Vec::new();
        for row in scan(context, store, "warehouses")? {
            let none = || Value::from("-");
            rows.push(vec![
                "WAREHOUSE".into(),
                row[0].clone(),
                none(),
                none(),
                row[1].clone(),
                none(),
            ]);
        }
        for mut row in scan(context, store, "warehouse_tables")? {
            row[0] = "TABLE".into();
            rows.push(row);
        }
        for row in scan(context, store, "warehouse_folders")? {
            // No client chooses a folder, so no role is followed by a time.
            let [_, name, kind, state, role, location, _, cleaned, _] =
                <[Value; 9]>::try_from(row).expect("warehouse_folders has nine columns");
            let part = if cleaned == Value::Int(1) { "CLEANED" } else { "FOLDER" };
            rows.push(vec![part.into(), name, kind, state, location, role]);
        }
        Ok(rows)
    }

    /// Returns the result set with these packed rows, and with their number in each.
    pub fn result(self, packed: &[u8]) -> Rows {
        let names = match self {
            Self::Folders => "Catalog Name Type State Role Location Total",
            Self::Moments => "Kind Seconds Total",
            Self::Documents => "Location MetadataLocation Total",
            Self::Counts => "Catalog Kind Due Running Failing Done Failed Files Bytes NextMs Total",
            Self::Holds => "Id Kind Name Location Detail TimeMs Total",
            Self::Inventory => "Part Name Type State Location Detail Total",
        };
        let columns: Vec<_> = names.split(' ').map(Column::text).collect();
        let mut rows = unpack_rows(packed, columns.len() - 1).expect("the catalog sends rows");
        let total = Value::UInt(rows.len() as u64);
        rows.iter_mut().for_each(|row| row.push(total.clone()));
        Rows { columns, rows }
    }
}

/// Returns the seconds since 1970 of a timestamp, whose text sorts as the time does.
fn seconds(timestamp: &Value) -> Option<i64> {
    let Value::Text(text) = timestamp else { return None };
    let is_reached = |seconds: i64| format_time(seconds * 1_000_000)[..text.len()] <= text[..];
    let bits = (0..u32::BITS).rev().map(|bit| 1 << bit);
    Some(bits.fold(0, |found, bit| if is_reached(found + bit) { found + bit } else { found }))
}

/// Returns all rows of a relation of the database `quorate`.
fn scan(context: &Context, store: &dyn ReadStore, name: &str) -> Result<Vec<Vec<Value>>, Failure> {
    let (name, mut rows) = (RelationName::new("quorate", name), Vec::new());
    let mut cursor: Option<Vec<u8>> = None;
    loop {
        let page = Catalog::scan(context, store, &name, &[], cursor.as_deref())?;
        rows.extend(page.rows);
        cursor = page.next;
        if cursor.is_none() {
            return Ok(rows);
        }
    }
}
