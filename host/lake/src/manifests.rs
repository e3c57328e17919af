//! Reads manifest lists and manifests.
//!
//! Specification of the table format, sections "Manifest Lists" and "Manifests".

use anyhow::{bail, ensure};
use quorate_avro::{Budget, read_within};

use crate::avro::Datum;
use crate::place;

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
    let mut manifests = Vec::new();
    visit_list(file, usize::MAX, |manifest| {
        manifests.push(manifest);
        Ok(())
    })?;
    Ok(manifests)
}

/// Passes each entry of a manifest list to `visit`. The decoder gets this much memory.
pub(crate) fn visit_list(
    file: &[u8],
    decoder_bytes: usize,
    mut visit: impl FnMut(Manifest) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let (budget, mut memory) = (&mut Budget::for_memory(decoder_bytes), 0);
    read_within(file, budget, LIST_FIELDS, |[path, bytes, counts @ ..]| {
        let path = charged(path, &mut memory)?;
        let add = |sum: i64, count| sum.checked_add(number(count)?);
        let entries = counts.into_iter().try_fold(0, add);
        visit(Manifest { path, bytes: number(bytes), entries })
    })
}

impl Manifest {
    /// Returns a manifest that a snapshot names without a list.
    pub(crate) fn at(path: &str) -> Self {
        Self { path: path.to_owned(), bytes: None, entries: None }
    }

    /// Returns the files that the content of this manifest names, except for deleted ones.
    ///
    /// # Errors
    /// If the content is damaged.
    pub fn files(&self, content: &[u8]) -> anyhow::Result<Vec<String>> {
        let mut files = Vec::new();
        self.visit(content, usize::MAX, |file| files.push(file))?;
        Ok(files)
    }

    /// Passes each of the [files](Self::files) to `visit`. The decoder gets this much memory.
    pub(crate) fn visit(
        &self,
        content: &[u8],
        decoder_bytes: usize,
        mut visit: impl FnMut(String),
    ) -> anyhow::Result<()> {
        let (mut entries, mut memory) = (0, 0);
        read_within(content, &mut Budget::for_memory(decoder_bytes), FIELDS, |[status, path]| {
            entries += 1;
            if status != Some(DELETED) {
                visit(charged(path, &mut memory)?);
            }
            Ok(())
        })?;
        // A file that ends between two blocks is valid Avro. Writers may get one number wrong.
        let length = i64::try_from(content.len())?;
        let is_short = self.bytes.is_some_and(|bytes| length < bytes);
        let lacks_entries = self.entries.is_none_or(|wanted| entries < wanted);
        ensure!(!(is_short && lacks_entries), "it is shorter than its manifest list says");
        Ok(())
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
    ensure!(path.len() <= place::BYTES_MAX, "a path has more than {} bytes", place::BYTES_MAX);
    *memory += path.len() + ENTRY_BYTES;
    ensure!(*memory <= PATHS_BYTES_MAX, "its paths take more than {PATHS_BYTES_MAX} bytes");
    Ok(path)
}
