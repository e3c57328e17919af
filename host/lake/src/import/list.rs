//! Reads a text with one table in each line: a list that somebody has typed or saved from a
//! spreadsheet, or the table `iceberg_tables` of a JDBC catalog as a client of SQL prints it.

mod cells;
mod dump;
mod layout;
mod names;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use anyhow::{Context, bail, ensure};

use self::cells::{SEPARATORS, filled, split};
use self::dump::Dump;
use self::layout::{DOCUMENT, Layout, NULLS};
use super::listing::Listing;

/// Maximum length of a line in bytes.
const LINE_BYTES_MAX: usize = 64 << 10;
/// Maximum number of lines of a row whose cells have line ends.
const ROW_LINES_MAX: usize = 100;
/// Maximum number of titles and notes, and of catalogs.
const NOTES_MAX: usize = 1000;
const HEADER: &str = "namespace, name and metadata_location";
const FORM: &str = "write each table as namespace,name,metadata_location";

/// A list that is being read.
#[derive(Default)]
struct Reader<'a> {
    /// The chosen catalog, or an empty text.
    catalog: &'a str,
    catalogs: BTreeSet<String>,
    listing: Listing,
    layout: Option<Layout>,
    /// True if the header can be neither a remark nor a sentence.
    is_certain: bool,
    /// The lines before the first header or row. Only that line tells what they are.
    titles: Vec<(usize, String)>,
    /// The remarks since the last row. One of them may be the header.
    remarks: Vec<(usize, String)>,
}

/// Reads the lines of a list. `catalog` may be empty unless the list has several catalogs.
///
/// # Errors
/// If a line may mean a table and cannot be read, or if the list has no table.
pub fn read<'a>(lines: impl Iterator<Item = &'a str>, catalog: &str) -> anyhow::Result<Listing> {
    let (mut reader, mut dump) = (Reader { catalog, ..Reader::default() }, None);
    let mut lines = (1..).zip(lines);
    while let Some((number, line)) = lines.next() {
        if dump.is_none() && dump::begins(line) {
            reader.titles.clear();
            dump = Some(Dump::default());
        }
        if let Some(dump) = &mut dump {
            dump.read(number, line, &mut reader)?;
        } else if line.trim_start().starts_with('#') {
            reader.remark(number, line);
        } else if line.contains(char::is_alphanumeric) {
            ensure!(line.len() <= LINE_BYTES_MAX, "line {number} has over {LINE_BYTES_MAX} bytes");
            let is_json = line.trim_start().starts_with(['[', '{']) && line.contains("\":");
            ensure!(!is_json, "line {number} is JSON; {FORM}");
            let whole = reader.joined(line, lines.by_ref().map(|(_, line)| line));
            reader.line(number, &whole.with_context(|| open_quote(number))?)?;
        }
        let notes = reader.listing.ignored_lines.len() + reader.titles.len();
        let is_list = notes.max(reader.catalogs.len()) < NOTES_MAX;
        ensure!(is_list, "it has {NOTES_MAX} catalogs, or lines without a table; {FORM}");
    }
    reader.finish()
}

fn open_quote(number: usize) -> String {
    format!("line {number} has an open quote; close it")
}

fn unknown_header(number: usize) -> String {
    format!("line {number} is an unknown header; name the columns {HEADER}")
}

fn has_path(line: &str) -> bool {
    line.contains(":/") || line.contains(DOCUMENT)
}

