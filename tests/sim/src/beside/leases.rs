//! A model of the module `lease` and of its activations, computed from the committed log. It has
//! one holder for a name, and tokens that only rise. Each command must end as the model says.

use std::collections::{BTreeMap, BTreeSet};

use lease::{Change, Command};
use quorate::state_machine::MachineView;
use quorate::types::{HostCommand, Lsn, ModuleCommand, ModuleDigest, Outcome, PlaceCommand};
use quorate_wire::{Body, Codec, Reply, Value};

use crate::ledger::{Electorate, Ledger};
use crate::native::beside::digest;

const SECOND_US: u64 = 1_000_000;

/// A lease, as an answer shows it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Grant {
    pub name: String,
    pub holder: String,
    pub token: u64,
    pub expires_us: u64,
}

impl Grant {
    /// Returns the lease on a name that a reply has.
    pub fn of(name: &str, reply: &Reply) -> Option<Self> {
        let Body::Rows(rows) = &reply.body else { return None };
        let [Value::Text(holder), token, expires_us] = &rows.rows.first()?[..] else { return None };
        let number = |value: &Value| match value {
            Value::UInt(number) => Some(*number),
            Value::Int(number) => u64::try_from(*number).ok(),
            _ => None,
        };
        let (token, expires_us) = (number(token)?, number(expires_us)?);
        Some(Self { name: name.to_owned(), holder: holder.clone(), token, expires_us })
    }
}

/// A success that a holder was told.
#[derive(Debug)]
pub struct Acknowledged {
    pub grant: Grant,
    /// True if the request has acquired the lease.
    pub is_new: bool,
    /// The moments of the request and of its answer.
    pub began: u64,
    pub ended: u64,
}

/// The state of the model.
#[derive(Default)]
pub struct Leases {
    /// By LSN of each change, the active version, or `None` after a deactivation.
    active: BTreeMap<Lsn, Option<ModuleDigest>>,
    /// By name, the newest lease. It may have ended.
    newest: BTreeMap<String, Grant>,
    last_token: u64,
    /// The answers of all commands that have succeeded.
    granted: BTreeSet<Grant>,
    pub acknowledged: Vec<Acknowledged>,
    /// By name, the LSNs at which a job has run for it.
    job_runs: BTreeMap<String, Vec<Lsn>>,
}

impl Leases {
    /// Returns the active version as of an LSN.
    pub fn active_at(&self, lsn: Lsn) -> Option<ModuleDigest> {
        *self.active.range(..=lsn).next_back()?.1
    }

    /// Returns whether a version was ever active at the end of an entry.
    pub fn has_had(&self, version: &str) -> bool {
        let wanted = Some(digest(version));
        self.active.values().any(|active| *active == wanted)
    }

    /// Returns each name that was ever leased, with the LSNs at which a job has run for it.
    pub fn job_runs(&self) -> BTreeMap<String, Vec<Lsn>> {
        let runs = |name: &String| self.job_runs.get(name).cloned().unwrap_or_default();
        self.newest.keys().map(|name| (name.clone(), runs(name))).collect()
    }

    /// Records a command of the host that has changed something.
    ///
    /// # Errors
    /// A message if an activation was not allowed.
    pub fn host(
        &mut self,
        lsn: Lsn,
        command: &HostCommand,
        ledger: &mut Ledger,
        voters: &Electorate,
    ) -> Result<(), String> {
        let event = match command {
            HostCommand::Beside { command: PlaceCommand::Activate(order), .. } => {
                let (before, is_first) = (self.active_at(lsn), self.active.is_empty());
                if before != order.expected {
                    return Err(format!("{order:?} was accepted while {before:?} was active"));
                }
                ledger.check_said(order, voters)?;
                self.active.insert(lsn, Some(order.to));
                match before {
                    Some(_) => "beside: replaced",
                    None if is_first => "beside: activated",
                    None => "beside: activated again",
                }
            }
            HostCommand::Beside { command: PlaceCommand::MigrateStep { .. }, .. } => {
                "beside: steps of a migration"
            }
            HostCommand::Beside { command: PlaceCommand::RunJob(id), .. } => {
                let name = String::from_utf8_lossy(&id.key).into_owned();
                self.job_runs.entry(name).or_default().push(lsn);
                "beside: jobs"
            }
            HostCommand::ModuleCommand(ModuleCommand::Deactivate { .. }) => {
                self.active.insert(lsn, None);
                "beside: deactivated"
            }
            _ => return Ok(()),
        };
        ledger.news.push(event);
        Ok(())
    }

