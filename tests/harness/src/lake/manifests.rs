//! Manifest lists, the files that name the data of a snapshot.

use std::path::Path;

use quorate_avro::Budget;
use quorate_avro::lists::{self, Entry, Writer};

use super::Python;

/// Maximum size of a list without compression.
const LIST_BYTES_MAX: u64 = 64 << 20;

/// Rows that are stored already, each in a Parquet file with a manifest. A snapshot of any table
/// with the column `id` can contain them.
pub struct Rows {
    /// URL and length of the manifest of each row.
    manifests: Vec<(String, i64)>,
    /// The content of the first manifest.
    manifest: Vec<u8>,
}

impl Rows {
    /// Writes the rows with `id` from 0 to `count - 1` into a folder.
    ///
    /// # Panics
    /// If PyIceberg cannot write them.
    pub fn prepare(python: &Python, folder: &Path, count: usize) -> Self {
        let folder = folder.to_str().expect("temporary paths are text");
        let printed = python.run("prepare.py", &[folder, &count.to_string()]);
        let manifest = |line: &str| {
            let (url, length) = line.split_once(' ').expect("a URL and a length");
            (url.to_owned(), length.parse().expect("a length"))
        };
        let first = std::fs::read(Path::new(folder).join("0.avro")).expect("there is a row");
        Self { manifests: printed.lines().map(manifest).collect(), manifest: first }
    }

    /// Returns the content of a manifest with one row.
    pub fn manifest(&self) -> &[u8] {
        &self.manifest
    }

    /// Returns a manifest list with everything in the list `parent`, if any, and one more row.
    /// `snapshot` and `sequence` are the numbers of the snapshot that the list is for.
    ///
    /// # Errors
    /// If the row was not prepared.
    pub fn list(
        &self,
        parent: Option<Vec<u8>>,
        row: usize,
        snapshot: i64,
        sequence: i64,
    ) -> anyhow::Result<Vec<u8>> {
        let Some(manifest) = self.manifests.get(row) else {
            anyhow::bail!("only {} rows were prepared", self.manifests.len());
        };
        self.list_with(parent, manifest, 1, (snapshot, sequence))
    }

    /// Works like [`list`](Self::list), for URL and length of any manifest with one file of `rows`.
    ///
    /// # Errors
    /// If the parent's list is damaged.
    pub fn list_with(
        &self,
        parent: Option<Vec<u8>>,
        (url, length): &(String, i64),
        rows: i64,
        (snapshot, sequence): (i64, i64),
    ) -> anyhow::Result<Vec<u8>> {
        let mut added = Entry { path: url.clone(), bytes: Some(*length), ..Entry::default() };
        (added.spec, added.content, added.snapshot) = (Some(0), Some(0), Some(snapshot));
        (added.sequence, added.min_sequence) = (Some(sequence), Some(sequence));
        (added.files, added.rows) = ([1, 0, 0].map(Some), [rows, 0, 0].map(Some));
        let mut writer = Writer::new(2, rand::random());
        writer.add(&added)?;
        if let Some(parent) = parent {
            lists::read(&parent, &mut Budget::small(LIST_BYTES_MAX), |entry| writer.add(entry))?;
        }
        writer.list(&[("format-version", "2".to_owned()), ("snapshot-id", snapshot.to_string())])
    }
}
