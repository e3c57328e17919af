//! The rows of `SHOW PROC '/backups'`.

use quorate_wire::{Rows, Value};

use crate::backend::backups::{Record, waiting_reason};
use crate::backend::has_folders;
use crate::cluster::Cluster;
use crate::types::format_time;

const COLUMNS: &str = "Location, Time, AgeSeconds, Position, Bytes, Error, Warning";

/// Returns the reason why the schedule waits or has failed, if any, and then the backups, the
/// newest first.
pub(super) async fn rows(cluster: &Cluster) -> Rows {
    let needs_holds = has_folders(cluster).await;
    let (record, config) = (Record::of(&cluster.machine().view()), cluster.config().get());
    let (now, text) = (cluster.clock_us() / 1_000_000, |text: &str| Value::Text(text.to_owned()));
    let waiting = config.backups.folder().filter(|_| record.waits).map(|folder| {
        let mut row = vec![text(folder), Value::Null, Value::Null, Value::Null, Value::Null];
        row.extend([text(&waiting_reason(needs_holds)), text("")]);
        row
    });
    let row = |location: String, time: i64, rest: [Value; 4]| {
        let age = now.saturating_sub(time).max(0);
        let first = [location, format_time(time.saturating_mul(1_000_000)), age.to_string()];
        first.into_iter().map(Value::Text).chain(rest).collect::<Vec<_>>()
    };
    let failed = record.failure.iter().map(|failed| {
        let rest = [Value::Null, Value::Null, text(&failed.reason), text("")];
        row(failed.folder.clone(), failed.time, rest)
    });
    let saved = record.saved.iter().map(|&(time, lsn, bytes)| {
        let name = record.name(time, lsn);
        let position = format!("{}:{lsn}", name.series.generation);
        let warning = record.warning(lsn, needs_holds).unwrap_or_default();
        let rest = [position, bytes.to_string(), String::new(), warning].map(Value::Text);
        row(format!("{}/{name}", record.folder), time, rest)
    });
    super::rows(COLUMNS, waiting.into_iter().chain(failed).chain(saved).collect())
}
