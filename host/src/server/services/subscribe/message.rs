//! The filter of a subscription, and the conversion of changes to messages.

use bytes::Bytes;
use quorate_wire::{Failure, errors};

use crate::proto::client::{
    self, ChangeKind, ClusterChange, KeyChange, ModuleEvent, SubscribeRequest, change,
};
use crate::state_machine::{Before, Change, ChangeBody, EntryChanges};
use crate::wasm::KEY_BYTES_MAX;

/// The name by which a subscriber asks for the changes of all modules.
const ALL_MODULES: &str = "*";

/// Selects the changes that a subscriber requested.
pub struct Filter {
    keys: bool,
    events: bool,
    cluster: bool,
    prefix: Bytes,
    /// The name of the module. Empty for the default one.
    module: String,
}

impl Filter {
    pub fn new(request: &SubscribeRequest) -> Result<Self, Failure> {
        let (prefix, module) = (request.prefix.clone(), request.module.clone());
        if prefix.len() > KEY_BYTES_MAX {
            let message = format!("a prefix can have at most {KEY_BYTES_MAX} bytes, like a key");
            return Err(Failure::of(errors::INVALID_ARGUMENT, message));
        }
        if request.kinds.is_empty() {
            return Ok(Self {
                keys: true,
                events: true,
                cluster: prefix.is_empty(),
                prefix,
                module,
            });
        }
        let mut filter = Self { keys: false, events: false, cluster: false, prefix, module };
        for kind in &request.kinds {
            match ChangeKind::try_from(*kind) {
                Ok(ChangeKind::Keys) => filter.keys = true,
                Ok(ChangeKind::Events) => filter.events = true,
                Ok(ChangeKind::Cluster) => filter.cluster = true,
                Ok(ChangeKind::Unspecified) | Err(_) => {
                    let message = format!("this frontend does not know the kind of change {kind}");
                    return Err(Failure::of(errors::INVALID_ARGUMENT, message));
                }
            }
        }
        Ok(filter)
    }

    fn wants(&self, what: &ChangeBody) -> bool {
        let matches = |module: &str, key: &[u8]| {
            ["", ALL_MODULES, module].contains(&self.module.as_str())
                && key.starts_with(&self.prefix)
        };
        match what {
            ChangeBody::Key { module, key, .. } => self.keys && matches(module, key),
            ChangeBody::Event { module, key, .. } => self.events && matches(module, key),
            ChangeBody::Cluster { .. } => self.cluster,
            ChangeBody::Beside(change) => !self.module.is_empty() && self.wants(change),
        }
    }

    /// Returns the changes of an entry that match the filter.
    pub fn changes(&self, entry: EntryChanges) -> impl Iterator<Item = client::Change> {
        let EntryChanges { lsn, time_us, ordinal, changes, .. } = entry;
        let numbered = (ordinal..).zip(changes);
        let wanted = numbered.filter(|(_, change)| self.wants(&change.what));
        wanted.map(move |(ordinal, Change { index, what })| client::Change {
            lsn: lsn.0,
            ordinal,
            index,
            time_us,
            what: Some(message(what)),
        })
    }
}

fn message(what: ChangeBody) -> change::What {
    match what {
        ChangeBody::Key { module, key, before, after } => {
            let before_omitted = before == Before::Omitted;
            let before = match before {
                Before::Value(value) => Some(value),
                Before::Absent | Before::Omitted => None,
            };
            change::What::Key(KeyChange { module, key, before, after, before_omitted })
        }
        ChangeBody::Event { module, topic, key, body } => {
            change::What::Event(ModuleEvent { module, topic, key, body })
        }
        ChangeBody::Cluster { command, caller, details } => {
            change::What::Cluster(ClusterChange { command, caller, details })
        }
        ChangeBody::Beside(change) => message(*change),
    }
}
