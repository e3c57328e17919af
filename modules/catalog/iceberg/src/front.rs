//! The requests that the catalog answers: HTTP, statements, relations and the check of its rows.

#[doc(hidden)]
pub mod branches;
pub mod check;
pub mod holds;
pub mod http;
pub mod inventory;
pub mod maintenance;
#[doc(hidden)]
pub mod merge;
pub mod moments;
#[doc(hidden)]
pub mod pairs;
mod parts;
pub mod restore;
pub mod rules;
pub mod search;
pub mod sql;
#[doc(hidden)]
pub mod upgrade;
#[doc(hidden)]
pub mod webhooks;
