//! Describes commands of the host as JSON, for people and tools that watch a cluster.

mod account;

use quorate_wire::{Codec, Description};
use serde_json::{Map, Value, json};

use crate::state_machine::registry::Registry;
use crate::types::timekeeping::ClockCommand;
use crate::types::{
    AckPolicy, ActivationRequest, ActivationTime, AttemptResult, Frontend, HostCommand, JobId, Lsn,
    Membership, MembershipChange, ModuleCommand, ModuleManifest, NodeId, OutboxCommand, Outcome,
    PlaceCommand, Ports, format_time,
};

/// The description of a command.
pub struct CommandDescription {
    name: &'static str,
    /// A JSON object.
    details: Value,
}

impl CommandDescription {
    /// Returns the name and the details, with the reason if the command was refused. Refused
    /// activations are recorded too.
    pub fn ended(mut self, outcome: &Outcome) -> (&'static str, String) {
        if let Outcome::Refused(failure) = outcome {
            self.details["refused"] = failure.message.clone().into();
        }
        (self.name, self.details.to_string())
    }
}

/// Describes a command before it runs at `lsn`.
pub fn describe_command(
    command: &HostCommand,
    lsn: Lsn,
    registry: &Registry,
) -> CommandDescription {
    let (name, details) = match command {
        HostCommand::Found { cluster, generation, frontend } => (
            "found",
            json!({
                "cluster": cluster.0, "generation": generation.0, "frontend": told(1, frontend),
            }),
        ),
        HostCommand::AnnounceFrontend { node, ports, version } => {
            ("announce_frontend", announced(*node, ports, version, registry))
        }
        HostCommand::PutModuleChunk { digest, index, bytes } => (
            "put_module_chunk",
            json!({ "digest": digest.to_string(), "index": index, "size_bytes": bytes.len() }),
        ),
        HostCommand::InstallModule { manifest, .. } => ("install_module", installed(manifest)),
        HostCommand::AcknowledgeModule { node, digest, refusal } => (
            "acknowledge_module",
            json!({
                "frontend": known(*node, registry), "digest": digest.to_string(),
                "refusal": refusal,
            }),
        ),
        HostCommand::ModuleCommand(lifecycle) => about_module(lifecycle, None, registry),
        HostCommand::Beside { name, command } => beside(name, command, lsn, registry),
        HostCommand::Alter(
            MembershipChange::Add(frontends) | MembershipChange::AddWithToken { frontends, .. },
        ) => {
            // The ids of the new frontends are the LSNs up to this one.
            let first = (lsn.0 + 1).saturating_sub(frontends.len() as u64);
            let all: Vec<_> = (first..).zip(frontends).map(|(id, added)| told(id, added)).collect();
            ("add_frontends", json!({ "frontends": all }))
        }
        HostCommand::Alter(MembershipChange::Drop { kind, addresses, force, .. }) => {
            let addresses: Vec<_> = addresses.iter().map(ToString::to_string).collect();
            (
                "drop_frontends",
                json!({ "role": kind.name(), "addresses": addresses, "force": force }),
            )
        }
        HostCommand::Alter(MembershipChange::Replace { node, .. }) => {
            ("replace_frontend", json!({ "frontend": known(*node, registry), "node": lsn.0 }))
        }
        HostCommand::Alter(MembershipChange::Move { node, to, .. }) => {
            ("move_frontend", json!({ "frontend": known(*node, registry), "to": to.to_string() }))
        }
        HostCommand::Alter(MembershipChange::ChangeRole { address, kind, .. }) => {
            ("turn_frontend", json!({ "address": address.to_string(), "role": kind.name() }))
        }
        HostCommand::Alter(
            MembershipChange::Join { node, ports, version, .. }
            | MembershipChange::JoinWithToken { node, ports, version, .. },
        ) => ("enter_frontend", announced(*node, ports, version, registry)),
        HostCommand::MigrateStep { since, step } => {
            ("migrate_step", json!({ "activated_at_lsn": since.0, "step": step }))
        }
        HostCommand::RunJob(JobId { due_us, since, key }) => (
            "run_job",
            json!({
                "key": key.escape_ascii().to_string(), "put_at_lsn": since.0,
                "due": format_time(due_us.cast_signed()),
            }),
        ),
        HostCommand::AnnounceEpochs { node, epochs: levels } => (
            "announce_epochs",
            json!({
                "frontend": known(*node, registry), "oldest": levels.oldest.0,
                "newest": levels.newest.0,
            }),
        ),
        HostCommand::ChangeEpoch { from, to } => {
            ("change_epoch", json!({ "from": from.0, "to": to.0 }))
        }
        HostCommand::MarkShipped { digest, release } => {
            ("mark_shipped", json!({ "digest": digest.to_string(), "release": release }))
        }
        HostCommand::Set(settings) => {
            let settings =
                settings.iter().map(|(key, value)| json!({ "name": key, "value": value }));
            ("set", json!({ "settings": settings.collect::<Vec<_>>() }))
        }
        HostCommand::Recover { cluster, generation, frontend, note } => (
            "recover",
            json!({
                "cluster": cluster.0, "generation": generation.0,
                "frontend": told(lsn.0, frontend), "note": note,
            }),
        ),
        HostCommand::Account(command) => account::describe(command),
        HostCommand::Outbox(command) => about_outbox(command),
    };
    CommandDescription { name, details }
}

