//! Metadata documents of tables and views.

use std::io::Read;

use anyhow::{Context, ensure};
use flate2::read::MultiGzDecoder;
use serde::Deserialize;

/// The last version of the format whose files are known.
const FORMAT_MAX: u64 = 3;
/// Maximum size of an uncompressed document in bytes.
const PLAIN_BYTES_MAX: u64 = 512 << 20;
/// The first bytes of a document that is compressed with gzip.
const GZIP: &[u8] = &[0x1f, 0x8b];
/// The ends of the names of documents. Old clients write the second one.
const ENDINGS: [&str; 2] = [".metadata.json", ".metadata.json.gz"];

/// A metadata document, without the parts that name no files.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Metadata {
    format_version: u64,
    /// The id of the table or view. Old documents have none.
    #[serde(alias = "table-uuid", alias = "view-uuid")]
    pub uuid: Option<String>,
    metadata_log: Option<Vec<Earlier>>,
    snapshots: Option<Vec<Snapshot>>,
    statistics: Option<Vec<Statistics>>,
    partition_statistics: Option<Vec<Statistics>>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Earlier {
    metadata_file: String,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Snapshot {
    manifest_list: Option<String>,
    /// Version 1 of the format may name the manifests here instead.
    manifests: Option<Vec<String>>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case")]
struct Statistics {
    statistics_path: String,
}

impl Metadata {
    /// Parses a document, which may be compressed.
    ///
    /// # Errors
    /// If it is damaged, or of a format that is not known.
    pub fn parse(content: &[u8]) -> anyhow::Result<Self> {
        let mut plain = Vec::new();
        let json = if content.starts_with(GZIP) {
            MultiGzDecoder::new(content).take(PLAIN_BYTES_MAX).read_to_end(&mut plain)?;
            &plain
        } else {
            content
        };
        let document: Self = serde_json::from_slice(json).context("it is no metadata document")?;
        let version = document.format_version;
        ensure!(version <= FORMAT_MAX, "version {version} of the table format is not supported");
        Ok(document)
    }

    /// Returns statistics and earlier documents.
    pub fn extras(&self) -> impl Iterator<Item = &str> {
        let statistics = [&self.statistics, &self.partition_statistics].into_iter().flatten();
        let statistics = statistics.flatten().map(|file| &*file.statistics_path);
        let earlier = self.metadata_log.iter().flatten().map(|earlier| &*earlier.metadata_file);
        statistics.chain(earlier)
    }

    pub fn manifest_lists(&self) -> impl Iterator<Item = &str> {
        self.snapshots.iter().flatten().filter_map(|snapshot| snapshot.manifest_list.as_deref())
    }

    /// Returns the manifests that the document itself names.
    pub fn manifests(&self) -> impl Iterator<Item = &str> {
        self.snapshots.iter().flatten().flat_map(|one| one.manifests.iter().flatten()).map(|m| &**m)
    }
}

/// Returns whether a file is a metadata document, by its name.
pub fn is_document(path: &str) -> bool {
    ENDINGS.iter().any(|ending| path.ends_with(ending))
}

/// Returns the number in the name of a metadata document, which grows with each commit: 7 for
/// `00007-<uuid>.metadata.json`, and for `v7.metadata.json`. Returns 0 if it has none.
pub fn document_number(path: &str) -> u64 {
    let name = path.rsplit('/').next().unwrap_or_default();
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
            assert_eq!(document.manifest_lists().collect::<Vec<_>>(), ["l1"]);
            assert_eq!(document.manifests().collect::<Vec<_>>(), ["n1", "n2"]);
        }
    }

    #[test]
    fn a_document_that_may_name_files_elsewhere_is_refused() {
        let newer = DOCUMENT.replace("\"format-version\": 2", "\"format-version\": 4");
        assert!(Metadata::parse(newer.as_bytes()).unwrap_err().to_string().contains("version 4"));
        for damaged in ["", "{}", &DOCUMENT[..80], "\u{1f}"] {
            assert!(Metadata::parse(damaged.as_bytes()).is_err(), "{damaged}");
        }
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
