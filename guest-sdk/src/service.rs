//! The parts of a module that the attribute `service` makes. The code of the macros calls them.

mod access_log;
mod calls;
mod complete;
mod conversion;
mod data;
mod declared;
mod json;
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

pub use calls::{
    Argument, Call, Form, Invocation, Returned, Run, Service, declare_removal, http_failure,
};
pub use complete::CompleteStore;
pub use conversion::Conversion;
pub use data::{Data, Types, field};
pub use declared::{Constant, Declarations, Declared, IndexFunction, NoTable, TableNames};
pub use json::{Json, Members, Mismatch, Object, choice};
pub use live::LiveTopic;
pub use lookup::{IndexPart, KeyColumn, KeyColumns, KeyPart, position_of};
pub use queue::{JobHandler, JobQueue};
pub use quorate_macros::source_fingerprints;
pub use relation::{AnyRelation, KeyedRelation};
pub use sources::Sources;
pub use stored::StoredFields;
