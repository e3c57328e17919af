//! The databases and tables that an old catalog lists, with a limit on their memory.

use std::collections::BTreeMap;

use anyhow::ensure;

/// Maximum memory of a listing in bytes: enough for a million tables.
const BYTES_MAX: usize = 1 << 30;
/// The memory of an entry or property without its texts, in bytes.
const ENTRY_BYTES: usize = 256;

/// The properties of a database, or the parameters of a table.
pub type Properties = BTreeMap<String, String>;

/// The content of an old catalog. Dots in the name of a database separate nested namespaces.
#[derive(Debug, Default, Clone)]
pub struct Listing {
    /// The properties of databases, as far as the catalog has any.
    pub databases: BTreeMap<String, Properties>,
    /// The entries, by database and name.
    pub entries: BTreeMap<(String, String), Entry>,
    /// The numbers of the lines of a file that were taken for titles or notes.
    pub ignored_lines: Vec<usize>,
    bytes: usize,
}

/// The thing that has a name in an old catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Entry {
    /// An Iceberg table, with the path of its metadata document.
    Table(String),
    /// An Iceberg view, with the path of its metadata document.
    View(String),
    /// No Iceberg table, with the type that the catalog states.
    Other(String),
    /// Perhaps an Iceberg table, with the reason why its document is not known.
    Unusable(String),
}

impl Entry {
    /// Reads a table of Hive or Glue. `kind` is its type there, such as `EXTERNAL_TABLE`.
    pub(super) fn of_metastore(kind: Option<&str>, parameters: &Properties) -> Self {
        let get = |name: &str| parameters.get(name).map(|it| it.trim()).filter(|it| !it.is_empty());
        let format = get("table_type").unwrap_or_default().to_ascii_lowercase();
        let has_handler = get("storage_handler").is_some_and(|class| class.contains(".iceberg."));
        match (format.as_str(), get("metadata_location")) {
            ("iceberg", Some(document)) => Self::Table(document.to_owned()),
            ("iceberg-view", Some(document)) => Self::View(document.to_owned()),
            _ if has_handler || format.starts_with("iceberg") => Self::without_document(),
            _ => {
                let format = get("table_type").or(get("spark.sql.sources.provider"));
                Self::Other(format.or(kind).unwrap_or("no type").to_owned())
            }
        }
    }

    pub(super) fn without_document() -> Self {
        let reason = "the old catalog names no metadata file for it. Find the current file, and \
                      use `quorate lake register`";
        Self::Unusable(reason.to_owned())
    }
}

impl Listing {
    /// Adds an entry, and returns the earlier one with this name.
    pub(super) fn add(
        &mut self,
        (database, name): (&str, &str),
        entry: Entry,
    ) -> anyhow::Result<Option<Entry>> {
        let (Entry::Table(text) | Entry::View(text) | Entry::Other(text) | Entry::Unusable(text)) =
            &entry;
        self.count(database.len() + name.len() + text.len())?;
        Ok(self.entries.insert((database.to_owned(), name.to_owned()), entry))
    }

    /// Adds a database of Hive or Glue.
    pub(super) fn add_database(
        &mut self,
        name: &str,
        comment: Option<&str>,
        mut properties: Properties,
    ) -> anyhow::Result<()> {
        let comment = comment.filter(|text| !text.is_empty());
        properties.extend(comment.map(|text| ("comment".to_owned(), text.to_owned())));
        self.count(name.len())?;
        properties.iter().try_for_each(|(key, value)| self.count(key.len() + value.len()))?;
        self.databases.insert(name.to_owned(), properties);
        Ok(())
    }

    fn count(&mut self, bytes: usize) -> anyhow::Result<()> {
        self.bytes += ENTRY_BYTES + bytes;
        ensure!(
            self.bytes <= BYTES_MAX,
            "its list needs more than {BYTES_MAX} bytes; import a few databases at a time"
        );
        Ok(())
    }
}
