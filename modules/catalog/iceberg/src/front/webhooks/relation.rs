//! Lists the webhooks, for the system table `quorate.webhooks` and for `SHOW WEBHOOKS`. The router
//! calls [`scan`] for each page.
//!
//! Users read here whether events are delivered. Workers, which send the events, poll the same
//! rows: `NextMs` is the time from which a webhook should be claimed, and `Version` goes into
//! `CLAIM WEBHOOK`. The *backlog* has the changes that wait for a webhook, and a *gap* means that
//! some are lost.
//!
//! A caller *manages* a webhook that it may see and drop.

use quorate_guest::{Relation, RelationColumn, RelationName, RelationPage, Value};

use crate::apply::webhooks::manages;
use crate::shared::calendar::timestamp_text;
use crate::shared::changes::DATABASE;
use crate::shared::grants::Access;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::page::Row;
use crate::state::keys::{self, WAREHOUSES};
use crate::state::webhooks::backlog::Backlog;
use crate::state::webhooks::{Subscription, WEBHOOKS, Webhook, next_change};

/// The name of the relation.
pub const NAME: &str = "webhooks";
/// The number of webhooks that are visited for one page.
const PAGE_ROWS: u32 = 4;

// The texts of the column `Message`.
pub(super) const UNCLAIMED: &str =
    "No frontend sends to the receiver yet, so events wait. Add its section to receivers_file";
pub(super) const ORPHANED: &str = "The owner was dropped. Drop the webhook";
const RESTORED: &str = "The cluster was restored. Events wait for ALTER SYSTEM TAKE OVER WAREHOUSE";

pub(super) fn columns() -> Columns {
    let names = "Name, Object, Events, Receiver, Owner, State, Pending, PendingSince, Behind, \
                 Delivered, Gaps, Failures, Message, Worker, Version, SinceMs, NextMs, Warehouse";
    Columns::new(names.split(", "))
        .integers(&["Pending", "Behind", "Delivered", "Gaps", "Failures"])
        .integers(&["Version", "SinceMs", "NextMs"])
        .timestamps(&["PendingSince"])
}

/// Returns the description for the host.
pub fn describe() -> Relation {
    let columns =
        columns().0.into_iter().map(|column| RelationColumn::new(&column.name, column.column_type));
    Relation { name: RelationName::new(DATABASE, NAME), columns: columns.collect() }
}

/// Returns one page, with the webhooks that the caller manages.
pub fn scan(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    let page = WEBHOOKS.page(access.store, cursor, PAGE_ROWS);
    let seen = page.entries.iter().filter(|(_, webhook)| manages(access, webhook));
    RelationPage {
        rows: seen.map(|(name, webhook)| row(access, name, webhook)).collect(),
        next: page.next,
    }
}

fn row(access: &Access<'_>, name: &str, webhook: &Webhook) -> Row {
    let store = access.store;
    let backlog = Backlog::of(access, webhook);
    let Subscription { receiver, owner, filter } = &webhook.subscription;
    let owner = access.context.name_of(*owner);
    // `worker` is the last worker, and empty until the first claim.
    let is_new = webhook.worker.is_empty();
    // A new webhook is due even without events, so that a worker confirms its receiver.
    let since_us = if is_new { Some(webhook.created_us) } else { backlog.since_us() };
    let is_due =
        since_us.is_some() || backlog.has_gap() || webhook.is_claimed || webhook.failures > 0;

    let (state, message) = match &owner {
        None => ("OWNER DROPPED", ORPHANED),
        _ if webhook.is_claimed => ("SENDING", &*webhook.message),
        _ if webhook.failures > 0 => ("FAILING", &*webhook.message),
        // The receiver has not yet heard that the cluster was restored.
        _ if backlog.is_restored => ("RESTORED", RESTORED),
        _ if is_new => ("NEW", UNCLAIMED),
        _ => (if is_due { "DUE" } else { "IDLE" }, ""),
    };

    // A restored cluster may be only a copy, which must not send. So the row names the warehouse,
    // and a worker first asks which cluster owns it.
    let warehouse = match keys::warehouse_id(store, &filter.catalog) {
        Some(id) if backlog.is_restored => WAREHOUSES.get(store, &id),
        _ => None,
    };
    let can_send = owner.is_some() && (!backlog.is_restored || warehouse.is_some());

    let location = match warehouse {
        Some(warehouse) if access.is_full() => Some(warehouse.location),
        _ => None,
    };
    let number = |number: u64| Value::Int(number.cast_signed());
    vec![
        name.into(),
        filter.object.as_str().into(),
        (!filter.actions.is_empty()).then(|| filter.actions.join(", ")).into(),
        receiver.as_str().into(),
        owner.into(),
        state.into(),
        // `Pending`: the events among the first changes after the webhook's cursor.
        number(backlog.changes.len() as u64 + u64::from(backlog.has_gap())),
        since_us.map(timestamp_text).into(),
        // `Behind`: all changes after the cursor, also those that the webhook does not want.
        number(next_change(store) - webhook.cursor),
        number(webhook.delivered),
        number(webhook.gaps),
        number(webhook.failures),
        message.into(),
        webhook.worker.as_str().into(),
        number(webhook.version),
        since_us.map_or(Value::Null, |us| number(us / 1000)),
        // `NextMs`: `free_us` is the end of a worker's lease, or of the pause after a failure.
        if is_due && can_send { number(webhook.free_us.div_ceil(1000)) } else { Value::Null },
        location.into(),
    ]
}
