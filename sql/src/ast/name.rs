//! Names, literals and properties.

use std::fmt;

use crate::redact::is_secret_property;

/// `[catalog.][database.]name` of a table or view.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ObjectName {
    /// The catalog, if the client wrote one. It is only set together with `database`.
    pub catalog: Option<String>,
    /// The database, if the client wrote one.
    pub database: Option<String>,
    /// The name of the table or view.
    pub name: String,
}

/// The name of a session's catalog, split into its parts. After ``SET CATALOG `lake=lake@dev` ``
/// the session is in `lake@dev`, and the name `lake` means that branch or point in time too.
///
/// The alias is part of the name, so a client keeps it when it connects again, and a catalog that
/// knows no aliases refuses the name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AliasedCatalog<'a> {
    /// The name before `=`. Only a branch or point in time has one: the name of its main catalog.
    pub alias: Option<&'a str>,
    /// The name of the catalog without the alias.
    pub catalog: &'a str,
}

impl<'a> AliasedCatalog<'a> {
    /// Splits a name. Any name of another form has no alias.
    pub fn parse(name: &'a str) -> Self {
        if let Some((alias, catalog)) = name.split_once('=')
            && catalog.split_once('@').is_some_and(|(main, _)| main == alias)
        {
            return Self { alias: Some(alias), catalog };
        }
        Self { alias: None, catalog: name }
    }
}

/// `[catalog.]name` of a database.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct DatabaseName {
    /// The catalog, if the client wrote one.
    pub catalog: Option<String>,
    /// The name of the database.
    pub name: String,
}

/// `"key" = "value"`, as in `PROPERTIES (..)` and `SET (..)`.
#[derive(Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Property {
    /// The key, without quotes.
    pub key: String,
    /// The value, without quotes. A number or word without quotes is kept as text.
    pub value: String,
}

/// Shows no secrets.
impl fmt::Debug for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value: &str = if is_secret_property(&self.key) { "***" } else { &self.value };
        f.debug_struct("Property").field("key", &self.key).field("value", &value).finish()
    }
}

/// A constant.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Literal {
    /// A string with resolved escapes.
    String(String),
    /// A number as written, with its sign.
    Number(String),
    /// `TRUE` or `FALSE`.
    Boolean(bool),
    /// `NULL`.
    Null,
}

impl Literal {
    /// Returns the constant as text, or `None` for `NULL`.
    pub fn text(&self) -> Option<&str> {
        match self {
            Literal::String(text) | Literal::Number(text) => Some(text),
            Literal::Boolean(true) => Some("true"),
            Literal::Boolean(false) => Some("false"),
            Literal::Null => None,
        }
    }
}
