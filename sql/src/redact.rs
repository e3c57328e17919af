//! Hides passwords and keys in statements, so that they can be logged and listed.

use std::borrow::Cow;

use quorate_wire::store_url::without_login;

use crate::ast::{AccountStatement, CatalogStatement, HostStatement, Property};
use crate::lexer::Lexer;
use crate::parser::{catalog_statement, host_statement};
use crate::token::{Token, TokenKind};

/// Replaces a secret.
const MASK: &str = "***";

/// The first words of statements that usually contain secrets. A text that begins like one of them
/// and has a mistake can contain a secret anywhere.
const SECRETIVE: &[&[&str]] = &[
    &["CREATE", "USER"],
    &["ALTER", "USER"],
    &["SET", "PASSWORD"],
    &["CREATE", "EXTERNAL", "CATALOG"],
    &["CREATE", "CATALOG"],
    &["ALTER", "CATALOG"],
    &["CREATE", "SECURITY", "INTEGRATION"],
    &["ALTER", "SECURITY", "INTEGRATION"],
    // Contains a whole statement in quotes.
    &["PREPARE"],
];

/// Parts of the names of properties whose values are secret, in lower case.
const SECRET_PARTS: &[&str] = &[
    "secret",
    "key",
    "token",
    "password",
    "pwd",
    "credential",
    "connection-string",
    "connection_string",
    "authorization",
];
/// As [`SECRET_PARTS`], for names that are not in quotes. They can also be columns, such as
/// `Key_name` in `SHOW INDEX`.
const SECRET_WORDS: &[&str] = &["secret", "password", "pwd", "credential"];
/// Properties and settings whose names have such a part, but whose values are public.
const PUBLIC: &[&str] = &["foreign_key_constraints", "module_trusted_keys"];

/// The properties of an external catalog, apart from rules and those for new tables.
const CATALOG_PROPERTIES: &[&str] = &[
    "type",
    "comment",
    "commit.check-appends",
    "commit.merge-appends",
    "creator-privileges",
    "history.retention",
    "iceberg.catalog.warehouse",
    "iceberg.catalog.vended-credentials-enabled",
    "iceberg.catalog.remote-signing-enabled",
    "restore.step-size",
    "aws.s3.region",
    "aws.s3.endpoint",
    "aws.s3.enable_path_style_access",
    "maintenance",
    "maintenance.interval",
    "maintenance.clean-interval",
    "maintenance.search-interval",
    "maintenance.min-file-age",
    "maintenance.min-small-files",
    "maintenance.longest-write",
    "maintenance.longest-pause",
    "history.expire.max-snapshot-age-ms",
    "history.expire.min-snapshots-to-keep",
    "history.expire.max-ref-age-ms",
];
/// The first parts of the properties with which engines configure their access to a store.
const STORES: &[&str] =
    &["s3", "gcs", "adls", "oss", "hf", "aws", "azure", "gcp", "client", "fs", "hadoop", "header"];
/// Parts of table properties that name columns or keys, and have no secrets whatever follows.
const TABLE_PARTS: &[&str] = &[".column.", "encryption.key-id", "encryption.data-key-length"];

/// Returns whether an external catalog can have a property with this name. Its value is then
/// public. All other values count as keys of a store: they are refused, and never logged or shown.
pub fn is_catalog_property(name: &str) -> bool {
    match name.split_once('.') {
        Some(("rule", _)) => !is_secret_property(name),
        Some(("table-default" | "table-override", own)) => {
            let first = own.split('.').next().unwrap_or_default().to_ascii_lowercase();
            !STORES.contains(&first.as_str())
                && (has_part(own, TABLE_PARTS) || !is_secret_property(own))
        }
        _ => CATALOG_PROPERTIES.contains(&name),
    }
}

/// Returns whether the value of a property with this name is secret, for example
/// `aws.s3.secret_key`.
pub fn is_secret_property(name: &str) -> bool {
    has_part(name, SECRET_PARTS)
}

fn has_part(name: &str, parts: &[&str]) -> bool {
    let name = name.to_ascii_lowercase();
    parts.iter().any(|part| name.contains(part)) && !PUBLIC.contains(&name.as_str())
}

/// Returns a text of one or more statements in which `***` replaces all passwords, hashes and
/// storage keys. A text that begins like a statement with secrets but has a mistake becomes its
/// first words, followed by `..`. Other statements are returned unchanged.
///
/// The text need not be SQL. In an unknown statement this function hides strings after
/// `IDENTIFIED` or `PASSWORD(`, and values after a name such as `"password" =`.
pub fn redacted(text: &str) -> Cow<'_, str> {
    let mut out = String::new();
    // `out` has the redacted form of the text up to here.
    let mut copied = 0;
    for (start, statement) in statements(text) {
        if let Some(safe) = redacted_statement(statement) {
            out.push_str(&text[copied..start]);
            out.push_str(&safe);
            copied = start + statement.len();
        }
    }
    if copied == 0 {
        return Cow::Borrowed(text);
    }
    out.push_str(&text[copied..]);
    Cow::Owned(out)
}

