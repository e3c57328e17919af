//! The runtime of modules in TypeScript: QuickJS, on the core of the SDK's services.
//!
//! This crate is compiled once for a release, to a core module that has no service yet. The build
//! of an author's project (`guest-sdk/typescript/build`) starts that module in Node.js, lets it
//! load the author's script, and writes its memory into the module's file. So a frontend never
//! parses or starts a script.
//!
//! The script declares its types, tables and calls as data. Rust owns JSON, rows, keys, indexes and
//! SELECT, and the script sees plain objects.
//!
//! | part | job |
//! |---|---|
//! | [`declared`], [`types`] | the description of a service, and its values as bytes |
//! | `engine` | QuickJS: its values, and its heap, which is put back before each call |
//! | `service` | the calls, tables and jobs of the description, for the SDK's core |
//! | `natives` | the functions that the script can call |
//!
//! An instance has one thread and one script, so the state of both is in thread-local variables.

pub mod declared;
#[cfg(target_family = "wasm")]
mod engine;
#[cfg(target_family = "wasm")]
mod natives;
#[cfg(target_family = "wasm")]
mod service;
pub mod source_lines;
pub mod types;

#[cfg(target_family = "wasm")]
quorate_guest::export!(service::ScriptMachine);
