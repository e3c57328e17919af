//! Explains why a statement of StarRocks is not supported here.
//!
//! [`MISSING`] is searched only after the grammar has refused a text, so it never hides a statement
//! that the grammar accepts. If the grammar gains a statement or clause, remove its line here.
//! Otherwise a mistake in such a statement is reported as a missing feature.

use crate::error::{ErrorKind, ParseError};
use crate::parser::Parser;
use crate::token::TokenKind;

const BACKUPS: &str = "there is no data to back up; `quorate snapshot save` saves all definitions";
const BRANCHES: &str = "engines such as Spark create and drop branches and tags";
const CATALOGS: &str = "CREATE EXTERNAL CATALOG makes Iceberg catalogs, there are no others";
const DATA: &str = "Quorate stores definitions of tables, but no rows";
const DIRECTORIES: &str = "groups come from tokens: see CREATE SECURITY INTEGRATION";
const DONE_AT_ONCE: &str = "changes are done at once, so there is nothing to cancel";
const FUNCTIONS: &str = "there are no backends that could run functions of users";
const MATERIALIZED: &str = "materialized views are definitions here, and have no rows";
const NODES: &str = "there are no backends, the cluster consists of frontends only";
const PARTITION_COLUMNS: &str = "engines such as Spark change the partitioning of Iceberg tables";
const PLANS: &str = "there are no backends, and so no query plans to manage";
const PREPARED: &str = "statements are prepared through the client's protocol only";
const PROCEDURES: &str = "the procedures of an Iceberg table run with EXECUTE, as in ALTER TABLE \
                          catalog.database.table EXECUTE rewrite_data_files()";
const RESOURCES: &str = "there are no backends whose resources could be limited";
const ROWS: &str = "Quorate is a catalog and changes no rows. A query engine such as DuckDB, Spark \
                    or Trino writes the rows of an Iceberg table, and the table's tab Rows in the \
                    console shows them. Tables of default_catalog are only definitions";
const TEMPORARY: &str = "there are no temporary tables";

/// Marks a statement that is supported, but begins like one that is not.
const OFFERED: &str = "";

