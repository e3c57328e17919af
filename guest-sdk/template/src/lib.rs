//! A replicated state machine for Quorate.
//!
//! | statement | answer |
//! |---|---|
//! | `PUT name 'text'` | 1 row affected |
//! | `GET name` | `text`, `changed_lsn`; no row if the name is unknown |
//!
//! SELECT can read the relation `my_module.entries`.
//!
//! The host answers some statements itself, such as all that begin with `SET` or `SELECT`.
//! `quorate module inspect` warns if `describe` lists one of these.

use quorate_guest::*;

/// The maximum length of a name, in bytes.
const NAME_BYTES_MAX: usize = 64;

/// The entries, by name.
const ENTRIES: Table<String, Entry> = Table::new(1);
/// The relations that SELECT can read.
const RELATIONS: &[TableRelation] =
    &[table_relation!("my_module", "entries", ENTRIES, |name, entry| {
        name: Text = name,
        text: Text = entry.text,
        changed_lsn: UInt = entry.changed_lsn,
    })];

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
        description.relations = RELATIONS.iter().map(TableRelation::describe).collect();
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
        let mut tokens = Tokens::new(text);
        let evaluation = if tokens.accept("PUT") {
            Evaluation::Command(Command::Put { name: tokens.text()?, text: tokens.text()? })
        } else if tokens.accept("GET") {
            let mut result = ResultSet::new().text("text").uint("changed_lsn");
            if let Some(entry) = ENTRIES.get(store, &tokens.text()?) {
                result.push(row![entry.text, entry.changed_lsn]);
            }
            Evaluation::Reply(result.reply())
        } else {
            return Err(tokens.unexpected());
        };
        tokens.end()?;
        Ok(evaluation)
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
        context: &Context,
        store: &dyn ReadStore,
        name: &RelationName,
        _: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        TableRelation::scan(RELATIONS, context, store, name, cursor)
    }
}

quorate_guest::export!(Module);

#[cfg(test)]
mod tests;