impl Reader<'_> {
    /// Returns a line with those that a cell in quotes goes on in, unless its quote stays open.
    fn joined<'a>(&self, line: &str, mut further: impl Iterator<Item = &'a str>) -> Option<String> {
        let is_open = |text: &str| match &self.layout {
            Some(layout) => split(text, layout.separator).is_none(),
            None => SEPARATORS.iter().any(|it| *it != ' ' && split(text, *it).is_none()),
        };
        let mut whole = line.to_owned();
        for _ in 0..ROW_LINES_MAX {
            if !whole.contains('"') || !is_open(&whole) {
                return Some(whole);
            }
            let next = further.next().filter(|next| whole.len() + next.len() <= LINE_BYTES_MAX)?;
            // A quote that was left open must not hide the next row.
            if next.split('"').next().is_some_and(|inside| inside.contains(DOCUMENT)) {
                return None;
            }
            whole.extend(["\n", next]);
        }
        None
    }

    fn remark(&mut self, number: usize, line: &str) {
        if !has_path(line) && line.len() <= LINE_BYTES_MAX {
            if self.remarks.len() == NOTES_MAX {
                self.remarks.remove(0);
            }
            // The sign can also be the title of a column with the numbers of the rows.
            self.remarks.push((number, line.trim_start().trim_start_matches('#').to_owned()));
        }
    }

    fn line(&mut self, number: usize, line: &str) -> anyhow::Result<()> {
        // Joined files have several headers.
        if !has_path(line)
            && let Some(header) = Layout::find(line, Layout::of_header)
        {
            // A sentence can have the words of a header.
            let is_sentence = header.separator == ' ';
            if !is_sentence || self.layout.as_ref().is_none_or(|known| known.separator == ' ') {
                self.listing.ignored_lines.extend(self.titles.drain(..).map(|(number, _)| number));
                self.remarks.clear();
                (self.layout, self.is_certain) = (Some(header), !is_sentence);
                return Ok(());
            }
        }
        if line.contains(DOCUMENT) && !self.is_certain {
            self.choose_layout(number, line)?;
        }
        let Some(layout) = &self.layout else {
            self.titles.push((number, line.to_owned()));
            return Ok(());
        };
        let cells = split(line, layout.separator).with_context(|| open_quote(number))?;
        // A sentence in one cell can name a folder.
        let is_sentence = filled(&cells) == 1 && cells.concat().split(' ').nth(2).is_some();
        if !has_path(line) && layout.is_note(&cells) || is_sentence && !line.contains(DOCUMENT) {
            self.listing.ignored_lines.push(number);
            return Ok(());
        }
        self.row(number, &cells)
    }

    /// Chooses the layout for a row that has no certain header, and judges the lines before it.
    fn choose_layout(&mut self, number: usize, row: &str) -> anyhow::Result<()> {
        let remarks = std::mem::take(&mut self.remarks);
        let headers = remarks.iter().filter_map(|(_, line)| Layout::find(line, Layout::of_header));
        let header = headers.rev().find(|header| header.is_complete() && header.fits(row));
        let is_kept = |known: &Layout| known.fits(row) || !self.listing.entries.is_empty();
        let layout = match (self.layout.take(), header) {
            (_, Some(header)) => header,
            (Some(known), None) if is_kept(&known) => known,
            (known, None) => {
                let of_row = Layout::find(row, Layout::of_row);
                let of_row = of_row.filter(|it| known.is_none() || it.separator != ' ');
                of_row.or(known).with_context(|| no_table(number))?
            }
        };
        let mut rows = Vec::new();
        for (number, line) in remarks.iter().filter(|_| !layout.has_header()) {
            let cells = split(line, layout.separator).unwrap_or_default();
            ensure!(!layout.contradicts(&cells), unknown_header(*number));
        }
        for (number, line) in std::mem::take(&mut self.titles) {
            let cells = split(&line, layout.separator).unwrap_or_default();
            let has_columns = |count| layout.separator != ' ' && filled(&cells) >= count;
            let document = cells.get(layout.document).map_or("", String::as_str);
            if NULLS[1..].contains(&document) {
                rows.push((number, cells));
                continue;
            }
            let is_table = has_path(document) || has_path(&line) && has_columns(2);
            ensure!(!is_table, no_table(number));
            let is_header = has_columns(3) || layout.contradicts(&cells);
            ensure!(layout.has_header() || !is_header, unknown_header(number));
            self.listing.ignored_lines.push(number);
        }
        self.layout = Some(layout);
        rows.iter().try_for_each(|(number, cells)| self.row(*number, cells))
    }

    /// Adds the table in a row to the listing, unless it is of another catalog.
    fn row(&mut self, number: usize, cells: &[String]) -> anyhow::Result<()> {
        let Some(layout) = &self.layout else { bail!(no_table(number)) };
        // Web pages leave these behind. With one, a row would belong to another name or catalog.
        ensure!(
            cells.iter().all(|cell| cell.trim_matches('\u{200b}') == cell),
            "line {number}: a cell begins or ends with U+200B, a blank without width; remove it"
        );
        // A row with another separator is one cell.
        if let Some(own) = layout.catalog.and_then(|at| cells.get(at)).filter(|it| !has_path(it)) {
            self.catalogs.insert(own.clone());
            let is_other = match self.catalog {
                "" => self.catalogs.len() > 1,
                chosen => own != chosen,
            };
            if is_other {
                return Ok(());
            }
        }
        let (namespace, name, entry) =
            layout.row(cells).with_context(|| format!("line {number}"))?;
        let earlier = self.listing.add((&namespace, &name), entry.clone())?;
        ensure!(
            earlier.is_none_or(|earlier| earlier == entry),
            "line {number}: an earlier line has another metadata file for {namespace}.{name}; keep \
             the current one"
        );
        Ok(())
    }

    fn finish(self) -> anyhow::Result<Listing> {
        let Self { catalog, catalogs, listing, layout, titles, .. } = self;
        if let Some((number, _)) = titles.iter().find(|(_, line)| has_path(line)) {
            bail!(no_table(*number));
        }
        if catalogs.is_empty() {
            ensure!(!listing.entries.is_empty(), "it has no tables; {FORM}");
            ensure!(catalog.is_empty(), "it has no column catalog_name; leave --warehouse out");
        } else if !catalogs.contains(catalog) || catalog.is_empty() {
            let all = Vec::from_iter(catalogs);
            let is_only = catalog.is_empty() && all.len() == 1;
            let is_counted = all.iter().all(|it| names::is_number(it));
            ensure!(
                is_only || !is_counted || layout.is_some_and(|it| it.has_header()),
                "its first column has numbers, and no catalogs; add a header"
            );
            ensure!(is_only, "choose one of its catalogs with --warehouse: {}", all.join(", "));
        }
        Ok(listing)
    }
}

fn no_table(number: usize) -> String {
    format!("line {number} has no table with a file *.metadata.json; {FORM}")
}