/// Returns whether a text can contain secrets. Does not parse it.
pub(crate) fn has_secrets(text: &str) -> bool {
    statements(text)
        .any(|(_, statement)| secretive_words(statement).is_some() || masked(statement).is_some())
}

/// Returns the statements of a text with their positions, without the semicolons. If the lexer
/// cannot read the text to its end, the last statement has the rest.
fn statements(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut lexer = Lexer::new(text);
    let mut next = Some(0);
    std::iter::from_fn(move || {
        let start = next?;
        let end = loop {
            match lexer.next() {
                Some(Ok(token)) if token.text != ";" || lexer.in_executable() => {}
                Some(Ok(token)) => break Some(token.start),
                Some(Err(_)) | None => break None,
            }
        };
        next = end.map(|end| end + 1);
        let statement = &text[start..end.unwrap_or(text.len())];
        let trimmed = statement.trim_start();
        Some((start + statement.len() - trimmed.len(), trimmed))
    })
}

/// Returns a statement without its secrets, or `None` if it has none.
fn redacted_statement(text: &str) -> Option<String> {
    let Some(words) = secretive_words(text) else { return masked(text) };
    let unreadable = || Some(format!("{} ..", words.join(" ")));
    match host_statement(text) {
        Ok(Some(HostStatement::Account(statement))) => {
            has_password(&statement).then(|| statement.to_string())
        }
        Ok(Some(_)) => masked(text),
        Ok(None) => match catalog_statement(text) {
            Ok(CatalogStatement::CreateCatalog(mut create)) => {
                mask(&mut create.properties).then(|| create.to_string())
            }
            Ok(CatalogStatement::AlterCatalog(mut alter)) => {
                mask(&mut alter.properties).then(|| alter.to_string())
            }
            _ => unreadable(),
        },
        Err(_) => unreadable(),
    }
}

fn secretive_words(text: &str) -> Option<&'static [&'static str]> {
    let longest = SECRETIVE.iter().map(|words| words.len()).max().unwrap_or_default();
    let leading: Vec<Token<'_>> = Lexer::new(text).map_while(Result::ok).take(longest).collect();
    let begins = |words: &&[&str]| {
        leading.len() >= words.len()
            && words.iter().zip(&leading).all(|(word, token)| token.is_word(word))
    };
    SECRETIVE.iter().copied().find(begins)
}

fn has_password(statement: &AccountStatement) -> bool {
    matches!(
        statement,
        AccountStatement::CreateUser { password: Some(_), .. }
            | AccountStatement::AlterUser { .. }
            | AccountStatement::SetPassword { .. }
            | AccountStatement::Integration(_)
    )
}

/// Replaces the values of a catalog that are not known to be public, and logins in the URLs among
/// the others. Returns whether there are any.
fn mask(properties: &mut [Property]) -> bool {
    let mut found = false;
    for Property { key, value } in properties {
        let is_public = is_catalog_property(key);
        let safe = if is_public { without_login(value) } else { MASK.to_owned() };
        found |= !is_public || safe != *value;
        *value = safe;
    }
    found
}

/// Replaces strings after `IDENTIFIED` or `PASSWORD(`, and values after `name =` if the name tells
/// that they are secret. Returns `None` if there are none.
fn masked(text: &str) -> Option<String> {
    let mut out = String::new();
    // `out` has the redacted form of the text up to here.
    let mut copied = 0;
    let (mut identified, mut is_value) = (false, false);
    let mut previous: Option<Token<'_>> = None;
    let mut end = 0;
    for token in Lexer::new(text) {
        let Ok(token) = token else {
            // The rest begins with a quote or a comment that does not end.
            if identified || is_value || has_part(&text[end..], SECRET_PARTS) {
                out.push_str(&text[copied..end]);
                out.push_str(" ..");
                return Some(out);
            }
            break;
        };
        end = token.end();
        if is_value || identified && token.kind == TokenKind::String {
            out.push_str(&text[copied..token.start]);
            out.push_str("'***'");
            (copied, is_value, previous) = (end, false, None);
        } else if copied > 0 && copied == token.start && !matches!(token.text, "," | ")" | ";") {
            // The value has several tokens, as in `-1` or `a.b`.
            copied = end;
        } else {
            identified |= token.is_word("IDENTIFIED")
                || token.text == "(" && previous.is_some_and(|name| name.is_word("PASSWORD"));
            is_value = matches!(token.text, "=" | ":=") && previous.is_some_and(names_secret);
            previous = Some(token);
        }
    }
    (copied > 0).then(|| out + &text[copied..])
}

/// Returns whether a token before `=` names a secret value.
fn names_secret(token: Token<'_>) -> bool {
    match token.kind {
        TokenKind::String => is_secret_property(&token.value()),
        TokenKind::Word | TokenKind::Quoted => has_part(&token.value(), SECRET_WORDS),
        TokenKind::Number | TokenKind::Symbol | TokenKind::Other => false,
    }
}

#[cfg(test)]
mod tests;
