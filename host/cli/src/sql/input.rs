//! Reads a script as it arrives, in the encodings that `fe.conf` may have.
//!
//! Only an LF ends a remark, as for MySQL's clients: a dump may have a name with a CR there, whose
//! rest must never run. Strings and names may have any character.

use std::io::{self, BufRead};

use anyhow::Context;
use encoding_rs::{Decoder, DecoderResult, UTF_8};
use quorate::config::encoding;
use quorate_sql::limits::TEXT_BYTES_MAX;
use quorate_sql::{TokenKind, tokens};

use super::script::{Script, Statement};

/// The lines that end a script.
const FAREWELLS: [&str; 3] = ["exit", "quit", "\\q"];

/// A script that is being read.
pub struct Input<R> {
    source: R,
    /// The reader of `encoding_rs_io` would replace invalid bytes without saying so.
    decoder: Decoder,
    /// The text that is decoded, and belongs to no line yet.
    ahead: String,
    /// The reason why no more text follows `ahead`.
    end: Option<End>,
    is_typed: bool,
    has_ended: bool,
    lines_read: usize,
    script: Script,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum End {
    OfSource,
    InvalidBytes,
}

/// The statements that a line completes.
pub struct Line {
    pub number: usize,
    pub statements: Vec<Statement>,
    /// True if a remark goes on after a CR, where an editor may show a new line.
    pub hides_text: bool,
}

impl<R: BufRead> Input<R> {
    pub fn new(source: R, is_typed: bool) -> Self {
        Self {
            source,
            decoder: UTF_8.new_decoder(),
            ahead: String::new(),
            end: None,
            is_typed,
            has_ended: false,
            lines_read: 0,
            script: Script::default(),
        }
    }

    /// Returns the prompt for the next line.
    pub fn prompt(&self) -> &'static str {
        match self.script.is_empty() {
            _ if self.has_ended => "",
            true => "quorate> ",
            false => "      -> ",
        }
    }

    /// Reads the next line. Returns `None` after the end of the script.
    pub fn next_line(&mut self) -> anyhow::Result<Option<Line>> {
        if self.has_ended {
            return Ok(None);
        }
        self.lines_read += 1;
        let number = self.lines_read;
        let text = self.text().with_context(|| format!("cannot read line {number}"))?;
        // The first line shows how the file was saved.
        if number == 1 {
            encoding::check_line(number, text.trim_end())?;
        }
        if !text.ends_with('\n') && self.end == Some(End::InvalidBytes) {
            return Err(encoding::invalid_bytes(number).into());
        }

        let word = text.trim().trim_end_matches(';').to_ascii_lowercase();
        if FAREWELLS.contains(&word.as_str()) && self.script.is_empty() {
            return Ok(None);
        }
        let before_cr = text.trim_end().rsplit_once('\r');
        let hides_text = before_cr.is_some_and(|(before, _)| self.script.ends_in_remark(before));
        let statements = if text.is_empty() {
            self.has_ended = true;
            self.script.finish().into_iter().collect()
        } else if self.continues_name(&text)? {
            self.script.hold(&text);
            Vec::new()
        } else {
            self.script.push(&text).with_context(|| format!("line {number}"))?
        };
        if !self.is_typed {
            statements.iter().try_for_each(|statement| check_words(number, &statement.text))?;
        }
        Ok(Some(Line { number, statements, hides_text }))
    }

    /// Returns whether a line is a `USE` whose name goes on in the next line, at a dot.
    fn continues_name(&mut self, line: &str) -> io::Result<bool> {
        if !self.script.is_bare_use(line) {
            return Ok(false);
        }
        let ends_with_dot = super::commands::without_remarks(line).ends_with('.');
        if ends_with_dot || self.is_typed {
            return Ok(ends_with_dot);
        }
        loop {
            self.ahead = self.ahead.trim_start_matches([' ', '\t']).to_owned();
            if !self.ahead.is_empty() || self.end.is_some() {
                return Ok(self.ahead.starts_with('.'));
            }
            self.decode_more()?;
        }
    }

    /// Returns the next line with its end, or an empty text at the end of the input. A line that is
    /// too long is cut, and [`Script::push`] refuses it.
    fn text(&mut self) -> io::Result<String> {
        let mut line = String::new();
        loop {
            let length = self.ahead.find('\n').map_or(self.ahead.len(), |at| at + 1);
            line.push_str(self.ahead.drain(..length).as_str());
            if line.ends_with('\n') || line.len() > TEXT_BYTES_MAX || self.end.is_some() {
                return Ok(line);
            }
            self.decode_more()?;
        }
    }

