//! The outline of a statement: the part of it that logs and lists may show.
//!
//! Only a module knows which arguments of its calls are secrets, and a query may compare a column
//! with one. So nothing is shown unless this file knows that it is a name or a definition.

use quorate_sql::{
    Assignment, HostStatement, Scope, SessionStatement, Token, TokenKind, called_name,
    catalog_statement, host_statement, is_query, quote_string, redacted, tokens,
};
use quorate_wire::store_url::without_login;

use crate::access::begins_with_token;

/// The beginnings of the catalog's statements, whose unquoted words are keywords and names.
const CATALOG_BEGINNINGS: &[&str] = &[
    "ALTER",
    "CANCEL",
    "CREATE",
    "DESC",
    "DESCRIBE",
    "DROP",
    "ERASE TABLE",
    "EXPLAIN",
    "GRANT",
    "HOLD",
    "MERGE BRANCH",
    "PAUSE",
    "RECOVER",
    "REFRESH MATERIALIZED",
    "RELEASE",
    "RESTORE",
    "RESUME",
    "REVOKE",
    "SHOW",
    "TRUNCATE TABLE",
    "USE",
];
/// Maximum length of a keyword, in bytes. A longer first word may be a secret that was pasted.
const KEYWORD_BYTES_MAX: usize = 16;

/// The tokens of a statement that are shown. Comments never are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// A statement in a module's own grammar, where any further word may be a value.
    FirstWord,
    /// A query, or the values of a session's variables.
    Names,
    /// A statement of the catalog that only the module can parse. Its numbers are LSNs and ids.
    NamesAndNumbers,
    /// A definition or an order in a grammar that the host knows, and with it the secrets' places.
    Whole,
}

/// Returns a statement with `?` for each value that may be a secret, and `..` for a rest that may
/// contain one.
pub(super) fn outline(text: &str) -> String {
    if let Some(name) = called_name(text) {
        return format!("CALL {name}(..)");
    }
    let Ok(all) = tokens(text) else { return first_word(text.split_whitespace()) };

    match extent(text, &all) {
        Extent::FirstWord => first_word(all.iter().map(|token| token.text)),
        Extent::Names => written(text, &all, Extent::Names),
        extent => {
            let text = redacted(text);
            written(&text, &tokens(&text).unwrap_or_default(), extent)
        }
    }
}

fn extent(text: &str, all: &[Token<'_>]) -> Extent {
    if is_query(text) {
        return Extent::Names;
    }

    let is_of_catalog = |beginning: &&str| {
        let mut words = beginning.split(' ').enumerate();
        words.all(|(at, word)| all.get(at).is_some_and(|token| token.is_word(word)))
    };
    let is_setting = |assignment: &Assignment| match assignment {
        Assignment::Variable { scope, .. } => *scope != Scope::Session,
        _ => false,
    };
    match host_statement(text) {
        Ok(Some(HostStatement::Session(SessionStatement::Set(assignments))))
            if !assignments.iter().all(is_setting) =>
        {
            Extent::Names
        }
        Ok(Some(_)) => Extent::Whole,
        _ if !CATALOG_BEGINNINGS.iter().any(is_of_catalog) => Extent::FirstWord,
        _ if catalog_statement(text).is_ok() => Extent::Whole,
        _ => Extent::NamesAndNumbers,
    }
}

/// Returns the first of some words if it can be a keyword, and `..` for the others.
fn first_word<'a>(mut words: impl Iterator<Item = &'a str>) -> String {
    let is_keyword = |word: &str| {
        word.len() <= KEYWORD_BYTES_MAX && word.bytes().all(|byte| byte.is_ascii_alphabetic())
    };
    match (words.next().unwrap_or_default(), words.next()) {
        (first, _) if !is_keyword(first) => "..".to_owned(),
        (first, None) => first.to_owned(),
        (first, Some(_)) => format!("{first} .."),
    }
}

