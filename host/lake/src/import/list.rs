//! Reads a text with one table in each line: a list that somebody has typed or saved from a
//! spreadsheet, or the table `iceberg_tables` of a JDBC catalog as a client of SQL prints it.

mod cells;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use anyhow::{Context, bail, ensure};

use self::cells::{SEPARATORS, split};
use super::listing::{Entry, Listing};
use crate::metadata::is_document;

/// Maximum length of a line in bytes.
const LINE_BYTES_MAX: usize = 64 << 10;
/// Maximum number of titles and notes, and of catalogs.
const NOTES_MAX: usize = 1000;
/// The spellings of a missing value.
const NULLS: [&str; 4] = ["", "NULL", "null", "\\N"];
const HEADER: &str = "namespace, name and metadata_location";
const FORM: &str = "write each table as namespace,name,metadata_location";

/// The separator of a list, and the positions of its columns.
struct Layout {
    separator: char,
    catalog: Option<usize>,
    /// `None` if the namespace is a part of the name.
    namespace: Option<usize>,
    name: usize,
    document: usize,
    kind: Option<usize>,
}

impl Layout {
    fn of_header(line: &str, separator: char) -> Option<Self> {
        let plain = |cell: &String| cell.to_lowercase().replace(|c: char| !c.is_alphanumeric(), "");
        let cells: Vec<_> = split(line, separator)?.iter().map(plain).collect();
        let find = |names: &[&str]| names.iter().find_map(|it| cells.iter().position(|c| c == it));
        Some(Self {
            separator,
            catalog: find(&["catalogname", "catalog"]),
            namespace: find(&[
                "tablenamespace",
                "namespace",
                "database",
                "databasename",
                "db",
                "schema",
            ]),
            name: find(&["tablename", "table", "name", "identifier"])?,
            document: find(&["metadatalocation", "metadatafile", "metadata", "location"])?,
            kind: find(&["icebergtype", "type"]),
        })
    }

    /// Takes the layout of a list without a header from the position of the document in a row.
    fn of_row(line: &str, separator: char) -> Option<Self> {
        let document = split(line, separator)?.iter().position(|cell| is_document(cell))?;
        let [name, namespace, catalog] = [1, 2, 3].map(|before| document.checked_sub(before));
        // `iceberg_tables` has the previous document before the type.
        let kind = Some(document + 1 + usize::from(catalog.is_some()));
        (document <= 3).then_some(Self {
            separator,
            catalog,
            namespace,
            name: name?,
            document,
            kind,
        })
    }

    fn find(line: &str) -> Option<Self> {
        let first = |of: fn(&str, char) -> _| SEPARATORS.iter().find_map(|it| of(line, *it));
        first(Self::of_row).or_else(|| first(Self::of_header))
    }

    /// Adds the table in a row to a listing.
    fn add(&self, cells: &[String], listing: &mut Listing) -> anyhow::Result<()> {
        let cell = |at: usize| cells.get(at).map_or("", String::as_str);
        let (namespace, name) = match self.namespace {
            Some(at) => (cell(at), cell(self.name)),
            None => cell(self.name).rsplit_once('.').unwrap_or_default(),
        };
        let is_named = !name.is_empty() && !namespace.split('.').any(str::is_empty);
        ensure!(is_named, "a namespace or name is missing; {FORM}");
        let document = cell(self.document);
        let is_text = |text: &&str| !text.contains(['\0', char::REPLACEMENT_CHARACTER]);
        ensure!([namespace, name, document].iter().all(is_text), "save the file as UTF-8");
        let is_shifted = cells.iter().any(|other| is_document(other));
        let is_plain = !namespace.contains(char::is_control) && !name.contains(char::is_control);
        ensure!(is_plain, "a name has a control character; remove it");
        // Blanks hide an empty previous document, so the type comes earlier.
        let last =
            if self.separator == ' ' { self.document.max(cells.len() - 1) } else { usize::MAX };
        let entry = match self.kind.map(|at| cell(at.min(last))) {
            _ if NULLS.contains(&document) && !is_shifted => Entry::without_document(),
            _ if !is_document(document) => bail!(
                "column {} has '{document}', and not the path of a file *.metadata.json; {FORM}",
                self.document + 1
            ),
            Some(kind) if kind.eq_ignore_ascii_case("view") => Entry::View(document.to_owned()),
            _ => Entry::Table(document.to_owned()),
        };
        // A row that lacks a cell would name its previous document here.
        let is_in_place = !is_document(name) && !is_document(namespace);
        ensure!(is_in_place, "a column is missing; {FORM}");
        let earlier = listing.add((namespace, name), entry.clone())?;
        ensure!(
            earlier.is_none_or(|earlier| earlier == entry),
            "an earlier line has another metadata file for {namespace}.{name}; keep the current one"
        );
        Ok(())
    }
}

