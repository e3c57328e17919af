//! A replicated state machine for Quorate.
//!
//! | statement | answer |
//! |---|---|
//! | `PUT name text` | 1 row affected |
//! | `GET name` | `text`, `changed_lsn`; no row if the name is unknown |
//!
//! SELECT can read the relation `my_module.entries`.
//!
//! The host answers some statements itself, such as all that begin with `SET` or `SELECT`.
//! `quorate module inspect` warns if `describe` lists one of these.

use quorate_guest::*;

/// The maximum length of a name, in bytes.
const NAME_BYTES_MAX: usize = 64;
/// The number of rows in a page of the relation.
const PAGE_ROWS: u32 = 256;

/// The entries, by name.
const ENTRIES: Table<String, Entry> = Table::new(1);

/// The stored value of a name.
#[derive(Debug, Clone, PartialEq)]
pub struct Entry {
    pub text: String,
    /// The log sequence number of the last change.
    pub changed_lsn: u64,
}
versioned!(struct Entry { 1 = { text, changed_lsn } });

/// A logged command. Never reuse a tag for another variant.
#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    Put { name: String, text: String },
}
codec!(enum Command { 0 = Put { name, text } });

pub struct Module;

impl Machine for Module {
    type Command = Command;

    fn describe() -> Description {
        let mut description = Description::new("my-module", env!("CARGO_PKG_VERSION"), 1);
        description.statements =
            vec![StatementKind::writes("PUT name text"), StatementKind::reads("GET name")];
        description.relations = vec![Relation {
            name: RelationName::new("my_module", "entries"),
            columns: vec![
                RelationColumn::new("name", ColumnType::Text),
                RelationColumn::new("text", ColumnType::Text),
                RelationColumn::new("changed_lsn", ColumnType::UInt),
            ],
        }];
        description
    }

    /// Answers reads and proposes writes. Runs on the client's frontend, on a state that may be
    /// stale.
    fn evaluate(
        _: &Session,
        _: &Context,
        store: &dyn ReadStore,
        request: Request<'_>,
        _: &[Document],
    ) -> Result<Evaluation<Command>, Failure> {
        let Request::Text(text) = request else {
            return Err(Failure::of(errors::MALFORMED, "expected text"));
        };
        let mut words = text.trim_end_matches(';').trim().splitn(3, ' ');
        match (words.next(), words.next(), words.next()) {
            (Some("PUT"), Some(name), Some(text)) => {
                let (name, text) = (name.to_owned(), text.to_owned());
                Ok(Evaluation::Command(Command::Put { name, text }))
            }
            (Some("GET"), Some(name), None) => {
                let mut result = ResultSet::new().text("text").uint("changed_lsn");
                if let Some(entry) = ENTRIES.get(store, &name.to_owned()) {
                    result.push(row![entry.text, entry.changed_lsn]);
                }
                Ok(Evaluation::Reply(result.reply()))
            }
            _ => Err(Failure::of(errors::SYNTAX, "expected PUT name text, or GET name")),
        }
    }

    /// Runs a command at its position in the log, on every frontend.
    fn apply(
        context: &Context,
        store: &mut dyn WriteStore,
        command: Command,
    ) -> Result<Reply, Failure> {
        match command {
            Command::Put { name, text } => {
                if name.len() > NAME_BYTES_MAX {
                    return Err(Failure::of(
                        errors::TOO_LONG,
                        format!("the name has {} bytes, at most {NAME_BYTES_MAX}", name.len()),
                    ));
                }
                ENTRIES.put(store, &name, &Entry { text, changed_lsn: context.lsn });
                Ok(Reply::affected(1))
            }
        }
    }

    fn scan(
        _: &Context,
        store: &dyn ReadStore,
        _: &RelationName,
        _: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        let page = ENTRIES.page(store, cursor, PAGE_ROWS);
        let rows = page
            .entries
            .into_iter()
            .map(|(name, entry)| row![name, entry.text, entry.changed_lsn])
            .collect();
        Ok(RelationPage { rows, next: page.next })
    }
}

quorate_guest::export!(Module);

#[cfg(test)]
mod tests;
