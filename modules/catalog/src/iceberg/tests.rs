//! Tests of the catalog over HTTP, as clients use it.

mod appends;
mod client;
mod commits;
mod config;
mod delegation;
mod folders;
mod grants;
mod guards;
mod hostile;
mod idempotency;
mod maintenance;
mod migration;
mod moments;
mod namespaces;
mod outlines;
mod properties;
mod races;
mod recovery;
mod relations;
mod restore;
mod rules;
mod spelling;
mod staging;
mod tables;
mod updates;
mod views;
