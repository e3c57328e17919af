//! The relation with the latest traces and traps of modules and rules on this frontend.

use quorate_wire::{Column, ColumnType, Rows};

use super::listing::frontend_name;
use crate::cluster::Cluster;
use crate::types::format_time;

/// The name of the relation in the host's database.
pub const NAME: &str = "module_log";

/// Returns the lines, the oldest first.
pub fn rows(cluster: &Cluster) -> Rows {
    let columns = vec![
        Column::new("Number", ColumnType::UInt),
        Column::new("Time", ColumnType::Timestamp),
        Column::text("Frontend"),
        Column::text("Module"),
        Column::text("Version"),
        Column::text("Level"),
        Column::new("Lsn", ColumnType::UInt),
        Column::new("LineOfEntry", ColumnType::UInt),
        Column::text("Text"),
        Column::text("Address"),
    ];
    let frontend = frontend_name(&cluster.machine().view(), cluster.identity().node);
    let address = cluster.frontend().address();
    let rows = cluster.machine().module_lines().into_iter().map(|line| {
        let (name, version) = line.module.split_once('@').unwrap_or_default();
        vec![
            line.number.into(),
            format_time(line.time_us.cast_signed()).into(),
            frontend.as_str().into(),
            name.into(),
            version.into(),
            line.level.into(),
            line.lsn.0.into(),
            line.of_entry.into(),
            line.text.into(),
            address.as_str().into(),
        ]
    });
    Rows { columns, rows: rows.collect() }
}
