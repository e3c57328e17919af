//! Metadata documents of tables and views.
//!
//! Specification of the table format, sections "Table Metadata" and "Snapshots".

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::Read;

use anyhow::{Context, ensure};
use flate2::read::MultiGzDecoder;
use serde::Deserialize;
use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::Value;

use crate::memory::Held;
use crate::memory::json::{ITEM_BYTES, scalar};
use crate::{FILE_BYTES_MAX, Place};

/// The last version of the format whose files are known.
const FORMAT_MAX: u64 = 3;
/// The first bytes of a document that is compressed with gzip.
pub(crate) const GZIP: &[u8] = &[0x1f, 0x8b];
/// The ends of the names of documents. Old clients write the second one.
const ENDINGS: [&str; 2] = [".metadata.json", ".metadata.json.gz"];
/// The beginnings of the fields in which streaming writers record their progress.
const STREAMING: [&str; 3] =
    ["flink.job-id", "spark.sql.streaming.queryId", "kafka.connect.offsets"];
/// The field with which the merge of a branch marks the snapshots that it adds.
const MERGED_BRANCH: &str = "quorate.branch";

/// A metadata document, without the parts that say nothing about files.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Metadata {
    format_version: u64,
    table_uuid: Option<String>,
    view_uuid: Option<String>,
    location: Option<String>,
    last_updated_ms: Option<i64>,
    properties: Option<Properties>,
    metadata_log: Option<Vec<Earlier>>,
    current_snapshot_id: Option<i64>,
    snapshot_log: Option<Vec<Head>>,
    snapshots: Option<Vec<Snapshot>>,
    statistics: Option<Vec<Statistics>>,
    partition_statistics: Option<Vec<Statistics>>,
    /// The size of the uncompressed document in bytes.
    #[serde(skip)]
    pub bytes: usize,
    /// Its memory, if a reader has counted it.
    #[serde(skip)]
    pub(crate) _held: Held,
}

#[derive(Debug, Deserialize)]
struct Properties {
    #[serde(rename = "gc.enabled", default, deserialize_with = "scalar")]
    gc_enabled: Option<Value>,
    #[serde(rename = "schema.name-mapping.default")]
    name_mapping: Option<IgnoredAny>,
    #[serde(rename = "write.data.path")]
    data_path: Option<String>,
    #[serde(rename = "write.metadata.path")]
    metadata_path: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Earlier {
    metadata_file: String,
    timestamp_ms: Option<i64>,
}

/// A snapshot that has been the current one.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Head {
    snapshot_id: Option<i64>,
}

/// A snapshot of a table.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Snapshot {
    #[serde(rename = "snapshot-id")]
    id: Option<i64>,
    /// The path of the manifest list.
    pub manifest_list: Option<String>,
    /// The paths of manifests. Version 1 of the format may have them instead of a list.
    pub manifests: Option<Vec<String>>,
    summary: Option<Summary>,
    #[serde(default)]
    timestamp_ms: i64,
}
const _: () = assert!(size_of::<Snapshot>() <= ITEM_BYTES);

#[derive(Debug, Default)]
struct Summary {
    has_files: bool,
    is_streamed: bool,
    is_merged: bool,
}

impl<'de> Deserialize<'de> for Summary {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        input.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Summary {
    type Value = Self;

