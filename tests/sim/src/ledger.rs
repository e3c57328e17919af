//! A model of modules and levels, computed from the committed log independently of the
//! system: the active module, the scheduled activation, and each frontend's acknowledgements.
//!
//! The ledger takes from the outcomes which commands were applied and which were refused. It
//! computes the effects of applied commands itself and checks that they were allowed.

use std::collections::{BTreeMap, BTreeSet};

use quorate::types::{
    AckPolicy, ActivationRequest, ActivationTime, HostCommand, Level, Levels, Lsn, ModuleCommand,
    ModuleDigest, NodeId, Outcome,
};
use quorate_wire::{Body, Codec, Reply};

/// The voters of a membership: one set, or two for a joint membership.
pub(super) type Electorate = Vec<BTreeSet<NodeId>>;

/// The result of a command of the host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ended {
    /// The command changed something.
    Done,
    /// The command was accepted, but there was nothing to do.
    Idle,
    /// The command was refused.
    Refused,
}

impl Ended {
    /// Returns the result that an outcome stands for.
    pub fn of(outcome: &Outcome) -> Self {
        let Outcome::Applied(packed) = outcome else { return Self::Refused };
        match Reply::unpack(packed).map(|reply| reply.body) {
            Ok(Body::Done { affected: 0 }) => Self::Idle,
            _ => Self::Done,
        }
    }
}

#[derive(Clone)]
struct Scheduled {
    /// LSN of the entry that scheduled the activation.
    since: Lsn,
    order: ActivationRequest,
}

/// The history of modules and levels, as far as the log was read.
#[derive(Default)]
pub(super) struct Ledger {
    /// By LSN of each activation, the module that it activated.
    active: BTreeMap<Lsn, ModuleDigest>,
    /// By LSN of each change of the level, the new level.
    levels: BTreeMap<Lsn, Level>,
    /// By LSN of each change, the pending activation, or `None` if there is none from then on.
    scheduled: BTreeMap<Lsn, Option<Scheduled>>,
    /// By module and frontend, the newest answer: true if the frontend can run the module, false if
    /// it refused it.
    said: BTreeMap<ModuleDigest, BTreeMap<NodeId, bool>>,
    /// By frontend, the levels that it has announced.
    can: BTreeMap<NodeId, Levels>,
    /// Names of events that the report counts.
    pub news: Vec<&'static str>,
}

fn newest<T: Clone>(all: &BTreeMap<Lsn, T>, lsn: Lsn) -> Option<T> {
    all.range(..=lsn).next_back().map(|(_, it)| it.clone())
}

impl Ledger {
    /// Returns the active module as of an LSN.
    pub fn active_at(&self, lsn: Lsn) -> Option<ModuleDigest> {
        newest(&self.active, lsn)
    }

    /// Returns the level in force as of an LSN.
    pub fn level_at(&self, lsn: Lsn) -> Level {
        newest(&self.levels, lsn).unwrap_or_default()
    }

    /// Returns the LSN of the entry that scheduled the pending activation, as of an LSN.
    pub fn scheduled_at(&self, lsn: Lsn) -> Option<Lsn> {
        self.waiting(lsn).map(|scheduled| scheduled.since)
    }

    fn waiting(&self, lsn: Lsn) -> Option<Scheduled> {
        newest(&self.scheduled, lsn).flatten()
    }

    /// Runs the scheduled activation that is due at an LSN, before the commands of that entry.
    /// `attempt` returns the outcome that the system reports for it.
    ///
    /// # Errors
    /// A message if the system violated a rule.
    pub fn begin(
        &mut self,
        lsn: Lsn,
        voters: &Electorate,
        attempt: impl Fn() -> Option<Outcome>,
    ) -> Result<(), String> {
        let Some(Scheduled { order, .. }) = self.waiting(lsn) else { return Ok(()) };
        if !matches!(order.when, ActivationTime::AtLsn(due) if due <= lsn) {
            return Ok(());
        }
        let came = attempt().ok_or("the activation scheduled for this LSN was not attempted")?;
        self.scheduled.insert(lsn, None);
        if Ended::of(&came) == Ended::Refused {
            self.news.push("modules: refused at their LSN");
            return Ok(());
        }
        self.news.push("modules: activated at their LSN");
        self.activate(lsn, &order, voters)
    }

