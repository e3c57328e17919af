//! The server's side of the texts by which host and modules know each other.
//!
//! The texts stand in [`quorate_wire::contract`], and only this file reads them. The rest of the
//! server gets types from here, and so needs none of the lake's words. `tests/tidy` checks both.

use std::fmt;
use std::time::Duration;

use quorate_sql::{begins_with_any, quote_ident, quote_string, tokens};
pub use quorate_wire::contract::offers_lake;
pub use quorate_wire::contract::table::{LOCATION_COLUMN, OBJECT_GRANT_COLUMNS as GRANT_COLUMNS};
use quorate_wire::contract::{CATALOG_MODULE, HostStatement, PIN_LSN_COLUMN, prefix, table};
use quorate_wire::{Body, Description, RelationName, Reply, Value};

use crate::types::Room;

/// The name of the module that ships with the program.
pub const SHIPPED_MODULE: &str = CATALOG_MODULE;

/// Returns whether a module is a version of the one that ships. That has only definitions and
/// system tables, for which StarRocks' rules on transactions, case and consistency hold. Any other
/// module has an application's data. A service may have the same name, but has an interface.
pub fn is_shipped(module: &Description, has_api: bool) -> bool {
    module.name == SHIPPED_MODULE && !has_api
}

/// A statement that the host sends to the default module. `Display` gives its text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContractStatement<'a> {
    /// Pins the files that a backup names, for a time or until the pin is released.
    PinBackup(Option<Duration>),
    /// Ends the pin at an LSN.
    ReleaseBackup(u64),
    /// Ends the pins of all scheduled backups before an LSN.
    ReleaseBackupsBefore(u64),
    /// Pins the files in a location that the cluster takes over.
    PinLocation(&'a str),
    /// Stops all deletion of files: the most that a module without `PinLocation` can do.
    PauseDeletion,
    /// Corrects the times in rows and files after a reset of the clock.
    MendTimes,
    /// Lists the catalogs, which are the top level of SQL's names.
    ListCatalogs,
    /// Chooses the session's catalog.
    SetCatalog(&'a str),
}

impl ContractStatement<'_> {
    fn beginning(self) -> HostStatement {
        match self {
            Self::PinBackup(_) => HostStatement::HOLD_BACKUP,
            Self::ReleaseBackup(_) => HostStatement::RELEASE_BACKUP,
            Self::ReleaseBackupsBefore(_) => HostStatement::RELEASE_BACKUPS_BEFORE,
            Self::PinLocation(_) => HostStatement::HOLD_WAREHOUSE,
            Self::PauseDeletion => HostStatement::PAUSE_MAINTENANCE,
            Self::MendTimes => HostStatement::MEND_TIMES,
            Self::ListCatalogs => HostStatement::SHOW_CATALOGS,
            Self::SetCatalog(_) => HostStatement::SET_CATALOG,
        }
    }

    /// Returns the first words of the statement, for messages.
    pub fn words(self) -> &'static str {
        self.beginning().words()
    }

    /// Returns whether a module asks for statements of this kind.
    pub fn is_offered_by(self, module: &Description) -> bool {
        self.beginning().is_listed_in(module)
    }
}

impl fmt::Display for ContractStatement<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words())?;
        match self {
            Self::PinBackup(Some(time)) => write!(f, " FOR '{}s'", time.as_secs()),
            Self::ReleaseBackup(lsn) | Self::ReleaseBackupsBefore(lsn) => write!(f, " {lsn}"),
            Self::PinLocation(url) => write!(f, " {}", quote_string(url)),
            Self::SetCatalog(name) => write!(f, " {}", quote_ident(name)),
            Self::PinBackup(None) | Self::PauseDeletion | Self::MendTimes | Self::ListCatalogs => {
                Ok(())
            }
        }
    }
}

/// The warning after a take-over with [`ContractStatement::PinLocation`].
pub const LOCATION_IS_PINNED: &str = "the previous owner may have made commits that this cluster \
    lacks; run `quorate lake check`. Their files stay until you register them, or run RELEASE \
    WAREHOUSE";
/// The warning after a take-over with [`ContractStatement::PauseDeletion`].
pub const DELETION_IS_PAUSED: &str = "maintenance is paused, because this module cannot protect \
    the commits of the previous owner. Keep writers out, run `quorate lake check`, register what \
    it names, and then run RESUME MAINTENANCE";
/// The remark on a take-over that fails after [`ContractStatement::PauseDeletion`].
pub const DELETION_STAYS_PAUSED: &str = ". Maintenance stays paused until RESUME MAINTENANCE";
/// The advice for an external file that is too large.
pub const SHRINK_FILE: &str =
    " (make it smaller: for an Iceberg table, expire old snapshots and remove unused schemas)";

