//! Tests of the catalog through statements and requests, as a client sends them.

#![allow(clippy::unwrap_used)]

mod alter;
mod client;
mod colocation;
mod counting;
mod databases;
mod definitions;
mod events;
mod grants;
mod iceberg;
mod information_schema;
mod lake;
mod lists;
mod materialized;
mod partitions;
mod partitions_by_time;
mod partitions_changed;
mod products;
mod properties;
mod queries;
mod races;
mod recycle_bin;
mod show;
mod space;
mod starrocks;
mod tables;
mod versions;
mod views;