/// The first words of statements, and the reason why they are not supported. The first matching
/// line applies.
///
/// `A|B` matches either word, `[A]` is optional, `*` matches a name or a string, and `''` a string.
const MISSING: &[(&str, &str)] = &[
    // Data in tables.
    ("ADD|DELETE SQLBLACKLIST", DATA),
    ("ADD|DELETE BACKEND|COMPUTE [NODE] BLACKLIST", NODES),
    ("INSERT|UPDATE|DELETE|REPLACE|MERGE", ROWS),
    ("LOAD LABEL|DATA", DATA),
    ("EXPORT TABLE", DATA),
    ("SUBMIT|DROP TASK", DATA),
    ("CREATE|ALTER|STOP|PAUSE|RESUME ROUTINE LOAD", DATA),
    ("SHOW CREATE ROUTINE LOAD", DATA),
    ("ALTER LOAD", DATA),
    ("CANCEL LOAD|EXPORT|COMPACTION", DATA),
    ("CREATE [OR] [REPLACE] PIPE", DATA),
    ("ALTER|DROP|DESC|DESCRIBE PIPE", DATA),
    ("EXPLAIN|DESC|DESCRIBE ANALYZE|VERBOSE|COSTS|LOGICAL|SCHEDULER", DATA),
    ("EXPLAIN|DESC|DESCRIBE REFRESH", MATERIALIZED),
    ("DESC|DESCRIBE FILES", DATA),
    ("TRACE", DATA),
    ("ANALYZE", DATA),
    ("CREATE|DROP ANALYZE|HISTOGRAM|STATS", DATA),
    ("DROP ALL ANALYZE", DATA),
    ("DROP MULTIPLE COLUMNS STATS", DATA),
    ("KILL ANALYZE", DATA),
    ("KILL ALL PENDING ANALYZE", DATA),
    ("CREATE|DROP|REFRESH DICTIONARY", DATA),
    ("CANCEL REFRESH DICTIONARY", DATA),
    ("CREATE|DROP DATACACHE RULE", DATA),
    ("CLEAR DATACACHE RULES", DATA),
    ("CACHE SELECT", DATA),
    // Materialized views.
    ("REFRESH MATERIALIZED VIEW", MATERIALIZED),
    ("CANCEL REFRESH|ALTER MATERIALIZED VIEW", MATERIALIZED),
    // Accounts.
    ("CREATE|DROP GROUP PROVIDER", DIRECTORIES),
    ("SHOW CREATE GROUP PROVIDER", DIRECTORIES),
    // External catalogs, resources and backups.
    ("REFRESH EXTERNAL TABLE", "a statement always sees the newest version of a table"),
    ("CREATE|ALTER|DROP RESOURCE GROUP", RESOURCES),
    ("CREATE|ALTER|DROP [EXTERNAL] RESOURCE", CATALOGS),
    ("RESTORE TABLE|DATABASE|SCHEMA|CATALOG", OFFERED),
    ("BACKUP|RESTORE", BACKUPS),
    ("CANCEL BACKUP|RESTORE", BACKUPS),
    ("CREATE [READ] [ONLY] REPOSITORY", BACKUPS),
    ("DROP REPOSITORY", BACKUPS),
    // Functions.
    ("CREATE [OR] [REPLACE] [GLOBAL] [TABLE|AGGREGATE] FUNCTION", FUNCTIONS),
    ("DROP [GLOBAL] FUNCTION", FUNCTIONS),
    ("SHOW CREATE [GLOBAL] FUNCTION", FUNCTIONS),
    ("SHOW [FULL] BUILTIN FUNCTIONS", "the functions of SELECT are not listed"),
    ("CALL", PROCEDURES),
    ("CREATE|DROP FILE", FUNCTIONS),
    ("INSTALL|UNINSTALL PLUGIN", "there are no plugins; INSTALL MODULE installs a module"),
    // Nodes that store and process data.
    ("ALTER SYSTEM ADD|DROP|MODIFY|DECOMMISSION [ALL] BACKEND|COMPUTE|BROKER|DISK", NODES),
    ("ALTER SYSTEM DISABLE|CANCEL|CLEAN", NODES),
    ("ALTER SYSTEM SET LOAD", NODES),
    ("CANCEL DECOMMISSION", NODES),
    ("ADMIN SHOW TABLET|AUTOMATED", NODES),
    ("ADMIN SET REPLICA|TABLE|AUTOMATED", NODES),
    ("ADMIN REPAIR|CANCEL|CHECK|EXECUTE|ENABLE|DISABLE", NODES),
    ("CREATE|ALTER|DROP|SUSPEND|RESUME WAREHOUSE", NODES),
    ("SET [SESSION] WAREHOUSE", NODES),
    ("CREATE|ALTER|DROP|DESC|DESCRIBE STORAGE VOLUME", NODES),
    ("SET * AS DEFAULT STORAGE VOLUME", NODES),
    ("CREATE [GLOBAL] BASELINE", PLANS),
    ("DROP|ENABLE|DISABLE BASELINE", PLANS),
    ("ALTER|TRUNCATE|SHOW PLAN ADVISOR", PLANS),
    // Tables.
    ("CREATE|DROP|CLEAN TEMPORARY TABLE", TEMPORARY),
    ("CANCEL ALTER TABLE", DONE_AT_ONCE),
    ("ALTER TABLE * [BASE|CUMULATIVE] COMPACT", DATA),
    ("ALTER TABLE * SPLIT|AUTO_INCREMENT", DATA),
    ("ALTER TABLE * DROP PERSISTENT INDEX", DATA),
    ("ALTER TABLE * CREATE|DROP|REPLACE BRANCH|TAG", BRANCHES),
    ("ALTER TABLE * CREATE OR REPLACE BRANCH|TAG", BRANCHES),
    ("ALTER TABLE * ADD|DROP|REPLACE PARTITION COLUMN|FIELD", PARTITION_COLUMNS),
    ("ALTER TABLE * ALTER COLUMN", "use MODIFY COLUMN name type, or MODIFY COLUMN name COMMENT"),
    ("ALTER TABLE * DROP COLUMNS", "write DROP COLUMN a, DROP COLUMN b"),
    ("ALTER TABLE * WRITE", "engines such as Spark change how an Iceberg table is written"),
    ("CREATE OR REPLACE TABLE", "drop the table first, or replace it with a query engine"),
    ("DESC|DESCRIBE [TABLE] EXTENDED|FORMATTED", "use DESC or SHOW CREATE TABLE"),
    ("DESC|DESCRIBE DATABASE|NAMESPACE", "use SHOW CREATE DATABASE"),
    ("SHOW VIEWS", "SHOW FULL TABLES lists the views too"),
    ("SHOW TBLPROPERTIES", "SHOW CREATE TABLE shows the properties"),
    ("ALTER TABLE * TRUNCATE PARTITION|PARTITIONS", "use TRUNCATE TABLE .. PARTITION"),
    ("ALTER TABLE * PRIMARY|DUPLICATE|UNIQUE|AGGREGATE KEY", "a table keeps its key"),
    ("ALTER VIEW * SET|RENAME|ADD|MODIFY", "use ALTER VIEW .. AS, or drop and create the view"),
    // Other statements.
    ("EXECUTE AS", OFFERED),
    ("PREPARE|EXECUTE|DEALLOCATE", PREPARED),
    ("DROP PREPARE", PREPARED),
    ("KILL [QUERY|CONNECTION] ''", "name the connection by its number in SHOW PROCESSLIST"),
    ("SHOW [FULL] PROCESSLIST FOR", "SHOW PROCESSLIST lists all sessions"),
    ("SYNC", "SET read_consistency = 'linearizable' makes reads see all earlier changes"),
    ("FLUSH", "there is nothing to flush, and no global lock"),
    ("HELP", "see the documentation"),
    ("TRANSLATE", "only StarRocks' own dialect is understood"),
];