/// Writes the tokens of the first statement in a text, as far as `extent` allows.
fn written(text: &str, all: &[Token<'_>], extent: Extent) -> String {
    let mut shown = String::new();
    let mut previous: Option<&Token<'_>> = None;
    for token in all {
        if let Some(previous) = previous {
            if previous.text == ";" {
                return shown + " ..";
            }
            let gap = &text[previous.end()..token.start];
            shown.push_str(if gap.trim().is_empty() { gap } else { " " });
        }
        previous = Some(token);

        match token.kind {
            TokenKind::String if extent != Extent::Whole => shown.push('?'),
            TokenKind::Number if extent == Extent::Names => shown.push('?'),
            // People paste a token in the place of its id. It may reach beyond this word.
            _ if begins_with_token(&text[token.start..]) => return shown + "..",
            TokenKind::String if token.text.contains("://") => {
                shown.push_str(&quote_string(&without_login(&token.value())));
            }
            _ => shown.push_str(token.text),
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_that_only_a_client_or_its_module_understands_are_left_out() {
        for (text, shown) in [
            ("CALL sign_up('bob', 'hunter2')", "CALL sign_up(..)"),
            ("/* hunter2 */ call `sign_up`(password => 'hunter2", "CALL sign_up(..)"),
            ("SELECT a FROM t WHERE b = 'hunter2' OR c=42", "SELECT a FROM t WHERE b = ? OR c=?"),
            ("SELECT /* hunter2 */ a -- hunter2", "SELECT a"),
            ("SELECT a; PUT k hunter2", "SELECT a; .."),
            ("SELECT 'hunter2", "SELECT .."),
            ("SET @a = 'hunter2', @pin = 42", "SET @a = ?, @pin = ?"),
            ("PUT k hunter2", "PUT .."),
            ("INSERT INTO t VALUES ('hunter2')", "INSERT .."),
            ("PREPARE s FROM 'CALL f(''hunter2'')'", "PREPARE .."),
            ("EXPLAIN CALL f('hunter2')", "EXPLAIN CALL f(?)"),
            (
                "CREATE RESOURCE r PROPERTIES ('a' = 'hunter2')",
                "CREATE RESOURCE r PROPERTIES (? = ?)",
            ),
            ("CREATE USER jack hunter2", "CREATE USER .."),
            ("qrt_hunter2", ".."),
            ("{\"key\": \"hunter2\"}", ".."),
        ] {
            assert_eq!(outline(text), shown);
        }
    }

    #[test]
    fn a_token_in_the_place_of_a_name_is_left_out() {
        let token = "qrt_PKRiSwTf6A-VU6F0123456789abcdefghijklmnopqr";
        assert_eq!(outline(&format!("DROP TOKEN {token}")), "DROP TOKEN ..");
        assert_eq!(outline(&format!("DROP USER '{token}'")), "DROP USER ..");

        let with_short_name = "SELECT qrt_sales FROM a_table_with_the_sales_of_each_quarter";
        assert_eq!(outline(with_short_name), with_short_name);
    }

    #[test]
    fn definitions_and_orders_lose_only_their_secrets() {
        for text in [
            "",
            "COMMIT",
            "KILL 7",
            "SET GLOBAL query_timeout = 60",
            "GRANT 'writers' TO 'jack'@'10.1.%'",
            "GRANT SELECT ON TABLE d.t TO USER 'jack'",
            "CREATE TABLE d.t (id INT COMMENT 'the key')",
            "MERGE BRANCH nightly INTO lake IF VERSION 4711",
        ] {
            assert_eq!(outline(text), text);
        }
        for (text, shown) in [
            ("CREATE USER a IDENTIFIED BY 'hunter2'", "CREATE USER 'a'@'%' IDENTIFIED BY '***'"),
            (
                "ADMIN SET FRONTEND CONFIG ('backup_location' = 's3://id:hunter2@b/c')",
                "ADMIN SET FRONTEND CONFIG ('backup_location' = 's3://***@b/c')",
            ),
        ] {
            assert_eq!(outline(text), shown);
        }
    }
}
