//! The statements and system tables of pins, which the code calls *holds*.
//!
//! A pin is a stored reason why maintenance must keep snapshots or files: a tag, a branch, a
//! backup, a streaming writer, and others. [`statements`] begins and ends some pins, as with
//! `RELEASE BACKUP 4711`. [`relations`] lists all pins.

pub mod relations;
pub mod statements;
