//! The entrance of the Iceberg catalog: HTTP requests, SQL statements, system tables, and the check
//! of the stored rows.
//!
//! The router of the module (`modules/catalog/src/route`) calls this layer on the frontend that got
//! the request. That call is an *evaluation*: it only reads the state, and returns an answer, a
//! list of files that the host must read first, or a command for the log.
//!
//! These words occur in most files here:
//!
//! - *relation*: a system table whose rows the module computes, page by page, for `SELECT`
//! - *warehouse*: the record of one Iceberg catalog. *lake*: the main catalog of a branch
//! - *object*: a table or view. *document*: its metadata file. *folder*: a storage location
//! - *moment*: a point in time of a catalog, such as `lake@month_end`
//! - *draft*: a view of the state that collects writes without storing them

pub mod branches;
pub mod check;
pub mod holds;
pub mod http;
pub mod inventory;
pub mod maintenance;
pub mod merge;
pub mod moments;
pub mod pairs;
mod parts;
pub mod restore;
pub mod rules;
pub mod search;
pub mod sql;
pub mod upgrade;
pub mod webhooks;