    fn expecting(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("the summary of a snapshot")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut fields: A) -> Result<Self, A::Error> {
        #[derive(Deserialize)]
        struct Total(#[serde(deserialize_with = "scalar")] Option<Value>);
        while let Some(name) = fields.next_key::<String>()? {
            self.is_streamed |= STREAMING.iter().any(|start| name.starts_with(start));
            self.is_merged |= name == MERGED_BRANCH;
            if name == "total-data-files" {
                let Total(total) = fields.next_value()?;
                self.has_files = total.and_then(|it| it.as_str()?.parse::<u64>().ok()) > Some(0);
            } else {
                fields.next_value::<IgnoredAny>()?;
            }
        }
        Ok(self)
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Statistics {
    statistics_path: String,
}

/// The position of a document in the history of its table.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    updated_ms: i64,
    /// The number in the name of the document.
    pub number: u64,
    /// The time of the oldest entry of its metadata log.
    log_begin_ms: Option<i64>,
}

impl Version {
    /// Returns whether this document comes after another one of the same table. Numbers alone do
    /// not tell: a catalog that takes a table over may count anew. Times alone do not tell either:
    /// a commit that has lost against the other document may be later.
    pub fn is_after(&self, other: &Self) -> bool {
        (self.number > other.number && self.updated_ms >= other.updated_ms)
            || self.log_begin_ms.is_some_and(|begin| begin > other.updated_ms)
    }
}

impl Snapshot {
    /// Returns whether the summary says that the snapshot has files with rows.
    pub fn has_files(&self) -> bool {
        self.summary.as_ref().is_some_and(|summary| summary.has_files)
    }
}

impl Metadata {
    /// Parses a document, which may be compressed.
    ///
    /// # Errors
    /// If it is damaged, too large, or of a format that is not known.
    pub fn parse(content: &[u8]) -> anyhow::Result<Self> {
        let json = plain(content)?;
        let bytes = json.len();
        ensure!(bytes <= FILE_BYTES_MAX, "it has more than {FILE_BYTES_MAX} bytes");
        let document: Self = serde_json::from_slice(&json).context("it is no metadata file")?;
        let version = document.format_version;
        ensure!(version <= FORMAT_MAX, "version {version} of the table format is not supported");
        let names_files = |one: &Snapshot| one.manifest_list.is_some() || one.manifests.is_some();
        ensure!(document.snapshots().iter().all(names_files), "a snapshot has no manifest list");
        Ok(Self { bytes, ..document })
    }

    /// Returns the id of the table or view, in lower case. Old documents have none.
    pub fn uuid(&self) -> Option<String> {
        self.table_uuid.as_ref().or(self.view_uuid.as_ref()).map(|id| id.to_ascii_lowercase())
    }

    /// Returns whether the document describes a view.
    pub fn is_view(&self) -> bool {
        self.view_uuid.is_some()
    }

    /// Returns the location of the table.
    ///
    /// # Errors
    /// If it has none that names a place.
    pub fn location(&self) -> anyhow::Result<Place> {
        Place::parse(self.location.as_deref().context("it has no location")?)
    }

    /// Returns the folders for new files: the location, and those that properties name.
    pub fn folders(&self) -> Vec<Place> {
        let set = self.properties.iter().flat_map(|set| [&set.data_path, &set.metadata_path]);
        set.chain([&self.location]).flatten().filter_map(|path| Place::parse(path).ok()).collect()
    }

    /// Returns the version of this document, which is at `place`.
    pub fn version(&self, place: &Place) -> Version {
        Version {
            updated_ms: self.last_updated_ms.unwrap_or(i64::MAX),
            number: document_number(place.as_str()),
            log_begin_ms: self.metadata_log.iter().flatten().filter_map(|e| e.timestamp_ms).min(),
        }
    }

    /// Returns whether files of the table may be deleted. As in Iceberg's Java library, each value
    /// of `gc.enabled` forbids that, except for `true` in any case.
    pub fn allows_deletion(&self) -> bool {
        match self.properties.as_ref().and_then(|set| set.gc_enabled.as_ref()) {
            None | Some(Value::Bool(true)) => true,
            Some(value) => value.as_str().is_some_and(|text| text.eq_ignore_ascii_case("true")),
        }
    }

    /// Returns whether the table shows signs of files that it has not written itself. `add_files`
    /// and `migrate` leave a name mapping, and Spark's `snapshot` switches `gc.enabled` off.
    pub fn has_adopted_files(&self) -> bool {
        let has_mapping = self.properties.as_ref().is_some_and(|set| set.name_mapping.is_some());
        has_mapping || !self.allows_deletion()
    }

    /// Returns the paths of earlier documents.
    pub fn earlier(&self) -> impl Iterator<Item = &str> {
        self.metadata_log.iter().flatten().map(|earlier| &*earlier.metadata_file)
    }

    /// Returns the paths of statistics and earlier documents.
    pub fn extras(&self) -> impl Iterator<Item = &str> {
        let statistics = [&self.statistics, &self.partition_statistics].into_iter().flatten();
        statistics.flatten().map(|file| &*file.statistics_path).chain(self.earlier())
    }

    /// Returns the time of the last change in microseconds since 1970; the highest for a view.
    pub(crate) fn updated_us(&self) -> i64 {
        self.last_updated_ms.unwrap_or(i64::MAX).saturating_mul(1000)
    }

    /// Returns the time of the newest snapshot of a streaming writer, and whether it is the last.
    pub(crate) fn streamed_us(&self) -> Option<(i64, bool)> {
        let mut all = self.snapshots().iter().rev().enumerate();
        let (later, newest) =
            all.find(|(_, it)| it.summary.as_ref().is_some_and(|it| it.is_streamed))?;
        Some((newest.timestamp_ms.saturating_mul(1000), later == 0))
    }

    /// Returns whether the merge of a branch has added a snapshot since the previous document.
    pub(crate) fn is_from_merge(&self) -> bool {
        let previous_ms = self.metadata_log.iter().flatten().filter_map(|it| it.timestamp_ms).max();
        let mut added = self.snapshots().iter().filter(|it| Some(it.timestamp_ms) > previous_ms);
        added.any(|it| it.summary.as_ref().is_some_and(|summary| summary.is_merged))
    }

    /// Returns the path of the manifest list of the newest snapshot.
    pub(crate) fn last_list(&self) -> Option<&str> {
        self.snapshots().iter().max_by_key(|one| one.timestamp_ms)?.manifest_list.as_deref()
    }

    /// Returns the snapshots with their ids: the current one, those that were current before it,
    /// and then the others. Returns none if no snapshot is current.
    pub(crate) fn latest_first(&self) -> Vec<(i64, &Snapshot)> {
        let all = self.snapshots();
        let mut left: BTreeMap<_, _> = all.iter().filter_map(|one| Some((one.id?, one))).collect();
        if !self.current_snapshot_id.is_some_and(|id| left.contains_key(&id)) {
            return Vec::new();
        }

        // Unlike the parents, the log lacks the states in the middle of a transaction.
        let logged = self.snapshot_log.iter().flatten().rev().map(|head| head.snapshot_id);
        let others = all.iter().rev().map(|one| one.id);
        let ids = [self.current_snapshot_id].into_iter().chain(logged).chain(others);
        ids.filter_map(|id| left.remove_entry(&id?)).collect()
    }

    /// Removes the snapshots for whose manifest lists a function returns true.
    pub(crate) fn remove_snapshots(&mut self, mut goes: impl FnMut(&str) -> bool) {
        let snapshots = self.snapshots.get_or_insert_default();
        snapshots.retain(|one| !one.manifest_list.as_deref().is_some_and(&mut goes));
    }

    /// Returns all snapshots: those of all branches and tags, and those without any.
    pub fn snapshots(&self) -> &[Snapshot] {
        self.snapshots.as_deref().unwrap_or_default()
    }
}

/// Returns a document without compression. It ends one byte after the limit.
fn plain(content: &[u8]) -> std::io::Result<Cow<'_, [u8]>> {
    if !content.starts_with(GZIP) {
        return Ok(Cow::Borrowed(content));
    }
    let mut plain = Vec::new();
    MultiGzDecoder::new(content).take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut plain)?;
    Ok(Cow::Owned(plain))
}

/// Returns whether no engine, however new, can take these bytes for a metadata document.
pub(crate) fn is_junk(content: &[u8]) -> bool {
    #[derive(Deserialize)]
    struct Any {
        #[serde(rename = "format-version")]
        _version: IgnoredAny,
    }
    let Ok(json) = plain(content) else { return true };
    json.len() <= FILE_BYTES_MAX && serde_json::from_slice::<Any>(&json).is_err()
}

/// Returns whether a file is a metadata document, by its name.
pub fn is_document(path: &str) -> bool {
    ENDINGS.iter().any(|ending| path.ends_with(ending))
}

/// Returns the number in the name of a metadata document, which grows with each commit: 7 for
/// `00007-<uuid>.metadata.json`, and for `v7.metadata.json`. Returns 0 if it has none.
pub fn document_number(path: &str) -> u64 {
    let name = path.rsplit_once('/').map_or(path, |(_, name)| name);
    let name = name.strip_prefix('v').unwrap_or(name);
    let end = name.find(|c: char| !c.is_ascii_digit()).unwrap_or(name.len());
    name[..end].parse().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;

    const DOCUMENT: &str = r#"{"format-version": 2, "table-uuid": "u", "location": "s3://b/t",
        "last-updated-ms": 5, "current-snapshot-id": 9007199254740993, "unknown": {"a": [1.5]},
        "metadata-log": [{"metadata-file": "m1", "timestamp-ms": 1}],
        "snapshots": [{"snapshot-id": 9007199254740993, "manifest-list": "l1"},
                      {"snapshot-id": 2, "manifests": ["n1", "n2"]}],
        "statistics": [{"statistics-path": "s1"}], "partition-statistics": null}"#;

