//! The SQL parser of Quorate's frontends and of the catalog module.
//!
//! Two grammars share one lexer and one parser structure:
//!
//! - [`host_statement`] parses the statements that the host runs itself, whichever module is
//!   active: session (`SET`, transactions, `SHOW VARIABLES`, `KILL`), cluster (`ALTER SYSTEM`,
//!   `SHOW FRONTENDS`, `ADMIN .. FRONTEND CONFIG`), accounts (`CREATE USER`, `GRANT` of roles, ..)
//!   and modules (`INSTALL MODULE`, ..). It returns `None` for any other text. The host then runs a
//!   query itself and sends any other text to the active module unparsed. Such a text need not be
//!   SQL.
//! - [`catalog_statement`] parses the statements of the catalog module: StarRocks' DDL, `GRANT` on
//!   objects, `USE`, `SHOW` and `DESC`. [`catalog_statement_in`] adds Iceberg's grammar.
//!
//! This crate does not parse queries (`SELECT`). [`is_query`] recognises them, and [`tokens`]
//! splits them into tokens. [`split`] splits a text into statements, and [`placeholders`] and
//! [`bind`] serve prepared statements. These functions depend only on quotes and comments, so they
//! work for any dialect with MySQL's quotes and comments. [`redacted`] hides passwords and keys in
//! a text that is to be logged or listed. [`for_script`] makes a user's query safe to print.
//!
//! The crate depends on `quorate-wire` only. It reads no clock and no environment and does not
//! depend on the order of a hash map, because it also runs inside wasm modules, where every
//! frontend must get the same result. All work is bounded by [`limits`], and no input causes a
//! panic.
//!
//! # From text to statement
//!
//! 1. `lexer` splits the text into tokens. Each token has a kind and its text.
//! 2. `parser` reads the tokens, with one file per family of statements. An error becomes a
//!    [`ParseError`] with its position, what was expected and what was found.
//! 3. `ast` defines the result. Names keep the client's case, and nothing is looked up.
//! 4. `display` prints a statement in StarRocks' form. Parsing that text gives the same statement
//!    again. `SHOW CREATE TABLE` returns the `Display` of a [`CreateTable`] and a semicolon.
//!
//! # How to add a statement
//!
//! Another spelling of an existing statement needs only its `parser` file and a test of the parser:
//! `tests/it/catalog.rs`, `table.rs` for `CREATE TABLE`, or `host.rs`. If StarRocks has the
//! spelling, it also needs step 4. A new statement needs all steps and such a test:
//!
//! 1. Define it in the `ast` file of its family and, if it is new, in [`CatalogStatement`] or
//!    [`HostStatement`].
//! 2. Parse it in the `parser` file of the same name. Call that from `parser/catalog.rs`, or from
//!    `parser/host.rs`, where the statement's first words must also be listed.
//! 3. Print it in `display`, and add it to the generator of the round-trip test,
//!    `tests/it/generator`.
//! 4. If StarRocks has the statement, move it from `tests/starrocks/missing.sql` to `offered.sql`,
//!    and remove its line in `parser/missing.rs`. `parser/empty.rs` has only lists that are always
//!    empty: remove the line of a list that can now have rows.
//! 5. The catalog logs and stores parts of the syntax tree. List each new type, variant and field
//!    of these parts in `codec.rs`, which says what a change of the stored format needs.
//!
//! `ARCHITECTURE.md` says how the catalog gives a statement its meaning.

#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod ast;
mod bind;
mod codec;
mod display;
mod error;
mod filter;
mod lexer;
mod like;
pub mod limits;
mod parser;
mod quote;
mod redact;
mod script;
mod split;
mod token;

pub use ast::*;
pub use bind::{bind, placeholders};
pub use error::{ErrorKind, ParseError};
pub use lexer::{stored_tokens, tokens};
pub use like::{LikePattern, like_match};
pub use parser::{catalog_statement, catalog_statement_in, data_type, host_statement};
pub use quote::{quote_ident, quote_string};
pub use redact::{is_catalog_property, is_secret_property, redacted};
pub use script::{DUMP_WORDS, for_script, survives_dump};
pub use split::called_name;
pub use split::{begins_with_any, is_query, split};
pub use token::{RESERVED, Token, TokenKind};