    /// Records a command of the host and its result.
    ///
    /// # Errors
    /// A message if the system violated a rule.
    pub fn host(
        &mut self,
        lsn: Lsn,
        command: &HostCommand,
        ended: Ended,
        voters: &Electorate,
    ) -> Result<(), String> {
        if let HostCommand::ModuleCommand(ModuleCommand::RunScheduled { since }) = command {
            return self.timed(lsn, *since, ended, voters);
        }
        if ended != Ended::Done {
            return Ok(());
        }
        match command {
            HostCommand::ModuleCommand(ModuleCommand::Activate(order))
                if order.when == ActivationTime::Now =>
            {
                self.activate(lsn, order, voters)?;
            }
            HostCommand::ModuleCommand(ModuleCommand::Activate(order)) => {
                if self.waiting(lsn).is_some() {
                    return Err(
                        "an activation was scheduled while another one was scheduled already"
                            .to_owned(),
                    );
                }
                self.check_said(order, voters)?;
                let scheduled = Scheduled { since: lsn, order: order.clone() };
                self.scheduled.insert(lsn, Some(scheduled));
            }
            HostCommand::ModuleCommand(ModuleCommand::CancelScheduled) => {
                self.scheduled.insert(lsn, None);
            }
            HostCommand::ModuleCommand(ModuleCommand::Retire { digest }) => {
                let waits = self.waiting(lsn).is_some_and(|it| it.order.to == *digest);
                if waits || self.active_at(lsn) == Some(*digest) {
                    return Err(format!(
                        "module {digest} was retired, although it is active or scheduled"
                    ));
                }
                self.said.remove(digest);
            }
            HostCommand::AcknowledgeModule { node, digest, refusal } => {
                self.said.entry(*digest).or_default().insert(*node, refusal.is_none());
            }
            HostCommand::AnnounceEpochs { node, epochs: levels } => {
                self.can.insert(*node, *levels);
            }
            HostCommand::ChangeEpoch { from, to } => self.change_level(lsn, *from, *to, voters)?,
            _ => {}
        }
        Ok(())
    }

    /// Records a scheduled activation that the leader has started because its time had come.
    /// `since` is the LSN of the entry that scheduled it.
    fn timed(
        &mut self,
        lsn: Lsn,
        since: Lsn,
        ended: Ended,
        voters: &Electorate,
    ) -> Result<(), String> {
        if ended == Ended::Idle {
            return Ok(());
        }
        let waiting = self.waiting(lsn).filter(|it| it.since == since);
        let Some(Scheduled { order, .. }) = waiting else {
            return Err(format!(
                "the activation that was scheduled at LSN {since} took effect, although it had \
                 been cancelled or had taken effect before"
            ));
        };
        self.scheduled.insert(lsn, None);
        if ended == Ended::Refused {
            return Ok(());
        }
        self.news.push("modules: activated at their time");
        self.activate(lsn, &order, voters)
    }

    /// Records an activation. Its request must name the module that is active. Later commands, also
    /// of the same entry, are for the new module.
    fn activate(
        &mut self,
        lsn: Lsn,
        order: &ActivationRequest,
        voters: &Electorate,
    ) -> Result<(), String> {
        let (active, ActivationRequest { to, expected, .. }) = (self.active_at(lsn), order);
        // The module is active already: the command resumes its stopped migration.
        if active == Some(*to) {
            return Ok(());
        }
        if active != *expected {
            return Err(format!(
                "module {to} was activated by a request that expects {expected:?} to be active, \
                 but {active:?} was"
            ));
        }
        self.check_said(order, voters)?;
        self.active.insert(lsn, *to);
        Ok(())
    }

    /// Checks that the voters that `order.ack_policy` asks for have acknowledged the module.
    pub fn check_said(&self, order: &ActivationRequest, voters: &Electorate) -> Result<(), String> {
        let none = BTreeMap::new();
        let said = self.said.get(&order.to).unwrap_or(&none);
        let can = |node: &&NodeId| said.get(*node) == Some(&true);
        let is_open = said.values().any(|can| *can)
            && voters.iter().all(|half| match order.ack_policy {
                AckPolicy::All => half.iter().all(|node| can(&node)),
                AckPolicy::Quorum => 2 * half.iter().filter(can).count() > half.len(),
                AckPolicy::One => true,
            });
        if is_open {
            return Ok(());
        }
        Err(format!(
            "{order:?} was accepted without the necessary acknowledgements; voters {voters:?}, \
             acknowledgements {said:?}"
        ))
    }

    fn change_level(
        &mut self,
        lsn: Lsn,
        from: Level,
        to: Level,
        voters: &Electorate,
    ) -> Result<(), String> {
        let able = |node: &NodeId| self.can.get(node).copied().unwrap_or(Levels::FIRST).contain(to);
        if self.level_at(lsn) != from || to <= from || !voters.iter().flatten().all(able) {
            return Err(format!(
                "level {to} was put in force after {from}, against the rules; voters \
                 {voters:?}, supported levels {:?}",
                self.can
            ));
        }
        self.news.push("levels: put in force");
        self.said.clear();
        self.levels.insert(lsn, to);
        Ok(())
    }
}
