//! The SDK for Quorate modules in Rust.
//!
//! A module is a state machine that a Quorate cluster replicates: every frontend runs the same
//! commands in the same order, and so reaches the same state. It is compiled to a WebAssembly
//! component. The author implements one trait, [`Machine`], keeps the state in [`Table`]s, exports
//! the machine with [`export!`], and tests it natively with [`testing::Harness`]. [`Tokens`] reads
//! statements, and [`table_relation!`] shows a table to SELECT.
//!
//! Most applications need none of the trait's methods: with the feature `service`, the attribute
//! `#[service]` makes the machine of plain functions.
//!
//! # How a request is processed
//!
//! The client's frontend calls `evaluate`, which either answers from the state or proposes a
//! command. The cluster agrees on the position of the command in the log, its *log sequence number*
//! (LSN). Then every frontend calls `apply` with the command. The state may have changed since
//! `evaluate`, so `apply` must check again what `evaluate` has checked. If `apply` fails or panics,
//! all writes of the command are dropped on every frontend.
//!
//! # Long or delayed work
//!
//! While a command runs, all others wait. So a command should change only a few rows, and add a
//! [`Job`] that changes the rest in steps of some hundred rows. For example, `DROP` removes a name
//! at once and its rows later. If all rows must exist before a change becomes visible, the steps
//! write them where no reader looks, and the last step adds the name. A job with a due time in the
//! future can handle expiry, retention or retries.
//!
//! # Rules
//!
//! - Only the store is kept between calls. Memory is discarded.
//! - `apply`, `run_job` and `migrate` may depend only on their arguments and the store. There is no
//!   clock and no randomness: [`Context`] has a time and a [seed](Context::seed) that are equal on
//!   all frontends. Use `BTreeMap` instead of `HashMap`, and integers instead of floats, in
//!   everything that is stored or returned.
//! - Later versions of the module must still decode logged commands and stored values: see
//!   [`Codec`] and [`versioned!`].
//!
//! # A complete module
//!
//! In a crate of type `cdylib`:
//!
//! ```
//! use quorate_guest::*;
//!
//! /// The number of times that each name was counted.
//! const COUNTS: Table<String, u64> = Table::new(1);
//!
//! struct Tally;
//!
//! impl Machine for Tally {
//!     type Command = String; // the name to count
//!
//!     fn describe() -> Description {
//!         Description::new("tally", "1.0.0", 1)
//!     }
//!
//!     fn evaluate(
//!         _: &Session, _: &Context, store: &dyn ReadStore, request: Request<'_>, _: &[Document],
//!     ) -> Result<Evaluation<String>, Failure> {
//!         let Request::Text(text) = request else {
//!             return Err(Failure::of(errors::SYNTAX, "expected text"));
//!         };
//!         match text.split_once(' ') {
//!             Some(("COUNT", name)) => Ok(Evaluation::Command(name.into())),
//!             Some(("SHOW", name)) => {
//!                 let times = COUNTS.get(store, &name.into()).unwrap_or(0);
//!                 let result = ResultSet::new().uint("times").with(row![times]);
//!                 Ok(Evaluation::Reply(result.reply()))
//!             }
//!             _ => Err(Failure::of(errors::SYNTAX, "expected COUNT name or SHOW name")),
//!         }
//!     }
//!
//!     fn apply(_: &Context, store: &mut dyn WriteStore, name: String) -> Result<Reply, Failure> {
//!         let times = COUNTS.get(store, &name).unwrap_or(0) + 1;
//!         COUNTS.put(store, &name, &times);
//!         Ok(Reply::affected(1))
//!     }
//! }
//!
//! quorate_guest::export!(Tally);
//!
//! // In the module's tests:
//! let mut tally = testing::Harness::<Tally>::new();
//! tally.text("COUNT ann")?;
//! tally.text("COUNT ann")?;
//! let Body::Rows(rows) = tally.text("SHOW ann")?.body else { panic!("SHOW answers rows") };
//! assert_eq!(rows.rows, [[Value::UInt(2)]]);
//! # Ok::<(), Failure>(())
//! ```

mod accounts;
pub mod clock;
pub mod documents;
pub mod folders;
#[cfg(target_family = "wasm")]
#[doc(hidden)]
pub mod glue;
mod http;
mod index;
mod key;
mod machine;
#[cfg(feature = "service")]
pub mod outbox;
pub mod parts;
pub mod requests;
mod result_set;
mod row_access;
pub mod rules;
#[cfg(feature = "service")]
#[doc(hidden)]
pub mod service;
pub mod space;
pub mod store;
mod table;
mod table_relation;
#[cfg(not(target_family = "wasm"))]
pub mod testing;
mod tokens;
mod topic;
pub mod trace;
pub mod turns;

pub use quorate_wire::*;

pub use index::{Index, IndexKeys, IndexedTable, Indexing};
pub use key::{Key, StartsWith};
#[doc(hidden)]
pub use machine::LazyContext;
pub use machine::{
    Caller, CheckPage, Context, Document, Evaluation, Machine, RelationPage, Request, Session,
    Then, Writing,
};
#[cfg(feature = "service")]
pub use quorate_macros::{Codec, Data, Key, service};
pub use result_set::ResultSet;
#[cfg(feature = "service")]
pub use service::{Data, JobQueue, KeyedRelation, LiveTopic};
pub use store::{Deletion, Job, Page, ReadStore, WriteStore};
pub use table::{Entries, Table, TablePage};
pub use table_relation::TableRelation;
pub use tokens::Tokens;
pub use topic::Topic;
#[cfg(feature = "service")]
pub use uuid::Uuid;

/// Exports a [`Machine`] as the component's `machine` interface. Use it once, at the top level of
/// the module's crate. On native targets it only checks that the type is a machine.
#[cfg(not(target_family = "wasm"))]
#[macro_export]
macro_rules! export {
    ($machine:ty) => {
        const _: fn() -> $crate::Description = <$machine as $crate::Machine>::describe;
    };
}
