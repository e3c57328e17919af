//! Describes what an activation would do, without carrying it out.

use quorate_wire::access::Access;
use quorate_wire::{Description, Failure, Rows};

use super::listing::{Properties, frontend_name};
use super::order::Order;
use super::reasons::advised;
use crate::state_machine::{MachineView, ModuleStatus, Plan, RowChange, Weight};
use crate::types::{AckPolicy, ActivationTime, NodeId, format_time};

/// Returns the rows of `EXPLAIN ACTIVATE MODULE`. Blocks.
pub fn explain(view: &MachineView, wanted: &Order) -> Result<Rows, Failure> {
    let (place, order) = (wanted.place(), &wanted.request);
    let plan = view.plan(place, order)?;
    let modules = view.modules();
    let target = modules.iter().find(|module| module.manifest.digest == order.to);
    let mut rows = Properties::default();
    if let Some(from) = &plan.from {
        rows.add("From", named(from));
    }
    let name = |node: &NodeId| frontend_name(view, *node);
    if let Some(target) = target {
        let description = &target.description;
        rows.add("To", named(description));
        rows.add("Digest", target.manifest.digest);
        if place.is_some() {
            rows.add("Place", "beside the default module");
            rows.add("FuelPerCommand", view.limits_at(place, description.limits).fuel);
        } else if let Some(from) = plan.from.as_ref().filter(|it| it.name != description.name) {
            let advice = format!("this replaces '{}'; to keep both active, add BESIDE", from.name);
            rows.add("Advice", advice);
        }
        rows.add("Migration", migration(&plan, description));
        rows.add("Rollback", rollback(view, place, &plan, description));
        rows.add("SignedBy", view.signed_by(target));
        let can = target.acknowledgements.iter().filter(|(_, refusal)| refusal.is_none());
        let can: Vec<String> = can.map(|(node, _)| name(node)).collect();
        rows.add("AcknowledgedBy", can.join(", "));
        for (node, refusal) in &target.acknowledgements {
            if let Some(reason) = refusal {
                rows.add("RefusedBy", format!("{}: {reason}", name(node)));
            }
        }
    }
    let missing: Vec<String> = plan.missing.iter().map(name).collect();
    rows.add("MissingVoters", missing.join(", "));
    rows.add(
        "Gate",
        match order.ack_policy {
            AckPolicy::All => "every voter must have acknowledged it",
            AckPolicy::Quorum => {
                "acknowledged by a majority of the voters; others wait until they can run it"
            }
            AckPolicy::One => "acknowledged by one frontend; others wait until they can run it",
        },
    );
    rows.add("TakesEffect", time(view, order.when, plan.converts_first));
    add_changes(&mut rows, &plan);
    plan.new_receivers.iter().for_each(|name| rows.add("NewReceiver", name));
    plan.new_claims.iter().for_each(|name| rows.add("NewClaim", name));
    for (call, access) in &plan.new_access {
        match access {
            Access::Public => rows.add("NewAccess", format!("{call}: public, without a login")),
            Access::Role(role) => rows.add("NewAccess", format!("{call}: the role '{role}'")),
        }
    }
    plan.schedules.iter().for_each(|text| rows.add("Schedule", text));
    plan.warnings.iter().for_each(|text| rows.add("Warning", text));
    plan.narrowings.iter().for_each(|text| rows.add("Warning", format!("narrower access: {text}")));
    add_facts(&mut rows, view, &plan, target);
    rows.add("ConvertsFirst", plan.converts_first);
    rows.add("LacksOnlyToken", plan.lacks_only_token);
    let refusal = wanted.command().check_level(view.level()).err().or(plan.refusal);
    rows.add("VerdictCode", if refusal.is_some() { "REFUSED" } else { "ACTIVATES" });
    let verdict = refusal.map_or_else(
        || "it would be activated".to_owned(),
        |refusal| format!("it would be refused: {}", advised(view, wanted, refusal).message),
    );
    rows.add("Verdict", verdict);
    Ok(rows.rows())
}

