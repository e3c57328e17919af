//! This crate has no code. Its build script checks the tools that a build of Quorate needs.
//!
//! Cargo first runs the steps on which most others wait. The build scripts of the server and of the
//! program both depend on this crate, so the check runs before RocksDB is compiled.
