//! Tests of levels: one entry raises the level, on all frontends that know it.

use quorate_wire::{Codec, Failure};

use super::cluster::*;
use super::support::*;
use crate::state_machine::jobs::Job;
use crate::state_machine::position::{Author, DigestInput};
use crate::state_machine::registry::{Activation, Migration};
use crate::state_machine::{Machine, keys};
use crate::types::{
    HostCommand, JobId, Level, Levels, Lsn, NodeId, Outcome, Ports, Rejection, StateDigest, Writes,
};
use crate::wasm::Runtime;

/// The level after the newest, at which modules pay more.
const NEXT: Level = Level(Level::NEWEST.0 + 1);
const ALL: Levels = Levels { oldest: Level::FIRST, newest: NEXT };

fn announce(node: u64, epochs: Levels) -> HostCommand {
    HostCommand::AnnounceEpochs { node: NodeId(node), epochs }
}

fn change(from: u32, to: u32) -> HostCommand {
    HostCommand::ChangeEpoch { from: Level(from), to: Level(to) }
}

/// Returns the module `m` with a fuel limit that is enough for its commands at the first level, but
/// not at [`NEXT`].
fn frugal() -> Guest {
    Guest::granted("m", "1.0.0", 10_000)
}

#[test]
fn the_step_to_another_level_waits_until_every_voter_knows_it() {
    let mut cluster = Cluster::started();
    let told = cluster.host(change(1, 2));
    assert!(refusal(&told).starts_with("frontends 1 cannot run engine epoch 2"), "{told:?}");
    assert_eq!(affected(&cluster.host(announce(1, Levels::KNOWN))), 1);
    assert_eq!(affected(&cluster.host(announce(1, Levels::KNOWN))), 0);
    assert_eq!(refusal(&cluster.host(change(2, 3))), "engine epoch 1 is in force, not 2");
    assert!(refusal(&cluster.host(change(1, 1))).ends_with("can follow, not 1"));
    let wrong = cluster.host(announce(1, Levels { oldest: Level(2), newest: Level(1) }));
    assert!(refusal(&wrong).ends_with("is not a valid range of engine epochs"));
    assert_eq!(affected(&cluster.host(change(1, 2))), 1);
    assert_eq!(cluster.node.machine.view().level(), Level(2));
    assert!(refusal(&cluster.host(change(2, 1))).ends_with("can follow, not 1"));
}

#[test]
fn above_the_first_level_the_step_also_waits_for_frontends_without_a_vote() {
    let runtime = Runtime::with_levels(ALL).unwrap();
    let mut cluster = Cluster::on(&Disk::memory(), &runtime, &Guest::first());
    cluster.run([host(announce(1, ALL)), host(change(1, 2))]);
    cluster.host(add_frontend(2));
    let (node, _) = cluster.node.machine.view().frontends().pop().unwrap();
    assert_eq!(cluster.node.machine.view().lacking(NEXT), [], "it has not joined yet");
    let ports = Ports { query: 1, rpc: 2, http: 3 };
    cluster.host(HostCommand::AnnounceFrontend { node, ports, version: "old".into() });
    assert!(matches!(cluster.host(change(2, NEXT.0)), Outcome::Refused(_)));
    cluster.host(announce(node.0, ALL));
    assert_eq!(affected(&cluster.host(change(2, NEXT.0))), 1);
}

#[test]
fn from_the_step_on_and_not_before_modules_run_by_the_rules_of_the_new_level() {
    for disk in Disk::kinds() {
        let runtime = Runtime::with_levels(ALL).unwrap();
        let mut cluster = Cluster::on(&disk, &runtime, &frugal());
        let outcomes = cluster.run([
            module(&frugal(), put('a', "before")),
            host(announce(1, ALL)),
            host(change(1, NEXT.0)),
            module(&frugal(), put('a', "after")),
        ]);
        assert!(matches!(outcomes[0], Outcome::Applied(_)), "{:?}", outcomes[0]);
        assert_eq!(outcomes[3], Outcome::Rejected(Rejection::OutOfFuel));
        assert_eq!(cluster.node.value("a"), Some("before".into()));
        // The change of the level dropped the acknowledgements.
        let said = cluster.node.machine.view().modules()[0].acknowledgements.clone();
        assert_eq!(said, []);
        assert_eq!(cluster.restart(&disk, &runtime).node.machine.view().level(), NEXT);
    }
}