impl Parser<'_> {
    /// Returns the reason why a known statement of StarRocks is not supported, or else `error`.
    pub(super) fn explained(&mut self, error: ParseError) -> ParseError {
        if error.kind != ErrorKind::Syntax {
            return error;
        }
        self.at = 0;
        let found = MISSING.iter().find_map(|(pattern, why)| Some((self.words(pattern)?, why)));
        match found {
            Some((words, why)) if *why != OFFERED => {
                let reason = format!("{words} is not supported: {why};");
                self.error(ErrorKind::Unsupported, reason)
            }
            _ => error,
        }
    }

    /// Returns the keywords of the statement that match `pattern`, or `None` if it does not match.
    pub(super) fn words(&self, pattern: &str) -> Option<String> {
        let mut ahead = 0;
        let mut words = Vec::new();
        for part in pattern.split(' ') {
            if part == "*" || part == "''" && self.peek(ahead).kind == TokenKind::String {
                ahead += self.name_length(ahead)?;
                continue;
            }
            let optional = part.strip_prefix('[').and_then(|part| part.strip_suffix(']'));
            match optional.unwrap_or(part).split('|').find(|word| self.is_word(ahead, word)) {
                Some(word) => {
                    words.push(word);
                    ahead += 1;
                }
                None if optional.is_some() => {}
                None => return None,
            }
        }
        Some(words.join(" "))
    }

    /// Returns the number of tokens of the string or the name `a.b.c` at `ahead`.
    fn name_length(&self, ahead: usize) -> Option<usize> {
        let is_part = |ahead: usize| {
            let kind = self.peek(ahead).kind;
            matches!(kind, TokenKind::Word | TokenKind::Quoted | TokenKind::String)
        };
        let mut length = usize::from(is_part(ahead));
        // The number of tokens bounds this loop.
        while length > 0 && self.is_symbol(ahead + length, ".") && is_part(ahead + length + 1) {
            length += 2;
        }
        (length > 0).then_some(length)
    }
}
