//! Reads manifest lists and manifests.
//!
//! Specification of the table format, sections "Manifest Lists" and "Manifests".

use anyhow::{bail, ensure};

use crate::avro::{self, Datum};

/// Ids of the fields of a manifest list: path, length, and added, existing and deleted files.
const LIST_FIELDS: [i64; 5] = [500, 501, 504, 505, 506];
/// Ids of the fields of a manifest: status and path.
const FIELDS: [i64; 2] = [0, 100];
/// The status of a file that its snapshot has removed. Earlier snapshots name it in manifests of
/// their own.
const DELETED: Datum = Datum::Int(2);
/// Maximum memory for the paths in one file, in bytes.
const PATHS_BYTES_MAX: usize = 256 << 20;
/// Memory for one path besides its characters, in bytes.
const ENTRY_BYTES: usize = 64;

/// An entry of a manifest list.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Manifest {
    /// The path, as its writer spells it.
    pub path: String,
    /// The size in bytes, if the list has it.
    pub bytes: Option<i64>,
    /// The number of entries, if the list has it.
    pub entries: Option<i64>,
}

/// Returns the manifests in a manifest list.
///
/// # Errors
/// If the file is damaged.
pub fn list(file: &[u8]) -> anyhow::Result<Vec<Manifest>> {
    let (mut manifests, mut memory) = (Vec::new(), 0);
    avro::read(file, LIST_FIELDS, |[path, bytes, counts @ ..]| {
        let path = charged(path, &mut memory)?;
        let add = |sum: i64, count| sum.checked_add(number(count)?);
        let entries = counts.into_iter().try_fold(0, add);
        manifests.push(Manifest { path, bytes: number(bytes), entries });
        Ok(())
    })?;
    Ok(manifests)
}

impl Manifest {
    /// Returns the files that the content of this manifest names, except for deleted ones.
    ///
    /// # Errors
    /// If the content is damaged.
    pub fn files(&self, content: &[u8]) -> anyhow::Result<Vec<String>> {
        let (mut files, mut entries, mut memory) = (Vec::new(), 0, 0);
        avro::read(content, FIELDS, |[status, path]| {
            entries += 1;
            if status != Some(DELETED) {
                files.push(charged(path, &mut memory)?);
            }
            Ok(())
        })?;
        // A file that ends between two blocks is valid Avro. Writers may get one number wrong.
        let length = i64::try_from(content.len())?;
        let is_short = self.bytes.is_some_and(|bytes| length < bytes);
        let lacks_entries = self.entries.is_none_or(|wanted| entries < wanted);
        ensure!(!(is_short && lacks_entries), "it is shorter than its manifest list says");
        Ok(files)
    }
}

fn number(value: Option<Datum>) -> Option<i64> {
    match value {
        Some(Datum::Int(number)) => Some(number),
        _ => None,
    }
}

/// Returns a path, and adds its size to `memory`.
fn charged(path: Option<Datum>, memory: &mut usize) -> anyhow::Result<String> {
    let Some(Datum::Text(path)) = path else { bail!("an entry names no file") };
    *memory += path.len() + ENTRY_BYTES;
    ensure!(*memory <= PATHS_BYTES_MAX, "its paths take more than {PATHS_BYTES_MAX} bytes");
    Ok(path)
}
