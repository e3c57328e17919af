//! The table of error codes: each pair of a MySQL error number and an SQLSTATE that clients get.
//!
//! Numbers and states are those of MySQL 8, and of StarRocks from 5000 on.
//! `docs/reference/errors.md` shows the same table.

use crate::Failure;

/// A MySQL error number with its SQLSTATE. The client gets both, and drivers choose their
/// exceptions by them.
///
/// ```
/// # use quorate_wire::{ErrorCode, Failure, errors};
/// /// Modules can use numbers from 6000 on if no code of the table fits.
/// const OVERDRAWN: ErrorCode = ErrorCode::new(6001, "22000");
///
/// let failure = Failure::of(OVERDRAWN, "account 7 has 12 cents");
/// assert!(OVERDRAWN.is(&failure) && !errors::SYNTAX.is(&failure));
/// assert_eq!(failure.to_string(), "account 7 has 12 cents (error 6001, SQLSTATE 22000)");
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ErrorCode {
    /// The error number of MySQL or StarRocks. Warnings have only this.
    pub number: u16,
    /// The SQLSTATE: five characters.
    pub sqlstate: &'static str,
}

impl ErrorCode {
    /// Creates an error code. In a constant, an invalid SQLSTATE is a compile error.
    ///
    /// # Panics
    /// Panics if the number is 0 or the SQLSTATE is not five upper-case letters and digits.
    pub const fn new(number: u16, sqlstate: &'static str) -> Self {
        assert!(number > 0, "0 is no error");
        let bytes = sqlstate.as_bytes();
        assert!(bytes.len() == 5, "a SQLSTATE has five characters");
        let mut at = 0;
        while at < bytes.len() {
            let fits = bytes[at].is_ascii_uppercase() || bytes[at].is_ascii_digit();
            assert!(fits, "a SQLSTATE has upper-case letters and digits");
            at += 1;
        }
        Self { number, sqlstate }
    }

    /// Returns whether a failure has this code.
    pub fn is(self, failure: &Failure) -> bool {
        failure.code == self.number && failure.sqlstate == self.sqlstate
    }
}

/// A row of the table.
pub struct Entry {
    /// The name of the constant.
    pub name: &'static str,
    /// Number and SQLSTATE.
    pub code: ErrorCode,
    /// The situation in which a client gets the error.
    pub when: &'static str,
    /// The advice for the user.
    pub advice: &'static str,
}

/// Defines a constant for each error, and [`TABLE`] with all of them.
macro_rules! table {
    ($($number:literal $sqlstate:literal $name:ident: $when:literal, $advice:literal;)*) => {
        $(
            #[doc = $when]
            #[doc = ""]
            #[doc = $advice]
            pub const $name: ErrorCode = ErrorCode::new($number, $sqlstate);
        )*

        /// All errors, by number.
        pub const TABLE: &[Entry] = &[
            $(Entry { name: stringify!($name), code: $name, when: $when, advice: $advice },)*
        ];
    };
}

