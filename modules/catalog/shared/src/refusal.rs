//! Refusals with the codes and texts of MySQL and StarRocks, which clients compare.

use quorate_guest::{Failure, RelationName, Reply, errors};

/// Returns a successful reply with the failure as a warning if the statement says `IF [NOT]
/// EXISTS`, otherwise the failure.
///
/// # Errors
/// Returns `failure` if `accepted` is false.
pub fn noted_if(accepted: bool, failure: Failure) -> Result<Reply, Failure> {
    match accepted {
        true => Ok(Reply::done().with_warning(failure.code, failure.message)),
        false => Err(failure),
    }
}

/// A semantic error without its own MySQL code. StarRocks uses 1064 for these.
pub fn invalid(message: impl Into<String>) -> Failure {
    Failure::of(errors::SYNTAX, message)
}

/// The statement is valid but not supported.
pub fn unsupported(what: &str) -> Failure {
    Failure::of(
        errors::UNSUPPORTED,
        format!("This version of Quorate doesn't yet support '{what}'"),
    )
}

/// SELECT from a view that a client created.
pub fn no_rows(name: &RelationName) -> Failure {
    let message = format!(
        "'{}.{}' exists, but has no rows: Quorate stores only its definition, and does not run its \
         query. DESC shows its columns",
        name.schema, name.name
    );
    Failure::of(errors::UNSUPPORTED, message)
}

/// The name of a database, table or view is too long.
pub fn too_long(name: &str) -> Failure {
    Failure::of(errors::NAME_TOO_LONG, format!("Identifier name '{name}' is too long"))
}

/// Another object has had this name since the evaluation of the statement. The same statement may
/// succeed when it is repeated.
pub fn stale(name: &str) -> Failure {
    let message = format!("'{name}' was replaced while the statement ran; try again");
    Failure::of(errors::REPLACED_MEANWHILE, message)
}

/// The user or role that gets privileges was dropped since the evaluation of the statement.
pub fn no_grantee() -> Failure {
    let message = "the user or role was dropped while the statement ran";
    Failure::of(errors::REPLACED_MEANWHILE, message)
}

/// The job's key is not one of this module.
pub fn unknown_job() -> Failure {
    Failure::of(errors::OTHER, "the catalog does not know this job")
}

/// The statement names no database, and the session has none.
pub fn no_database() -> Failure {
    Failure::of(errors::NO_DATABASE, "No database selected")
}

/// The catalog does not exist.
pub fn unknown_catalog(name: &str) -> Failure {
    Failure::of(errors::UNKNOWN_DATABASE, format!("Unknown catalog '{name}'"))
}

/// The database does not exist.
pub fn unknown_database(name: &str) -> Failure {
    Failure::of(errors::UNKNOWN_DATABASE, format!("Unknown database '{name}'"))
}

/// A system database cannot be changed.
pub fn read_only(user: &str, database: &str) -> Failure {
    let message = format!("Access denied for user '{user}'@'%' to database '{database}'");
    Failure::of(errors::READ_ONLY_DATABASE, message)
}

/// A database with this name exists already.
pub fn database_exists(name: &str) -> Failure {
    Failure::of(errors::ALREADY_EXISTS, format!("Can't create database '{name}'; database exists"))
}

/// The database to drop does not exist.
pub fn no_database_to_drop(name: &str) -> Failure {
    Failure::of(
        errors::NO_DATABASE_TO_DROP,
        format!("Can't drop database '{name}'; database doesn't exist"),
    )
}

/// A table or view with this name exists already.
pub fn table_exists(name: &str) -> Failure {
    Failure::of(errors::TABLE_EXISTS, format!("Table '{name}' already exists"))
}

/// The table or view to drop does not exist.
pub fn unknown_table(name: &str) -> Failure {
    Failure::of(errors::NO_TABLE_TO_DROP, format!("Unknown table '{name}'"))
}

/// The table or view to read or change does not exist.
pub fn no_table(name: &str) -> Failure {
    Failure::of(errors::NO_SUCH_TABLE, format!("Table '{name}' doesn't exist"))
}

/// The object is a view where a table is expected, or the reverse.
pub fn wrong_object(name: &str, wanted: &str) -> Failure {
    Failure::of(errors::WRONG_OBJECT, format!("'{name}' is not {wanted}"))
}

/// Two columns have the same name.
pub fn duplicate_column(name: &str) -> Failure {
    Failure::of(errors::DUPLICATE_COLUMN, format!("Duplicate column name '{name}'"))
}

/// The table has too many columns.
pub fn too_many_columns(most: usize) -> Failure {
    let message = format!("The number of columns in a table must be less than or equal to {most}");
    Failure::of(errors::TOO_MANY_COLUMNS, message)
}

/// The table has too many partitions.
pub fn too_many_partitions(table: &str, most: usize) -> Failure {
    invalid(format!("Table {table} created partitions exceeded the maximum limit: {most}"))
}

/// The column does not exist. `place` is the table or the clause that should contain it.
pub fn unknown_column(column: &str, place: &str) -> Failure {
    Failure::of(errors::UNKNOWN_COLUMN, format!("Unknown column '{column}' in '{place}'"))
}

/// A key names a column that does not exist.
pub fn unknown_key_column(name: &str) -> Failure {
    Failure::of(errors::UNKNOWN_KEY_COLUMN, format!("Key column '{name}' doesn't exist in table"))
}

/// Two indexes have the same name.
pub fn duplicate_index(name: &str) -> Failure {
    Failure::of(errors::DUPLICATE_INDEX, format!("Duplicate key name '{name}'"))
}

/// The column, index or rollup to drop does not exist.
pub fn nothing_to_drop(name: &str) -> Failure {
    Failure::of(
        errors::NOTHING_TO_DROP,
        format!("Can't DROP '{name}'; check that column/key exists"),
    )
}

/// The last column cannot be dropped.
pub fn last_column() -> Failure {
    let message = "You can't delete all columns with ALTER TABLE; use DROP TABLE instead";
    Failure::of(errors::LAST_COLUMN, message)
}

/// The default does not fit the column.
pub fn bad_default(column: &str) -> Failure {
    Failure::of(errors::INVALID_DEFAULT, format!("Invalid default value for '{column}'"))
}

/// Two partitions have the same name.
pub fn duplicate_partition(name: &str) -> Failure {
    Failure::of(errors::DUPLICATE_PARTITION, format!("Duplicate partition name {name}"))
}

/// The partition does not exist.
pub fn unknown_partition(partition: &str, table: &str) -> Failure {
    Failure::of(
        errors::UNKNOWN_PARTITION,
        format!("Unknown partition '{partition}' in table '{table}'"),
    )
}

/// The table is not partitioned.
pub fn not_partitioned(table: &str) -> Failure {
    Failure::of(errors::NOT_PARTITIONED, format!("Table '{table}' is not partitioned"))
}

/// Returns the refusal for a new name that does not [survive a dump](quorate_sql::survives_dump).
pub fn undumpable(name: &str) -> Failure {
    let shown: String = name.chars().take(quorate_sql::limits::NEAR_CHARS_MAX).collect();
    invalid(format!(
        "Invalid name '{}': a dump would change it. Choose one without NUL, CR LF and MySQL's \
         clause DEFINER",
        shown.escape_debug()
    ))
}