#[test]
fn a_program_that_lacks_the_level_stalls_at_the_step_and_does_not_open_the_state_after_it() {
    let disk = Disk::memory();
    let mut cluster = Cluster::on(&disk, &Runtime::with_levels(ALL).unwrap(), &Guest::first());
    cluster.host(announce(1, ALL));
    let mut old = Node::open(Disk::memory().open(), &runtime());
    old.apply(&cluster.log.entries);
    cluster.host(change(1, NEXT.0));
    let step = cluster.log.entries.last().unwrap();
    let told = format!("the cluster version is {NEXT}, and this program knows versions 1 to");
    let fault = old.applier.apply(std::slice::from_ref(step), &|_| Ok(())).unwrap_err();
    assert!(fault.0.contains(&told), "{fault}");
    assert_eq!(old.machine.lsn().0 + 1, cluster.node.machine.lsn().0);
    let Err(error) = Machine::open(disk.open(), runtime()) else { panic!("it was opened") };
    assert!(error.to_string().contains(&told), "{error}");
}

#[test]
fn a_command_of_the_second_level_is_refused_at_the_first() {
    let (disk, digest) = (Disk::memory(), Guest::first().digest());
    let mut cluster = Cluster::on(&disk, &runtime(), &Guest::first());
    let mark = || HostCommand::MarkShipped { digest, release: "0.2.0".into() };
    assert!(matches!(cluster.host(mark()), Outcome::Refused(_)));
    assert_eq!(cluster.node.machine.view().shipped_with(digest), None);
    cluster.run([host(announce(1, Levels::KNOWN)), host(change(1, 2))]);
    assert_eq!(affected(&cluster.host(mark())), 1);
    let view = cluster.restart(&disk, &runtime()).node.machine.view();
    assert_eq!((view.shipped_with(digest), view.first_module()), (Some("0.2.0"), Some(digest)));
}

/// Returns the digest of an entry with a refusal, which is also in all rows that keep its words.
fn digest_of_refusal(level: Level, author: Author, code: u16, words: &str) -> StateDigest {
    let outcome = Outcome::Refused(Failure::new(code, "HY000", words));
    let mut input = DigestInput::new(StateDigest::default(), Lsn(7), level);
    input.command(Lsn(7), &outcome, author, &[]);
    let stopped = Some(words.to_owned());
    let migration = Migration { since: Lsn(3), from: 1, steps: 0, cursor: None, stopped };
    let activation = Activation {
        lsn: Lsn(7),
        index: 0,
        time_us: 0,
        caller: String::new(),
        from: None,
        to: Guest::first().digest(),
        schema_from: None,
        schema_to: None,
        outcome,
    };
    let id = JobId { due_us: 1, since: Lsn(7), key: "k".into() };
    let job = Job { failures: 1, error: Some(words.to_owned()), ..Job::new(id, "p".into()) };
    let rows = [
        (keys::activation(Lsn(7), 0), activation.pack()),
        (keys::MIGRATION, migration.pack()),
        (keys::JOBS.into(), job.pack()),
    ];
    let writes: Writes = rows.into_iter().map(|(key, row)| (key, Some(row.into()))).collect();
    input.finish(&writes)
}

#[test]
fn from_the_second_level_on_digests_cover_the_code_of_a_refusal_of_the_host_and_not_its_words() {
    let are_equal = |level, author, code| {
        digest_of_refusal(level, author, 1396, "user already exists")
            == digest_of_refusal(level, author, code, "user exists already")
    };
    assert!(are_equal(Level::SECOND, Author::Host, 1396));
    assert!(!are_equal(Level::SECOND, Author::Host, 1064));
    assert!(!are_equal(Level::SECOND, Author::Module, 1396));
    assert!(!are_equal(Level::FIRST, Author::Host, 1396));
}
