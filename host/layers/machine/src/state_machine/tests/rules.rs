//! Tests of commit rules: their installation, and the modules that ask and retain them.

use std::time::{Duration, Instant};

use quorate_wire::{Codec, Description};

use super::cluster::*;
use super::support::*;
use crate::types::{
    ActivationRequest, BreakingApproval, Generation, HostCommand, Level, Levels, ModuleCommand,
    NodeId, Outcome, PlaceCommand,
};
use crate::wasm::Runtime;
use crate::wasm::testing::rules::{asker, rule_with};

fn rule(name: &str) -> Guest {
    let file = rule_with(&[("r1.0.0", &format!("{name}1.0.0"))]);
    Guest::described(file.into(), Description::rule(name, "1.0.0").pack())
}

fn asking() -> Guest {
    let description = describe("m", "2.0.0", 1, &[]);
    Guest::described(asker(&description).into(), description.pack())
}

fn retire(guest: &Guest) -> HostCommand {
    HostCommand::ModuleCommand(ModuleCommand::Retire { digest: guest.digest() })
}

/// Returns a cluster at the fourth level in which [`asking`] has replaced [`Guest::first`].
fn cluster(disk: &Disk, runtime: &Runtime) -> Cluster {
    let mut cluster = Cluster::on(disk, runtime, &Guest::first());
    cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
    cluster.host(HostCommand::ChangeEpoch { from: Level::FIRST, to: Level::FOURTH });
    cluster.ready(&asking());
    cluster.node.machine.load_module(asking().digest()).unwrap();
    assert_eq!(affected(&cluster.host(asking().activate(Some(&Guest::first())))), 1);
    cluster
}

/// Sends a command, and returns the reason of its refusal or the empty text.
fn said(cluster: &mut Cluster, command: &str) -> String {
    match &cluster.send(&[command])[0] {
        Outcome::Applied(_) => String::new(),
        other => refusal(other).to_owned(),
    }
}

#[test]
fn commands_and_reads_get_the_verdict_of_an_acknowledged_rule() {
    let mut cluster = cluster(&Disk::memory(), &runtime());
    assert_eq!(said(&mut cluster, "?a"), "rule 'r@1.0.0' is not installed");
    cluster.install(&rule("r"));
    for command in ["?a", "+r@1.0.0"] {
        assert!(said(&mut cluster, command).contains("is not acknowledged"), "{command}");
    }
    cluster.host(rule("r").acknowledge(1));
    assert_eq!(said(&mut cluster, "?a"), "");
    assert_eq!(said(&mut cluster, "?reason"), "reason");
    assert_eq!(said(&mut cluster, "?p"), "the rule panicked at r.rs:1:2: no");
    assert!(said(&mut cluster, "?d").starts_with("the rule used up its fuel or its stack"));
    let read = evaluate(&cluster.node.machine.view(), "?reason");
    assert_eq!(read.unwrap_err().failure().message, "reason");
    let read = evaluate(&cluster.node.machine.view(), "+r@1.0.0");
    assert!(read.unwrap_err().to_string().contains("only commands and jobs can retain"));

    // The same log gives the same state on every engine.
    let digest = cluster.node.machine.view().digest();
    for codegen in CODEGENS {
        let mut node = Node::open(Disk::memory().open(), &runtime_of(codegen));
        node.apply(&cluster.log.entries);
        assert_eq!(node.machine.view().digest(), digest, "{codegen:?}");
    }
}

#[test]
fn rules_and_modules_cannot_stand_for_each_other() {
    let mut cluster = cluster(&Disk::memory(), &runtime());
    cluster.ready(&rule("r"));
    let outcome = cluster.host(rule("r").activate(Some(&asking())));
    assert!(refusal(&outcome).starts_with("'r@1.0.0' is a rule, not a module"), "{outcome:?}");
    assert_eq!(said(&mut cluster, "+m@1.0.0"), "'m@1.0.0' is a module, not a rule");
    assert!(said(&mut cluster, "+r").contains("has no version"));
    let later = rule_with(&[("r1.0.0", "m3.0.0")]);
    let later = Guest::described(later.into(), Description::rule("m", "3.0.0").pack());
    for (guest, reason) in [
        (later, "'m' is the name of a module; give the rule another name"),
        (
            Guest::written("r", "2.0.0", 1, &[]),
            "'r' is the name of a rule; give the module another",
        ),
    ] {
        let outcomes = cluster.run_all(guest.install().into_iter().map(host));
        assert!(refusal(outcomes.last().unwrap()).starts_with(reason), "{outcomes:?}");
    }
}

