//! Reads the identity and the position of a state without a wasm runtime, for tools that must not
//! compile its modules.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_wire::Description;

use crate::state_machine::changes::{self, Change};
use crate::state_machine::mark::read_mark;
use crate::state_machine::position::digest_at;
use crate::state_machine::requests::RequestsRow;
use crate::state_machine::{Accounts, OpenError, Quarantine, keys, rows};
use crate::storage::StateMark;
use crate::types::{
    ClusterId, Frontend, Generation, LogId, Lsn, ModuleManifest, NodeId, Outcome, RequestId,
    StateDigest, View, ViewError,
};

/// The identity and the position of a state.
pub struct StateSummary {
    /// The log id of the last applied entry.
    pub log_id: Option<LogId>,
    /// The state digest after that entry.
    pub digest: StateDigest,
    /// The cluster that the state belongs to, once it is founded.
    pub cluster: Option<(ClusterId, Generation)>,
    /// The registered frontends.
    pub frontends: BTreeMap<NodeId, Frontend>,
    /// The quarantine mark, if there is one.
    pub quarantine: Option<Quarantine>,
    view: Arc<dyn View>,
}

impl StateSummary {
    /// Reads a state. An empty state has the default position.
    ///
    /// # Errors
    /// Fails if the state has another format or cannot be read.
    pub fn read(view: Arc<dyn View>) -> Result<Self, OpenError> {
        let failed = |error: ViewError| OpenError::Load(error.into());
        let StateMark { last: log_id, digest, cluster, .. } = read_mark(&*view).map_err(failed)?;
        let frontends = rows::map(&*view, keys::FRONTENDS, rows::node).map_err(failed)?;
        let quarantine = Quarantine::load(&*view).map_err(failed)?;
        Ok(Self { log_id, digest, cluster, frontends, quarantine, view })
    }

    /// Returns whether `root` has no password.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn is_open(&self) -> Result<bool, ViewError> {
        Ok(Accounts::load(&*self.view)?.is_open())
    }

    /// Returns the descriptions of all modules that were ever installed.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn descriptions(&self) -> Result<Vec<Description>, ViewError> {
        let manifests: BTreeMap<_, ModuleManifest> =
            rows::map(&*self.view, keys::MANIFESTS, rows::module)?;
        let all = manifests.into_iter();
        all.map(|(digest, it)| rows::unpack(&keys::manifest(digest), &it.description)).collect()
    }

    /// Returns the digest at an LSN, if it is still kept.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn digest_at(&self, lsn: Lsn) -> Result<Option<StateDigest>, ViewError> {
        digest_at(&*self.view, lsn)
    }

    /// Returns the outcome of a request that ran in entry `lsn`, if it is still remembered.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn outcome(&self, request: RequestId, lsn: Lsn) -> Result<Option<Outcome>, ViewError> {
        let key = keys::requests(request.client, lsn);
        let row: Option<RequestsRow> = rows::find(&*self.view, &key)?;
        let mut outcomes = row.into_iter().flat_map(|row| row.outcomes);
        Ok(outcomes.find(|(sequence, _)| *sequence == request.sequence).map(|(_, outcome)| outcome))
    }

    /// Returns what entry `lsn` changed, if that was recorded and is still kept.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn changes(&self, lsn: Lsn) -> Result<Option<Vec<Change>>, ViewError> {
        let mut all = None;
        for part in 0..u32::MAX {
            let key = keys::changes(lsn, part);
            let Some(row) = self.view.get(&key)? else { break };
            let found = changes::decode(lsn, &row).map_err(|error| rows::damaged(&key, error))?;
            all.get_or_insert_with(Vec::new).extend(found.changes);
            if !found.more {
                break;
            }
        }
        Ok(all)
    }

    /// Returns a view of the state.
    pub fn view(&self) -> &dyn View {
        &*self.view
    }
}