/// Leaves out headers and bodies, because those who watch a cluster need not see a module's data.
fn about_outbox(command: &OutboxCommand) -> (&'static str, Value) {
    let shown = |request: &[u8]| request.escape_ascii().to_string();
    match command {
        OutboxCommand::Claim { module, requests, .. } => {
            ("claim_requests", json!({ "module": module, "requests": requests.len() }))
        }
        OutboxCommand::Finish { module, request, result, .. } => {
            let result = match result {
                AttemptResult::Answered { status, .. } => json!(status),
                AttemptResult::Unsent(_) => json!("unsent"),
                AttemptResult::Invalid(_) => json!("invalid"),
                AttemptResult::Lost(_) => json!("lost"),
            };
            let request = shown(request);
            ("finish_request", json!({ "module": module, "request": request, "result": result }))
        }
        OutboxCommand::End { module, request } => {
            ("end_request", json!({ "module": module, "request": shown(request) }))
        }
        OutboxCommand::Resume => ("resume_outboxes", json!({})),
        OutboxCommand::HoldJobs => ("hold_jobs", json!({})),
        OutboxCommand::ResumeJobs => ("resume_jobs", json!({})),
        OutboxCommand::Deliver { module, receiver, .. } => {
            ("deliver_webhook", json!({ "module": module, "receiver": receiver }))
        }
    }
}

/// Describes a command for the clock after it has run at `lsn`.
pub fn describe_clock(command: ClockCommand, lsn: Lsn, registry: &Registry) -> CommandDescription {
    let (name, details) = match command {
        ClockCommand::Pause { age_us, .. } => ("pause_deletion", json!({ "age_us": age_us })),
        ClockCommand::CountDown { left_us: 0, .. } | ClockCommand::Confirm => {
            ("resume_deletion", json!({}))
        }
        ClockCommand::CountDown { left_us, .. } => ("count_down", json!({ "left_us": left_us })),
        ClockCommand::Reset => {
            let reset = registry.timekeeping.last_reset.filter(|reset| reset.lsn == lsn);
            let (from_us, to_us) = reset.map(|reset| (reset.from_us, reset.to_us)).unzip();
            ("reset_clock", json!({ "from_us": from_us, "to_us": to_us }))
        }
        ClockCommand::ReviewJobs => ("review_jobs", json!({})),
    };
    CommandDescription { name, details }
}

/// Describes a command for a module beside the default one. It has a name of its own, so that no
/// subscriber takes it for a change of the default module.
fn beside(
    module: &str,
    command: &PlaceCommand,
    lsn: Lsn,
    registry: &Registry,
) -> (&'static str, Value) {
    let (name, mut details) = match command.clone().at(None) {
        HostCommand::ModuleCommand(command) => about_module(&command, Some(module), registry),
        other => {
            let CommandDescription { name, details } = describe_command(&other, lsn, registry);
            (name, details)
        }
    };
    details["command"] = name.into();
    details["module"] = module.into();
    ("beside", details)
}

