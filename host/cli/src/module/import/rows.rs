//! Turns a file of CSV or JSON Lines into the arguments of calls, a few batches ahead.

use std::collections::VecDeque;
use std::io::Read;

use anyhow::{Context, anyhow, bail, ensure};
use quorate::session::BATCH_CALLS_MAX;
use quorate::types::ENTRY_BYTES_MAX;
use quorate_wire::api::{Field, NamedType};
use serde_json::{Map, Value};

use super::columns::{Columns, find_name, names_of};
use super::lines::{CellSplitter, Lines};

/// Maximum size of the arguments in a batch of several rows. The commands may be larger.
const BATCH_BYTES_MAX: usize = ENTRY_BYTES_MAX / 2;
/// Maximum number of lines above the header, without the blank ones.
const TITLE_LINES_MAX: usize = 20;
/// The separators of CSV. Among those that fit a header equally well, the last one counts.
const SEPARATORS: [u8; 4] = *b"|\t;,";

/// The number of the first rows of a file, and the digest of their values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Progress {
    pub rows: u64,
    pub digest: [u8; 32],
}

impl Progress {
    /// Adds a row. The digest ignores the form of the file, so that a file can be saved again.
    /// Clusters store it, so it must never change.
    fn with_row(self, arguments: &str) -> serde_json::Result<Self> {
        let mut members: Map<String, Value> = serde_json::from_str(arguments)?;
        members.retain(|_, value| !value.is_null());
        let mut values = Value::Object(members);
        values.sort_all_objects();

        let digest = blake3::keyed_hash(&self.digest, &serde_json::to_vec(&values)?).into();
        Ok(Self { rows: self.rows + 1, digest })
    }
}

pub(super) struct Row {
    /// The line in which the row begins.
    pub line: usize,
    /// The JSON object for the call.
    pub arguments: String,
    /// The progress once this row has run.
    pub progress: Progress,
}

enum FileFormat {
    /// The first line was read to learn the format.
    JsonLines {
        first: Option<String>,
    },
    Csv(Box<CellSplitter>, Columns),
}

/// The rows of a file that have not run yet.
pub(super) struct Rows {
    lines: Lines,
    format: FileFormat,
    /// The progress after the row that was read last.
    read: Progress,
    waiting: VecDeque<Row>,
    waiting_bytes: usize,
    /// The reason why no row follows the waiting ones. An error counts only once those have run.
    ending: Option<anyhow::Result<()>>,
}

impl Rows {
    /// Finds the format, and reads the header of CSV.
    pub fn new(
        source: Box<dyn Read + Send>,
        arguments: &[Field],
        types: &[NamedType],
    ) -> anyhow::Result<Self> {
        let mut lines = Lines::new(source);
        // A list counts as JSON too, so that its error names the right format.
        let is_json =
            |line: &str| matches!(line.trim().as_bytes(), [b'{', ..] | [b'['] | [b'[', b'{', ..]);
        let format = match lines.read_filled()? {
            Some(first) if !is_json(&first) => read_header(first, &mut lines, arguments, types)?,
            first => FileFormat::JsonLines { first },
        };
        let (read, waiting) = (Progress::default(), VecDeque::new());
        Ok(Self { lines, format, read, waiting, waiting_bytes: 0, ending: None })
    }

    /// Reads until two full batches wait. Blocks.
    pub fn read_ahead(&mut self) {
        while self.ending.is_none()
            && self.waiting.len() < 2 * BATCH_CALLS_MAX
            && self.waiting_bytes < 2 * BATCH_BYTES_MAX
        {
            match self.read_row() {
                Ok(Some(row)) => {
                    self.waiting_bytes += row.arguments.len();
                    self.waiting.push_back(row);
                }
                ending => self.ending = Some(ending.map(drop)),
            }
        }
    }

    /// Returns the next rows, at most `count`. They are empty only at the [end](Self::end). Blocks.
    pub fn batch(&mut self, count: usize) -> &[Row] {
        if self.waiting.len() < count {
            self.read_ahead();
        }
        let mut bytes = 0;
        let fitting = self.waiting.iter().take(count).take_while(|row| {
            let is_first = bytes == 0;
            bytes += row.arguments.len();
            is_first || bytes <= BATCH_BYTES_MAX
        });
        let count = fitting.count();
        &self.waiting.make_contiguous()[..count]
    }

