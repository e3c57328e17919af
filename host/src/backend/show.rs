//! Executes `SHOW FRONTENDS`, and warns of rows that may be out of date.

use std::time::Duration;

use quorate_wire::{Body, Column, Failure, Value, Warning, errors};
use tokio::time::Instant;

use super::Services;
use crate::cluster::Cluster;
use crate::cluster::membership::votes::Leaver;
use crate::raft::ReadError;
use crate::session::{Answer, Consistency, StatementContext};
use crate::types::wording::{OUTDATED, is_outdated};

/// Maximum time that the statement waits for the leader.
const CONFIRM_TIMEOUT: Duration = Duration::from_millis(1500);

impl Services {
    /// Returns a linearizable list if there is a quorum. Otherwise returns the list that this
    /// frontend knows, with a warning.
    pub(super) async fn show_frontends(
        &self,
        mut context: StatementContext,
    ) -> Result<Answer, Failure> {
        context.consistency = Consistency::Linearizable;
        let limit = self.cluster.node().patience(CONFIRM_TIMEOUT);
        context.deadline = context.deadline.min(Instant::now() + limit);
        let confirmed = self.barrier.wait(&context).await;
        let asked = self.health.ask_all().await;
        let mut rows = self.health.frontends_of(&asked).await;

        // Contact can be lost while the frontends are asked.
        let contact = self.cluster.node().contact().problem();
        let doubt = confirmed.err().or(contact.map(|why| Failure::of(errors::NO_LEADER, why)));
        let confirmation = match &doubt {
            None => "CONFIRMED",
            Some(failure) if lacks_majority(failure) => "NO_MAJORITY",
            Some(_) => "UNCONFIRMED",
        };
        rows.columns.extend(["Confirmation", "Insecure"].map(Column::text));
        for (row, one) in rows.rows.iter_mut().zip(&asked) {
            let is_insecure = one.status.as_ref().ok().map(|it| (!it.is_closed).to_string());
            row.extend([Value::from(confirmation), Value::from(is_insecure)]);
        }

        // `quorate status` takes the first warning for the reason of the doubt.
        let mut answer = self.here(rows);
        if let Some(failure) = doubt {
            answer.reply.warnings.push(outdated(failure, answer.lsn));
        }
        // Dropped voters have no rows. `quorate status` counts the warnings with this code.
        let (view, code) = (self.cluster.machine().view(), errors::CHANGED_MEANWHILE.number);
        for dropped in Leaver::all(&view).iter().filter(|one| view.frontend(one.node).is_none()) {
            answer.reply.warnings.push(Warning { code, message: dropped.advice() });
        }
        // On a machine of its own, a cluster without a password is no reason to warn all the time.
        if !self.cluster.config().get().trusted.networks().is_empty()
            && let Some(message) = open_access(&self.cluster)
        {
            answer.reply.warnings.push(Warning { code: errors::OTHER.number, message });
        }
        Ok(answer)
    }

    /// Names the former followers whose votes a statement may have waited for.
    pub(super) fn with_awaited_votes(&self, mut failure: Failure) -> Failure {
        if (errors::NO_LEADER.is(&failure) || errors::OUTCOME_UNKNOWN.is(&failure))
            && let Some(advice) = self.cluster.awaited_votes()
        {
            failure.message = format!("{}. {advice}", failure.message);
        }
        failure
    }

    /// Adds a warning to rows if this frontend has no contact with a leader that has a majority.
    pub(super) fn with_contact_warning(&self, mut answer: Answer) -> Answer {
        if matches!(answer.reply.body, Body::Rows(_))
            && let Some(problem) = self.cluster.node().contact().problem()
            && !answer.reply.warnings.iter().any(|warning| is_outdated(&warning.message))
        {
            let failure = Failure::of(errors::NO_LEADER, problem);
            answer.reply.warnings.push(outdated(failure, answer.lsn));
        }
        answer
    }
}

fn lacks_majority(failure: &Failure) -> bool {
    *failure == ReadError::NoLeader.failure()
}

/// Returns the warning that a list may be out of date, with the reason.
fn outdated(failure: Failure, lsn: u64) -> Warning {
    let reason = if lacks_majority(&failure) {
        // The message of this failure advises to run SHOW FRONTENDS, so it is replaced.
        "no majority of the followers answers".to_owned()
    } else {
        failure.message
    };
    let message = format!("{reason}; this is what this frontend knows at LSN {lsn}, {OUTDATED}");
    Warning { code: failure.code, message }
}

/// Describes who can use the cluster without a password, or returns `None` if nobody can.
pub(crate) fn open_access(cluster: &Cluster) -> Option<String> {
    let config = cluster.config().get();
    if !config.is_insecure() || !cluster.machine().view().accounts().is_open() {
        return None;
    }
    let networks: Vec<_> = config.trusted.networks().iter().map(ToString::to_string).collect();
    let others = match networks.is_empty() {
        true => String::new(),
        false => format!(" and in {}", networks.join(", ")),
    };
    Some(format!(
        "root has no password, so every client on this machine{others} has all privileges; run SET \
         PASSWORD FOR root = PASSWORD('..') to set one"
    ))
}
