//! The statements, the events and the relation of webhooks.

mod events;
pub mod relation;
pub mod statements;
