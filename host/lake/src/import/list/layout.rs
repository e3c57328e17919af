//! Finds the columns of a list, and reads a row by them.

use anyhow::{bail, ensure};

use super::cells::{SEPARATORS, filled, split};
use super::{FORM, names};
use crate::import::listing::Entry;
use crate::metadata::{document_number, is_document};

/// The spellings of a missing value.
pub const NULLS: [&str; 4] = ["", "NULL", "null", "\\N"];
/// A part of the name of each metadata file.
pub const DOCUMENT: &str = ".metadata.json";

/// The titles of columns, without signs and in the order in which they are tried.
const CATALOGS: &str = "catalogname catalog tablecatalog";
const NAMESPACES: &str = "tablenamespace namespace database databasename db schema tableschema \
                          schemaname namespacename dbname tabledatabase";
const NAMES: &str = "tablename table name identifier";
const DOCUMENTS: &str = "metadatalocation metadatafile metadata location metadatapath path file";
const KINDS: &str = "icebergtype type tabletype objecttype kind";
/// The types of views.
const VIEWS: &str = "view icebergview virtualview";
/// The first words of the lines that spreadsheets and clients of SQL put under a table.
const FOOTERS: &str = "total totals subtotal grand sum count time query elapsed";

/// The separator of a list, and the positions of its columns.
pub struct Layout {
    pub separator: char,
    pub catalog: Option<usize>,
    /// `None` if the namespace is a part of the name.
    namespace: Option<usize>,
    name: usize,
    pub document: usize,
    kinds: Vec<usize>,
    /// Empty if the list has no header.
    titles: Vec<String>,
}

fn plain(cell: &str) -> String {
    cell.to_lowercase().replace(|c: char| !c.is_alphanumeric(), "")
}

fn is_in(words: &str, word: &str) -> bool {
    words.split(' ').any(|one| one == word)
}

impl Layout {
    pub fn of_header(cells: &[String], separator: char) -> Option<Self> {
        let titles: Vec<_> = cells.iter().map(|cell| plain(cell)).collect();
        let at = |word: &str| titles.iter().position(|title| title == word);
        let find = |words: &str| words.split(' ').find_map(at);
        Some(Self {
            separator,
            catalog: find(CATALOGS),
            namespace: find(NAMESPACES),
            name: find(NAMES)?,
            document: find(DOCUMENTS)?,
            kinds: KINDS.split(' ').filter_map(at).collect(),
            titles,
        })
    }

    /// Takes the layout of a list without a header from the position of the document in a row.
    pub fn of_row(cells: &[String], separator: char) -> Option<Self> {
        let document = cells.iter().position(|cell| is_document(cell))?;
        let [name, namespace, catalog] = [1, 2, 3].map(|before| document.checked_sub(before));
        // `iceberg_tables` has the previous document before the type.
        let (kinds, titles) = (vec![document + 1, document + 2], Vec::new());
        (document <= 3).then_some(Self {
            separator,
            catalog,
            namespace,
            name: name?,
            document,
            kinds,
            titles,
        })
    }

    /// Returns the layout for the first separator with which a line has one.
    pub fn find(line: &str, of: fn(&[String], char) -> Option<Self>) -> Option<Self> {
        SEPARATORS.iter().find_map(|it| of(&split(line, *it)?, *it))
    }

    pub fn has_header(&self) -> bool {
        !self.titles.is_empty()
    }

    /// Returns whether a line has a document in the column for it.
    pub fn fits(&self, line: &str) -> bool {
        let cells = split(line, self.separator).unwrap_or_default();
        cells.get(self.document).is_some_and(|cell| is_document(cell))
    }

    /// Returns whether a header says where the namespace is, or has no column that could be it.
    pub fn is_complete(&self) -> bool {
        self.namespace.is_some() || self.document == 1
    }

    /// Returns whether cells name a column in another place than this layout has it.
    pub fn contradicts(&self, cells: &[String]) -> bool {
        let is_other = |(at, cell): (usize, &String)| {
            let title = plain(cell);
            is_in(NAMES, &title) && at != self.name
                || is_in(NAMESPACES, &title) && Some(at) != self.namespace
        };
        cells.len() == self.document + 1 && cells.iter().enumerate().any(is_other)
    }

