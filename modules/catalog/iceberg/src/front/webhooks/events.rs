//! Answers `READ WEBHOOK`, by which a worker gets the next events of a webhook as `CloudEvents` 1.0
//! in JSON. `statements.rs` parses the statement and checks the worker's lease.
//!
//! The *backlog* has the changes after the webhook's cursor that its owner may see. A *gap* is an
//! event which tells the receiver that changes are missing, because they have expired or the
//! cluster was restored. The *generation* is the epoch of the cluster.

use quorate_guest::requests::generation;
use quorate_guest::roles::PUBLIC;
use quorate_guest::{Caller, Context, Failure, Reply, Value};

use crate::format::metadata::json::Output;
use crate::shared::calendar::timestamp_text;
use crate::shared::changes::Change;
use crate::shared::grants::Securable;
use crate::shared::model::Stamp;
use crate::shared::refusal::invalid;
use crate::shared::sql::Scope;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::page::Row;
use crate::state::access_of;
use crate::state::webhooks::Webhook;
use crate::state::webhooks::backlog::Backlog;

/// Returns the next events, each with the cursor after the event. The last row has only a cursor.
/// The worker names the owner's roles, because a module can ask only for those of its caller.
pub fn read(
    scope: &Scope<'_>,
    (name, webhook): (&str, &Webhook),
    roles: &[String],
) -> Result<Reply, Failure> {
    // The backlog is read with the owner's privileges, and not with the worker's.
    let id = webhook.subscription.owner;
    let owner = scope.context.name_of(id).ok_or_else(|| invalid(super::relation::ORPHANED))?;
    // Every user has the role `PUBLIC`.
    let roles = roles.iter().filter_map(|role| scope.context.find_role(role)).chain([PUBLIC]);
    let caller = Caller { id, name: owner, roles: roles.collect() };
    let context = Context { caller, ..scope.context.clone() };
    let backlog = Backlog::of(&access_of(&context, scope.store), webhook);

    let source = (name, generation(scope.store));
    let mut rows = Vec::new();
    if backlog.has_gap() {
        let gap = gap(Stamp::of(&context), webhook, &backlog);
        // Changes are numbered, and the cursor is the number of the next one. `lost` counts those
        // after the cursor that are no longer kept.
        rows.push(row(source, webhook.cursor + backlog.lost, true, &gap));
    }

    rows.extend(
        backlog.changes.iter().map(|(number, change)| row(source, number + 1, false, change)),
    );
    // `end` is the first change that was not examined, so the worker also skips unwanted ones.
    rows.push(vec![backlog.end.cast_signed().into(), Value::Int(0), Value::Null, Value::Null]);
    Ok(Reply::rows(Columns::new(["At", "Gap", "Id", "Event"]).integers(&["At", "Gap"]).0, rows))
}

/// Returns the made-up change from which the event of a gap is written.
fn gap(at: Stamp, webhook: &Webhook, backlog: &Backlog) -> Change {
    let reason = if backlog.is_restored { "cluster-restored" } else { "changes-expired" };
    Change {
        at,
        user: String::new(),
        object: webhook.subscription.filter.object.clone(),
        // A placeholder: `row` does not read this field.
        on: Securable::catalog(0),
        action: "gap".to_owned(),
        details: format!(r#"{{"action":"gap","reason":"{reason}"}}"#),
    }
}

/// Returns the row of one event. `cursor` is the value that the worker stores once the receiver has
/// accepted the event.
fn row((name, generation): (&str, u64), cursor: u64, is_gap: bool, change: &Change) -> Row {
    // `place` orders the events. A change gets an even number, and a gap gets the odd number
    // between the changes before and after it.
    let place = 2 * cursor + u64::from(is_gap);
    let Stamp { lsn, time_us } = change.at;
    // The id includes the time, because a restored cluster reuses the numbers of changes for other
    // changes, and a receiver must not take those for duplicates.
    let id = format!("{name}-{place}-{time_us}");
    let second = timestamp_text(time_us).replace(' ', "T");

    let mut out = Output::default();
    out.open('{');
    out.field("specversion").string("1.0");
    out.field("id").string(&id);
    out.field("source").string(&format!("/quorate/webhooks/{name}"));
    out.field("type").string(&format!("quorate.{}", change.action.replace(' ', "_")));
    out.field("subject").string(&change.object);
    out.field("time").string(&format!("{second}.{:06}Z", time_us % 1_000_000));
    out.field("sequence").string(&format!("{generation:010}-{place:020}"));
    out.field("position").string(&format!("{generation}:{lsn}"));
    out.field("datacontenttype").string("application/json");
    out.field("data").raw(&change.details);
    out.close('}');

    vec![cursor.cast_signed().into(), i64::from(is_gap).into(), id.into(), out.finish().into()]
}
