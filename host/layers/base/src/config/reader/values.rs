//! Decides what the values in the files of engines and receivers mean.

use std::collections::BTreeMap;

use anyhow::{Context, bail};

use super::{Entry, Value, entries, literal};

/// The names whose values can contain any sign.
const FREE: [&str; 3] = ["password", "argument", "variable"];
/// The quotes around a part of a list or title.
const QUOTES: [char; 3] = ['"', '\'', '`'];

/// Returns the value of an environment variable.
pub type Environment = fn(&str) -> Option<String>;
/// The content of a file, and warnings about it.
pub type Parsed<T> = (T, Vec<String>);
/// The number of a line, its name in lower case, and its value.
pub type Line = (usize, String, String);
/// The number of a section's first line, its title in lower case, and its further lines.
pub type Section = (usize, String, Vec<Line>);

/// The reader of the values of one file. No message contains a value.
pub struct Values {
    quotes: BTreeMap<usize, char>,
    environment: Environment,
    /// The warnings so far.
    pub warnings: Vec<String>,
}

impl Values {
    /// Creates the reader for the text of a file.
    pub fn new(text: &str, environment: Environment) -> Self {
        Self { quotes: literal::quotes(text), environment, warnings: Vec::new() }
    }

    /// Returns the sections of that text. Errors show `example` as the form of a title.
    ///
    /// # Errors
    /// The first line that has no known form, no section, or a value that cannot be read.
    pub fn sections(&mut self, text: &str, example: &str) -> anyhow::Result<Vec<Section>> {
        let mut sections: Vec<Section> = Vec::new();
        for (number, entry) in entries(text) {
            match entry {
                Entry::Section(title) => sections.push((number, title.to_lowercase(), Vec::new())),
                Entry::Other => bail!("line {number} is neither name = value nor {example}"),
                Entry::Pair(name, value) => {
                    let name = name.to_lowercase();
                    let value = self.one(number, &name, value)?;
                    let outside = || format!("line {number} needs a section: {example}");
                    let (.., lines) = sections.last_mut().with_context(outside)?;
                    lines.push((number, name, value));
                }
            }
        }
        Ok(sections)
    }

    /// Returns the value in line `number`, without its remark and with its variables replaced.
    /// `name` is in lower case.
    fn one(&mut self, number: usize, name: &str, value: Value) -> anyhow::Result<String> {
        if let Some(doubt) = value.doubt {
            bail!("the value in line {number} {}", doubt.advice());
        }
        let (quote, is_free) = (self.quotes.get(&number).copied(), FREE.contains(&name));
        let before_remark = literal::before_remark(&value.text).filter(|_| quote.is_none());
        let written = before_remark.filter(|_| !is_free).unwrap_or(&value.text);
        let is_variable = matches!(literal::variable(written), Some(("", _, "")));
        let mut text = written.to_owned();
        if quote != Some('\'') && (!is_free || name == "password" && is_variable) {
            text = self.expanded(number, written)?;
        }
        // A variable's value is not what the writer has typed, and a shell replaces its own.
        let is_own = text == written && (name != "argument" || before_remark.is_some());
        self.warnings.extend(literal::warning(number, written, quote).filter(|_| is_own));
        if name == "token" {
            text = without_word(without_word(&text, "authorization:"), "bearer ").to_owned();
        }
        let is_odd = text.contains(char::is_whitespace) || text.ends_with([';', ',']);
        if ["url", "token"].contains(&name) && quote.is_none() && is_odd {
            self.warnings.push(format!(
                "the {name} in line {number} is sent as it is, with a blank or a final ; or comma; \
                 remove that, or put the value in quotes"
            ));
        }
        Ok(text)
    }

    /// Returns the parts of a list in line `number`. A value in one pair of quotes is one part.
    pub fn list<'a>(&self, number: usize, text: &'a str) -> Vec<&'a str> {
        match self.quotes.get(&number) {
            Some(quote) if !text.contains(*quote) => vec![text],
            _ => parts(text),
        }
    }

    fn expanded(&self, number: usize, mut rest: &str) -> anyhow::Result<String> {
        let mut text = String::new();
        while let Some((before, name, after)) = literal::variable(rest) {
            let found = (self.environment)(name).with_context(|| {
                format!(
                    "the environment variable in line {number} is not set; set it, or put the \
                     value in single quotes to take it as it is"
                )
            })?;
            text.extend([before, found.trim_end_matches(['\r', '\n'])]);
            rest = after;
        }
        Ok(text + rest)
    }
}

/// Returns a variable of this process.
pub fn of_process(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Returns the parts between commas or semicolons, without their quotes.
pub fn parts(text: &str) -> Vec<&str> {
    let inner = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    let all = inner.split([',', ';']).map(|part| part.trim().trim_matches(QUOTES));
    all.filter(|part| !part.is_empty()).collect()
}

fn without_word<'a>(text: &'a str, word: &str) -> &'a str {
    let has_word = text.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
    if has_word { text[word.len()..].trim_start() } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the value of a line, with a `!` if it gets a warning.
    fn read(line: &str) -> String {
        let Some((number, Entry::Pair(name, value))) = entries(line).pop() else {
            panic!("{line} is no pair");
        };
        let mut values = Values::new(line, |name| (name == "SET").then(|| "set\n".to_owned()));
        let text = values.one(number, &name, value).unwrap_or_else(|_| "refused".to_owned());
        text + if values.warnings.is_empty() { "" } else { "!" }
    }

    #[test]
    fn a_value_is_what_its_writer_means_or_gets_a_message() {
        for (line, wanted) in [
            ("url = https://h/in  ; production", "https://h/in"),
            ("url = https://${SET}/in;v=1", "https://set/in;v=1"),
            ("url = https://h/in // production", "https://h/in // production!"),
            ("user = ann\t;of May", "ann"),
            ("user = \"a ; b\"", "a ; b"),
            ("token = abc ; production", "abc"),
            ("token = Bearer abc", "abc"),
            ("token = \"Authorization: bearer ${SET}\"", "set"),
            ("token = abc;", "abc;!"),
            ("token = <your token>", "<your token>!"),
            ("token = ${UNSET}", "refused"),
            ("password = \"${SET}\"", "set"),
            ("password = ${UNSET}", "refused"),
            ("password = '${UNSET} ; b'", "${UNSET} ; b"),
            ("password = a;b#c${d", "a;b#c${d"),
            ("password = a${SET}", "a${SET}!"),
            ("password = $FROM_VAULT", "$FROM_VAULT!"),
            ("password = a ; production", "a ; production!"),
            ("argument = echo ${SET}; exit", "echo ${SET}; exit"),
            ("variable = A=${SET}", "A=${SET}!"),
        ] {
            assert_eq!(read(line), wanted, "{line}");
        }
    }
}
