//! Opens a file that is a SQLite database or a list of tables.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use anyhow::{Context, ensure};
use quorate::config::encoding;
use quorate_lake::import::list;
use quorate_lake::import::listing::Listing;

/// The first bytes of a database, and of a workbook.
const SQLITE: &[u8] = b"SQLite format 3\0";
const ZIP: &[u8] = b"PK\x03\x04";
/// Maximum size of a list in bytes.
const BYTES_MAX: u64 = 256 << 20;

/// Reads a list, also from a pipe. Returns `None` for a SQLite database. Blocks.
pub fn read_list(path: &Path, catalog: &str) -> anyhow::Result<Option<Listing>> {
    let read = || {
        let (mut file, mut bytes) = (File::open(path)?.take(BYTES_MAX + 1), Vec::new());
        file.by_ref().take(SQLITE.len() as u64).read_to_end(&mut bytes)?;
        if bytes == SQLITE {
            return Ok(None);
        }
        ensure!(!bytes.starts_with(ZIP), "it is a workbook or an archive; save the list as CSV");
        file.read_to_end(&mut bytes)?;
        ensure!(file.limit() > 0, "it has more than {BYTES_MAX} bytes; split it");
        list::read(encoding::decode(&bytes)?.lines(), catalog).map(Some)
    };
    read().with_context(|| format!("cannot read a catalog from {}", path.display()))
}
