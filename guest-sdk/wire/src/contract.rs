//! The texts by which the host and a module know each other, beside the functions of `wit/`.
//!
//! Installed modules contain these texts, so none of them may ever change. The host's server reads
//! them in one file, and the SDK and the catalog take them from here. A new call of the host is a
//! function in `wit/`, and no further text.

use crate::describe::{Description, RelationName, StatementKind};

/// The name of the module that ships with the program.
pub const CATALOG_MODULE: &str = "catalog";

/// The beginnings by which a location or a follow-up asks the host for something else.
pub mod prefix {
    /// An optional read that finds an empty file only if the store lacks the named one.
    pub const MISSING: &str = "missing:";
    /// A read that finds a file only if the named folder is empty.
    pub const SURVEY: &str = "survey:";
    /// A location to read during a tentative write.
    pub const MEANWHILE: &str = "meanwhile:";
    /// A location that must not be read from memory.
    pub const ANEW: &str = "anew:";
    /// Stands alone: the reply is wanted even if its files cannot be written.
    pub const IF_POSSIBLE: &str = "if-possible:";
    /// A follow-up that the host sends after the request, as its own statement.
    pub const EPILOGUE: &str = "epilogue:";
    /// A path in the JSON of the HTTP answer, a space, and the default members of the object there.
    pub const DEFAULTS: &str = "answer-defaults:";

    pub const ALL: [&str; 7] = [MISSING, SURVEY, MEANWHILE, ANEW, IF_POSSIBLE, EPILOGUE, DEFAULTS];
}

/// The first words of a statement that the host sends to the default module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HostStatement(&'static str);

impl HostStatement {
    /// Pins the files that a backup names. The answer has the column [`PIN_LSN_COLUMN`].
    pub const HOLD_BACKUP: Self = Self("HOLD BACKUP");
    /// Ends the pin of one backup.
    pub const RELEASE_BACKUP: Self = Self("RELEASE BACKUP");
    /// Ends the pins of all scheduled backups before an LSN.
    pub const RELEASE_BACKUPS_BEFORE: Self = Self("RELEASE BACKUPS BEFORE");
    /// Pins the files of a location that the cluster takes over.
    pub const HOLD_WAREHOUSE: Self = Self("HOLD WAREHOUSE");
    /// Stands in for [`HOLD_WAREHOUSE`](Self::HOLD_WAREHOUSE) in a module that lacks it.
    pub const PAUSE_MAINTENANCE: Self = Self("PAUSE MAINTENANCE");
    /// Corrects stored times after a reset of the clock.
    pub const MEND_TIMES: Self = Self("MEND TIMES");
    /// Answers `SHOW PROC '/catalog'`.
    pub const SHOW_CATALOGS: Self = Self("SHOW CATALOGS");
    /// Stands for an assignment to the session variable `catalog`.
    pub const SET_CATALOG: Self = Self("SET CATALOG");

    pub const ALL: [Self; 8] = [
        Self::HOLD_BACKUP,
        Self::RELEASE_BACKUP,
        Self::RELEASE_BACKUPS_BEFORE,
        Self::HOLD_WAREHOUSE,
        Self::PAUSE_MAINTENANCE,
        Self::MEND_TIMES,
        Self::SHOW_CATALOGS,
        Self::SET_CATALOG,
    ];

    pub const fn words(self) -> &'static str {
        self.0
    }

    /// Returns the statement with its arguments, or its syntax with their names.
    pub fn with(self, arguments: &str) -> String {
        format!("{} {arguments}", self.0)
    }

    /// Returns whether a description lists the statement, and so asks the host to send it.
    pub fn is_listed_in(self, description: &Description) -> bool {
        description.statements.iter().any(|StatementKind { syntax, .. }| {
            syntax.strip_prefix(self.0).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
        })
    }
}

/// The column with the LSN of a pin, in the answer to [`HostStatement::HOLD_BACKUP`].
pub const PIN_LSN_COLUMN: &str = "Lsn";

/// The system tables that the host reads from the default module.
pub mod table {
    /// The database of the next three tables.
    pub const DATABASE: &str = "quorate";

    /// The locations in which the module keeps external files.
    pub const WAREHOUSES: &str = "warehouses";
    /// The column of [`WAREHOUSES`] with the URL.
    pub const LOCATION_COLUMN: &str = "Location";

    /// The privileges on the module's objects.
    pub const OBJECT_GRANTS: &str = "object_grants";
    /// The columns of [`OBJECT_GRANTS`]. The first is the number of a user or role. A name is NULL
    /// if the privilege holds for all objects.
    pub const OBJECT_GRANT_COLUMNS: [&str; 7] = [
        "grantee",
        "catalog",
        "database_name",
        "object_name",
        "object_type",
        "privilege",
        "is_grantable",
    ];

    /// The rows of `SHOW PROC '/colocation_group'`.
    pub const COLOCATION_GROUPS: &str = "colocation_groups";

    /// The database and the name of the rows of `SHOW PROC '/upgrade'`.
    pub const UPGRADE_EFFECTS: (&str, &str) = ("show", "upgrade_effects");
}

/// Returns whether a module is a catalog of a lake, as the one that ships is.
pub fn offers_lake(description: &Description) -> bool {
    let warehouses = RelationName::new(table::DATABASE, table::WAREHOUSES);
    description.relations.iter().any(|relation| relation.name.matches(&warehouses))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_texts_are_those_that_installed_modules_contain() {
        assert_eq!(
            prefix::ALL.concat(),
            "missing:survey:meanwhile:anew:if-possible:epilogue:answer-defaults:"
        );
        assert_eq!(
            HostStatement::ALL.map(HostStatement::words).join(", "),
            "HOLD BACKUP, RELEASE BACKUP, RELEASE BACKUPS BEFORE, HOLD WAREHOUSE, \
             PAUSE MAINTENANCE, MEND TIMES, SHOW CATALOGS, SET CATALOG"
        );
    }

    #[test]
    fn a_statement_is_listed_by_whole_words_only() {
        let statements = vec![StatementKind::writes("RELEASE BACKUPS BEFORE number")];
        let description = Description { statements, ..Description::new("m", "1.0.0", 1) };
        assert!(HostStatement::RELEASE_BACKUPS_BEFORE.is_listed_in(&description));
        assert!(!HostStatement::RELEASE_BACKUP.is_listed_in(&description));
    }
}
