//! Executes `ALTER SYSTEM TAKE OVER WAREHOUSE`.
//!
//! The previous owner may have committed what this cluster lacks. Writers come in as soon as the
//! folder has its new marker, and their commits hide that. So the module hears of it first.

use std::collections::BTreeSet;
use std::sync::Weak;

use quorate_wire::{Failure, Reply, errors};
use tokio::time::Instant;

use super::backups::Record;
use super::folders::folders;
use super::{Services, offers};
use crate::contract::{
    ContractStatement, DELETION_IS_PAUSED, DELETION_STAYS_PAUSED, LOCATION_IS_PINNED,
};
use crate::documents::Location;
use crate::session::{Answer, Consistency, StatementContext};
use crate::types::{Caller, HostCommand};

impl Services {
    pub(super) async fn take_over(
        &self,
        context: &StatementContext,
        url: &str,
    ) -> Result<Answer, Failure> {
        let (folder, deadline) = (Location::parse(url)?, context.deadline);
        self.barrier.catch_up(deadline).await?;
        let is_own = self.documents.check_owner(&folder, deadline).await.is_ok();
        let (mut reply, mut remains) = (Reply::done(), "");
        if !is_own && offers(&self.cluster, ContractStatement::PinLocation(url)) {
            let listed = folders(&self.cluster).await;
            let listed =
                listed.map_err(|failure| with_remark(failure, ". Nothing was taken over"))?;
            for url in covered(&folder, &listed) {
                self.announce(ContractStatement::PinLocation(&url), deadline).await?;
            }
            reply = reply.with_warning(errors::OTHER.number, LOCATION_IS_PINNED);
        } else if !is_own && offers(&self.cluster, ContractStatement::PauseDeletion) {
            self.announce(ContractStatement::PauseDeletion, deadline).await?;
            reply = reply.with_warning(errors::OTHER.number, DELETION_IS_PAUSED);
            remains = DELETION_STAYS_PAUSED;
        }
        let taken = self.documents.take_over(url, deadline).await;
        taken.map_err(|failure| with_remark(failure, remains))?;
        let confirmation = Record::of(&self.cluster.machine().view()).confirmation();
        if let Some(setting) = confirmation {
            let (host, set) = (Caller::HOST, HostCommand::Set(vec![setting]));
            let remark =
                ". The location is taken over, but backups still wait; repeat the statement";
            let confirmed = self.cluster.run(&host, set, deadline).await;
            confirmed.map_err(|failure| with_remark(failure, remark))?;
        }
        Ok(Answer::new(reply, self.cluster.machine().lsn().0))
    }

    /// Sends a statement to the default module, as the host.
    async fn announce(
        &self,
        statement: ContractStatement<'_>,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let sql = statement.to_string();
        let stopping = || Failure::of(errors::SHUTTING_DOWN, "this frontend is shutting down");
        let sessions = self.sessions.get().and_then(Weak::upgrade).ok_or_else(stopping)?;
        let time = deadline.saturating_duration_since(Instant::now());
        let sent =
            sessions.execute_local("take-over", &sql, (Consistency::Linearizable, time)).await;
        let remark = format!(". Nothing was taken over, because {sql} must succeed first");
        sent.map(drop).map_err(|failure| with_remark(failure, &remark))
    }
}

/// Returns a folder, and those of the listed locations for which its marker counts, too.
fn covered(folder: &Location, listed: &[String]) -> BTreeSet<String> {
    let listed = listed.iter().filter_map(|url| Location::parse(url).ok());
    let inside = listed.filter(|location| location.is_in(folder));
    inside.chain([folder.clone()]).map(|location| location.to_string()).collect()
}

fn with_remark(mut failure: Failure, remark: &str) -> Failure {
    failure.message.push_str(remark);
    failure
}