/// Reads the answer to [`ContractStatement::PinBackup`]: the LSN of the pin, or `None` if the
/// module has nothing to keep.
///
/// # Errors
/// Says what the answer lacks.
pub fn pinned_lsn(reply: &Reply) -> Result<Option<u64>, String> {
    let statement = HostStatement::HOLD_BACKUP.words();
    let wrong = || format!("the answer to {statement} has no number in a column {PIN_LSN_COLUMN}");
    let Body::Rows(rows) = &reply.body else { return Err(wrong()) };
    let Some(row) = rows.rows.first() else { return Ok(None) };

    let column = rows.columns.iter().position(|column| column.name == PIN_LSN_COLUMN);
    let lsn = match column.and_then(|column| row.get(column)) {
        Some(Value::UInt(lsn)) => Some(*lsn),
        Some(Value::Int(lsn)) => u64::try_from(*lsn).ok(),
        _ => None,
    };
    lsn.map(Some).ok_or_else(wrong)
}

/// A system table that the host reads from a module, if the module has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ModuleTable {
    /// The locations of external files, in [`LOCATION_COLUMN`].
    Locations,
    /// The privileges on the module's objects, in [`GRANT_COLUMNS`].
    Grants,
    /// The rows of `SHOW PROC '/colocation_group'`.
    ColocationGroups,
    /// The rows of `SHOW PROC '/upgrade'`.
    UpgradeEffects,
}

impl ModuleTable {
    /// Returns the name under which the module knows the table.
    pub fn name(self) -> RelationName {
        let (database, name) = match self {
            Self::Locations => (table::DATABASE, table::WAREHOUSES),
            Self::Grants => (table::DATABASE, table::OBJECT_GRANTS),
            Self::ColocationGroups => (table::DATABASE, table::COLOCATION_GROUPS),
            Self::UpgradeEffects => table::UPGRADE_EFFECTS,
        };
        RelationName::new(database, name)
    }
}

/// A call of the host that a module makes by the beginning of a location or of a follow-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PrefixedCall {
    /// Asks for proof that the store lacks a file.
    ProveMissing,
    /// Asks whether a folder is empty.
    SurveyFolder,
    /// Names a location to read during a tentative write.
    ReadMeanwhile,
    /// Names a location that must not be read from memory.
    ReadAnew,
    /// Asks for the reply even if its files cannot be written. It has no argument.
    WriteIfPossible,
    /// Names a statement that the host sends after the request.
    Epilogue,
    /// Names default members for an object in the JSON of the HTTP answer.
    AnswerDefaults,
}

impl PrefixedCall {
    /// Returns the text of the call without an argument.
    pub const fn prefix(self) -> &'static str {
        match self {
            Self::ProveMissing => prefix::MISSING,
            Self::SurveyFolder => prefix::SURVEY,
            Self::ReadMeanwhile => prefix::MEANWHILE,
            Self::ReadAnew => prefix::ANEW,
            Self::WriteIfPossible => prefix::IF_POSSIBLE,
            Self::Epilogue => prefix::EPILOGUE,
            Self::AnswerDefaults => prefix::DEFAULTS,
        }
    }

    /// Returns the argument, if a text makes this call.
    pub fn argument(self, text: &str) -> Option<&str> {
        text.strip_prefix(self.prefix())
    }

    /// Returns whether a text makes this call.
    pub fn is_made_by(self, text: &str) -> bool {
        self.argument(text).is_some()
    }
}

/// Returns the effect on a full disk of a statement, for a module that does not import the
/// interface `space`. Modules of releases before 0.6.0 rely on these words, so the list is frozen.
pub fn undeclared_room_of_statement(text: &str) -> Room {
    if begins_with_any(text, &["REVOKE", "CANCEL", "RELEASE"]) {
        return Room::Frees;
    }

    // The properties of a catalog decide how much history it keeps.
    let alters_catalog = begins_with_any(text, &["ALTER"])
        && tokens(text).is_ok_and(|all| all.get(1).is_some_and(|second| second.is_word("CATALOG")));
    if alters_catalog || begins_with_any(text, &["DROP", "ERASE"]) {
        return Room::Removes;
    }
    Room::Takes
}

/// Returns the same for an HTTP request with this method.
pub fn undeclared_room_of_method(method: &str) -> Room {
    if method == "DELETE" { Room::Removes } else { Room::Takes }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_have_the_form_that_released_catalogs_parse() {
        let sent = [
            ContractStatement::PinBackup(None),
            ContractStatement::PinBackup(Some(Duration::from_secs(90))),
            ContractStatement::ReleaseBackupsBefore(7),
            ContractStatement::PinLocation("file:///it's"),
            ContractStatement::SetCatalog("a`b"),
        ];
        let expected = [
            "HOLD BACKUP".to_owned(),
            "HOLD BACKUP FOR '90s'".to_owned(),
            "RELEASE BACKUPS BEFORE 7".to_owned(),
            format!("HOLD WAREHOUSE {}", quote_string("file:///it's")),
            "SET CATALOG `a``b`".to_owned(),
        ];
        assert_eq!(sent.map(|statement| statement.to_string()), expected);
    }

    #[test]
    fn a_module_that_declares_nothing_frees_space_by_the_words_of_earlier_releases() {
        for (text, room) in [
            ("/* tidy */ drop table t", Room::Removes),
            ("ALTER CATALOG c SET ('history.retention' = '1h')", Room::Removes),
            ("RELEASE lock 7", Room::Frees),
            ("ALTER TABLE catalog ADD COLUMN c INT", Room::Takes),
            ("CALL drop()", Room::Takes),
        ] {
            assert_eq!(undeclared_room_of_statement(text), room, "{text}");
        }
    }
}