    #[test]
    fn a_document_names_all_its_files() {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
        gzip.write_all(DOCUMENT.as_bytes()).unwrap();
        for content in [DOCUMENT.as_bytes(), &gzip.finish().unwrap()] {
            let document = Metadata::parse(content).unwrap();
            assert_eq!(document.extras().collect::<Vec<_>>(), ["s1", "m1"]);
            let [first, second] = document.snapshots() else { panic!("{document:?}") };
            assert_eq!(first.manifest_list.as_deref(), Some("l1"));
            assert_eq!(second.manifests.as_deref().unwrap(), ["n1", "n2"]);
            assert_eq!(document.bytes, DOCUMENT.len());
        }
    }

    #[test]
    fn a_document_that_may_name_files_elsewhere_is_refused() {
        let newer = DOCUMENT.replace("\"format-version\": 2", "\"format-version\": 4");
        assert!(Metadata::parse(newer.as_bytes()).unwrap_err().to_string().contains("version 4"));
        for damaged in ["", "{}", &DOCUMENT[..80], "\u{1f}"] {
            assert!(Metadata::parse(damaged.as_bytes()).is_err(), "{damaged}");
            assert!(is_junk(damaged.as_bytes()), "{damaged}");
        }
        let other = DOCUMENT.replace("manifest-list", "root");
        assert!(Metadata::parse(other.as_bytes()).is_err());
        assert!(!is_junk(newer.as_bytes()) && !is_junk(other.as_bytes()));
    }

    #[test]
    fn numbers_come_from_the_names_of_documents() {
        for (name, number) in [
            ("s3://b/9/metadata/00007-a1.metadata.json", 7),
            ("v12.metadata.json", 12),
            ("v3.gz.metadata.json", 3),
            ("first.metadata.json", 0),
            ("99999999999999999999999-a.metadata.json", 0),
        ] {
            assert!(is_document(name));
            assert_eq!(document_number(name), number, "{name}");
        }
        assert!(!is_document("s3://b/t/metadata/snap-1.avro"));
    }
}
