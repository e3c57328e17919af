//! Reads the lines of a file, and splits those of CSV into cells.

use std::io::{BufRead, BufReader, Read};

use anyhow::{bail, ensure};
use csv_core::{ReadRecordResult, ReaderBuilder};
use encoding_rs_io::DecodeReaderBytesBuilder;
use quorate::config::encoding;
use quorate::types::ENTRY_BYTES_MAX;

/// Maximum size of a row in bytes. No larger command fits into the log.
const ROW_BYTES_MAX: usize = ENTRY_BYTES_MAX;
/// The first bytes of .xlsx and .ods, and those of .xls.
const WORKBOOKS: [&[u8]; 2] = [b"PK\x03\x04", b"\xd0\xcf\x11\xe0"];

/// The lines of a file in UTF-8, or in UTF-16 with a byte order mark.
pub(super) struct Lines {
    source: Box<dyn BufRead + Send>,
    /// The number of the line that was read last.
    pub number: usize,
}

impl Lines {
    pub fn new(source: Box<dyn Read + Send>) -> Self {
        // UTF-8 passes unchanged, so that invalid bytes are refused and not replaced.
        let text =
            DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(source);
        Self { source: Box::new(BufReader::new(text)), number: 0 }
    }

    /// Returns the next line without its end.
    pub fn read(&mut self) -> anyhow::Result<Option<String>> {
        let mut bytes = Vec::new();
        if (&mut self.source).take(ROW_BYTES_MAX as u64 + 1).read_until(b'\n', &mut bytes)? == 0 {
            return Ok(None);
        }
        self.number += 1;
        let number = self.number;
        if number == 1 && WORKBOOKS.iter().any(|start| bytes.starts_with(start)) {
            bail!("it is a workbook or an archive, and no text; save the sheet as \"CSV UTF-8\"");
        }

        // A file with other line ends is one long line, so its check comes before that of the size.
        let lossy = String::from_utf8_lossy(&bytes);
        let line = lossy.trim_end_matches(['\n', '\r']);
        encoding::check_line(number, line)?;
        ensure!(bytes.len() <= ROW_BYTES_MAX, "line {number} has over {ROW_BYTES_MAX} bytes");
        ensure!(str::from_utf8(&bytes).is_ok(), encoding::invalid_bytes(number));
        Ok(Some(line.to_owned()))
    }

    /// Returns the next line that is not blank.
    pub fn read_filled(&mut self) -> anyhow::Result<Option<String>> {
        while let Some(line) = self.read()? {
            if !line.trim().is_empty() {
                return Ok(Some(line));
            }
        }
        Ok(None)
    }
}

/// A parser of CSV. It gets one line at a time, because the reader of the crate `csv` would take
/// the rest of a file as one cell after a quote that stays open.
pub(super) struct CellSplitter {
    parser: csv_core::Reader,
    pub separator: u8,
}

impl CellSplitter {
    pub fn new(separator: u8) -> Self {
        Self { parser: ReaderBuilder::new().delimiter(separator).build(), separator }
    }

    /// Returns the cells of the row that begins with a line that is not empty. `further_line` is
    /// called for each line break in a quoted cell.
    pub fn split(
        &mut self,
        line: &str,
        mut further_line: impl FnMut() -> anyhow::Result<Option<String>>,
    ) -> anyhow::Result<Vec<String>> {
        let (mut text, mut content, mut ends) = (format!("{line}\n"), Vec::new(), Vec::new());
        let (mut read, mut written, mut count) = (0, 0, 0);
        self.parser.reset();
        loop {
            content.resize(text.len() + 1, 0);
            ends.resize(text.len() + 1, 0);
            let input = &text.as_bytes()[read..];
            let (result, more_read, more_written, more_ends) =
                self.parser.read_record(input, &mut content[written..], &mut ends[count..]);
            (read, written, count) = (read + more_read, written + more_written, count + more_ends);
            if result == ReadRecordResult::Record {
                break;
            }
            match further_line()? {
                Some(line) if text.len() <= ROW_BYTES_MAX => text.extend([line.as_str(), "\n"]),
                _ => bail!("the quote in column {} is not closed", count + 1),
            }
        }

        let (mut cells, mut start) = (Vec::with_capacity(count), 0);
        for &end in &ends[..count] {
            cells.push(str::from_utf8(&content[start..end])?.to_owned());
            start = end;
        }
        if text.contains('"') {
            self.check_quotes(&text, &cells)?;
        }
        Ok(cells)
    }

    /// Refuses text after a closing quote. The parser accepts it, so a stray quote would join all
    /// rows up to the next one.
    fn check_quotes(&self, mut text: &str, cells: &[String]) -> anyhow::Result<()> {
        for (column, cell) in (1..).zip(cells) {
            let rest = if text.starts_with('"') {
                text.strip_prefix(format!("\"{}\"", cell.replace('"', "\"\"")).as_str())
            } else {
                text.strip_prefix(cell.as_str())
            };
            match rest.and_then(|rest| rest.strip_prefix([char::from(self.separator), '\n'])) {
                Some(rest) => text = rest,
                None => bail!(
                    "column {column} has a stray quote; put the whole cell in quotes, and write \
                     each quote in it twice"
                ),
            }
        }
        Ok(())
    }
}
