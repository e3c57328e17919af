//! Lists of StarRocks that are always empty here, because the listed objects cannot exist.
//!
//! [`LISTS`] is searched before the grammar. If the grammar gains one of these statements, remove
//! its line here.

use crate::ast::EmptyList;
use crate::parser::Parser;

/// The first words of these statements, and the columns of their answers. The first matching line
/// applies.
///
/// The patterns have the same syntax as in [`missing`](super::missing).
const LISTS: &[(&str, &str)] = &[
    ("SHOW LOAD WARNINGS", "JobId, Label, ErrorMsgDetail"),
    (
        "SHOW LOAD",
        "JobId, Label, State, Progress, Type, Priority, EtlInfo, TaskInfo, ErrorMsg, \
         CreateTime, EtlStartTime, EtlFinishTime, LoadStartTime, LoadFinishTime, URL, \
         JobDetails",
    ),
    (
        "SHOW ROUTINE LOAD TASK",
        "TaskId, TxnId, TxnStatus, JobId, CreateTime, LastScheduledTime, ExecuteStartTime, \
         Timeout, BeId, DataSourceProperties, Message",
    ),
    (
        "SHOW [ALL] ROUTINE LOAD",
        "Id, Name, CreateTime, PauseTime, EndTime, DbName, TableName, State, DataSourceType, \
         CurrentTaskNum, JobProperties, DataSourceProperties, CustomProperties, Statistic, \
         Progress, SourceProgress, ReasonOfStateChanged, ErrorLogUrls, TrackingSQL, OtherMsg",
    ),
    (
        "SHOW [ALL] STREAM LOAD",
        "Label, Id, LoadId, TxnId, DbName, TableName, State, ErrorMsg, TrackingURL, ChannelNum, \
         PreparedChannelNum, NumRowsNormal, NumRowsAbNormal, NumRowsUnselected, NumLoadBytes, \
         TimeoutSecond, CreateTimeMs, BeforeLoadTimeMs, StartLoadingTimeMs, \
         StartPreparingTimeMs, FinishPreparingTimeMs, EndTimeMs, ChannelState",
    ),
    (
        "SHOW EXPORT",
        "JobId, QueryId, State, Progress, TaskInfo, Path, CreateTime, StartTime, FinishTime, \
         Timeout, ErrorMsg",
    ),
    (
        "SHOW TRANSACTION",
        "TransactionId, Label, Coordinator, TransactionStatus, LoadJobSourceType, PrepareTime, \
         CommitTime, PublishTime, FinishTime, Reason, ErrorReplicasCount, ListenerId, \
         TimeoutMs, ErrMsg",
    ),
    ("SHOW DELETE", "TableName, PartitionName, CreateTime, DeleteCondition, State"),
    (
        "SHOW DATA DISTRIBUTION",
        "PartitionName, SubPartitionId, MaterializedIndexName, RowCount, RowCount%, DataSize, \
         DataSize%",
    ),
    ("SHOW DATA", "TableName, Size, ReplicaCount"),
    (
        "SHOW TABLET|TABLETS",
        "TabletId, ReplicaId, BackendId, SchemaHash, Version, VersionHash, LstSuccessVersion, \
         LstSuccessVersionHash, LstFailedVersion, LstFailedVersionHash, LstFailedTime, \
         DataSize, RowCount, State, LstConsistencyCheckTime, CheckVersion, CheckVersionHash, \
         VersionCount, PathHash, MetaUrl, CompactionStatus, DiskRootPath, IsConsistent, \
         Checksum",
    ),
    (
        "ADMIN SHOW REPLICA STATUS",
        "TabletId, ReplicaId, BackendId, Version, LastFailedVersion, LastSuccessVersion, \
         CommittedVersion, SchemaHash, VersionNum, IsBad, IsSetBadForce, State, Status",
    ),
    ("ADMIN SHOW REPLICA DISTRIBUTION", "BackendId, ReplicaNum, Graph, Percent"),
    (
        "SHOW BACKUP",
        "JobId, SnapshotName, DbName, State, BackupObjs, CreateTime, SnapshotFinishedTime, \
         UploadFinishedTime, FinishedTime, UnfinishedTasks, Progress, TaskErrMsg, Status, \
         Timeout",
    ),
    (
        "SHOW RESTORE",
        "JobId, Label, Timestamp, DbName, State, AllowLoad, ReplicationNum, RestoreObjs, \
         CreateTime, MetaPreparedTime, SnapshotFinishedTime, DownloadFinishedTime, \
         FinishedTime, UnfinishedTasks, Progress, TaskErrMsg, Status, Timeout",
    ),
    ("SHOW SNAPSHOT", "Snapshot, Timestamp, Status"),
    ("SHOW REPOSITORIES", "RepoId, RepoName, CreateTime, IsReadOnly, Location, Broker, ErrMsg"),
    ("SHOW RESOURCES", "Name, ResourceType, Key, Value"),
    (
        "SHOW USAGE RESOURCE GROUP|GROUPS",
        "Name, Id, Backend, BEInUseCpuCores, BEInUseMemBytes, BERunningQueries",
    ),
    (
        "SHOW [VERBOSE] RESOURCE GROUP|GROUPS",
        "name, id, cpu_core_limit, mem_limit, max_cpu_cores, big_query_cpu_second_limit, \
         big_query_scan_rows_limit, big_query_mem_limit, concurrency_limit, \
         spill_mem_limit_threshold, type, classifiers",
    ),
    (
        "SHOW MATERIALIZED VIEWS",
        "id, database_name, name, refresh_type, is_active, inactive_reason, partition_type, \
         task_id, task_name, last_refresh_start_time, last_refresh_finished_time, \
         last_refresh_duration, last_refresh_state, last_refresh_force_refresh, \
         last_refresh_start_partition, last_refresh_end_partition, \
         last_refresh_base_refresh_partitions, last_refresh_mv_refresh_partitions, \
         last_refresh_error_code, last_refresh_error_message, rows, text, extra_message, \
         query_rewrite_status, creator",
    ),
    (
        "SHOW ALTER MATERIALIZED VIEW",
        "JobId, TableName, CreateTime, FinishedTime, BaseIndexName, RollupIndexName, RollupId, \
         TransactionId, State, Msg, Progress, Timeout",
    ),
    (
        "SHOW ANALYZE STATUS",
        "Id, Database, Table, Columns, Type, Schedule, Status, StartTime, EndTime, Properties, \
         Reason",
    ),
    (
        "SHOW ANALYZE [JOB]",
        "Id, Catalog, Database, Table, Columns, Type, Schedule, Properties, Status, \
         LastWorkTime, Reason",
    ),
    (
        "SHOW STATS META",
        "Database, Table, Columns, Type, UpdateTime, Properties, Healthy, ColumnStats, \
         TabletStatsReportTime, TableHealthyMetrics, TableUpdateTime",
    ),
    (
        "SHOW MULTIPLE COLUMNS STATS META",
        "Database, Table, Columns, Type, StatisticsTypes, UpdateTime, Properties",
    ),
    ("SHOW HISTOGRAM META", "Database, Table, Column, Type, UpdateTime, Properties"),
    (
        "SHOW [FULL] [GLOBAL] FUNCTIONS",
        "Signature, Return Type, Function Type, Intermediate Type, Properties",
    ),
    (
        "SHOW FUNCTION|PROCEDURE STATUS",
        "Db, Name, Type, Definer, Modified, Created, Security_type, Comment, \
         character_set_client, collation_connection, Database Collation",
    ),
    (
        "SHOW [FULL] TRIGGERS",
        "Trigger, Event, Table, Statement, Timing, Created, sql_mode, Definer, \
         character_set_client, collation_connection, Database Collation",
    ),
    (
        "SHOW EVENTS",
        "Db, Name, Definer, Time zone, Type, Execute at, Interval value, Interval field, \
         Starts, Ends, Status, Originator, character_set_client, collation_connection, Database \
         Collation",
    ),
    ("SHOW OPEN TABLES", "Database, Table, In_use, Name_locked"),
    ("SHOW STORAGE VOLUMES", "Storage Volume"),
    (
        "SHOW WAREHOUSES",
        "Id, Name, State, NodeCount, CurrentClusterCount, MaxClusterCount, StartedClusters, \
         RunningSql, QueuedSql, CreatedOn, ResumedOn, UpdatedOn, Property, Comment",
    ),
    (
        "SHOW PIPES",
        "DATABASE_NAME, PIPE_ID, PIPE_NAME, STATE, TABLE_NAME, LOAD_STATUS, LAST_ERROR, \
         CREATED_TIME",
    ),
    (
        "SHOW DICTIONARY",
        "DictionaryId, DictionaryName, CatalogName, DbName, dictionaryObject, dictionaryKeys, \
         dictionaryValues, status, lastSuccessRefreshTime, lastSuccessFinishedTime, \
         nextSchedulableTime, ErrorMessage, approximated dictionaryMemoryUsage (Bytes)",
    ),
    ("SHOW FILE", "Id, DbName, GlobalStateMgr, FileName, FileSize, IsContent, MD5"),
    ("SHOW SQLBLACKLIST", "Id, Forbidden SQL"),
    ("SHOW WHITELIST", "user_name, white_list"),
    (
        "SHOW BACKEND BLACKLIST",
        "BackendId, AddBlackListType, LostConnectionTime, LostConnectionNumberInPeriod, \
         CheckTimePeriod(s)",
    ),
    (
        "SHOW COMPUTE NODE BLACKLIST",
        "ComputeNodeId, AddBlackListType, LostConnectionTime, LostConnectionNumberInPeriod, \
         CheckTimePeriod(s)",
    ),
    ("SHOW DATACACHE RULES", "Rule Id, Catalog, Database, Table, Priority, Predicates, Properties"),
    ("SHOW FAILPOINTS", "Name, TriggerMode, Times/Probability, Host"),
    (
        "SHOW BASELINE",
        "Id, global, enable, bindSQLDigest, bindSQLHash, bindSQL, planSQL, costs, queryMs, \
         source, updateTime",
    ),
    ("SHOW PROFILELIST", "QueryId, StartTime, Time, State, Statement"),
    (
        "SHOW RUNNING QUERIES",
        "QueryId, WarehouseId, ResourceGroupId, StartTime, PendingTimeout, QueryTimeout, State, \
         Slots, Fragments, DOP, Frontend, FeStartTime",
    ),
    ("SHOW GROUP PROVIDERS", "Name, Type, Comment"),
    ("SHOW AUTHORS", "Name, Location, Comment"),
];

impl Parser<'_> {
    /// Parses a statement whose list is always empty, with any conditions. Returns `None` for other
    /// statements.
    pub(super) fn empty_list(&mut self) -> Option<EmptyList> {
        let found =
            LISTS.iter().find_map(|(pattern, columns)| Some((self.words(pattern)?, columns)));
        let (statement, columns) = found?;
        self.skip_rest();
        Some(EmptyList { statement, columns })
    }
}