fn about_module(
    command: &ModuleCommand,
    place: Option<&str>,
    registry: &Registry,
) -> (&'static str, Value) {
    let ordered = |order: &ActivationRequest| {
        json!({
            "digest": order.to.to_string(), "from": order.expected.map(|from| from.to_string()),
            "gate": match order.ack_policy {
                AckPolicy::All => "all",
                AckPolicy::Quorum => "quorum",
                AckPolicy::One => "force",
            },
        })
    };
    let scheduled = registry.place(place).scheduled.as_ref().map(|it| ordered(&it.order));
    match command {
        ModuleCommand::Activate(order) if order.when == ActivationTime::Now => {
            ("activate_module", ordered(order))
        }
        ModuleCommand::Activate(order) => ("schedule_activation", ordered(order)),
        ModuleCommand::RunScheduled { .. } => {
            ("activate_module", scheduled.unwrap_or_else(|| json!({})))
        }
        ModuleCommand::CancelScheduled => {
            ("cancel_activation", scheduled.unwrap_or_else(|| json!({})))
        }
        ModuleCommand::Retire { digest } => {
            ("retire_module", json!({ "digest": digest.to_string() }))
        }
        ModuleCommand::Purge { name } => ("purge_module", json!({ "name": name })),
        ModuleCommand::Deactivate { name } | ModuleCommand::DeactivateVersion { name, .. } => {
            ("deactivate_module", json!({ "name": name }))
        }
        ModuleCommand::PurgeStep { since } => ("purge_step", json!({ "begun_at_lsn": since.0 })),
    }
}

fn installed(manifest: &ModuleManifest) -> Value {
    let description = Description::unpack(&manifest.description).ok();
    let description = description.as_ref();
    json!({
        "digest": manifest.digest.to_string(), "size_bytes": manifest.size_bytes,
        "name": description.map(|module| &module.name),
        "version": description.map(|module| &module.version),
    })
}

/// Describes a membership: voters and learners by node id, with their addresses.
pub fn membership(membership: &Membership) -> String {
    let configs = membership.get_joint_config().iter();
    let configs: Vec<Vec<u64>> =
        configs.map(|config| config.iter().map(|node| node.0).collect()).collect();
    let nodes = membership.nodes().map(|(node, peer)| (node.to_string(), peer.address.as_str()));
    let nodes: Map<String, Value> = nodes.map(|(node, at)| (node, at.into())).collect();
    json!({ "voters": configs, "nodes": nodes }).to_string()
}

fn told(node: u64, frontend: &Frontend) -> Value {
    json!({ "node": node, "address": frontend.address(), "role": frontend.kind.name() })
}

fn known(node: NodeId, registry: &Registry) -> Value {
    let frontend = registry.frontends.get(&node);
    frontend.map_or_else(|| json!({ "node": node.0 }), |frontend| told(node.0, frontend))
}

fn announced(node: NodeId, ports: &Ports, version: &str, registry: &Registry) -> Value {
    json!({
        "frontend": known(node, registry), "version": version,
        "query_port": ports.query, "rpc_port": ports.rpc, "http_port": ports.http,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::FrontendKind;

    #[test]
    fn frontends_of_one_statement_are_told_with_the_ids_that_they_get() {
        let added = |host| Frontend::new(FrontendKind::Observer, host, 9010);
        let command = HostCommand::Alter(MembershipChange::Add(vec![added("a"), added("b")]));
        let CommandDescription { name, details } =
            describe_command(&command, Lsn(9), &Registry::default());
        assert_eq!(name, "add_frontends");
        let told = |node: u64, at: &str| json!({ "node": node, "address": at, "role": "OBSERVER" });
        assert_eq!(details["frontends"], json!([told(8, "a:9010"), told(9, "b:9010")]));
    }
}
