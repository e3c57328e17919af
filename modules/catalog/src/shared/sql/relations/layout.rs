//! The names and types of all columns, in StarRocks' order. Columns that a release has added come
//! last, so that the others keep their positions.

use super::Relation;

/// A relation whose rows the catalog makes.
const fn filled(name: &'static str, layout: &'static str) -> Relation {
    Relation { name, layout, has_rows: true }
}

/// A relation about objects that cannot exist here.
const fn empty(name: &'static str, layout: &'static str) -> Relation {
    Relation { name, layout, has_rows: false }
}

/// A relation that the host reads itself. It is here so that `SHOW TABLES` and `DESC` know it.
const fn of_host(name: &'static str, layout: &'static str) -> Relation {
    empty(name, layout)
}

/// All relations, sorted by name.
pub const RELATIONS: &[Relation] = &[
    Relation {
        name: "columns",
        columns: &[
            ("TABLE_CATALOG", TEXT),
            ("TABLE_SCHEMA", TEXT),
            ("TABLE_NAME", TEXT),
            ("COLUMN_NAME", TEXT),
            ("ORDINAL_POSITION", INT),
            ("COLUMN_DEFAULT", TEXT),
            ("IS_NULLABLE", TEXT),
            ("DATA_TYPE", TEXT),
            ("CHARACTER_MAXIMUM_LENGTH", INT),
            ("CHARACTER_OCTET_LENGTH", INT),
            ("NUMERIC_PRECISION", INT),
            ("NUMERIC_SCALE", INT),
            ("DATETIME_PRECISION", INT),
            ("CHARACTER_SET_NAME", TEXT),
            ("COLLATION_NAME", TEXT),
            ("COLUMN_TYPE", TEXT),
            ("COLUMN_KEY", TEXT),
            ("EXTRA", TEXT),
            ("PRIVILEGES", TEXT),
            ("COLUMN_COMMENT", TEXT),
            ("COLUMN_SIZE", INT),
            ("DECIMAL_DIGITS", INT),
            ("GENERATION_EXPRESSION", TEXT),
            ("SRS_ID", INT),
        ],
        has_rows: true,
    },
    Relation {
        name: "events",
        columns: &[
            ("EVENT_CATALOG", TEXT),
            ("EVENT_SCHEMA", TEXT),
            ("EVENT_NAME", TEXT),
            ("DEFINER", TEXT),
            ("TIME_ZONE", TEXT),
            ("EVENT_BODY", TEXT),
            ("EVENT_DEFINITION", TEXT),
            ("EVENT_TYPE", TEXT),
            ("EXECUTE_AT", TIME),
            ("INTERVAL_VALUE", TEXT),
            ("INTERVAL_FIELD", TEXT),
            ("SQL_MODE", TEXT),
            ("STARTS", TIME),
            ("ENDS", TIME),
            ("STATUS", TEXT),
            ("ON_COMPLETION", TEXT),
            ("CREATED", TIME),
            ("LAST_ALTERED", TIME),
            ("LAST_EXECUTED", TIME),
            ("EVENT_COMMENT", TEXT),
            ("ORIGINATOR", INT),
            ("CHARACTER_SET_CLIENT", TEXT),
            ("COLLATION_CONNECTION", TEXT),
            ("DATABASE_COLLATION", TEXT),
        ],
        has_rows: false,
    },
    Relation {
        name: "key_column_usage",
        columns: &[
            ("CONSTRAINT_CATALOG", TEXT),
            ("CONSTRAINT_SCHEMA", TEXT),
            ("CONSTRAINT_NAME", TEXT),
            ("TABLE_CATALOG", TEXT),
            ("TABLE_SCHEMA", TEXT),
            ("TABLE_NAME", TEXT),
            ("COLUMN_NAME", TEXT),
            ("ORDINAL_POSITION", INT),
            ("POSITION_IN_UNIQUE_CONSTRAINT", INT),
            ("REFERENCED_TABLE_SCHEMA", TEXT),
            ("REFERENCED_TABLE_NAME", TEXT),
            ("REFERENCED_COLUMN_NAME", TEXT),
        ],
        has_rows: true,
    },
    Relation {
        name: "materialized_views",
        columns: &[
            ("MATERIALIZED_VIEW_ID", INT),
            ("TABLE_SCHEMA", TEXT),
            ("TABLE_NAME", TEXT),
            ("REFRESH_TYPE", TEXT),
            ("IS_ACTIVE", TEXT),
            ("INACTIVE_REASON", TEXT),
            ("PARTITION_TYPE", TEXT),
            ("TASK_ID", INT),
            ("TASK_NAME", TEXT),
            ("LAST_REFRESH_START_TIME", TIME),
            ("LAST_REFRESH_FINISHED_TIME", TIME),
            ("LAST_REFRESH_DURATION", TEXT),
            ("LAST_REFRESH_STATE", TEXT),
            ("LAST_REFRESH_FORCE_REFRESH", TEXT),
            ("LAST_REFRESH_START_PARTITION", TEXT),
            ("LAST_REFRESH_END_PARTITION", TEXT),
            ("LAST_REFRESH_BASE_REFRESH_PARTITIONS", TEXT),
            ("LAST_REFRESH_MV_REFRESH_PARTITIONS", TEXT),
            ("LAST_REFRESH_ERROR_CODE", TEXT),
            ("LAST_REFRESH_ERROR_MESSAGE", TEXT),
            ("TABLE_ROWS", INT),
            ("MATERIALIZED_VIEW_DEFINITION", TEXT),
            ("EXTRA_MESSAGE", TEXT),
            ("QUERY_REWRITE_STATUS", TEXT),
            ("CREATOR", TEXT),
        ],
        has_rows: true,
    },
    Relation {
        name: "partitions_meta",
        columns: &[
            ("DB_NAME", TEXT),
            ("TABLE_NAME", TEXT),
            ("PARTITION_NAME", TEXT),
            ("PARTITION_ID", INT),
            ("COMPACT_VERSION", INT),
            ("VISIBLE_VERSION", INT),
            ("VISIBLE_VERSION_TIME", TIME),
            ("NEXT_VERSION", INT),
            ("PARTITION_KEY", TEXT),
            ("PARTITION_VALUE", TEXT),
            ("DISTRIBUTION_KEY", TEXT),
            ("BUCKETS", INT),
            ("REPLICATION_NUM", INT),
            ("STORAGE_MEDIUM", TEXT),
            ("COOLDOWN_TIME", ColumnType::DateTime),
            ("LAST_CONSISTENCY_CHECK_TIME", TIME),
            ("IS_IN_MEMORY", INT),
            ("IS_TEMP", INT),
            ("DATA_SIZE", TEXT),
            ("ROW_COUNT", INT),
        ],
        has_rows: true,
    },
    Relation {
        name: "referential_constraints",
        columns: &[
            ("CONSTRAINT_CATALOG", TEXT),
            ("CONSTRAINT_SCHEMA", TEXT),
            ("CONSTRAINT_NAME", TEXT),
            ("UNIQUE_CONSTRAINT_CATALOG", TEXT),
            ("UNIQUE_CONSTRAINT_SCHEMA", TEXT),
            ("UNIQUE_CONSTRAINT_NAME", TEXT),
            ("MATCH_OPTION", TEXT),
            ("UPDATE_RULE", TEXT),
            ("DELETE_RULE", TEXT),
            ("TABLE_NAME", TEXT),
            ("REFERENCED_TABLE_NAME", TEXT),
        ],
        has_rows: false,
    },
    Relation {
        name: "routines",
        columns: &[
            ("SPECIFIC_NAME", TEXT),
            ("ROUTINE_CATALOG", TEXT),
            ("ROUTINE_SCHEMA", TEXT),
            ("ROUTINE_NAME", TEXT),
            ("ROUTINE_TYPE", TEXT),
            ("DTD_IDENTIFIER", TEXT),
            ("ROUTINE_BODY", TEXT),
            ("ROUTINE_DEFINITION", TEXT),
            ("EXTERNAL_NAME", TEXT),
            ("EXTERNAL_LANGUAGE", TEXT),
            ("PARAMETER_STYLE", TEXT),
            ("IS_DETERMINISTIC", TEXT),
            ("SQL_DATA_ACCESS", TEXT),
            ("SQL_PATH", TEXT),
            ("SECURITY_TYPE", TEXT),
            ("CREATED", TIME),
            ("LAST_ALTERED", TIME),
            ("SQL_MODE", TEXT),
            ("ROUTINE_COMMENT", TEXT),
            ("DEFINER", TEXT),
            ("CHARACTER_SET_CLIENT", TEXT),
            ("COLLATION_CONNECTION", TEXT),
            ("DATABASE_COLLATION", TEXT),
        ],
        has_rows: false,
    },
    Relation {
        name: "schemata",
        columns: &[
            ("CATALOG_NAME", TEXT),
            ("SCHEMA_NAME", TEXT),
            ("DEFAULT_CHARACTER_SET_NAME", TEXT),
            ("DEFAULT_COLLATION_NAME", TEXT),
            ("SQL_PATH", TEXT),
        ],
        has_rows: true,
    },
    Relation {
        name: "statistics",
        columns: &[
            ("TABLE_CATALOG", TEXT),
            ("TABLE_SCHEMA", TEXT),
            ("TABLE_NAME", TEXT),
            ("NON_UNIQUE", INT),
            ("INDEX_SCHEMA", TEXT),
            ("INDEX_NAME", TEXT),
            ("SEQ_IN_INDEX", INT),
            ("COLUMN_NAME", TEXT),
            ("COLLATION", TEXT),
            ("CARDINALITY", INT),
            ("SUB_PART", INT),
            ("PACKED", TEXT),
            ("NULLABLE", TEXT),
            ("INDEX_TYPE", TEXT),
            ("COMMENT", TEXT),
        ],
        has_rows: true,
    },
    Relation {
        name: "table_constraints",
        columns: &[
            ("CONSTRAINT_CATALOG", TEXT),
            ("CONSTRAINT_SCHEMA", TEXT),
            ("CONSTRAINT_NAME", TEXT),
            ("TABLE_SCHEMA", TEXT),
            ("TABLE_NAME", TEXT),
            ("CONSTRAINT_TYPE", TEXT),
        ],
        has_rows: true,
    },
    // This relation exists only in version 2.
    #[cfg(feature = "v2")]
    filled("table_summary", "TABLE_SCHEMA TABLE_NAME COLUMNS:int CREATED_LSN:int"),
    filled(
        "tables",
        "TABLE_CATALOG TABLE_SCHEMA TABLE_NAME TABLE_TYPE ENGINE VERSION:int ROW_FORMAT \
         TABLE_ROWS:int AVG_ROW_LENGTH:int DATA_LENGTH:int MAX_DATA_LENGTH:int INDEX_LENGTH:int \
         DATA_FREE:int AUTO_INCREMENT:int CREATE_TIME:time UPDATE_TIME:time CHECK_TIME:time \
         TABLE_COLLATION CHECKSUM:int CREATE_OPTIONS TABLE_COMMENT",
    ),
    filled(
        "tables_config",
        "TABLE_SCHEMA TABLE_NAME TABLE_ENGINE TABLE_MODEL PRIMARY_KEY PARTITION_KEY \
         DISTRIBUTE_KEY DISTRIBUTE_TYPE DISTRIBUTE_BUCKET:int SORT_KEY PROPERTIES TABLE_ID:int",
    ),
    empty(
        "task_runs",
        "QUERY_ID TASK_NAME CREATE_TIME:time FINISH_TIME:time STATE CATALOG DATABASE DEFINITION \
         EXPIRE_TIME:time ERROR_CODE:int ERROR_MESSAGE PROGRESS EXTRA_MESSAGE PROPERTIES JOB_ID \
         PROCESS_TIME:time",
    ),
    empty(
        "tasks",
        "TASK_NAME CREATE_TIME:time SCHEDULE CATALOG WAREHOUSE DATABASE DEFINITION \
         EXPIRE_TIME:time PROPERTIES CREATOR",
    ),
    empty(
        "temp_tables",
        "TABLE_CATALOG TABLE_SCHEMA TABLE_NAME TABLE_TYPE ENGINE VERSION:int ROW_FORMAT \
         TABLE_ROWS:int AVG_ROW_LENGTH:int DATA_LENGTH:int MAX_DATA_LENGTH:int INDEX_LENGTH:int \
         DATA_FREE:int AUTO_INCREMENT:int CREATE_TIME:time UPDATE_TIME:time CHECK_TIME:time \
         TABLE_COLLATION CHECKSUM:int CREATE_OPTIONS TABLE_COMMENT SESSION TABLE_ID:int",
    ),
    empty(
        "triggers",
        "TRIGGER_CATALOG TRIGGER_SCHEMA TRIGGER_NAME EVENT_MANIPULATION EVENT_OBJECT_CATALOG \
         EVENT_OBJECT_SCHEMA EVENT_OBJECT_TABLE ACTION_ORDER:int ACTION_CONDITION \
         ACTION_STATEMENT ACTION_ORIENTATION ACTION_TIMING ACTION_REFERENCE_OLD_TABLE \
         ACTION_REFERENCE_NEW_TABLE ACTION_REFERENCE_OLD_ROW ACTION_REFERENCE_NEW_ROW \
         CREATED:time SQL_MODE DEFINER CHARACTER_SET_CLIENT COLLATION_CONNECTION \
         DATABASE_COLLATION",
    ),
    of_host("user_privileges", "GRANTEE TABLE_CATALOG PRIVILEGE_TYPE IS_GRANTABLE"),
    of_host(
        "verbose_session_variables",
        "VARIABLE_NAME VARIABLE_VALUE DEFAULT_VALUE IS_CHANGED:int",
    ),
    filled(
        "views",
        "TABLE_CATALOG TABLE_SCHEMA TABLE_NAME VIEW_DEFINITION CHECK_OPTION IS_UPDATABLE DEFINER \
         SECURITY_TYPE CHARACTER_SET_CLIENT COLLATION_CONNECTION",
    ),
    empty(
        "warehouse_metrics",
        "WAREHOUSE_ID:int WAREHOUSE_NAME QUEUE_PENDING_LENGTH QUEUE_RUNNING_LENGTH \
         MAX_PENDING_LENGTH MAX_PENDING_TIME_SECOND EARLIEST_QUERY_WAIT_TIME MAX_REQUIRED_SLOTS \
         SUM_REQUIRED_SLOTS REMAIN_SLOTS MAX_SLOTS EXTRA_MESSAGE",
    ),
    empty(
        "warehouse_queries",
        "WAREHOUSE_ID:int WAREHOUSE_NAME QUERY_ID STATE EST_COSTS_SLOTS ALLOCATE_SLOTS \
         QUEUED_WAIT_SECONDS QUERY QUERY_START_TIME QUERY_END_TIME QUERY_DURATION EXTRA_MESSAGE",
    ),
];
