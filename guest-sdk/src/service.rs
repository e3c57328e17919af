//! The parts of a module that the attribute `service` makes. The code of the macros calls them.

mod calls;
mod data;
mod json;
mod live;
mod lookup;
mod relation;
mod statement;
mod stored;

pub use calls::{Argument, Call, Form, Invocation, Returned, Run, Service, http_failure};
pub use data::{Data, Types, field};
pub use json::{Json, Members, Mismatch, Object, choice};
pub use live::LiveTopic;
pub use lookup::{IndexPart, KeyColumns};
pub use relation::{AnyRelation, KeyedRelation};
pub use stored::StoredFields;
