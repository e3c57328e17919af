//! One delivery: claims a webhook, posts its events one by one, and stores the cursor.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Context;
use quorate_sql::quote_string;
use tokio::time::{Instant, sleep};

use super::{POLL, POLL_UNUSED, Sender, Webhook};
use crate::Place;
use crate::rows::uncut;
use crate::statements::{Reading, cell, is_transient};

/// Time after which no further post begins, so that a delivery ends within its lease.
const SENDING_MAX: Duration = Duration::from_secs(10);
/// Maximum number of attempts to store the cursor.
const FINISHES_MAX: usize = 10;

#[derive(Default)]
struct Progress {
    cursor: u64,
    delivered: u64,
    gaps: u64,
}

impl Sender<'_> {
    /// Returns false if this worker did not get the webhook.
    pub(super) async fn deliver(&self, webhook: &Webhook) -> anyhow::Result<bool> {
        if let Some(warehouse) = &webhook.warehouse {
            let other = self.cluster.other_owner(&Place::parse(warehouse)?).await;
            if !matches!(other, Ok(None)) {
                sleep(POLL_UNUSED).await;
                return other.map(|_| false);
            }
        }
        let (name, worker) = (quote_string(&webhook.name), quote_string(self.worker));
        let claim = format!("CLAIM WEBHOOK {name} VERSION {} WORKER {worker}", webhook.version);
        let found = match self.cluster.run(&claim, Reading::Local).await {
            Ok(found) => found,
            Err(error) if is_transient(&error) => return Ok(false),
            Err(error) => {
                sleep(POLL_UNUSED).await;
                return Err(error);
            }
        };
        let Some(lease) = found.rows.first().and_then(|row| cell(&found, row, "Lease")) else {
            return Ok(false);
        };
        let (held, mut progress) = (format!("WEBHOOK {name} LEASE {lease}"), Progress::default());
        let sent = self.send(webhook, &held, &mut progress).await;
        let Progress { cursor, delivered, gaps } = progress;
        let mut finish = format!("FINISH {held} AT {cursor} DELIVERED {delivered} GAPS {gaps}");
        if let Err(error) = &sent {
            finish += &format!(" FAILED {}", quote_string(&format!("{error:#}")));
        }
        for _ in 0..FINISHES_MAX {
            match self.cluster.run(&finish, Reading::Latest).await {
                Err(error) if is_transient(&error) => sleep(POLL).await,
                finished => return sent.and(finished).map(|_| true),
            }
        }
        anyhow::bail!("the cluster does not store the progress, so some events will be sent again")
    }

    async fn send(&self, webhook: &Webhook, held: &str, done: &mut Progress) -> anyhow::Result<()> {
        let Webhook { receiver, owner, .. } = webhook;
        let account = owner.strip_prefix('\'').and_then(|rest| rest.rsplit_once("'@'"));
        self.receivers.admit(receiver, account.context("the owner has no account")?.0)?;
        let roles = Vec::from_iter(self.roles(owner).await?.iter().map(|it| quote_string(it)));
        let read = format!("READ {held} ROLES {}", roles.join(", "));
        let found = self.cluster.run(&read, Reading::Latest).await?;
        let began = Instant::now();
        for row in found.rows.iter().take_while(|_| began.elapsed() < SENDING_MAX) {
            let text = |column| cell(&found, row, column);
            if let Some((id, event)) = text("Id").zip(text("Event")) {
                self.receivers.post(receiver, &id, &event).await?;
                done.delivered += 1;
                done.gaps += u64::from(text("Gap").is_some_and(|gap| gap == "1"));
            }
            done.cursor = text("At").context("an event has no cursor")?.parse()?;
        }
        Ok(())
    }

    /// Returns the roles that an account has now, with the inherited ones.
    async fn roles(&self, account: &str) -> anyhow::Result<BTreeSet<String>> {
        let query = format!(
            "SELECT FROM_ROLE, COALESCE(TO_ROLE, '') AS Heir, COALESCE(TO_USER, '') AS Holder \
             FROM sys.role_edges WHERE TO_USER IS NULL OR TO_USER = {}",
            quote_string(account)
        );
        let edges = uncut(self.cluster, &query, ["FROM_ROLE", "Heir", "Holder"]).await;
        let (mut next, mut inherited) = (vec!["public".to_owned()], BTreeMap::<_, Vec<_>>::new());
        for [role, successor, holder] in edges.context("cannot read the owner's roles")? {
            // The comparison in the query may ignore case.
            if holder == account {
                next.push(role);
            } else if !successor.is_empty() {
                inherited.entry(successor).or_default().push(role);
            }
        }
        let mut roles = BTreeSet::new();
        while let Some(role) = next.pop() {
            next.extend(inherited.remove(&role).unwrap_or_default());
            roles.insert(role);
        }
        Ok(roles)
    }
}
