//! Checks that all states at one LSN have the same active module and the same progress of its
//! migration.

use std::collections::BTreeMap;

use quorate::state_machine::{MachineView, Migration};
use quorate::types::{Level, Lsn, ModuleDigest};

use super::Oracle;
use crate::ledger::Ledger;

/// The part of a state that concerns the active module.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Stand {
    digest: ModuleDigest,
    since: Lsn,
    schema: u32,
    migration: Option<Migration>,
    level: Level,
    /// LSN of the entry that scheduled the pending activation.
    scheduled: Option<Lsn>,
}

/// By LSN, the part of the first state that was checked at that LSN. `None` if that state had no
/// active module.
#[derive(Default)]
pub(super) struct Modules {
    stands: BTreeMap<Lsn, Option<Stand>>,
}

impl Stand {
    /// Returns the text under which the report counts a migration, if one has begun, ended or
    /// stopped since the state `before`.
    fn news(&self, before: Option<&Self>) -> Option<&'static str> {
        let before = before?;
        let stops = |it: &Self| it.migration.as_ref().is_some_and(|it| it.stopped.is_some());
        if stops(self) && !stops(before) {
            return Some("modules: migrations that stopped");
        }
        let steps = |it: &Self| it.migration.as_ref().map(|migration| migration.steps);
        if steps(self).is_some() && steps(before).is_none() {
            return Some("modules: migrations in steps");
        }
        let at_once = self.schema != before.schema && steps(self).is_none();
        at_once.then_some("modules: migrations at once")
    }
}

impl Modules {
    /// Checks the state of a frontend against the ledger and against other states at the same LSN.
    /// Returns the text under which the report counts a migration, if there was one.
    pub fn are(
        &mut self,
        view: &MachineView,
        ledger: &Ledger,
    ) -> Result<Option<&'static str>, String> {
        let active = ledger.active_at(view.lsn());
        let stand = view.active().map(|active| Stand {
            digest: active.digest,
            since: active.since,
            schema: active.schema,
            migration: view.migration().cloned(),
            level: view.level(),
            scheduled: view.scheduled().map(|scheduled| scheduled.since),
        });
        let ready = view.active().map(|active| active.module.digest());
        if stand.as_ref().map(|stand| stand.digest) != active || ready != active {
            return Err(format!("runs {ready:?} with {stand:?}, but the log activated {active:?}"));
        }
        let (level, scheduled) = (ledger.level_at(view.lsn()), ledger.scheduled_at(view.lsn()));
        let agrees = |it: &Stand| it.level == level && it.scheduled == scheduled;
        if stand.as_ref().is_some_and(|stand| !agrees(stand)) {
            return Err(format!("has {stand:?}; expected level {level}, scheduled {scheduled:?}"));
        }
        if let Some(first) = self.stands.get(&view.lsn()) {
            if *first != stand {
                return Err(format!("has {stand:?}, but another host had {first:?}"));
            }
            return Ok(None);
        }
        let newest = self.stands.last_key_value().filter(|(lsn, _)| **lsn < view.lsn());
        let before = newest.and_then(|(_, before)| before.as_ref());
        let news = stand.as_ref().and_then(|stand| stand.news(before));
        self.stands.insert(view.lsn(), stand);
        Ok(news)
    }
}

impl Oracle {
    /// Checks the state that `host` has loaded or reached. The module that it runs must be the one
    /// that the log activated, and the host must be able to run it.
    pub(super) fn runs(&mut self, host: usize, view: &MachineView) {
        let news = match self.modules.are(view, &self.model.ledger) {
            Ok(news) => news,
            Err(what) => {
                let what = format!("module at LSN {}: host {host} {what}", view.lsn());
                return self.context.violate(what);
            }
        };
        if let Err(what) = self.model.leases.check_state(view) {
            self.context.violate(format!("module at LSN {}: host {host} {what}", view.lsn()));
        }
        let came = std::mem::take(&mut self.model.ledger.news);
        came.into_iter().chain(news).for_each(|what| self.context.count(what));
        if let Some(active) = view.active()
            && !self.installed[host].provides(active.digest, view.level())
        {
            self.context.violate(format!(
                "module at LSN {}: host {host} cannot run {} in level {}",
                view.lsn(),
                active.digest,
                view.level()
            ));
        }
    }
}
