//! Applies the commands that create and drop webhooks, and that hand them to workers.
//!
//! The module cannot send HTTP requests. So a *worker* claims a webhook, sends the events after its
//! *cursor* in `quorate.changes`, and reports how far it got. The claim gives the worker a *lease*
//! for 30 s, which is named by the LSN of the claim.
//!
//! A lease only avoids duplicate deliveries; the order of events does not depend on it. Each worker
//! sends an event only after the receiver has accepted all earlier ones, so events first arrive in
//! order even if two workers send.
//!
//! A webhook's `version` is the LSN of its last change, and so the number of its lease after a
//! claim. `free_us` is the end of the lease, or of the pause after a failure. `generation` is the
//! last epoch of the cluster that the receiver knows of.

use quorate_guest::{Context, Failure, Reply, WriteStore, errors};

use crate::shared::grants::Access;
use crate::shared::refusal::invalid;
use crate::shared::sql::answer::Columns;
use crate::state::access_of;
use crate::state::maintenance::SECOND_US;
use crate::state::maintenance::leases::check_worker;
use crate::state::webhooks::{
    DeliveryReport, Subscription, WEBHOOKS, Webhook, WebhookCommand, WebhookStep, next_change,
};

/// The maximum numbers of webhooks in the cluster, and of one user who is no administrator.
const WEBHOOKS_MAX: usize = 100;
const OWN_MAX: usize = 10;
/// The last places below `WEBHOOKS_MAX`, which only an administrator can fill.
const RESERVED: usize = 10;
const LEASE_US: u64 = 30 * SECOND_US;
/// The pause after a failure is one second. Further failures double it at most this many times.
const DOUBLINGS_MAX: u64 = 7;

/// Runs a command.
///
/// # Errors
/// Fails if the caller lacks a privilege, or if the state does not allow the command.
pub fn apply(
    context: &Context,
    store: &mut dyn WriteStore,
    WebhookCommand { name, generation, step }: WebhookCommand,
) -> Result<Reply, Failure> {
    let (access, found) = (access_of(context, store), WEBHOOKS.get(store, &name));
    let (now_us, version) = (context.time_us, context.lsn);
    let (webhook, reply) = match step {
        WebhookStep::Create { subscription } => {
            check_new(&access, &name, &subscription)?;
            let (cursor, created_us) = (next_change(store), now_us);
            let new = Webhook { subscription, created_us, cursor, ..Webhook::default() };
            (Webhook { generation, ..new }, Reply::done())
        }
        WebhookStep::Drop => {
            if !found.is_some_and(|webhook| manages(&access, &webhook)) {
                return Err(unknown(&name));
            }
            WEBHOOKS.delete(store, &name);
            return Ok(Reply::done());
        }
        WebhookStep::Claim { version: seen, worker } => {
            check_sender(&access)?;
            let reply = |rows| Reply::rows(Columns::new(["Lease"]).integers(&["Lease"]).0, rows);
            // A worker that has restarted need not wait for its own lease.
            let is_free =
                |it: &Webhook| it.free_us <= now_us || it.is_claimed && it.worker == worker;
            let Some(old) = found.filter(|it| it.version == seen && is_free(it)) else {
                return Ok(reply(Vec::new()));
            };
            let new = Webhook { worker, is_claimed: true, free_us: now_us + LEASE_US, ..old };
            (new, reply(vec![vec![version.cast_signed().into()]]))
        }
        WebhookStep::Finish { lease, report } => {
            let old = leased(&access, &name, lease)?;
            if report.cursor > next_change(store) {
                return Err(invalid("AT is after the last change. Take it from READ WEBHOOK"));
            }
            // The receiver learns of a new epoch only by an event that tells of a *gap* in the
            // changes.
            let generation = if report.gaps > 0 { generation } else { old.generation };
            (finished(Webhook { generation, ..old }, report, now_us), Reply::done())
        }
    };

    WEBHOOKS.put(store, &name, &Webhook { version, ..webhook });
    Ok(reply)
}

/// Checks the owner, the name and the limits for a new webhook.
fn check_new(access: &Access<'_>, name: &String, new: &Subscription) -> Result<(), Failure> {
    if new.owner != access.context.caller.id && !access.is_full() {
        return Err(Failure::of(errors::DENIED, "Access denied; FOR USER needs the role db_admin"));
    }
    if access.context.name_of(new.owner).is_none() {
        return Err(invalid(
            "The owner of a webhook needs an account from CREATE USER, because other users have \
             roles only while they are logged in. An administrator can add FOR USER name",
        ));
    }
    if let Some(old) = WEBHOOKS.get(access.store, name) {
        let is_like = old.subscription.is_like(new);
        let rest = if is_like { "" } else { " for another object or user. Choose another name" };
        return Err(Failure::of(
            errors::ALREADY_EXISTS,
            format!("Webhook '{name}' already exists{rest}"),
        ));
    }

    let owners = Vec::from_iter(WEBHOOKS.iter(access.store).map(|(_, it)| it.subscription.owner));
    let own = owners.iter().filter(|owner| **owner == new.owner).count();
    let has_share = own < OWN_MAX && owners.len() < WEBHOOKS_MAX - RESERVED;
    if owners.len() >= WEBHOOKS_MAX || !has_share && !access.is_full() {
        return Err(invalid(format!(
            "A cluster can have {WEBHOOKS_MAX} webhooks, and a user without db_admin {OWN_MAX}. \
             The last {RESERVED} need db_admin. Drop one first"
        )));
    }
    Ok(())
}

/// Returns a webhook after a worker's report, which ends the lease.
fn finished(old: Webhook, report: DeliveryReport, now_us: u64) -> Webhook {
    // Each failure in a row doubles the pause. Any delivery shows that the receiver works again.
    let earlier = if report.delivered > 0 { 0 } else { old.failures };
    let (failures, free_us) = match report.failure {
        Some(_) => (earlier + 1, now_us + (SECOND_US << earlier.min(DOUBLINGS_MAX))),
        None => (0, 0),
    };
    Webhook {
        cursor: old.cursor.max(report.cursor),
        is_claimed: false,
        free_us,
        delivered: old.delivered.saturating_add(report.delivered),
        gaps: old.gaps.saturating_add(report.gaps),
        failures,
        message: report.failure.unwrap_or_default(),
        ..old
    }
}

/// Returns whether the caller may see and drop a webhook.
pub fn manages(access: &Access<'_>, webhook: &Webhook) -> bool {
    webhook.subscription.owner == access.context.caller.id || check_worker(access).is_ok()
}

/// Checks that the caller may read the events of all owners.
fn check_sender(access: &Access<'_>) -> Result<(), Failure> {
    if access.is_full() {
        return Ok(());
    }
    Err(Failure::of(errors::DENIED, "Access denied; sending needs the role db_admin"))
}

/// Returns the webhook of a lease. A lease counts until the next claim.
///
/// # Errors
/// Fails if the caller is no worker, or if the lease has ended.
pub fn leased(access: &Access<'_>, name: &String, lease: u64) -> Result<Webhook, Failure> {
    check_sender(access)?;
    let found = WEBHOOKS.get(access.store, name).filter(|it| it.is_claimed && it.version == lease);
    found.ok_or_else(|| invalid(format!("Lease {lease} of webhook '{name}' has ended. Claim anew")))
}

/// Returns the refusal for a webhook that does not exist for the caller.
pub fn unknown(name: &str) -> Failure {
    Failure::of(errors::NOT_FOUND, format!("Unknown webhook '{name}'. See SHOW WEBHOOKS"))
}