/// Returns whether a line is empty, a comment, or a part of the frame of a table.
fn is_blank(line: &str) -> bool {
    line.trim_start().starts_with('#') || !line.contains(char::is_alphanumeric)
}

fn filled(cells: &[String]) -> usize {
    cells.iter().filter(|cell| !cell.is_empty()).count()
}

/// Reads the lines of a list. `catalog` may be empty unless the list has several catalogs.
///
/// # Errors
/// If a line may mean a table and cannot be read, or if the list has no table.
pub fn read<'a>(lines: impl Iterator<Item = &'a str>, catalog: &str) -> anyhow::Result<Listing> {
    let (mut listing, mut layout, mut catalogs) = (Listing::default(), None, BTreeSet::new());
    for (number, line) in (1..).zip(lines).filter(|(_, line)| !is_blank(line)) {
        ensure!(line.len() <= LINE_BYTES_MAX, "line {number} has over {LINE_BYTES_MAX} bytes");
        let is_json = line.trim_start().starts_with(['[', '{']) && line.contains("\":");
        ensure!(!is_json, "line {number} is JSON; {FORM}");
        let is_list = listing.ignored_lines.len().max(catalogs.len()) < NOTES_MAX;
        ensure!(is_list, "it has {NOTES_MAX} catalogs, or lines without a table; {FORM}");
        let has_path = line.contains(":/") || line.contains(".metadata.json");
        if layout.is_none() {
            layout = Layout::find(line);
        }
        let Some(known) = &layout else {
            ensure!(!has_path, "line {number} has no table with a file *.metadata.json; {FORM}");
            let mut rows =
                SEPARATORS.iter().filter(|it| **it != ' ').filter_map(|it| split(line, *it));
            let is_header = rows.any(|cells| filled(&cells) >= 3);
            ensure!(!is_header, "line {number} is an unknown header; name the columns {HEADER}");
            listing.ignored_lines.push(number);
            continue;
        };
        // Joined files have several headers.
        if !has_path && let Some(header) = Layout::find(line) {
            layout = Some(header);
            continue;
        }
        let cells = split(line, known.separator);
        let cells = cells.with_context(|| format!("line {number} has an open quote; close it"))?;
        if !has_path && filled(&cells) < 2 {
            listing.ignored_lines.push(number);
            continue;
        }
        if let Some(own) = known.catalog.and_then(|at| cells.get(at)) {
            catalogs.insert(own.clone());
            let is_other = if catalog.is_empty() { catalogs.len() > 1 } else { own != catalog };
            if is_other {
                continue;
            }
        }
        known.add(&cells, &mut listing).with_context(|| format!("line {number}"))?;
    }
    if catalogs.is_empty() {
        ensure!(!listing.entries.is_empty(), "it has no tables; {FORM}");
        ensure!(catalog.is_empty(), "it has no column catalog_name; leave --warehouse out");
    } else if !catalogs.contains(catalog) || catalog.is_empty() {
        let all = Vec::from_iter(catalogs);
        let is_only = catalog.is_empty() && all.len() == 1;
        ensure!(is_only, "choose one of its catalogs with --warehouse: {}", all.join(", "));
    }
    Ok(listing)
}