#[test]
fn a_rule_stays_installed_from_a_command_that_retains_it_to_one_that_releases_it() {
    for disk in Disk::kinds() {
        let mut cluster = cluster(&disk, &runtime());
        cluster.ready(&rule("r"));
        cluster.ready(&rule("s"));
        assert_eq!(said(&mut cluster, "!s@1.0.0"), "refused");
        assert_eq!(affected(&cluster.host(retire(&rule("s")))), 1);
        assert_eq!(said(&mut cluster, "+r@1.0.0"), "");
        let mut cluster = cluster.restart(&disk, &runtime());
        let outcome = cluster.host(retire(&rule("r")));
        assert!(refusal(&outcome).starts_with("rule 'r@1.0.0' is used by module 'm'"));
        assert_eq!(said(&mut cluster, "?reason"), "reason");
        assert_eq!(said(&mut cluster, "-r@1.0.0"), "");
        assert_eq!(affected(&cluster.host(retire(&rule("r")))), 1);
        assert_eq!(said(&mut cluster, "?a"), "rule 'r@1.0.0' is not installed");
    }
}

#[test]
fn a_recovery_from_a_copy_keeps_retained_rules_and_modules_beside_without_acknowledgements() {
    for disk in Disk::kinds() {
        let (runtime, b) = (runtime(), Guest::written("b", "1.0.0", 1, &[]));
        let mut cluster = cluster(&disk, &runtime);
        for guest in [&rule("r"), &rule("s"), &b] {
            cluster.ready(guest);
        }
        let order = PlaceCommand::Activate(ActivationRequest::new(b.digest(), None));
        assert_eq!(affected(&cluster.host(order.at(Some("b")))), 1);
        cluster.run([module(&b, "qjpav")]);
        assert_eq!(said(&mut cluster, "+r@1.0.0"), "");

        let folder = tempfile::tempdir().unwrap();
        let copy = folder.path().join("copy");
        cluster.node.machine.checkpoint(&copy).unwrap();
        let node = Node::open(disk.open_checkpoint(&copy), &runtime);
        let mut before = std::mem::replace(&mut cluster.node, node);
        let (id, generation) = before.machine.view().cluster().unwrap();
        let recover = HostCommand::Recover {
            cluster: id,
            generation: Generation(generation.0 + 1),
            frontend: frontend(9),
            note: String::new(),
        };
        assert_eq!(affected(&cluster.host(recover)), 1);

        assert_eq!(said(&mut cluster, "?reason"), "reason");
        assert!(said(&mut cluster, "+s@1.0.0").contains("is not acknowledged"));
        assert!(refusal(&cluster.host(retire(&rule("r")))).contains("is used by module 'm'"));
        let job = cluster.node.machine.view().place(Some("b")).first_job.clone().unwrap();
        assert_eq!(affected(&cluster.host(PlaceCommand::RunJob(job).at(Some("b")))), 1);
        before.apply(&cluster.log.entries);
        assert_eq!(before.machine.applied(), cluster.node.machine.applied());
        // The copy must be closed before its folder is removed.
        drop(cluster);
    }
}

#[test]
fn a_version_that_cannot_run_a_retained_rule_needs_the_token_even_for_a_rollback() {
    let disk = Disk::memory();
    let mut cluster = cluster(&disk, &runtime());
    cluster.ready(&rule("r"));
    // The change of the level has removed the first acknowledgement.
    cluster.host(Guest::first().acknowledge(1));
    let order = ActivationRequest::new(Guest::first().digest(), Some(asking().digest()));
    assert!(cluster.node.machine.view().plan(None, &order).unwrap().breaks.is_empty());
    assert_eq!(said(&mut cluster, "+r@1.0.0"), "");
    let mut cluster = cluster.restart(&disk, &runtime());
    let plan = cluster.node.machine.view().plan(None, &order).unwrap();
    assert_eq!(plan.breaks, ["rule 'r@1.0.0' is in use, and this version cannot run rules"]);
    let waived = cluster.host(Guest::first().activate(Some(&asking())));
    assert!(refusal(&waived).contains("rule 'r@1.0.0' is in use"), "{waived:?}");
    let approval = BreakingApproval::Token(plan.token.unwrap());
    let approved = ModuleCommand::Activate(ActivationRequest { approval, ..order });
    assert_eq!(affected(&cluster.host(HostCommand::ModuleCommand(approved))), 1);
    assert_eq!(affected(&cluster.host(asking().activate(Some(&Guest::first())))), 1);
}

#[test]
fn a_rule_that_is_not_compiled_yet_stalls_the_entry_and_is_no_outcome() {
    let runtime = runtime().with_background_compiler().unwrap();
    let mut cluster = cluster(&Disk::memory(), &runtime);
    cluster.ready(&rule("r"));
    let command = cluster.client.module(asking().digest(), "?reason");
    let entries = [cluster.log.commands(&[command]).clone()];
    let mut apply = || cluster.node.applier.apply(&entries, &|_| Ok(()));
    assert!(apply().unwrap_err().0.contains("is being compiled"));
    let deadline = Instant::now() + Duration::from_secs(60);
    let replies = loop {
        match apply() {
            Ok(replies) => break replies,
            Err(fault) => assert!(Instant::now() < deadline, "{fault}"),
        }
        std::thread::yield_now();
    };
    assert_eq!(refusal(&replies[0].outcomes[0].1), "reason");
}
