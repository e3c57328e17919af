//! Removes the rows of a module that is no longer installed: its store, jobs, requests and
//! idempotency keys, and at the end its history beside the default module, the grants on it and its
//! hold on rules.
//!
//! The rows belong to the name of the module. They stay when the last version is retired, so that a
//! later version finds them. A client removes them with `PURGE MODULE`. That command and each
//! further step remove at most [`PURGE_STEP_ROWS`] rows. The leader proposes one step after the
//! other, between the commands of clients. Until the last step is done, no module with this name
//! can be activated.

use bytes::Bytes;
use quorate_wire::Codec;

use super::host::{Halt, Host, refuse};
use crate::state_machine::keys;
use crate::state_machine::registry::{Installed, Purge};
use crate::types::{Feature, Lsn};
use crate::wasm::{OutboxRows, RuleChange};

/// Maximum number of rows that one step removes.
pub const PURGE_STEP_ROWS: usize = 1024;

impl Host<'_> {
    /// Begins to remove all rows that belong to the module name `name`.
    pub fn purge(&mut self, name: String) -> Result<u64, Halt> {
        if let Some(Purge { name, .. }) = &self.registry.purge {
            let message = format!("the rows of module '{name}' are being removed; try again later");
            return Err(refuse(message));
        }
        let mut modules = self.registry.modules.values();
        let is_installed = |it: &&Installed| it.retired.is_none() && it.description.name == name;
        if let Some(installed) = modules.find(is_installed) {
            let version = &installed.description.version;
            let message = format!(
                "module '{name}@{version}' is installed; remove it with RETIRE MODULE first"
            );
            return Err(refuse(message));
        }
        if !self.registry.schemas.contains_key(&name) {
            return Err(refuse(format!("there are no rows of a module '{name}'")));
        }
        self.remove_rows(Purge { since: self.context.lsn, name, next: Bytes::new() })?;
        Ok(1)
    }

    /// Continues the removal that entry `since` began, if it is still under way.
    pub fn purge_step(&mut self, since: Lsn) -> Result<u64, Halt> {
        let purge = self.registry.purge.clone().filter(|purge| purge.since == since);
        let Some(purge) = purge else { return Ok(0) };
        self.remove_rows(purge)?;
        Ok(1)
    }

    fn remove_rows(&mut self, purge: Purge) -> Result<(), Halt> {
        let name = &purge.name;
        // These ranges are in key order, so those below `purge.next` are empty already.
        let jobs = [keys::jobs(name), keys::job_by_key(name, &[])];
        let outbox = OutboxRows::new(&keys::space(name));
        let requests = [OutboxRows::REQUESTS, OutboxRows::BY_RECEIVER];
        let requests = requests.map(|area| outbox.key(area, &[]));
        let others = [keys::idempotency(name), keys::space(name)];
        for low in jobs.into_iter().chain(requests).chain(others) {
            let high = keys::end(&low);
            let low = low.max(purge.next.clone());
            let removed = self.overlay.delete_step(&low, &high, PURGE_STEP_ROWS)?;
            if removed.rows > 0 {
                let next = removed.next.unwrap_or(high);
                self.keep_purge(Some(Purge { next, ..purge }));
                return Ok(());
            }
        }
        // A place has few rows besides its history.
        let place = keys::beside(name);
        while self.overlay.delete_step(&place, &keys::end(&place), PURGE_STEP_ROWS)?.rows > 0 {}
        self.registry.beside.remove(name);
        self.revoke_module(name);
        let retained = self.registry.rules.retained_by(name);
        let released: Vec<_> = retained.into_iter().map(RuleChange::Release).collect();
        self.registry.rules.change(self.overlay, name, &released);
        self.overlay.delete(keys::schema(name));
        self.registry.schemas.remove(name);
        if self.registry.level.has(Feature::RowLayouts) {
            self.overlay.delete(keys::layout(name));
        }
        if self.registry.level.has(Feature::SteppedConversions) {
            self.overlay.delete(keys::copy(name));
        }
        self.keep_purge(None);
        Ok(())
    }

    fn keep_purge(&mut self, purge: Option<Purge>) {
        match &purge {
            Some(purge) => self.put(keys::PURGE, purge.pack()),
            None => self.overlay.delete(keys::PURGE),
        }
        self.registry.purge = purge;
    }
}
