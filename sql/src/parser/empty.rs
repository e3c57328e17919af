//! Lists of StarRocks that are always empty here, because the listed objects cannot exist.
//!
//! [`LISTS`] is searched before the grammar. If the grammar gains one of these statements, remove
//! its line here.

mod subject;

use self::subject::Subject::{
    self, Database, Failpoints, Job, Name, Nothing, Query, Repository, Table, Tablet, Warnings,
};
use crate::ast::EmptyList;
use crate::parser::{Parser, Result};

/// The first words of these statements, what may follow them, and the columns of their answers. The
/// first matching line applies.
///
/// The patterns have the same syntax as in [`missing`](super::missing).
const LISTS: &[(&str, Subject, &str)] = &[
    ("SHOW LOAD WARNINGS", Warnings, "JobId, Label, ErrorMsgDetail"),
    (
        "SHOW LOAD [ALL]",
        Database,
        "JobId, Label, State, Progress, Type, Priority, EtlInfo, TaskInfo, ErrorMsg, \
         CreateTime, EtlStartTime, EtlFinishTime, LoadStartTime, LoadFinishTime, URL, \
         JobDetails",
    ),
    (
        "SHOW ROUTINE LOAD TASK",
        Database,
        "TaskId, TxnId, TxnStatus, JobId, CreateTime, LastScheduledTime, ExecuteStartTime, \
         Timeout, BeId, DataSourceProperties, Message",
    ),
    (
        "SHOW [ALL] ROUTINE LOAD",
        Job,
        "Id, Name, CreateTime, PauseTime, EndTime, DbName, TableName, State, DataSourceType, \
         CurrentTaskNum, JobProperties, DataSourceProperties, CustomProperties, Statistic, \
         Progress, SourceProgress, ReasonOfStateChanged, ErrorLogUrls, TrackingSQL, OtherMsg",
    ),
    (
        "SHOW [ALL] STREAM LOAD",
        Job,
        "Label, Id, LoadId, TxnId, DbName, TableName, State, ErrorMsg, TrackingURL, ChannelNum, \
         PreparedChannelNum, NumRowsNormal, NumRowsAbNormal, NumRowsUnselected, NumLoadBytes, \
         TimeoutSecond, CreateTimeMs, BeforeLoadTimeMs, StartLoadingTimeMs, \
         StartPreparingTimeMs, FinishPreparingTimeMs, EndTimeMs, ChannelState",
    ),
    (
        "SHOW EXPORT",
        Database,
        "JobId, QueryId, State, Progress, TaskInfo, Path, CreateTime, StartTime, FinishTime, \
         Timeout, ErrorMsg",
    ),
    (
        "SHOW TRANSACTION",
        Database,
        "TransactionId, Label, Coordinator, TransactionStatus, LoadJobSourceType, PrepareTime, \
         CommitTime, PublishTime, FinishTime, Reason, ErrorReplicasCount, ListenerId, \
         TimeoutMs, ErrMsg",
    ),
    ("SHOW DELETE", Database, "TableName, PartitionName, CreateTime, DeleteCondition, State"),
    (
        "SHOW DATA DISTRIBUTION",
        Table,
        "PartitionName, SubPartitionId, MaterializedIndexName, RowCount, RowCount%, DataSize, \
         DataSize%",
    ),
    (
        "SHOW TABLET|TABLETS",
        Tablet,
        "TabletId, ReplicaId, BackendId, SchemaHash, Version, VersionHash, LstSuccessVersion, \
         LstSuccessVersionHash, LstFailedVersion, LstFailedVersionHash, LstFailedTime, \
         DataSize, RowCount, State, LstConsistencyCheckTime, CheckVersion, CheckVersionHash, \
         VersionCount, PathHash, MetaUrl, CompactionStatus, DiskRootPath, IsConsistent, \
         Checksum",
    ),
    (
        "ADMIN SHOW REPLICA STATUS",
        Table,
        "TabletId, ReplicaId, BackendId, Version, LastFailedVersion, LastSuccessVersion, \
         CommittedVersion, SchemaHash, VersionNum, IsBad, IsSetBadForce, State, Status",
    ),
    ("ADMIN SHOW REPLICA DISTRIBUTION", Table, "BackendId, ReplicaNum, Graph, Percent"),
    (
        "SHOW BACKUP",
        Database,
        "JobId, SnapshotName, DbName, State, BackupObjs, CreateTime, SnapshotFinishedTime, \
         UploadFinishedTime, FinishedTime, UnfinishedTasks, Progress, TaskErrMsg, Status, \
         Timeout",
    ),
    (
        "SHOW RESTORE",
        Database,
        "JobId, Label, Timestamp, DbName, State, AllowLoad, ReplicationNum, RestoreObjs, \
         CreateTime, MetaPreparedTime, SnapshotFinishedTime, DownloadFinishedTime, \
         FinishedTime, UnfinishedTasks, Progress, TaskErrMsg, Status, Timeout",
    ),
    ("SHOW SNAPSHOT", Repository, "Snapshot, Timestamp, Status"),
    (
        "SHOW REPOSITORIES",
        Nothing,
        "RepoId, RepoName, CreateTime, IsReadOnly, Location, Broker, ErrMsg",
    ),
    ("SHOW RESOURCES", Nothing, "Name, ResourceType, Key, Value"),
    (
        "SHOW USAGE RESOURCE GROUP|GROUPS",
        Name,
        "Name, Id, Backend, BEInUseCpuCores, BEInUseMemBytes, BERunningQueries",
    ),
    (
        "SHOW [VERBOSE] RESOURCE GROUP|GROUPS",
        Name,
        "name, id, cpu_core_limit, mem_limit, max_cpu_cores, big_query_cpu_second_limit, \
         big_query_scan_rows_limit, big_query_mem_limit, concurrency_limit, \
         spill_mem_limit_threshold, type, classifiers",
    ),
    (
        "SHOW ALTER MATERIALIZED VIEW",
        Database,
        "JobId, TableName, CreateTime, FinishedTime, BaseIndexName, RollupIndexName, RollupId, \
         TransactionId, State, Msg, Progress, Timeout",
    ),
    (
        "SHOW ANALYZE STATUS",
        Nothing,
        "Id, Database, Table, Columns, Type, Schedule, Status, StartTime, EndTime, Properties, \
         Reason",
    ),
    (
        "SHOW ANALYZE [JOB]",
        Nothing,
        "Id, Catalog, Database, Table, Columns, Type, Schedule, Properties, Status, \
         LastWorkTime, Reason",
    ),
    (
        "SHOW STATS META",
        Nothing,
        "Database, Table, Columns, Type, UpdateTime, Properties, Healthy, ColumnStats, \
         TabletStatsReportTime, TableHealthyMetrics, TableUpdateTime",
    ),
    (
        "SHOW MULTIPLE COLUMNS STATS META",
        Nothing,
        "Database, Table, Columns, Type, StatisticsTypes, UpdateTime, Properties",
    ),
    ("SHOW HISTOGRAM META", Nothing, "Database, Table, Column, Type, UpdateTime, Properties"),
    (
        "SHOW [FULL] [GLOBAL] FUNCTIONS",
        Database,
        "Signature, Return Type, Function Type, Intermediate Type, Properties",
    ),
    (
        "SHOW FUNCTION|PROCEDURE STATUS",
        Nothing,
        "Db, Name, Type, Definer, Modified, Created, Security_type, Comment, \
         character_set_client, collation_connection, Database Collation",
    ),
    (
        "SHOW [FULL] TRIGGERS",
        Database,
        "Trigger, Event, Table, Statement, Timing, Created, sql_mode, Definer, \
         character_set_client, collation_connection, Database Collation",
    ),
    (
        "SHOW EVENTS",
        Database,
        "Db, Name, Definer, Time zone, Type, Execute at, Interval value, Interval field, \
         Starts, Ends, Status, Originator, character_set_client, collation_connection, Database \
         Collation",
    ),
    ("SHOW OPEN TABLES", Database, "Database, Table, In_use, Name_locked"),
    ("SHOW STORAGE VOLUMES", Nothing, "Storage Volume"),
    (
        "SHOW WAREHOUSES",
        Nothing,
        "Id, Name, State, NodeCount, CurrentClusterCount, MaxClusterCount, StartedClusters, \
         RunningSql, QueuedSql, CreatedOn, ResumedOn, UpdatedOn, Property, Comment",
    ),
    (
        "SHOW PIPES",
        Database,
        "DATABASE_NAME, PIPE_ID, PIPE_NAME, STATE, TABLE_NAME, LOAD_STATUS, LAST_ERROR, \
         CREATED_TIME",
    ),
    (
        "SHOW DICTIONARY",
        Name,
        "DictionaryId, DictionaryName, CatalogName, DbName, dictionaryObject, dictionaryKeys, \
         dictionaryValues, status, lastSuccessRefreshTime, lastSuccessFinishedTime, \
         nextSchedulableTime, ErrorMessage, approximated dictionaryMemoryUsage (Bytes)",
    ),
    ("SHOW FILE", Database, "Id, DbName, GlobalStateMgr, FileName, FileSize, IsContent, MD5"),
    ("SHOW SQLBLACKLIST", Nothing, "Id, Forbidden SQL"),
    ("SHOW WHITELIST", Nothing, "user_name, white_list"),
    (
        "SHOW BACKEND BLACKLIST",
        Nothing,
        "BackendId, AddBlackListType, LostConnectionTime, LostConnectionNumberInPeriod, \
         CheckTimePeriod(s)",
    ),
    (
        "SHOW COMPUTE NODE BLACKLIST",
        Nothing,
        "ComputeNodeId, AddBlackListType, LostConnectionTime, LostConnectionNumberInPeriod, \
         CheckTimePeriod(s)",
    ),
    (
        "SHOW DATACACHE RULES",
        Nothing,
        "Rule Id, Catalog, Database, Table, Priority, Predicates, Properties",
    ),
    ("SHOW FAILPOINTS", Failpoints, "Name, TriggerMode, Times/Probability, Host"),
    (
        "SHOW BASELINE",
        Query,
        "Id, global, enable, bindSQLDigest, bindSQLHash, bindSQL, planSQL, costs, queryMs, \
         source, updateTime",
    ),
    ("SHOW PROFILELIST", Nothing, "QueryId, StartTime, Time, State, Statement"),
    (
        "SHOW RUNNING QUERIES",
        Nothing,
        "QueryId, WarehouseId, ResourceGroupId, StartTime, PendingTimeout, QueryTimeout, State, \
         Slots, Fragments, DOP, Frontend, FeStartTime",
    ),
    ("SHOW GROUP PROVIDERS", Nothing, "Name, Type, Comment"),
    ("SHOW AUTHORS", Nothing, "Name, Location, Comment"),
];

impl Parser<'_> {
    /// Parses a statement whose list is always empty. Returns `None` for other statements.
    pub(super) fn empty_list(&mut self) -> Result<Option<EmptyList>> {
        let found = LISTS.iter().find_map(|list| Some((self.words(list.0)?, *list)));
        let Some((words, (_, subject, columns))) = found else { return Ok(None) };
        self.at += words.split(' ').count();
        let mut list = EmptyList { statement: words, columns, database: None, table: None };
        self.subject(subject, &mut list)?;
        self.list_conditions()?;
        list.statement = self.text_since(0, "a statement")?;
        Ok(Some(list))
    }
}
