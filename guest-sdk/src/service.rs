//! The core of a service. The code of the macros calls it, and so does the runtime for TypeScript.

mod access_log;
mod bytes;
mod calls;
mod complete;
mod conversion;
#[cfg(feature = "cron")]
mod cron;
mod data;
mod declared;
mod functions;
mod json;
mod keyed;
mod live;
mod lookup;
mod number;
mod queue;
mod relation;
mod relocated;
mod sources;
mod statement;
mod stored;
mod uuids;

pub use bytes::{ByteTable, KeyBytes, ValueBytes};
pub use calls::{Answered, AnyCall, Dispatcher, Form, Invocation, declare_removal, http_failure};
pub use complete::CompleteStore;
pub use conversion::Conversion;
#[cfg(feature = "cron")]
pub use cron::{check_schedule, schedule_handler};
pub use data::{Data, Types, VALUE, field};
pub use declared::{Constant, Declarations, Declared, IndexFunction, NoTable, TableNames};
pub use functions::{Argument, Call, ContextFreeQuery, Returned, Run, Service};
pub use json::{Json, Members, Mismatch, Object, choice, json_of_literal, read_list};
pub use keyed::KeyedRelation;
pub use live::{LiveTopic, emit_live};
pub use lookup::{IndexPart, KeyColumn, KeyColumns, KeyPart};
pub use queue::{JobHandler, JobQueue};
pub use quorate_macros::source_fingerprints;
pub use relation::{AnyRelation, EntryCells, IndexColumns, SelectedTable};
pub use sources::Sources;
pub use stored::StoredFields;

pub use crate::row_access::{DescribedEntry, EntryTypes, RowAccess};
