//! The records and commands of webhooks, which send the catalog's changes to a receiver.
//!
//! Each webhook has a cursor into the numbered rows of `quorate.changes`, so a commit does nothing
//! for webhooks. A worker claims the webhook, reads its [`backlog`], sends the events, and moves
//! the cursor after the receiver has accepted them. A *gap* tells the receiver that it may have
//! missed changes. `apply/webhooks.rs` applies the commands.
//!
//! The *generation* is the epoch of the cluster, which a restore or recovery of the cluster raises.
//! A *lease* is the time for which one worker has the webhook.

use quorate_guest::{ReadStore, Table, codec, versioned};

use crate::shared::keys::{CHANGE_COUNTER, NEXT_ID, tag};

pub mod backlog;
pub mod filter;
pub mod parts;

/// The webhooks by name in small letters.
pub const WEBHOOKS: Table<String, Webhook> = Table::new(tag::WEBHOOKS);

/// The content of `CREATE WEBHOOK`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Subscription {
    /// The name of the receiver, which is the title of a section in the file in which the operator
    /// lists the receivers.
    pub receiver: String,
    /// The number of the user whose privileges limit the events.
    pub owner: u64,
    pub filter: filter::Filter,
}
codec!(struct Subscription { receiver, owner, filter });

/// A webhook with its progress.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Webhook {
    pub subscription: Subscription,
    pub created_us: u64,
    /// The LSN of the last change of this row. After a claim, the number of the lease.
    pub version: u64,
    /// The number of the first change that is neither delivered nor skipped.
    pub cursor: u64,
    /// The last generation of the cluster that the receiver knows of.
    pub generation: u64,
    /// The last worker; empty before the first claim.
    pub worker: String,
    pub is_claimed: bool,
    /// The end of the lease, or of the pause after a failure.
    pub free_us: u64,
    pub delivered: u64,
    /// The number of delivered events that tell of a gap.
    pub gaps: u64,
    /// The number of failures since the last success.
    pub failures: u64,
    /// The reason of the last failure.
    pub message: String,
}
versioned!(struct Webhook {
    1 = {
        subscription, created_us, version, cursor, generation, worker, is_claimed, free_us,
        delivered, gaps, failures, message
    }
});

/// A command for the webhook with a name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebhookCommand {
    pub name: String,
    /// The generation of the cluster, which only an evaluation can ask for.
    pub generation: u64,
    pub step: WebhookStep,
}
codec!(struct WebhookCommand { name, generation, step });

/// The statements `CREATE`, `DROP`, `CLAIM` and `FINISH WEBHOOK`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WebhookStep {
    Create { subscription: Subscription },
    Drop,
    Claim { version: u64, worker: String },
    Finish { lease: u64, report: DeliveryReport },
}
codec!(enum WebhookStep {
    0 = Create { subscription },
    1 = Drop,
    2 = Claim { version, worker },
    3 = Finish { lease, report },
});

/// The result of a worker's attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeliveryReport {
    pub cursor: u64,
    pub delivered: u64,
    pub gaps: u64,
    pub failure: Option<String>,
}
codec!(struct DeliveryReport { cursor, delivered, gaps, failure });

/// Returns the number that the next change will get.
pub fn next_change(store: &dyn ReadStore) -> u64 {
    NEXT_ID.get(store, &CHANGE_COUNTER).unwrap_or(0)
}

impl Subscription {
    /// Returns whether another subscription has the same object and the same owner.
    pub fn is_like(&self, other: &Self) -> bool {
        let [own, other] = [self, other].map(|Self { owner, filter, .. }| {
            (owner, &filter.catalog, &filter.object, filter.is_table)
        });
        own == other
    }
}
