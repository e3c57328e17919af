//! Prepares a user's query or expression for a statement that somebody else will execute.
//!
//! The command-line clients of MySQL and MariaDB split their input themselves, and run commands of
//! their own such as `\!`. They know other comments than a stored text has: `--x` is none for them,
//! so a `;` behind it ends the statement. They also drop the CR of CR LF, and `mysqldump` cuts a
//! statement at a NUL.

use crate::lexer::stored_tokens;
use crate::quote::{quote_double, quote_string};
use crate::token::{Token, TokenKind};

/// The clients join a line that begins with this word to the next one, also if it begins in quotes.
const DELIMITER: &str = "delimiter";

/// The words that `mysqldump` replaces anywhere in the statement of a view, by text that ends a
/// comment. It makes them from the view's row in `information_schema.views`.
pub const DUMP_WORDS: &str = "DEFINER=``@`` SQL SECURITY NONE";

/// Returns whether `mysqldump` and the command-line clients pass on a quoted text unchanged.
pub fn survives_dump(text: &str) -> bool {
    !text.contains('\0') && !text.contains("\r\n") && !text.contains(DUMP_WORDS)
}

/// Returns a query or expression in a form that clients and server read alike, and as part of one
/// statement. It has the same tokens, without semicolons at the end. Comments on which clients
/// differ are left out or get a blank after their `--`. Strings get the escapes that they need to
/// [survive a dump](survives_dump). Names have no escapes, so the caller must check the result.
///
/// Returns `None` if there is no such form: the text is empty, has several statements or a command
/// of the clients, or has a quote or comment that does not end.
pub fn for_script(text: &str) -> Option<String> {
    let mut tokens = stored_tokens(text).ok()?;
    let mut end = text.len();
    while let Some(last) = tokens.pop_if(|last| last.text == ";") {
        end = last.start;
    }
    let (mut out, mut copied) = (String::with_capacity(text.len()), 0);
    for token in &tokens {
        if ends_statement(token, text) {
            return None;
        }
        let gap = gap(&text[copied..token.start]).unwrap_or_else(|| " ".to_owned());
        if gap.contains('\n') && !gap.starts_with(' ') && needs_blank(&out, token) {
            out.push(' ');
        }
        push(&mut out, &gap);
        match token.kind == TokenKind::String && !survives_dump(token.text) {
            // A quote directly beside the same one would join two strings.
            true if token.text.starts_with('"') => out.push_str(&quote_double(&token.value())),
            true => out.push_str(&quote_string(&token.value())),
            false => push(&mut out, token.text),
        }
        copied = token.end();
    }
    let rest = gap(&text[copied..end]).filter(|rest| !rest.trim().is_empty());
    push(&mut out, &rest.unwrap_or_default());
    (!tokens.is_empty()).then(|| out.trim_start().to_owned())
}

/// Appends a token or a gap. `mysqldump` puts a view into a comment, which `2*/* c */3` would end.
fn push(out: &mut String, next: &str) {
    if out.ends_with('*') && next.starts_with('/') {
        out.push(' ');
    }
    out.push_str(next);
}

/// Returns whether a client stops at this token. `\N` is no command, but NULL.
fn ends_statement(token: &Token<'_>, text: &str) -> bool {
    matches!(token.text, ";" | "\0")
        || token.kind == TokenKind::Other
            && token.text == "\\"
            && !text[token.end()..].starts_with('N')
}

/// Returns whether `before` and the token on the next line must stay apart if a client joins the
/// lines. The first line may have begun before the text, so no two signs may join to a comment.
fn needs_blank(before: &str, next: &Token<'_>) -> bool {
    let start = before.rsplit('\n').next().and_then(|line| line.get(..DELIMITER.len()));
    start.is_some_and(|start| start.eq_ignore_ascii_case(DELIMITER))
        || before.ends_with(['-', '/']) && next.text.starts_with(['-', '*'])
}

/// Returns the blanks and comments between two tokens, or `None` if clients may read them in
/// another way.
fn gap(mut rest: &str) -> Option<String> {
    let mut out = String::new();
    // Each round consumes a comment.
    loop {
        let comment = rest.trim_start();
        out.push_str(&rest[..rest.len() - comment.len()]);
        if comment.is_empty() {
            return Some(out).filter(|out| !out.contains('\0'));
        }
        if let Some(inner) = comment.strip_prefix("/*") {
            let (content, after) = inner.split_once("*/")?;
            let is_executed = content.starts_with('!') || content.starts_with("M!");
            // MySQL's client reads a hint like the statement around it.
            let is_read = content.starts_with('+')
                && (content.contains([';', '\\', '\'', '"', '`', '#', '\n'])
                    || content.contains("--"));
            if is_executed || is_read || content.contains("/*") || content.ends_with('/') {
                return None;
            }
            out.extend(["/*", content, "*/"]);
            rest = after;
        } else {
            let (line, after) = comment.split_once('\n').unwrap_or((comment, ""));
            match line.strip_prefix("--") {
                Some(words) if !words.is_empty() && !words.starts_with(' ') => {
                    out.extend(["-- ", words]);
                }
                None if !line.starts_with('#') => return None,
                _ => out.push_str(line),
            }
            out.push('\n');
            rest = after;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ordinary_query_stays_as_it_is() {
        for text in [
            "SELECT ';', `a;\\`, \"\\\"\" FROM t",
            "-- it's all\nSELECT /*+ BROADCAST(t) */ a, # b;\n  c /* ; \\! */ FROM t WHERE d = \\N",
        ] {
            assert_eq!(for_script(text).as_deref(), Some(text));
        }
    }

    #[test]
    fn what_clients_read_in_another_way_is_rewritten() {
        for (text, safe) in [
            ("SELECT 1;\n; ", "SELECT 1"),
            ("SELECT 1 -- one", "SELECT 1 -- one\n"),
            ("SELECT 1 --x; DROP TABLE t\n+ 2", "SELECT 1 -- x; DROP TABLE t\n+ 2"),
            ("SELECT /*M! ; DROP TABLE t */ 1", "SELECT 1"),
            ("SELECT /*!99999 ; DROP TABLE t */ 1", "SELECT 1"),
            ("SELECT 2*/* ; */3", "SELECT 2* /* ; */3"),
            ("SELECT 'a\0', \"\\\0\r\n\"", r#"SELECT 'a\0', "\0\r\n""#),
            ("'DEFINER=``@`` SQL SECURITY NONE'", r"'DEFINER\=``@`` SQL SECURITY NONE'"),
            ("SELECT /*+ ; */ 1", "SELECT 1"),
            ("SELECT /* /*/ '*/;'", "SELECT '*/;'"),
            ("SELECT /*! 1 */ + 2", "SELECT 1 + 2"),
            ("SELECT\ndelimiter\nFROM t", "SELECT\ndelimiter \nFROM t"),
            ("1 -\n- '\n; DROP TABLE t; '", "1 - \n- '\n; DROP TABLE t; '"),
        ] {
            assert_eq!(for_script(text).as_deref(), Some(safe), "{text}");
        }
    }

    #[test]
    fn further_statements_and_commands_have_no_safe_form() {
        for text in
            ["", ";", "1 \0", "SELECT 1; SELECT 2", "SELECT 1 \\! id", "SELECT 'a", "SELECT /* a"]
        {
            assert_eq!(for_script(text), None, "{text}");
        }
    }
}
