//! The tables and views that a catalog knows.

use quorate::documents::Location;

/// A catalog at one position of the log.
#[derive(Debug, Clone)]
pub struct Inventory {
    /// The folder of the warehouse.
    pub warehouse: Location,
    /// The tables and views, also dropped ones that it still knows.
    pub tables: Vec<Table>,
}

/// A table or view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    /// The name with catalog and namespace, as SQL writes it.
    pub name: String,
    /// Tells which files of the table are needed.
    pub state: State,
    /// The folder with the files.
    pub folder: Location,
    /// The current metadata document.
    pub document: Location,
}

/// The state of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// It exists.
    Live,
    /// It was dropped, and `RECOVER TABLE` can bring it back.
    Recoverable,
    /// It was dropped together with its files, and cannot be recovered.
    Purged,
}
