//! The commands that MySQL's client runs itself, such as `use` and `source`.

use quorate_sql::{TokenKind, catalog_statement, tokens};

/// The commands: name, letter after a backslash, whether it takes arguments, and its effect here.
const COMMANDS: [(&str, char, bool, Effect); 24] = [
    ("use", 'u', true, Effect::Use),
    ("connect", 'r', true, Effect::Use),
    ("charset", 'C', true, Effect::Charset),
    ("delimiter", 'd', true, Effect::Missing),
    ("warnings", 'W', false, Effect::None),
    ("nowarning", 'w', false, Effect::None),
    ("pager", 'P', true, Effect::None),
    ("nopager", 'n', false, Effect::None),
    ("notee", 't', false, Effect::None),
    ("prompt", 'R', true, Effect::None),
    ("rehash", '#', false, Effect::None),
    ("sandbox", '-', false, Effect::None),
    ("clear", 'c', false, Effect::None),
    ("source", '.', true, Effect::Missing),
    ("system", '!', true, Effect::Missing),
    ("tee", 'T', true, Effect::Missing),
    ("status", 's', false, Effect::Missing),
    ("print", 'p', false, Effect::Missing),
    ("edit", 'e', false, Effect::Missing),
    ("help", 'h', true, Effect::Missing),
    ("resetconnection", 'x', false, Effect::Missing),
    ("query_attributes", 'A', true, Effect::Missing),
    ("exit", 'q', false, Effect::Missing),
    ("quit", 'q', false, Effect::Missing),
];

#[derive(Clone, Copy)]
enum Effect {
    Use,
    Charset,
    None,
    Missing,
}

/// The meaning of a command.
#[derive(Debug, PartialEq, Eq)]
pub enum Command {
    /// The command does the same as this statement.
    Statement(String),
    /// The command changes only what a terminal shows.
    Nothing,
    /// Only a MySQL client can run the command with this name.
    Missing(&'static str),
}

/// Returns a text without the remarks around it.
pub fn without_remarks(text: &str) -> &str {
    let all = tokens(text).unwrap_or_default();
    match all.first().zip(all.last()) {
        // The letter of a command can be the beginning of a remark.
        _ if text.trim_start().starts_with("\\#") => "\\#",
        Some((first, last)) if !text.contains("/*!") => &text[first.start..last.end()],
        _ => text.trim(),
    }
}

/// Returns the name, the effect and the arguments of the command that a text begins with.
fn find(text: &str) -> Option<(&'static str, Effect, &str)> {
    let text = without_remarks(text);
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    COMMANDS.into_iter().find_map(|(name, letter, takes_arguments, effect)| {
        let short = text.strip_prefix('\\').and_then(|rest| rest.strip_prefix(letter));
        let rest = short.or(word.eq_ignore_ascii_case(name).then_some(rest))?.trim();
        (takes_arguments || rest.is_empty()).then_some((name, effect, rest))
    })
}

/// Returns whether a line is a whole command. A `USE` without a name goes on in the next line.
pub fn is_whole(line: &str) -> bool {
    find(line).is_some_and(|(name, _, rest)| name != "use" || !rest.is_empty())
}

/// Returns the mark that a line `DELIMITER mark` chooses.
pub fn delimiter(line: &str) -> Option<&str> {
    let mut words = line.split_whitespace();
    words.next().filter(|word| word.eq_ignore_ascii_case("delimiter") || *word == "\\d")?;
    let mark = words.next()?.trim_matches(['\'', '"', '`']);
    // The lexer would not show a mark that begins a remark.
    tokens(mark).is_ok_and(|all| !all.is_empty()).then_some(mark)
}

/// Returns the meaning of a statement that is a command or contains one.
pub fn of(text: &str) -> Option<Command> {
    let Some((name, effect, rest)) = find(text) else {
        let all = tokens(text).ok()?;
        let mut letters = all.iter().filter(|it| it.text == "\\").map(|it| &text[it.end()..]);
        let named = |rest: &str| COMMANDS.iter().find(|(_, letter, ..)| rest.starts_with(*letter));
        return letters.find_map(named).map(|(name, ..)| Command::Missing(name));
    };
    Some(match effect {
        Effect::Use if catalog_statement(text).is_ok() => return None,
        Effect::Use if rest.is_empty() && name == "connect" => Command::Nothing,
        Effect::Use => match database(rest) {
            Some(database) => Command::Statement(format!("USE {database}")),
            None if name == "use" => return None,
            None => Command::Missing(name),
        },
        Effect::Charset if rest.to_ascii_lowercase().starts_with("utf8") => Command::Nothing,
        Effect::None => Command::Nothing,
        Effect::Charset | Effect::Missing => Command::Missing(name),
    })
}

/// Returns the name of a database as SQL has it. MySQL's client takes any word, and any quotes.
fn database(written: &str) -> Option<String> {
    if catalog_statement(&format!("USE {written}")).is_ok() {
        return Some(written.to_owned());
    }
    let name = match tokens(written).ok()?.as_slice() {
        [only] if only.kind == TokenKind::String => only.value(),
        [_, ..] if !written.contains(char::is_whitespace) => written.to_owned(),
        _ => return None,
    };
    Some(format!("`{}`", name.replace('`', "``")))
}
