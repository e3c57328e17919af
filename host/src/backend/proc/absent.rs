//! The paths of StarRocks for things that Quorate does not have.

use quorate_wire::{Failure, errors};

/// Entries of the root that are always empty lists, with StarRocks' columns.
pub(super) const EMPTY: [(&str, &str); 13] = [
    (
        "backends",
        "BackendId, IP, HeartbeatPort, BePort, HttpPort, BrpcPort, LastStartTime, LastHeartbeat, \
         Alive, SystemDecommissioned, ClusterDecommissioned, TabletNum, DataUsedCapacity, \
         AvailCapacity, TotalCapacity, UsedPct, MaxDiskUsedPct, ErrMsg, Version, Status, \
         DataTotalCapacity, DataUsedPct, CpuCores, NumRunningQueries, MemUsedPct, CpuUsedPct",
    ),
    ("brokers", "Name, IP, Port, Alive, LastStartTime, LastUpdateTime, ErrMsg"),
    ("cluster_balance", "Item, Number"),
    ("compactions", "Partition, TxnID, StartTime, CommitTime, FinishTime, Error, Profile"),
    (
        "compute_nodes",
        "ComputeNodeId, IP, HeartbeatPort, BePort, HttpPort, BrpcPort, LastStartTime, \
         LastHeartbeat, Alive, SystemDecommissioned, ClusterDecommissioned, ErrMsg, Version, \
         CpuCores, NumRunningQueries, MemUsedPct, CpuUsedPct",
    ),
    ("current_backend_instances", "Backend, InstanceNum, InstanceId, ExecTime"),
    ("load_error_hub", "Type, Properties"),
    ("monitor", "Name, Info"),
    (
        "replications",
        "JobID, DatabaseID, TableID, TxnID, CreatedTime, FinishedTime, State, Progress, Error",
    ),
    ("resources", "Name, ResourceType, Key, Value"),
    ("routine_loads", "Name, Id, DbName, Statistic, TaskStatistic"),
    ("stream_loads", "Label, Id, DbName, TableName, State"),
    ("tasks", "TaskType, FailedNum, TotalNum"),
];

/// Checks the names in a path that has no rows of its own.
///
/// # Errors
/// 1235 if StarRocks may have the path, and no empty list stands for it.
pub(super) fn check(names: &[&str]) -> Result<(), Failure> {
    let reason = match names {
        ["historical_nodes" | "meta_recovery" | "warehouses", ..]
        | ["cluster_balance" | "colocation_group" | "tasks", _, ..]
        | ["current_queries", _, "hosts", ..] => "the cluster has no backends",
        ["catalog", _, ..] => "use SHOW DATABASES FROM and SHOW TABLES FROM",
        ["global_current_queries", _, ..] => {
            "use /current_queries at the frontend of the statement"
        }
        ["jobs", _, ..] => "use SHOW ALTER TABLE",
        ["monitor", _, ..] => "a frontend has no JVM; read /metrics at its http_port",
        _ => return Ok(()),
    };
    let message = format!("the path /{} is not supported: {reason}", names.join("/"));
    Err(Failure::of(errors::UNSUPPORTED, message))
}
