//! Describes the columns and comments of a table or view, for `DESC` and `information_schema`.
//!
//! The state has a *definition* of each object: a summary that may lack columns or the ends of long
//! texts. Its `Extent` tells how complete it is. `information_schema` always uses the definition.
//! `DESC` reads the metadata file (*document*) if the definition is incomplete. A *gap* is the
//! warning that tells the user what is missing.

use quorate_guest::Failure;
use quorate_sql::KeyKind;

use super::{Found, Lake, broken};
use crate::format::metadata::properties::COMMENT;
use crate::format::metadata::{Column, Extent, Table, View, columns};
use crate::shared::sql::columns::{Described, Line, Type};
use crate::state::model::{Definition, Kind};

/// The number of characters that the state keeps of a property. Version 1.0.0 of the catalog cut
/// the comments of columns at the same length.
const STORED_CHARS: usize = 256;
/// The number of columns above which the catalog 1.0.0 may have stored none of their comments.
const COMMENTED_COLUMNS: usize = 512;

impl Lake<'_> {
    /// Describes a table or view. Needs its document only if the state lacks something.
    pub(super) fn whole(&self, Found { object, definition }: Found) -> Result<Described, Failure> {
        if definition.extent == Extent::Whole {
            return Ok(stored(definition));
        }

        // `None` until the host has read the file, and an error if it is gone or damaged.
        let content = match self.content(&object) {
            Some(Ok(content)) => content,
            Some(Err(why)) => {
                let gap =
                    Some(format!("{why}. Columns, comments, keys or defaults may be missing"));
                return Ok(Described { gap, ..stored(definition) });
            }
            // The host reads the file, and evaluates the statement again.
            None => {
                let unread = Some(self.source(&object).location);
                return Ok(Described { unread, ..Described::default() });
            }
        };

        let schema = match object.kind {
            Kind::Table => Table::parse(&content).and_then(|table| table.schema()),
            Kind::View => View::parse(&content).and_then(|view| view.schema()),
        };
        Ok(Described::of(columns::of(&schema.map_err(broken)?).into_iter().map(line)))
    }
}

/// Returns the description that the state has. If it lacks something, each column says so.
pub fn stored(Definition { mut columns, extent, .. }: Definition) -> Described {
    // `Unknown` is a definition of the catalog 1.0.0, which did not mark what it cut.
    if extent == Extent::Unknown {
        columns.iter_mut().filter_map(|column| column.comment.as_mut()).for_each(mark_if_cut);
    }

    let lacks_comments = || columns.iter().all(|column| column.comment.is_none());
    let gap = match extent {
        Extent::Unknown if columns.len() > COMMENTED_COLUMNS && lacks_comments() => {
            Some("comments may be missing".to_owned())
        }
        Extent::Unknown | Extent::Whole => None,
        Extent::Shortened => Some("comments and defaults are cut".to_owned()),
        Extent::Beginning(all) => Some(format!("only {} of {all} columns", columns.len())),
    };

    // The text for the column `Extra` of `DESC`.
    let extra = gap.map_or(String::new(), |gap| format!("incomplete: {gap}; see SHOW COLUMNS"));
    Described::of(columns.into_iter().map(|column| Line { extra: extra.clone(), ..line(column) }))
}

/// Returns the comment of a table or view, as far as the state has it.
pub fn comment(mut definition: Definition) -> String {
    let mut comment = definition.properties.remove(COMMENT).unwrap_or_default();
    mark_if_cut(&mut comment);
    comment
}

/// Returns the line of `DESC` for a column.
fn line(column: Column) -> Line {
    Line {
        nullable: !column.required,
        key: column.is_key.then_some(KeyKind::Primary),
        default: column.default,
        comment: column.comment.unwrap_or_default(),
        ..Line::new(column.name, Type::Named(column.sql_type))
    }
}

/// Adds dots to a comment from the state if the document may have more.
fn mark_if_cut(comment: &mut String) {
    if comment.len() >= STORED_CHARS && comment.chars().count() == STORED_CHARS {
        comment.push_str("...");
    }
}