    /// Returns whether a line without any path is a note or a footer, and no row without a file.
    pub fn is_note(&self, cells: &[String]) -> bool {
        let cell = |at: usize| cells.get(at).map_or("", String::as_str);
        let mut words = cells.iter().flat_map(|cell| cell.split_whitespace()).map(plain);
        let (first, second) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
        let is_footer =
            is_in(FOOTERS, &first) || names::is_number(&first) && is_in("row rows", &second);
        let is_no_name = |at: usize| names::is_number(cell(at)) || cell(at).contains([' ', ':']);
        let lacks_name = self.namespace.into_iter().chain([self.name]).any(is_no_name);
        let document = cell(self.document);
        let is_void = document.is_empty() || names::is_number(document);
        filled(cells) < 2 || is_footer && !NULLS[1..].contains(&document) || is_void && lacks_name
    }

    /// Returns the namespace, the name and the entry of a row.
    pub fn row(&self, cells: &[String]) -> anyhow::Result<(String, String, Entry)> {
        let cell = |at: usize| cells.get(at).map_or("", String::as_str);
        let (namespace, name) = match self.namespace {
            Some(at) => (cell(at).to_owned(), cell(self.name).to_owned()),
            None => names::qualified(cell(self.name))?,
        };
        let lacks_column = self.has_header() && self.namespace.is_none() && namespace.is_empty();
        ensure!(
            !lacks_column || name.is_empty(),
            "the header has no column namespace, and '{name}' has no dot; {FORM}"
        );
        let dotted = cell(self.namespace.unwrap_or(self.name));
        ensure!(
            !dotted.ends_with('.'),
            "a name ends with a full stop; remove it, or add the part that follows"
        );
        let is_named = !name.is_empty() && !namespace.split('.').any(str::is_empty);
        ensure!(is_named, "a namespace or name is missing; {FORM}");
        let document = cell(self.document);
        let has = |sign: char| [&namespace, &name, document].iter().any(|it| it.contains(sign));
        ensure!(!has(char::REPLACEMENT_CHARACTER), "save the file as UTF-8");
        ensure!(!has('\0'), "a name or path has a NUL character; remove it");
        let is_shifted = cells.iter().any(|other| is_document(other));
        let is_plain = !namespace.contains(char::is_control) && !name.contains(char::is_control);
        ensure!(is_plain, "a name has a control character; remove it");
        // Blanks hide an empty previous document, so the type comes earlier.
        let last =
            if self.separator == ' ' { self.document.max(cells.len() - 1) } else { usize::MAX };
        let is_view = self.kinds.iter().any(|at| is_in(VIEWS, &plain(cell(last.min(*at)))));
        let entry = match document {
            _ if NULLS.contains(&document) && !is_shifted => Entry::without_document(),
            _ if !is_document(document) => bail!(
                "column {} has '{}', and not the path of a file *.metadata.json; {FORM}",
                self.document + 1,
                // The rest of a URL may be a signature.
                document.split_inclusive('?').next().unwrap_or_default()
            ),
            _ if is_view => Entry::View(document.to_owned()),
            _ => Entry::Table(document.to_owned()),
        };
        // A row that lacks a cell would name its previous document here.
        ensure!(!is_document(&name) && !is_document(&namespace), "a column is missing; {FORM}");
        self.check_documents(cells, document)?;
        // The table of a catalog has its names as they are.
        if !(self.has_header() && self.catalog.is_some()) {
            names::check(&namespace, &name)?;
        }
        if !self.has_header()
            && self.namespace.is_some()
            && self.catalog.is_none_or(|_| cells.len() == 4)
        {
            names::check_guessed(&namespace, &name)?;
        }
        Ok((namespace, name, entry))
    }

    /// Checks that each other document of a row is an earlier one of the same table.
    fn check_documents(&self, cells: &[String], own: &str) -> anyhow::Result<()> {
        let folder = |path: &str| path.rsplit_once('/').map(|(folder, _)| folder.to_owned());
        for (at, cell) in cells.iter().enumerate().filter(|(_, cell)| cell.contains(DOCUMENT)) {
            let is_beside = folder(cell) == folder(own);
            let has_column = match self.titles.get(at) {
                Some(title) => !title.is_empty() && !self.titles[..at].contains(title),
                None => !self.has_header() && at == self.document + 1,
            };
            let is_one = cell.matches(DOCUMENT).count() == 1;
            ensure!(
                is_one && (at == self.document || has_column || is_beside),
                "it has a further table; write each one in a line of its own"
            );
            ensure!(
                self.has_header() || !is_beside || document_number(cell) <= document_number(own),
                "column {} has a newer metadata file; add a header",
                at + 1
            );
        }
        Ok(())
    }
}
