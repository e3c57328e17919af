//! Manifest lists, the files that name the data of a snapshot.

use std::path::Path;

use super::Python;

/// Length of the marker behind each block of an Avro file.
const MARKER_BYTES: usize = 16;

/// Rows that are stored already, each in a Parquet file with a manifest. A snapshot of any table
/// with the column `id` can contain them.
pub struct Rows {
    /// The begin of each manifest list, up to its first block.
    header: Vec<u8>,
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
        let mut lines = printed.lines();
        let template = std::fs::read(lines.next().expect("the path of a manifest list"));
        let mut header = template.expect("the manifest list can be read");
        // The marker ends the header, and also the only block.
        let marker = header[header.len() - MARKER_BYTES..].to_vec();
        let at = header.windows(MARKER_BYTES).position(|bytes| bytes == marker);
        header.truncate(at.expect("the file ends with the marker") + MARKER_BYTES);
        let manifest = |line: &str| {
            let (url, length) = line.split_once(' ').expect("a URL and a length");
            (url.to_owned(), length.parse().expect("a length"))
        };
        let first = std::fs::read(Path::new(folder).join("0.avro")).expect("there is a row");
        Self { header, manifests: lines.map(manifest).collect(), manifest: first }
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
    /// If a length has more than 63 bits.
    pub fn list_with(
        &self,
        parent: Option<Vec<u8>>,
        (url, length): &(String, i64),
        rows: i64,
        (snapshot, sequence): (i64, i64),
    ) -> anyhow::Result<Vec<u8>> {
        // The fields of `manifest_file` in version 2, section "Manifest Lists" of the table
        // specification. The last two are null.
        let mut entry = Vec::new();
        long(&mut entry, i64::try_from(url.len())?);
        entry.extend(url.as_bytes());
        let (spec, content, files, rows) = (0, 0, [1, 0, 0], [rows, 0, 0]);
        for value in [*length, spec, content, sequence, sequence, snapshot] {
            long(&mut entry, value);
        }
        files.into_iter().chain(rows).chain([0, 0]).for_each(|value| long(&mut entry, value));

        let mut list = parent.unwrap_or_else(|| self.header.clone());
        let marker = list.len() - MARKER_BYTES..list.len();
        long(&mut list, 1);
        long(&mut list, i64::try_from(entry.len())?);
        list.extend(entry);
        list.extend_from_within(marker);
        Ok(list)
    }
}

/// Appends a number in Avro's encoding: seven bits per byte, the lowest first, and the sign in the
/// lowest bit.
fn long(out: &mut Vec<u8>, value: i64) {
    let mut rest = ((value << 1) ^ (value >> 63)).cast_unsigned();
    while rest > 0x7f {
        out.push(rest.to_le_bytes()[0] | 0x80);
        rest >>= 7;
    }
    out.push(rest.to_le_bytes()[0]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_encoded_as_in_the_specification_of_avro() {
        let encoded = |value| {
            let mut out = Vec::new();
            long(&mut out, value);
            out
        };
        assert_eq!([0, -1, 1, -64].map(encoded), [[0], [1], [2], [0x7f]]);
        assert_eq!(encoded(64), [0x80, 1]);
        assert_eq!(encoded(i64::MAX).len(), 10);
    }
}
