//! The answers of `SHOW CREATE`.

use quorate_guest::{Failure, Reply, errors};
use quorate_sql::limits::TEXT_BYTES_MAX;
use quorate_sql::{
    CreateOf, DUMP_WORDS, DataType, Property, TokenKind, for_script, quote_ident, quote_string,
    stored_tokens,
};

use super::answer::Answer;
use super::relations::Relation;
use super::{CHARSET, COLLATION};
use crate::refusal;

/// The maximum number of warnings about one statement, and of characters in each.
const GAPS_MAX: usize = 64;
const GAP_CHARS_MAX: usize = 1024;
/// Ends a statement that has gaps, because most clients do not show warnings.
const INCOMPLETE: &str = "\n/* incomplete: see SHOW WARNINGS */";

/// The differences between an object and what the shown statement makes. Each becomes a warning.
#[derive(Default)]
pub struct Gaps(Vec<String>);

impl Gaps {
    /// Notes a difference.
    pub fn add(&mut self, message: String) {
        if self.0.len() < GAPS_MAX {
            self.0.push(message.chars().take(GAP_CHARS_MAX).collect());
        }
    }

    /// Returns a user's query or expression in a form that cannot become more than a part of the
    /// statement. `what` names it in warnings.
    pub fn embed(&mut self, what: &str, text: &str) -> String {
        let Some(safe) = for_script(text) else {
            self.add(format!(
                "{what} is shown as a string: clients would not read it as one statement"
            ));
            return quote_string(text);
        };
        if safe != text && around_strings(&safe) != around_strings(text) {
            self.add(format!(
                "{what} has other comments or blanks, so that all clients read it alike"
            ));
        }
        safe
    }

    /// Answers with the name of an object, its statement followed by `end`, and further cells.
    fn reply(
        mut self,
        (kind, name): (&str, &str),
        mut text: String,
        end: &str,
        more: &[(&str, &str)],
    ) -> Result<Reply, Failure> {
        // A name with a line break can make a line that clients join to the next one.
        if text.to_ascii_lowercase().contains("\ndelimiter") {
            text = for_script(&text).unwrap_or(text);
        }
        // Strings have escapes, so this changes only names and comments.
        if text.contains('\0') {
            self.add("A name has a NUL, which is shown as \\0: clients would stop there".into());
            text = text.replace('\0', "\\0");
        }
        if kind == "View" && text.contains(DUMP_WORDS) {
            self.add("A blank was added after DEFINER: mysqldump would replace it".to_owned());
            text = text.replace(DUMP_WORDS, &DUMP_WORDS.replace('=', " ="));
        }
        if text.contains("\r\n") {
            self.add("Command-line clients do not pass on CR LF in the statement".to_owned());
        }
        if text.len() >= TEXT_BYTES_MAX {
            self.add(format!("Only statements of up to {TEXT_BYTES_MAX} bytes can be executed"));
        }
        text.extend([if self.0.is_empty() { "" } else { INCOMPLETE }, end]);
        let title = format!("Create {kind}");
        let cells = [&[(kind, name), (title.as_str(), text.as_str())], more].concat();
        let mut answer = Answer::new(cells.iter().map(|(name, _)| *name));
        answer.push(cells.iter().map(|(_, value)| (*value).into()).collect());
        let warn = |reply: Reply, gap| reply.with_warning(errors::UNSUPPORTED.number, gap);
        Ok(self.0.into_iter().fold(answer.reply(None)?, warn))
    }
}

/// Returns a query without the content of its strings, whose escapes make no difference.
fn around_strings(text: &str) -> String {
    let (mut rest, mut copied) = (String::new(), 0);
    let tokens = stored_tokens(text).unwrap_or_default();
    for string in tokens.iter().filter(|token| token.kind == TokenKind::String) {
        rest.extend([&text[copied..string.start], "''"]);
        copied = string.end();
    }
    rest.push_str(&text[copied..]);
    rest.trim_matches(|c: char| c == ';' || c.is_whitespace()).to_owned()
}

/// Answers with the statement that creates a catalog.
pub fn catalog(name: &str, text: String, gaps: Gaps) -> Result<Reply, Failure> {
    gaps.reply(("Catalog", name), text, "", &[])
}

/// Answers with the statement that creates a database.
pub fn database(
    of: &CreateOf,
    name: &str,
    properties: &[Property],
    gaps: Gaps,
) -> Result<Reply, Failure> {
    let guard = if let CreateOf::DatabaseIfNotExists(_) = of { "IF NOT EXISTS " } else { "" };
    let text =
        format!("CREATE DATABASE {guard}{}{}", quote_ident(name), properties_text(properties));
    gaps.reply(("Database", name), text, "", &[])
}

/// Answers with the statement that creates a table, and a semicolon.
pub fn table(name: &str, text: String, gaps: Gaps) -> Result<Reply, Failure> {
    gaps.reply(("Table", name), text, ";", &[])
}

/// Answers with the statement that creates a view. A semicolon follows only for `SHOW CREATE VIEW`:
/// `mysqldump` sends `SHOW CREATE TABLE`, and puts the answer into a comment that it would cut.
pub fn view(of: &CreateOf, name: &str, text: String, gaps: Gaps) -> Result<Reply, Failure> {
    let more = [("character_set_client", CHARSET), ("collation_connection", COLLATION)];
    let end = if let CreateOf::Table(_) = of { "" } else { ";" };
    gaps.reply(("View", name), text, end, &more)
}

/// Answers with the statement that creates a materialized view, and a semicolon.
pub fn materialized_view(name: &str, text: String, gaps: Gaps) -> Result<Reply, Failure> {
    gaps.reply(("Materialized View", name), text, ";", &[])
}

/// Answers a statement that names a relation of information_schema, which counts as a table.
pub fn relation(of: &CreateOf, relation: &Relation) -> Result<Reply, Failure> {
    if let CreateOf::View(name) = of {
        return Err(refusal::wrong_object(&name.name, "VIEW"));
    }
    let columns = relation.columns().map(|(name, column_type)| {
        format!("  {} {} NULL COMMENT \"\"", quote_ident(name), DataType::from(column_type))
    });
    let (name, columns) = (quote_ident(relation.name), columns.collect::<Vec<_>>().join(",\n"));
    let text = format!("CREATE TABLE {name} (\n{columns}\n) ENGINE=SCHEMA ");
    table(relation.name, text, Gaps::default())
}

/// Returns the clause `PROPERTIES` on new lines, or nothing if there are none.
pub fn properties_text(properties: &[Property]) -> String {
    if properties.is_empty() {
        return String::new();
    }
    let lines: Vec<_> = properties.iter().map(Property::to_string).collect();
    format!("\nPROPERTIES (\n{}\n)", lines.join(",\n"))
}
