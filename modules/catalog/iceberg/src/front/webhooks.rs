//! The statements, the events and the system table of webhooks, which send the changes of a catalog
//! to an HTTP receiver.
//!
//! A webhook is a cursor into the rows of `quorate.changes`. The module sends nothing itself: a
//! *worker* on a frontend claims the webhook, reads the next events, sends them, and moves the
//! cursor.
//!
//! - [`statements`]: the statements of users and of workers
//! - `events`: the JSON of the events
//! - [`relation`]: `quorate.webhooks`, in which users and workers see what is pending

mod events;
pub mod relation;
pub mod statements;
