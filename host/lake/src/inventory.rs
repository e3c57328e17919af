//! The warehouses, tables and folders that a cluster knows.

use crate::{HoldList, KeptMoments, Place};

/// The catalogs of a cluster.
pub trait Catalog {
    /// Returns all that the cluster knows now, of all its catalogs.
    ///
    /// # Errors
    /// If the answer could be old or incomplete, or if the caller has lost its right to the
    /// warehouse. This ends a clean-up before its next deletion.
    fn look(&mut self) -> impl Future<Output = anyhow::Result<Inventory>> + Send;

    /// Returns the holds, from a state that is no older than that of the last look. A run asks
    /// once: a later hold keeps only files that the run has seen alive, or that are young.
    ///
    /// # Errors
    /// If the answer could be old or incomplete.
    fn holds(&mut self) -> impl Future<Output = anyhow::Result<HoldList>> + Send {
        std::future::ready(Ok(HoldList::default()))
    }

    /// Returns the moments that the catalog of the cleaned warehouse keeps. A run asks only if it
    /// has found metadata files of moments.
    ///
    /// # Errors
    /// If the answer could be incomplete.
    fn moments(&mut self) -> impl Future<Output = anyhow::Result<KeptMoments>> + Send {
        std::future::ready(Ok(KeptMoments::default()))
    }
}

/// All catalogs of a cluster at one position of the log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Inventory {
    /// The folders of the catalogs. No file outside of them is read.
    pub warehouses: Vec<Place>,
    /// The tables and views, also dropped ones that are still known.
    pub tables: Vec<Table>,
    /// The index of folders. It may lack the folders that `tables` has.
    pub folders: Vec<Folder>,
    /// The folders of tables and views in which other programs may have files. Each has the time at
    /// which a client chose it, in microseconds since 1970, or 0. Nothing is decided by that time.
    pub chosen: Vec<(Place, i64)>,
}

/// Tables that do not change.
impl Catalog for Inventory {
    async fn look(&mut self) -> anyhow::Result<Inventory> {
        Ok(self.clone())
    }
}

/// A table or view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    /// The name with catalog and namespace. Dropped tables may have the same one.
    pub name: String,
    /// Tells if the files of the table are needed.
    pub state: State,
    /// True for a view.
    pub is_view: bool,
    /// The location.
    pub folder: Place,
    /// The current metadata document.
    pub document: Place,
}

/// The state of a table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum State {
    /// It exists.
    Live,
    /// It was dropped, and `RECOVER TABLE` can bring it back.
    Recoverable,
    /// It was dropped together with its files, and cannot be recovered.
    Purged,
    /// A client writes its first files, and has not committed yet.
    Staged,
}

/// A folder with its owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Folder {
    /// The name of the table, view or database.
    pub owner: String,
    /// The state of the owner.
    pub state: State,
    /// The use of the folder.
    pub role: Role,
    /// The folder.
    pub place: Place,
}

/// The use of a folder. If a folder has several, the last one of this list counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// A folder of a view.
    View,
    /// A further folder of a table: that of its data or metadata, or an earlier one.
    Further,
    /// The folder of a database.
    Database,
    /// The location of a table.
    Table,
}
