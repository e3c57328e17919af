//! The document with which a table begins on a branch of its catalog.

use super::holds::is_reserved;
use super::table::Table;
use crate::iceberg::format::branches::fence;

impl Table<'_> {
    /// Returns the table in another folder, and without all files that the lake may delete while a
    /// tag holds this state: older snapshots, statistics, and earlier documents.
    pub(crate) fn into_base(mut self, location: String) -> Self {
        self.refs.retain(|name, _| !is_reserved(name));
        let mut base = Self { location, ..self.without_history() };
        let ids = base.snapshots.iter().map(|snapshot| snapshot.id).collect();
        base.close_log(&ids);
        base.statistics.clear();
        base.partition_statistics.clear();
        base.clear_metadata_log();
        fence(&mut base.properties);
        base
    }

    /// Empties the metadata log.
    pub(crate) fn clear_metadata_log(&mut self) {
        self.metadata_log.clear();
    }
}
