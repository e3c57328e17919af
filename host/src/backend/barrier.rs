//! Makes a read wait until this frontend's state is recent enough for its consistency level
//! (ReadIndex: Raft thesis 6.4).

use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use tokio::time::Instant;

use crate::cluster::Cluster;
use crate::session::trace::TimedStage;
use crate::session::{Consistency, StatementContext};
use crate::types::{LogPosition, Lsn};

/// Time after a confirmation by the leader in which changes may go ahead without another one. A
/// frontend without a leader soon makes them wait again. They then fail before they have written
/// anything, and not with an unknown outcome. At a distance no confirmation is so young, and
/// heartbeats show the contact instead.
const DEFERRAL_TIME: Duration = Duration::from_millis(50);

/// Delays reads on one frontend until its state is recent enough.
pub struct Barrier {
    cluster: Cluster,
    confirmed: Mutex<Option<Confirmed>>,
}

/// A state with the entry at `lsn` contains all writes that were acknowledged before the time
/// `asked`.
#[derive(Clone, Copy)]
struct Confirmed {
    asked: Instant,
    lsn: Lsn,
}

impl Barrier {
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster, confirmed: Mutex::new(None) }
    }

    /// Waits until this frontend's state is recent enough for the consistency level of the context.
    /// With [`Consistency::Auto`], a read of an application's data must then still
    /// [wait for the leader](Self::catch_up_unless_cut_off).
    ///
    /// # Errors
    /// If no leader answers or the deadline passes first, if the state is quarantined, or if the
    /// client has seen a position that is not part of this frontend's log.
    pub async fn wait(&self, context: &StatementContext) -> Result<(), Failure> {
        let _stage = TimedStage::Barrier.enter();
        self.cluster.machine().usable()?;
        if let Some(position) = context.foreign_position
            && context.consistency != Consistency::Any
        {
            self.check_history(position).await?;
        }
        let token = Lsn(context.token);
        let needed = match context.consistency {
            Consistency::Any => return Ok(()),
            Consistency::Auto | Consistency::Session => token,
            Consistency::Linearizable | Consistency::LinearizableChange => {
                self.confirm(context.deadline).await?.max(token)
            }
            Consistency::Bounded { max_staleness } => {
                let lsn = match self.confirmed_within(max_staleness) {
                    Some(lsn) => lsn,
                    None => self.confirm(context.deadline).await?,
                };
                lsn.max(token)
            }
        };
        if self.cluster.machine().lsn() >= needed {
            return Ok(());
        }
        self.cluster.wait_applied(needed, context.deadline).await
    }

    /// Returns whether a request may be evaluated before it [waits](Self::wait), as
    /// [`Consistency::LinearizableChange`] describes.
    pub fn may_defer(&self, context: &StatementContext) -> bool {
        let machine = self.cluster.machine();
        let age_max = || match self.cluster.node().has_distant_contact() {
            true => Duration::MAX,
            false => DEFERRAL_TIME,
        };
        context.consistency == Consistency::LinearizableChange
            && machine.usable().is_ok()
            && self.confirmed_within(age_max()).is_some_and(|lsn| machine.lsn() >= lsn)
    }

    /// Returns the last LSN that the leader has confirmed, unless it was asked longer ago.
    fn confirmed_within(&self, age_max: Duration) -> Option<Lsn> {
        let known = *self.confirmed.lock();
        known.filter(|known| known.asked.elapsed() <= age_max).map(|known| known.lsn)
    }

    /// Checks that the log contains a position that the client has seen in another generation of
    /// the cluster. A restore or a recovery may have removed it.
    async fn check_history(&self, position: LogPosition) -> Result<(), Failure> {
        let own = self.cluster.identity().generation;
        let removed = |began: &str| {
            let message = format!(
                "the catalog version {position} in wait_lsn belongs to epoch {} of the cluster, \
                 and this is epoch {own}{began}; run SET wait_lsn = DEFAULT and read again",
                position.generation
            );
            Failure::of(errors::OTHER_GENERATION, message)
        };
        if position.generation > own {
            return Err(removed(""));
        }
        let view = self.cluster.machine().view();
        let recoveries = self.cluster.blocking(move || view.recoveries()).await;
        let recoveries = recoveries
            .map_err(|error| Failure::of(errors::INTERRUPTED, error.to_string()))?
            .map_err(|error| Failure::of(errors::UNREADABLE_STATE, error.to_string()))?;
        match recoveries.iter().find(|recovery| recovery.has_removed(&position)) {
            None => Ok(()),
            Some(recovery) => Err(removed(&format!(
                ", which began without it at LSN {} after a restore or a recovery",
                recovery.lsn
            ))),
        }
    }

    /// Waits until this frontend has applied all writes that were acknowledged before the call.
    ///
    /// # Errors
    /// If no leader answers or the deadline passes first, or if this frontend shuts down.
    pub async fn catch_up(&self, deadline: Instant) -> Result<(), Failure> {
        let _stage = TimedStage::Barrier.enter();
        let lsn = self.confirm(deadline).await?;
        self.cluster.wait_applied(lsn, deadline).await
    }

    /// Works as [`catch_up`](Self::catch_up), for a client that has not asked to wait for a leader,
    /// and so should soon learn that it needs another frontend. Returns the LSN of the last of
    /// those writes.
    pub async fn catch_up_unless_cut_off(&self, deadline: Instant) -> Result<Lsn, Failure> {
        let _stage = TimedStage::Barrier.enter();
        let caught_up = async {
            let lsn = self.confirm(deadline).await?;
            self.cluster.wait_applied(lsn, deadline).await.map(|()| lsn)
        };
        tokio::select! {
            biased;
            caught_up = caught_up => caught_up,
            () = self.cluster.node().until_cut_off() => {
                let message = "this frontend has no contact with a leader that has a majority, so \
                               its data may be old; nothing was changed. Use another frontend, or \
                               accept old data with SET read_consistency = 'session'";
                Err(Failure::of(errors::NO_LEADER, message))
            }
            failure = self.cluster.outage().dismissal() => Err(failure),
        }
    }

    async fn confirm(&self, deadline: Instant) -> Result<Lsn, Failure> {
        let asked = Instant::now();
        let read = self.cluster.node().read_index().get(deadline).await;
        let lsn = read.map_err(|error| error.failure())?;
        let mut confirmed = self.confirmed.lock();
        if confirmed.is_none_or(|known| known.asked < asked) {
            *confirmed = Some(Confirmed { asked, lsn });
        }
        Ok(lsn)
    }
}