/// Adds the rows for programs, each with one bare value.
fn add_facts(
    rows: &mut Properties,
    view: &MachineView,
    plan: &Plan,
    target: Option<&ModuleStatus>,
) {
    let from = plan.from.as_ref().map(|from| format!("{}@{}", from.name, from.version));
    rows.add_some("FromModule", from);
    let to = target.map(|it| format!("{}@{}", it.description.name, it.description.version));
    rows.add_some("ToModule", to);
    rows.add_some("ToName", target.map(|target| &target.description.name));

    rows.add("Voters", view.membership().membership().voter_ids().count());
    for node in &plan.missing {
        rows.add("MissingVoter", frontend_name(view, *node));
    }
    for (node, refusal) in target.iter().flat_map(|target| &target.acknowledgements) {
        if refusal.is_some() {
            rows.add("RefusingFrontend", frontend_name(view, *node));
        }
    }
}

/// Adds what the activation changes for clients and in the stored rows.
fn add_changes(rows: &mut Properties, plan: &Plan) {
    let mut breaking = plan.breaks.clone();
    let mut unchecked = Vec::new();
    let mut harmless = Vec::new();
    for RowChange { weight, text } in &plan.changes {
        match weight {
            Weight::Harmless => harmless.push(text),
            // The plan has these among its breaks too, where a program cannot tell them apart.
            Weight::Dropped | Weight::Lost => rows.add("Loss", text),
            Weight::Unproven => rows.add("PossibleLoss", text),
            Weight::Unused | Weight::Widened => {}
            // Scripts go on only if `Breaking` is `nothing`, and these need no token.
            Weight::NotChecked => unchecked.push(format!("not checked: {text}")),
            Weight::Pending => {
                breaking.push(format!("unless the migration rewrites each row: {text}"))
            }
            Weight::Unreadable | Weight::Misread => breaking.push(format!("misread: {text}")),
        }
    }
    if breaking.is_empty() {
        rows.add("Breaking", "nothing");
    }
    breaking.iter().for_each(|text| rows.add("Breaking", text));
    unchecked.iter().for_each(|text| rows.add("NotChecked", text));
    harmless.iter().for_each(|text| rows.add("Harmless", text));
    if plan.may_need_token {
        rows.add_some("Token", plan.token);
    }
}

fn named(description: &Description) -> String {
    let Description { name, version, schema, .. } = description;
    format!("{name}@{version}, schema {schema}")
}

fn migration(plan: &Plan, to: &Description) -> String {
    match plan.schema {
        None => format!("none: there are no rows of '{}' yet", to.name),
        Some(stored) if stored == to.schema => format!("none: the rows have schema {stored}"),
        Some(stored) if plan.converts_first => {
            format!("from schema {stored}, into a copy while the active version serves")
        }
        Some(stored) if to.serves.contains(&stored) => {
            format!("from schema {stored}, step by step while clients work")
        }
        Some(stored) if to.migrates_from.contains(&stored) => {
            format!("from schema {stored}, within the activation: all other commands wait for it")
        }
        Some(stored) => format!("from schema {stored}: not possible"),
    }
}

fn rollback(view: &MachineView, place: Option<&str>, plan: &Plan, to: &Description) -> String {
    let has_steps = |from: &Description| {
        from.name == to.name && from.schema != to.schema && to.serves.contains(&from.schema)
    };
    let misread = plan.misread_on_rollback.as_ref();
    let misread = misread.map(|what| format!("the active version would misread the rows: {what}"));
    if let Some(obstacle) = view.rollback_obstacle(place, to).or(misread) {
        return format!("not possible: {obstacle}");
    }
    let when = match plan.from.as_ref().is_some_and(has_steps) {
        true => " once the migration is complete",
        false => "",
    };
    let outlook = match &plan.unreadable_on_rollback {
        Some(what) => format!(
            "not possible once a row has a value that the active version cannot read; for that \
             version, {what}"
        ),
        None => match &plan.lost_on_rollback {
            Some(what) => format!(
                "possible{when}, but needs a token if it loses values; for the active version, {what}"
            ),
            None => format!("possible{when}"),
        },
    };
    if plan.narrowings.is_empty() {
        return outlook;
    }
    format!("{outlook}; it needs the token, because it would widen access")
}

fn time(view: &MachineView, when: ActivationTime, converts_first: bool) -> String {
    if converts_first {
        return format!("when its tables are converted, which begins {}", time(view, when, false));
    }
    match when {
        ActivationTime::Now => "at once".to_owned(),
        ActivationTime::AtLsn(lsn) => format!("at LSN {lsn}; the newest is {}", view.lsn()),
        ActivationTime::After(delay_us) => {
            let from_us = view.time_us().saturating_add(delay_us);
            format!("not before {} UTC", format_time(from_us.cast_signed()))
        }
    }
}
