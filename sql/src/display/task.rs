//! Prints the statements about the maintenance of Iceberg tables.

use std::fmt::{self, Display, Formatter};

use crate::ast::{Cutoff, Procedure, TaskLease, TaskStatement};
use crate::display::{clause, joined, list};
use crate::quote::quote_string;

impl Display for TaskStatement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Execute { table, procedure } => {
                write!(f, "ALTER TABLE {table} EXECUTE {procedure}")
            }
            Self::Wait(task) => write!(f, "WAIT FOR TASK {task}"),
            Self::Pause => f.write_str("PAUSE MAINTENANCE"),
            Self::Resume => f.write_str("RESUME MAINTENANCE"),
            Self::Claim(properties) => write!(f, "CLAIM TASK{}", list(" PROPERTIES ", properties)),
            Self::Renew(lease) => write!(f, "RENEW {lease}"),
            Self::Run(lease) => write!(f, "RUN {lease}"),
            Self::Finish(lease, properties) => {
                write!(f, "FINISH {lease}{}", list(" PROPERTIES ", properties))
            }
        }
    }
}

impl Display for TaskLease {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "TASK {} LEASE {}", self.task, self.lease)
    }
}

impl Display for Procedure {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::ExpireSnapshots { older_than, retain_last } => {
                let given = [named("older_than", older_than), named("retain_last", retain_last)];
                write!(f, "expire_snapshots({})", arguments(given))
            }
            Self::RemoveOrphanFiles { older_than, location } => {
                let location = location.as_deref().map(quote_string);
                let given = [named("older_than", older_than), named("location", &location)];
                write!(f, "remove_orphan_files({})", arguments(given))
            }
            Self::RewriteDataFiles {
                rewrite_all,
                min_file_size_bytes,
                batch_size,
                batch_parallelism,
                filter,
            } => {
                let given = arguments([
                    named("rewrite_all", rewrite_all),
                    named("min_file_size_bytes", min_file_size_bytes),
                    named("batch_size", batch_size),
                    named("batch_parallelism", batch_parallelism),
                ]);
                write!(f, "rewrite_data_files({given}){}", clause(" WHERE ", filter.as_ref()))
            }
        }
    }
}

impl Display for Cutoff {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Time(time) => f.write_str(&quote_string(time)),
            Self::SecondsAgo(0) => f.write_str("now()"),
            Self::SecondsAgo(seconds) => write!(f, "now() - INTERVAL {seconds} SECOND"),
        }
    }
}

fn named(name: &str, value: &Option<impl Display>) -> Option<String> {
    value.as_ref().map(|value| format!("{name} => {value}"))
}

fn arguments(given: impl IntoIterator<Item = Option<String>>) -> String {
    joined(&given.into_iter().flatten().collect::<Vec<_>>())
}
