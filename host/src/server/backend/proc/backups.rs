//! The rows of `SHOW PROC '/backups'`.

use quorate_wire::{Rows, Value};

use crate::server::backups::Record;
use crate::types::format_time;

const COLUMNS: &str = "Location, Time, AgeSeconds, Position, Bytes, Error";

/// Returns the failure since the last backup, if any, and then the backups, the newest first. `now`
/// is in seconds since 1970.
pub(super) fn rows(record: &Record, now: i64) -> Rows {
    let row = |location: String, time: i64, rest: [Value; 3]| {
        let age = now.saturating_sub(time).max(0);
        let first = [location, format_time(time.saturating_mul(1_000_000)), age.to_string()];
        first.into_iter().map(Value::Text).chain(rest).collect::<Vec<_>>()
    };
    let failed = record.failure.iter().map(|failed| {
        let rest = [Value::Null, Value::Null, Value::Text(failed.reason.clone())];
        row(failed.folder.clone(), failed.time, rest)
    });
    let saved = record.saved.iter().map(|&(time, lsn, bytes)| {
        let name = record.name(time, lsn);
        let position = format!("{}:{lsn}", name.series.generation);
        let rest = [position, bytes.to_string(), String::new()].map(Value::Text);
        row(format!("{}/{name}", record.folder), time, rest)
    });
    super::rows(COLUMNS, failed.chain(saved).collect())
}