    /// Drops the rows up to the one with this number, and returns the progress after it. Returns
    /// `None` if the file is shorter. Blocks.
    pub fn skip_to(&mut self, number: u64) -> anyhow::Result<Option<Progress>> {
        loop {
            if self.waiting.is_empty() {
                self.read_ahead();
            }
            let Some(row) = self.waiting.pop_front() else { return self.end().map(|()| None) };
            self.waiting_bytes -= row.arguments.len();
            if row.progress.rows >= number {
                return Ok(Some(row.progress));
            }
        }
    }

    /// Returns the error that has ended the rows before the end of the file.
    pub fn end(&mut self) -> anyhow::Result<()> {
        self.ending.replace(Ok(())).unwrap_or(Ok(()))
    }

    fn read_row(&mut self) -> anyhow::Result<Option<Row>> {
        let Some((line, arguments)) = self.read_arguments()? else { return Ok(None) };
        self.read = self.read.with_row(&arguments).map_err(|error| {
            let column = error.column().max(1);
            anyhow!("line {line}, column {column}: each line must be one JSON object of arguments")
        })?;
        Ok(Some(Row { line, arguments, progress: self.read }))
    }

    fn read_arguments(&mut self) -> anyhow::Result<Option<(usize, String)>> {
        let lines = &mut self.lines;
        match &mut self.format {
            FileFormat::JsonLines { first } => {
                let text = if first.is_some() { first.take() } else { lines.read_filled()? };
                Ok(text.map(|text| (lines.number, text)))
            }
            FileFormat::Csv(splitter, columns) => {
                while let Some(text) = lines.read_filled()? {
                    let line = lines.number;
                    let cells = splitter.split(&text, || lines.read());
                    let cells = cells.with_context(|| format!("line {line}"))?;
                    let last = lines.number;
                    ensure!(
                        last == line || !is_several_rows(&cells, splitter.separator, columns),
                        "line {line}: quotes join the lines up to {last} into one row, but each is \
                         a row by itself. Put a cell with a quote in quotes, and write its quote \
                         twice. If it is one row, save the file with another separator"
                    );
                    if count_filled(&cells) > 0 {
                        return Ok(Some((line, columns.arguments(line, &cells)?)));
                    }
                }
                Ok(None)
            }
        }
    }
}

/// Returns whether each line of a row would be a valid row without the quotes, as between two stray
/// ones. With one column any text would be, so that shows nothing.
fn is_several_rows(cells: &[String], separator: u8, columns: &Columns) -> bool {
    let separator = char::from(separator).to_string();
    cells.join(separator.as_str()).split('\n').all(|line| {
        let cells: Vec<String> = line.split(separator.as_str()).map(str::to_owned).collect();
        cells.len() > 1 && columns.arguments(0, &cells).is_ok()
    })
}

fn count_filled(cells: &[String]) -> usize {
    cells.iter().filter(|cell| !cell.trim().is_empty()).count()
}

/// Takes the first line that names an argument as the header, with the separator that finds the
/// most names.
fn read_header(
    mut text: String,
    lines: &mut Lines,
    arguments: &[Field],
    types: &[NamedType],
) -> anyhow::Result<FileFormat> {
    let names = names_of(arguments);
    let mut splitters = SEPARATORS.map(CellSplitter::new);
    let mut titles: Vec<(usize, String)> = Vec::new();
    loop {
        let attempts = splitters.iter_mut().map(|splitter| {
            let cells = splitter.split(&text, || Ok(None)).unwrap_or_default();
            let named = cells.iter().filter(|cell| find_name(&names, cell).is_some()).count();
            (named, cells, splitter)
        });
        let best = attempts.max_by_key(|(named, cells, _)| (*named, cells.len()));

        if let Some((1.., header, splitter)) = best {
            // A line above the header is left out only if it cannot be a row.
            for (number, title) in &titles {
                let filled = splitter.split(title, || Ok(None)).map(|cells| count_filled(&cells));
                ensure!(
                    filled.is_ok_and(|filled| filled <= 1 && filled < count_filled(&header)),
                    "line {number} stands above the header, and may be a row; remove or move it"
                );
            }
            let columns = Columns::new(header, arguments, types);
            let columns =
                columns.with_context(|| format!("the header in line {}", lines.number))?;
            return Ok(FileFormat::Csv(Box::new(CellSplitter::new(splitter.separator)), columns));
        }

        titles.push((lines.number, text));
        match lines.read_filled()? {
            Some(next) if titles.len() <= TITLE_LINES_MAX => text = next,
            _ => bail!(
                "it has no header; begin it with the names of the arguments, separated by commas, \
                 semicolons or tabs: {}",
                names.join(",")
            ),
        }
    }
}
