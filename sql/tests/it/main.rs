//! Tests of the parser.

#![allow(clippy::unwrap_used)]

mod account;
mod beside;
mod catalog;
mod generator;
mod host;
mod hostile;
mod iceberg;
mod integration;
mod lake;
mod roundtrip;
mod starrocks;
mod table;