    /// Runs a command of the active version at a time of the log. Returns the event for the report.
    ///
    /// # Errors
    /// A message if the outcome that `came` differs from that of the model.
    pub fn apply(
        &mut self,
        time_us: u64,
        payload: &[u8],
        came: Option<&Outcome>,
    ) -> Result<&'static str, String> {
        let Command { name, change, .. } =
            Command::unpack(payload).map_err(|error| error.to_string())?;
        let held = self.newest.get(&name).filter(|it| it.expires_us > time_us).cloned();
        let end = |seconds: &u32| time_us + u64::from(*seconds) * SECOND_US;
        let (event, wanted) = match (&change, held) {
            (Change::Acquire { holder, seconds }, None) => {
                self.last_token += 1;
                let (name, holder, token) = (name.clone(), holder.clone(), self.last_token);
                ("leases: acquired", Some(Grant { name, holder, token, expires_us: end(seconds) }))
            }
            (Change::Renew { token, seconds }, Some(held)) if *token == held.token => {
                let expires_us = end(seconds).max(held.expires_us);
                ("leases: renewed", Some(Grant { expires_us, ..held }))
            }
            (Change::Release { token }, Some(held)) if *token == held.token => {
                ("leases: released", Some(Grant { expires_us: time_us, ..held }))
            }
            _ => ("leases: refused", None),
        };
        let agrees = match (&wanted, came) {
            (Some(_), Some(Outcome::Applied(packed))) => {
                Reply::unpack(packed).is_ok_and(|reply| Grant::of(&name, &reply) == wanted)
            }
            (None, Some(Outcome::Refused(_))) | (_, None) => true,
            _ => false,
        };
        if !agrees {
            return Err(format!("{change:?} of the lease {name}: {came:?} instead of {wanted:?}"));
        }
        if let Some(grant) = wanted {
            self.granted.insert(grant.clone());
            self.newest.insert(name, grant);
        }
        Ok(event)
    }

    /// Checks the state of a frontend.
    ///
    /// # Errors
    /// A message if it has another version than the log has activated, or a stopped migration.
    pub fn check_state(&self, view: &MachineView) -> Result<(), String> {
        let (place, wanted) = (view.place(Some("lease")), self.active_at(view.lsn()));
        let runs = place.active.as_ref().map(|active| active.module.digest());
        if runs != wanted {
            return Err(format!("runs {runs:?} beside, but the log activated {wanted:?}"));
        }
        let stopped = place.migration.as_ref().and_then(|migration| migration.stopped.as_ref());
        stopped.map_or(Ok(()), |why| Err(format!("has stopped the migration of leases: {why}")))
    }

    /// Checks the answers that holders got.
    ///
    /// # Errors
    /// A message if the log lacks one, or if a lease has no higher token than one that was
    /// acknowledged before it was asked for.
    pub fn check_answers(&self) -> Result<(), String> {
        for one in &self.acknowledged {
            if !self.granted.contains(&one.grant) {
                return Err(format!("the log lacks {one:?}"));
            }
            let mut earlier = self.acknowledged.iter().filter(|it| it.ended < one.began);
            if one.is_new
                && let Some(other) = earlier.find(|it| it.grant.token >= one.grant.token)
            {
                return Err(format!("the token of {one:?} does not follow that of {other:?}"));
            }
        }
        Ok(())
    }
}
