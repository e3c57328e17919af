//! The description that a script gives of its service, in JSON. `guest-sdk/typescript/src` checks
//! and writes it. A type or a function is named by its position in a list.

use quorate_guest::Data;

use crate::types::Type;

#[derive(Data)]
pub struct DeclaredService {
    pub name: String,
    pub version: String,
    pub doc: String,
    pub schema: u32,
    pub serves: Vec<u32>,
    pub guarded: bool,
    pub claims: Vec<String>,
    pub fuel: Option<u64>,
    pub memory_bytes: Option<u64>,
    pub types: Vec<Type>,
    /// The calls, ordered by name.
    pub calls: Vec<DeclaredCall>,
    pub tables: Vec<DeclaredTable>,
    pub topics: Vec<DeclaredTopic>,
    pub queues: Vec<DeclaredQueue>,
    pub outboxes: Vec<DeclaredOutbox>,
    pub hooks: Vec<DeclaredHook>,
    pub schedules: Vec<DeclaredSchedule>,
    pub conversions: Vec<DeclaredConversion>,
    pub migration: Option<DeclaredMigration>,
    pub check: Option<u32>,
}

#[derive(Data)]
pub struct DeclaredCall {
    pub name: String,
    pub doc: String,
    pub is_command: bool,
    pub frees_space: bool,
    pub is_public: bool,
    pub role: Option<String>,
    /// A struct with the arguments.
    pub arguments: u32,
    pub result: u32,
    pub function: u32,
}

/// The parts of a key. A script sees a key with one part as that part.
#[derive(Data)]
pub struct DeclaredKey {
    /// A struct with the parts.
    pub parts: u32,
    /// True if a script sees several parts as an array, and not as an object.
    pub is_tuple: bool,
}

#[derive(Data)]
pub struct DeclaredTable {
    pub name: String,
    pub first_name: String,
    pub tag: u8,
    pub role: TableRole,
    pub key: DeclaredKey,
    pub row: u32,
    pub visible: Option<u32>,
    /// The hash of the source of that function.
    pub visible_source: Option<u64>,
    pub indexes: Vec<DeclaredIndex>,
}

#[derive(Clone, Copy, PartialEq, Eq, Data)]
pub enum TableRole {
    /// SELECT reads the table.
    Shown,
    Hidden,
    /// The rows as an earlier schema has stored them, for a migration. The layout lacks them.
    Earlier,
}

#[derive(Data)]
pub struct DeclaredIndex {
    pub tag: u8,
    /// The indexed value. Without a function, its parts have the names of columns.
    pub key: DeclaredKey,
    pub function: Option<u32>,
}

#[derive(Data)]
pub struct DeclaredTopic {
    pub name: String,
    pub doc: String,
    pub event: u32,
}

#[derive(Data)]
pub struct DeclaredQueue {
    pub name: String,
    pub key: DeclaredKey,
    pub payload: u32,
    pub ignores_leaps: bool,
    pub function: u32,
}

#[derive(Data)]
pub struct DeclaredOutbox {
    pub name: String,
    pub receiver: String,
    pub key: DeclaredKey,
    pub payload: u32,
    /// With 0, a request leaves at most once.
    pub repeat_hours: u32,
    pub function: u32,
}

#[derive(Data)]
pub struct DeclaredHook {
    pub receiver: String,
    pub headers: Vec<String>,
    pub function: u32,
}

#[derive(Data)]
pub struct DeclaredSchedule {
    pub name: String,
    pub expression: String,
    pub time_zone: String,
    pub cursor: u32,
    pub function: u32,
}

#[derive(Data)]
pub struct DeclaredConversion {
    pub table: u32,
    pub from_schema: u32,
    /// The old key, if the function returns a new one.
    pub key: Option<DeclaredKey>,
    pub row: u32,
    pub function: u32,
}

#[derive(Data)]
pub struct DeclaredMigration {
    pub from_schemas: Vec<u32>,
    pub function: u32,
}
