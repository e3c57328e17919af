//! The macros of the SDK. Modules use them through `quorate-guest`, with its feature `service`.

mod call;
mod call_options;
mod clock;
mod codec;
mod cron;
mod data;
mod definitions;
mod fields;
mod fingerprints;
mod key;
mod outbox;
mod service;
mod source_files;
mod store;
mod tables;

use proc_macro::TokenStream;
use syn::{Error, parse_macro_input};

/// Makes a module of the functions and constants in a `mod`. The `mod` gets the type `Module`,
/// which implements `Machine`.
///
/// ```text
/// #[service]
/// mod counters {
///     use quorate_guest::*;
///
///     #[table(name)]
///     const COUNTS: Table<String, u64> = Table::new(1);
///
///     /// Counts a name, and returns its count.
///     #[command]
///     fn count(store: &mut dyn WriteStore, name: String) -> u64 {
///         let count = COUNTS.get(store, &name).unwrap_or(0) + 1;
///         COUNTS.put(store, &name, &count);
///         count
///     }
/// }
/// export!(counters::Module);
/// ```
///
/// Clients send `CALL count('ann')`, or `POST /count` with `{"name": "ann"}`.
///
/// - A function with `#[command]` runs on every frontend, and may take `&mut dyn WriteStore`.
/// - `#[command(frees_space)]` marks a command that deletes rows. It still runs while a disk is
///   nearly full, and the service then needs release 0.6.0.
/// - A function with `#[query]` runs on the client's frontend, and may take `&dyn ReadStore`.
/// - `#[query(public)]` needs no login, and `#[query(role = "clerks")]` needs that role. A command
///   has the same marks. Once a service has one, its calls without a mark need `USE MODULE`.
/// - `#[table(a, b)]` shows a `Table` or `IndexedTable` to SELECT, with these names for the parts
///   of its key. Users with the privilege `USE MODULE` read it. With `visible = function`, a user
///   reads only the rows that this function allows, and in a guarded service needs no privilege.
/// - `#[index(a, b)]` on `Index::new(tag)` indexes these columns.
/// - `#[renamed_from(OLD)]` on a table lets it keep its rows under a new name.
/// - `#[convert(TABLE, from = 1)]` on `fn(row: Old) -> New`, or on
///   `fn(key: OldKey, row: Old) -> (Key, New)`, rewrites each row that has schema 1.
///   With `serves = [1]`, the host converts a table of any size while the old version serves.
/// - `#[job(QUEUE)]` on `fn(&Context, &mut dyn WriteStore, key, payload) -> Result<(), Failure>`
///   runs the jobs of a `JobQueue`.
/// - `#[cron("0 4 * * *", time_zone = "Europe/Berlin")]` on
///   `fn(&Context, &mut dyn WriteStore, time_us: u64) -> Result<(), Failure>` runs at those times.
///   To run in steps, it also takes and returns an `Option` of a cursor. Enable the feature `cron`.
/// - `#[answer(OUTBOX)]` on `fn(&mut dyn WriteStore, key, payload, Answer)` gets the answers to the
///   requests of an `Outbox`.
/// - `#[hook("receiver", headers = ["name"])]` on `fn(&mut dyn WriteStore, Webhook)` gets the
///   webhooks of a receiver. Both may take `&Context` first, whose caller is the host, and may
///   return `Result<(), Failure>`. No client can call them.
/// - A `LiveTopic` needs no attribute. Users can follow it.
/// - A function with `#[migrate]`, `#[run_job]` or `#[check]` is that method of `Machine`.
///
/// A command or query may also take `&Context`. Its other parameters are its arguments. It returns
/// a type that implements `Data`, or a `Result` of such a type and `Failure`.
///
/// The options `name`, `version`, `schema`, `migrates_from`, `serves`, `guarded` and `limits` set
/// the fields of the `Description`, as in `#[service(schema = 2, migrates_from = [1])]`. By
/// default, name and version are those of the crate, and the schema is 1. `claims = ["email"]`
/// names the claims that `Context::claim` returns. Marks and claims need release 0.7.0.
#[proc_macro_attribute]
pub fn service(options: TokenStream, item: TokenStream) -> TokenStream {
    let expanded = service::expand(options.into(), parse_macro_input!(item));
    expanded.unwrap_or_else(Error::into_compile_error).into()
}

/// Lets clients see a struct or an enum, as JSON and in SQL.
#[proc_macro_derive(Data)]
pub fn derive_data(item: TokenStream) -> TokenStream {
    data::expand(&parse_macro_input!(item)).unwrap_or_else(Error::into_compile_error).into()
}

/// Lets a struct or an enum be stored and logged.
///
/// Fields and variants are stored with their names, so their order does not matter. In a value that
/// was stored before a field was added, that field is zero, `false`, `None` or empty. A stored
/// field that the type no longer has is skipped. A field or variant with `#[renamed_from(old)]` is
/// still stored under its first name. To change the type of a field, convert the table.
#[proc_macro_derive(Codec, attributes(renamed_from))]
pub fn derive_codec(item: TokenStream) -> TokenStream {
    codec::expand(&parse_macro_input!(item)).unwrap_or_else(Error::into_compile_error).into()
}

/// Lets an enum without fields, or a struct with one unnamed field, be a part of a key or an index.
///
/// Variants sort in the order of the source. If that order changes, the host builds an index again,
/// but a table with such a key needs a conversion.
#[proc_macro_derive(Key)]
pub fn derive_key(item: TokenStream) -> TokenStream {
    key::expand(&parse_macro_input!(item)).unwrap_or_else(Error::into_compile_error).into()
}

/// Returns the value of `service::Sources` for the crate that is being compiled.
#[doc(hidden)]
#[proc_macro]
pub fn source_fingerprints(_: TokenStream) -> TokenStream {
    let folder = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default();
    fingerprints::Fingerprints::of(&source_files::read(folder.as_ref())).expression().into()
}