    /// Waits for bytes, and adds their text to `ahead`.
    fn decode_more(&mut self) -> io::Result<()> {
        let bytes = self.source.fill_buf()?;
        let is_last = bytes.is_empty();
        let room = self.decoder.max_utf8_buffer_length_without_replacement(bytes.len());
        self.ahead.reserve(room.expect("a buffer is far smaller than the address space"));
        let (result, read) =
            self.decoder.decode_to_string_without_replacement(bytes, &mut self.ahead, is_last);
        self.source.consume(read);
        self.end = match result {
            DecoderResult::Malformed(..) => Some(End::InvalidBytes),
            _ => is_last.then_some(End::OfSource),
        };
        Ok(())
    }
}

/// Refuses a statement that ends in line `number` and has something that saving has left behind,
/// such as Ctrl-Z or the byte order mark of a joined file. A module could take it for data.
fn check_words(number: usize, statement: &str) -> io::Result<()> {
    let is_stray = |c: char| c.is_control() && !c.is_whitespace() || c == '\u{feff}';
    if !statement.contains(is_stray) {
        return Ok(());
    }
    let all = tokens(statement).unwrap_or_default();
    let bare = all.iter().filter(|it| !matches!(it.kind, TokenKind::String | TokenKind::Quoted));
    let Some(stray) = bare.flat_map(|token| token.text.chars()).find(|c| is_stray(*c)) else {
        return Ok(());
    };
    let fault = format!(
        "ends a statement with the invisible character U+{:04X} outside of quotes; remove it, or \
         save the file as UTF-8",
        u32::from(stray)
    );
    Err(encoding::refusal(number, &fault))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Returns the statements with their lines. The bytes arrive one by one.
    fn read(bytes: &[u8]) -> anyhow::Result<Vec<String>> {
        let mut input = Input::new(io::BufReader::with_capacity(1, bytes), false);
        let mut found = Vec::new();
        while let Some(Line { number, statements, hides_text }) = input.next_line()? {
            found.extend(hides_text.then(|| format!("{number} hides")));
            for statement in statements {
                let tokens = quorate_sql::tokens(&statement.text).unwrap();
                let words: Vec<_> = tokens.iter().map(|token| token.text).collect();
                found.push(format!("{number}: {}", words.join(" ")));
            }
        }
        Ok(found)
    }

    fn utf16(text: &str, split: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(split).collect()
    }

    #[test]
    fn each_encoding_and_line_end_gives_the_same_statements() {
        let string = "'č上😀\u{fffd}\0\u{1a}\u{feff}'";
        for end in ["\n", "\r\n", "\r\r\n"] {
            let text = format!("-- it's\n\na {string}; # b;\nc '--\nd';\n").replace('\n', end);
            let marked = format!("\u{feff}{text}");
            for bytes in [
                text.into_bytes(),
                marked.clone().into_bytes(),
                utf16(&marked, u16::to_le_bytes),
                utf16(&marked, u16::to_be_bytes),
            ] {
                let wanted = [format!("3: a {string}"), format!("5: c '--{end}d'")];
                assert_eq!(read(&bytes).unwrap(), wanted, "{bytes:?}");
            }
        }
    }

    #[test]
    fn a_script_in_any_other_form_is_refused_with_its_line_and_cause() {
        for (bytes, line, cause) in [
            (b"\na '\xe9';".into(), 2, "not UTF-8"),
            (b"a;\n-- \xe9\nb;".into(), 2, "not UTF-8"),
            (b"a;\n\xe9".into(), 2, "not UTF-8"),
            (b"\xff\xfea\0;".into(), 1, "not UTF-8"),
            (b"\xff\xfe'\0\0\xd8'\0".into(), 1, "not UTF-8"),
            (utf16("a 'ä';", u16::to_le_bytes), 1, "UTF-16 without"),
            (utf16("a;", u16::to_be_bytes), 1, "UTF-16 without"),
            (utf16("\na;", u16::to_le_bytes), 2, "U+0000"),
            (b"a;\r-- b\rc;\r".into(), 1, "a CR"),
            (b"a;\rb '\n';\r-- c\rd;\r".into(), 1, "a CR"),
            ("a;\n\u{feff}b;".into(), 2, "U+FEFF"),
            (b"a;\r\n\x1a\r\nb;".into(), 3, "U+001A"),
        ] {
            let bytes: Vec<u8> = bytes;
            let error = read(&bytes).unwrap_err().to_string();
            assert!(error.starts_with(&format!("line {line} ")), "{bytes:?}: {error}");
            assert!(error.contains(cause), "{bytes:?}: {error}");
        }
    }

    #[test]
    fn the_lines_before_invalid_bytes_count_although_they_arrive_together() {
        let mut input = Input::new(&b"a;\nb '\xe9';"[..], false);
        assert_eq!(input.next_line().unwrap().unwrap().statements.len(), 1);
        assert!(input.next_line().is_err());
    }

    #[test]
    fn a_cr_ends_no_remark_where_lines_end_with_lf() {
        assert_eq!(read(b"--\n-- `t\rb;\rexit\nc '\r';").unwrap(), ["2 hides", "3: c '\r'"]);
    }
}
