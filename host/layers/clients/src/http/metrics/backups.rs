//! The metrics of scheduled backups. They are those of the cluster, on every frontend.

use super::Text;
use crate::session::BackupStatus;

pub(super) fn of_backups(status: &BackupStatus, text: &mut Text) {
    let help = "Time at which the last verified scheduled backup began, in s since 1970, or 0.";
    text.gauge("quorate_backup_last_success_timestamp_seconds", help, status.last_success);
    let help = "Time between two scheduled backups, in s; 0 if none are scheduled.";
    text.gauge("quorate_backup_interval_seconds", help, status.interval.as_secs());
    let help = "Scheduled backups that have failed in this epoch of the cluster.";
    text.counter("quorate_backup_failures_total", help, status.failures);
}