table! {
    1007 "HY000" ALREADY_EXISTS:
        "A database with this name exists, or another module with this name and version.",
        "Choose another name or version, or write IF NOT EXISTS.";
    1008 "HY000" NO_DATABASE_TO_DROP:
        "DROP DATABASE names a database that does not exist.",
        "Check the name with SHOW DATABASES, or write IF EXISTS.";
    1010 "HY000" NOT_EMPTY:
        "DROP names a catalog or namespace that still has tables or namespaces in it.",
        "Drop its content first.";
    1016 "HY000" MISSING_DOCUMENT:
        "An external file that the state of the module names does not exist in its directory or \
         bucket.",
        "Restore the file that the message names. Lists and DROP work without it.";
    1017 "HY000" UNREADABLE_FILE:
        "The frontend cannot read the file of a module or signature.",
        "Give a path on the frontend that runs the statement, readable for its user.";
    1020 "HY000" CONFLICT:
        "The object changed after the client read it. Nothing was changed.",
        "Read the object again and repeat the change on what it is now.";
    1021 "HY000" DISK_FULL:
        "The disk of this frontend or of the leader is nearly full. Nothing was changed.",
        "Make room on the disk that the message names. Writes then work again without a restart.";
    1030 "HY000" UNREADABLE_STATE:
        "The frontend cannot read its state.",
        "Use another frontend. The frontend's log names the cause.";
    1032 "HY000" NOT_FOUND:
        "A module does not know the object that the request names.",
        "Check the name.";
    1037 "HY001" OUT_OF_MEMORY:
        "The clients of the frontend together need more memory than client_mem_limit.",
        "Repeat the statement later or on another frontend, or raise the limit.";
    1040 "08004" BUSY:
        "The frontend has too many sessions, statements under way or subscriptions, or too many \
         logins from one address wait. Nothing was changed.",
        "Repeat it later or on another frontend. For more sessions, raise qe_max_connection; 16 \
         more are reserved for clients that connect to 127.0.0.1.";
    1041 "HY000" MEMORY_LIMIT:
        "A statement exceeds query_mem_limit, the answer of a module is too large, or a session \
         keeps too much data.",
        "Let the query read or return less, or raise the limit.";
    1043 "08S01" BAD_HANDSHAKE:
        "The client does not follow the MySQL protocol while it connects, or its user name is too \
         long.",
        "Check that the client is one for MySQL 4.1 or later.";
    1044 "42000" READ_ONLY_DATABASE:
        "The statement changes a system database.",
        "Use a database of your own.";
    1045 "28000" ACCESS_DENIED:
        "The user does not exist, cannot log in from this address, or gave a wrong password or \
         token; or the address is not in trusted_networks.",
        "Check name, password and address. An administrator sees with SHOW USERS from where users \
         can log in.";
    1046 "3D000" NO_DATABASE:
        "The statement names no database, and the session has none.",
        "Run USE, or write database.table.";
    1047 "08S01" UNKNOWN_COMMAND:
        "The client sent a command of the MySQL protocol that is not supported.",
        "Use SQL statements for it.";
    1049 "42000" UNKNOWN_DATABASE:
        "The database or catalog does not exist.",
        "Check the name with SHOW DATABASES.";
    1050 "42S01" TABLE_EXISTS:
        "A table or view with this name exists.",
        "Choose another name, or write IF NOT EXISTS.";
    1051 "42S02" NO_TABLE_TO_DROP:
        "DROP names a table or view that does not exist.",
        "Check the name with SHOW TABLES, or write IF EXISTS.";
    1052 "23000" AMBIGUOUS_COLUMN:
        "Several tables of the query have a column with this name.",
        "Write table.column.";
    1053 "08S01" SHUTTING_DOWN:
        "The frontend is shutting down. Nothing was changed.",
        "Run the statement on another frontend.";
    1054 "42S22" UNKNOWN_COLUMN:
        "The column does not exist.",
        "Check the name with DESC.";
    1059 "42000" NAME_TOO_LONG:
        "A name has too many characters.",
        "Choose a shorter name.";
    1060 "42S21" DUPLICATE_COLUMN:
        "Two columns would have the same name.",
        "Rename one of them.";
    1061 "42000" DUPLICATE_INDEX:
        "Two indexes of a table would have the same name.",
        "Rename one of them.";
    1062 "23000" DUPLICATE:
        "A module refuses to create an object that exists.",
        "Choose another name.";
    1064 "42000" SYNTAX:
        "The statement does not follow the grammar, or breaks a rule without a number of its own.",
        "Correct the place that the message names.";
    1064 "HY000" INVALID_REQUEST:
        "ALTER SYSTEM or SHOW PROC names a frontend or path that does not fit the cluster. \
         StarRocks has no number of its own for this.",
        "Compare the statement with SHOW FRONTENDS or SHOW PROC '/'.";
    1065 "42000" EMPTY_QUERY:
        "The statement is empty or only a comment.",
        "Send a statement.";
    1066 "42000" DUPLICATE_ALIAS:
        "Two tables in the query of a view have the same name.",
        "Give one of them an alias.";
    1067 "42000" INVALID_DEFAULT:
        "The default value does not fit the type of the column.",
        "Correct the value or the type.";
    1072 "42000" UNKNOWN_KEY_COLUMN:
        "A key names a column that the table does not have.",
        "Correct the key, or add the column.";
    1090 "42000" LAST_COLUMN:
        "ALTER TABLE would drop the last column.",
        "Use DROP TABLE.";
    1091 "42000" NOTHING_TO_DROP:
        "ALTER TABLE drops a column, index or rollup that does not exist.",
        "Check the name with SHOW CREATE TABLE.";
    1094 "HY000" UNKNOWN_SESSION:
        "KILL names a connection that does not exist.",
        "Take the id from SHOW PROCESSLIST, which lists the connections of one frontend.";
    1096 "HY000" NO_TABLES_USED:
        "SELECT * has no FROM.",
        "Add FROM, or name expressions.";
    1104 "42000" TOO_MANY_ROWS:
        "The answer has more rows than a statement may return.",
        "Add a LIMIT or a stricter WHERE.";
    1105 "08007" OUTCOME_UNKNOWN:
        "The statement may or may not have been executed: no answer came in time, no majority \
         confirmed the state digest after a change of the module, the state is quarantined, or the \
         outcome is no longer stored.",
        "Check its effect before you run it again: docs/reference/errors.md says how.";
    1105 "08S01" NO_LEADER:
        "No leader could be reached in time. Nothing was changed.",
        "Check with SHOW FRONTENDS that a majority of the followers is alive, then repeat it.";
    1105 "55000" DELETION_PAUSED:
        "The time of the cluster has leapt, so nothing is deleted by age. A job of a module waits.",
        "If the clocks are right, run ALTER SYSTEM CONFIRM CLOCK.";
    1105 "HY000" OTHER:
        "Any error without a number of its own. The message has the reason.",
        "Follow the message. If it gives no reason, search the log: docs/reference/errors.md says how.";
    1109 "42S02" UNKNOWN_SYSTEM_TABLE:
        "The table does not exist in information_schema.",
        "Check the name with SHOW TABLES FROM information_schema.";
    1111 "HY000" INVALID_AGGREGATE:
        "An aggregate function stands where none is allowed, such as in WHERE.",
        "Use HAVING or a subquery.";
    1115 "42000" UNKNOWN_CHARACTER_SET:
        "The character set is unknown.",
        "Use utf8mb4. SHOW CHARACTER SET lists all.";
    1116 "HY000" TOO_MANY_TABLES:
        "The query names too many tables.",
        "Split the query.";
    1117 "42000" TOO_MANY_COLUMNS:
        "The table would have too many columns.",
        "Split the table.";
    1126 "HY000" UNUSABLE_MODULE:
        "The file is not a module that this cluster can run, or the module is not installed.",
        "Check the file with quorate module inspect, and the installed modules with SHOW MODULES.";
    1135 "HY000" NO_THREAD:
        "The system refused a thread for a long query.",
        "Raise the limit of threads of the frontend's user.";
    1139 "42000" INVALID_REGEXP:
        "The regular expression is invalid or too large.",
        "Correct the expression.";
    1141 "42000" NO_SUCH_GRANT:
        "SHOW GRANTS names a user or role that does not exist.",
        "Check the name with SHOW USERS or SHOW ROLES.";
    1146 "42S02" NO_SUCH_TABLE:
        "The table or system table does not exist.",
        "Check the name with SHOW TABLES.";
    1153 "08S01" TOO_LARGE:
        "A packet, a statement, a parameter or a command is too large. Nothing was changed.",
        "Send less at once.";
    1156 "08S01" PACKETS_OUT_OF_ORDER:
        "The client does not follow the MySQL protocol.",
        "Connect again. If it persists, check driver and proxies.";
    1159 "08S01" UNFINISHED_PACKET:
        "The client began to send a packet and did not finish it in time.",
        "Connect again. For a slow network, raise net_read_timeout.";
    1161 "08S01" CLIENT_STALLED:
        "The client of a gRPC stream has read no message for too long.",
        "Read faster. Subscribe again after the last LSN that was processed.";
    1179 "25000" IN_TRANSACTION:
        "A module's command cannot be rolled back, or a read cannot have the snapshot of its \
         transaction. Nothing was changed.",
        "Turn autocommit on, and leave out BEGIN and LOCK TABLES. Send commands that belong \
         together as an atomic batch.";
    1193 "HY000" UNKNOWN_VARIABLE:
        "The system variable or cluster setting is unknown. SET returns only a warning.",
        "Check the name with SHOW VARIABLES or ADMIN SHOW FRONTEND CONFIG.";
    1194 "HY000" DAMAGED_TABLE:
        "The metadata file of an Iceberg table is damaged, or was replaced by another program.",
        "Restore the file that the message names, or register the table with an older one.";
    1196 "HY000" NOT_ROLLED_BACK:
        "ROLLBACK cannot undo statements, because each takes effect at once. After DDL, which \
         commits as in MySQL, a plain ROLLBACK returns only a warning.",
        "Undo the changes with statements.";
    1205 "HY000" LAGGING:
        "The frontend has not applied the LSN that the session relies on in time.",
        "Ask another frontend, or raise query_timeout.";
    1210 "22023" KEY_REUSED:
        "The user has sent this Idempotency-Key with another request. Nothing was changed.",
        "Make a new key for each request, and keep the key only to repeat that request.";
    1210 "HY000" INVALID_ARGUMENT:
        "A parameter of a prepared statement is NaN or infinite, long data is for a parameter that \
         does not exist, a date function has an unknown unit, a LIKE pattern is too long, a \
         subscription has an unknown kind of change or too long a prefix, or a location of \
         external files or a property of a security integration is invalid.",
        "Correct the argument.";
    1213 "HY000" CHANGED_MEANWHILE:
        "The membership changed while ALTER SYSTEM ran. Nothing was changed.",
        "Run the statement again.";
    1222 "21000" DIFFERENT_COLUMN_COUNTS:
        "The SELECTs of a UNION have different numbers of columns.",
        "Select the same number of columns.";
    1226 "42000" USER_LIMIT:
        "The user has as many MySQL connections at this frontend as max_user_connections allows.",
        "Close a connection, or raise the limit with SET PROPERTY FOR.";
    1228 "HY000" SESSION_VARIABLE:
        "SET GLOBAL names a variable that only sessions have.",
        "Use SET SESSION.";
    1229 "HY000" GLOBAL_VARIABLE:
        "SET SESSION names a variable that sessions do not have.",
        "Use SET GLOBAL.";
    1231 "42000" INVALID_VARIABLE_VALUE:
        "The system variable or cluster setting cannot have this value.",
        "Correct the value.";
    1232 "42000" INVALID_VARIABLE_TYPE:
        "The system variable has a value of another type.",
        "Give a number.";
    1235 "42000" UNSUPPORTED:
        "MySQL or StarRocks have this feature, Quorate does not. SET may return only a warning.",
        "Write the statement without this feature.";
    1236 "HY000" CHANGES_GONE:
        "The frontend does not keep the changes after the LSN that a subscriber asks for.",
        "Read the state again, and subscribe after its LSN.";
    1238 "HY000" READ_ONLY_VARIABLE:
        "The system variable cannot be set.",
        "Remove the assignment. Some variables follow the configuration of the frontend.";
    1241 "21000" SINGLE_COLUMN_EXPECTED:
        "A subquery or row has several columns where one value is expected.",
        "Select one column.";
    1243 "HY000" UNKNOWN_PREPARED_STATEMENT:
        "The client executes a prepared statement that this session does not have.",
        "Prepare it again after each new connection.";
    1251 "08004" OLD_CLIENT:
        "The client only knows mysql_native_password, and the user needs caching_sha2_password.",
        "Use a newer driver, or give the user a password with IDENTIFIED WITH mysql_native_password.";
    1253 "42000" COLLATION_MISMATCH:
        "The collation does not belong to the character set.",
        "Take one that SHOW COLLATION lists for the character set.";
    1273 "HY000" UNKNOWN_COLLATION:
        "The collation is unknown.",
        "Take one that SHOW COLLATION lists.";
    1290 "HY000" OTHER_OWNER:
        "A location with external files belongs to another cluster, or to another epoch of this \
         one. Nothing was changed.",
        "Use another location. If the other cluster no longer runs, take this one over with ALTER \
         SYSTEM TAKE OVER WAREHOUSE.";
    1292 "22007" TRUNCATED_VALUE:
        "A warning: the value of a variable was out of range and the nearest valid one is used.",
        "Give a value within the range.";
    1298 "HY000" UNKNOWN_TIME_ZONE:
        "The time zone is unknown.",
        "Give a name such as Europe/Berlin, or an offset such as +02:00.";
    1300 "HY000" INVALID_UTF8:
        "The statement or a name is not UTF-8.",
        "Set the client's character set to utf8mb4.";
    1305 "42000" UNKNOWN_FUNCTION:
        "The function does not exist.",
        "Check the name, or calculate the value in the client.";
    1317 "70100" INTERRUPTED:
        "KILL or the end of the connection ended the statement. The message says whether a change \
         may have taken effect.",
        "Check the effect of a change before you run it again.";
    1347 "HY000" WRONG_OBJECT:
        "The object is a view where a table is expected, or the reverse.",
        "Use the statement for the other kind.";
    1353 "HY000" WRONG_VIEW_COLUMNS:
        "A view names more or fewer columns than its query has.",
        "Give one name for each column, or none.";
    1372 "HY000" MALFORMED_NATIVE_HASH:
        "The hash of a password for mysql_native_password is not '*' and 40 hexadecimal digits.",
        "Copy the whole hash. To set a password by its text, write IDENTIFIED BY '..'.";
    1390 "HY000" TOO_MANY_PARAMETERS:
        "The prepared statement has too many placeholders.",
        "Split the statement.";
    1396 "HY000" ACCOUNT_OPERATION_FAILED:
        "A user or role exists already or does not exist, its name is invalid, it is built in, or \
         roles would inherit each other.",
        "Follow the message. SHOW USERS and SHOW ROLES list the accounts.";
    1406 "22001" TOO_LONG:
        "A module refuses a value that is too long.",
        "Shorten the value.";
    1412 "HY000" REPLACED_MEANWHILE:
        "The table or database was replaced while the statement ran. Nothing was changed.",
        "Run the statement again.";
    1429 "HY000" STORAGE_UNREACHABLE:
        "A directory or object store with external files cannot be read or written. Nothing was \
         changed.",
        "Check the storage that the message names, and its keys in the environment of the frontend.";
    1461 "42000" TOO_MANY_PREPARED_STATEMENTS:
        "The session has too many prepared statements.",
        "Close those that are no longer used.";
    1493 "HY000" INVALID_RANGE:
        "The range of a partition is empty or overlaps another.",
        "Correct the bounds. SHOW PARTITIONS lists the others.";
    1495 "HY000" DUPLICATE_LIST_VALUE:
        "Two list partitions would contain the same value.",
        "Remove the value from one of them.";
    1505 "HY000" NOT_PARTITIONED:
        "The statement changes partitions of a table that has none.",
        "Create the table with PARTITION BY.";
    1507 "HY000" NO_PARTITION_TO_DROP:
        "DROP PARTITION names a partition that does not exist.",
        "Check the name with SHOW PARTITIONS, or write IF EXISTS.";
    1517 "HY000" DUPLICATE_PARTITION:
        "Two partitions would have the same name.",
        "Rename one of them.";
    1582 "42000" WRONG_ARGUMENT_COUNT:
        "A function got too few or too many arguments.",
        "Correct the call.";
    1690 "22003" OUT_OF_RANGE:
        "A module refuses a number that is out of range.",
        "Correct the number.";
    1735 "HY000" UNKNOWN_PARTITION:
        "The partition does not exist.",
        "Check the name with SHOW PARTITIONS.";
    1789 "HY000" OTHER_GENERATION:
        "wait_lsn is a catalog version of another epoch of the cluster, which a restore or a \
         recovery has removed from the log.",
        "Run SET wait_lsn = DEFAULT, and read again what the client relies on.";
    1792 "25006" READ_ONLY_TRANSACTION:
        "The statement would write, and the transaction or session is READ ONLY.",
        "End the transaction, or run SET SESSION TRANSACTION READ WRITE.";
    1815 "HY000" MODULE_ABORTED:
        "A function of a service has panicked, or has met a stored row that it cannot decode. \
         Nothing was changed.",
        "Tell the author of the module. `quorate module logs` shows the reason.";
    1819 "HY000" UNUSABLE_PASSWORD:
        "MySQL clients cannot send the new password: it is too long, or has a character with the \
         code 0.",
        "Choose another password.";
    1827 "HY000" MALFORMED_HASH:
        "The hash of a password for caching_sha2_password does not have the format of MySQL.",
        "Copy it as hexadecimal number: SHOW CREATE USER prints it so after SET \
         print_identified_with_as_hex = ON.";
    1835 "HY000" MALFORMED:
        "The bytes are not a valid packet of MySQL, or not a request that the module knows.",
        "Check that client and module have matching versions.";
    3024 "HY000" TIMEOUT:
        "The statement ran longer than query_timeout, or a SELECT longer than max_execution_time. \
         The message says whether a change may have taken effect.",
        "Check the effect of a change before you run it again. Raise the limit if needed.";
    3159 "HY000" TLS_REQUIRED:
        "The client connects without TLS, which query_port requires.",
        "Let the client use TLS, for example with --ssl, and give it the CA of the cluster.";
    3169 "HY000" SESSION_KILLED:
        "KILL ended the connection.",
        "Connect again.";
    3523 "HY000" UNKNOWN_ACCOUNT:
        "A statement names a user, role or token that does not exist.",
        "Check the name with SHOW USERS, SHOW ROLES or SHOW TOKENS. root is 'root'@'%'.";
    3530 "HY000" ROLE_NOT_GRANTED:
        "A role was not granted to the user who should use it.",
        "Grant it first, or name a role that SHOW GRANTS lists.";
    3819 "HY000" RULE_VIOLATED:
        "A commit rule of the catalog forbids the change. Nothing was changed.",
        "Follow the rule that the message names, or switch it off.";
    3948 "42000" LOCAL_LOAD_DISABLED:
        "LOAD DATA LOCAL is not supported.",
        "Do not use this statement.";
    4031 "HY000" IDLE_TOO_LONG:
        "The connection was idle for longer than wait_timeout.",
        "Connect again, or raise wait_timeout.";
    5065 "42000" INVALID_TIME_UNIT:
        "dynamic_partition.time_unit is not a unit in which partitions are created.",
        "Write HOUR, DAY, WEEK, MONTH or YEAR.";
    5066 "42000" INVALID_PARTITION_OFFSET:
        "dynamic_partition.start or dynamic_partition.end is out of range.",
        "Give start a negative whole number, and end a positive one.";
    5067 "42000" INVALID_PARTITION_BUCKETS:
        "dynamic_partition.buckets is not a number.",
        "Give a whole number, or 0 for the buckets of the table.";
    5068 "42000" INVALID_PARTITION_SWITCH:
        "dynamic_partition.enable is not a truth value.",
        "Write true or false.";
    5069 "42000" INVALID_PARTITION_PREFIX:
        "dynamic_partition.prefix cannot begin the name of a partition.",
        "Begin with a letter, and go on with letters, digits and underscores.";
    5101 "F0000" INVALID_CONFIGURATION_VALUE:
        "ADMIN SET FRONTEND CONFIG has a value that the key does not accept, or names a key twice.",
        "ADMIN SHOW FRONTEND CONFIG shows the type of each key.";
    5102 "F0000" FIXED_CONFIGURATION_KEY:
        "ADMIN SET FRONTEND CONFIG names a key that is unknown, or that only a restart can change.",
        "ADMIN SHOW FRONTEND CONFIG lists the keys. Set others in fe.conf and restart the frontend.";
    5203 "42000" DENIED:
        "The user lacks a privilege, which the message names.",
        "Activate a role that has it with SET ROLE, or ask an administrator to grant it.";
    5502 "42602" UNKNOWN_TABLE:
        "SELECT names a table that does not exist.",
        "Check the name with SHOW TABLES.";
    5701 "42000" OTHER_PARTITION_STEP:
        "The step after EVERY differs from that of the partition expression of the table.",
        "Use the step that SHOW CREATE TABLE shows.";
    5703 "42000" NO_PARTITION_STEP:
        "The step after EVERY is 0.",
        "Give a positive step.";
    9001 "01000" PARTIAL_ANSWER:
        "A warning: the rows are only one part of an answer that takes several steps.",
        "Send the statement to a frontend of release 0.5.0 or later, which joins the parts.";
}

/// The errors after which the same request may succeed, because the cluster was only busy or away.
pub const TRANSIENT: &[ErrorCode] =
    &[BUSY, INTERRUPTED, LAGGING, NO_LEADER, OUTCOME_UNKNOWN, SHUTTING_DOWN, TIMEOUT];

#[cfg(test)]
mod tests;
