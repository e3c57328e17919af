//! Tests of modules beside the default one.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_wire::{Codec, ColumnType, Description, Relation, RelationColumn, RelationName};

use super::cluster::*;
use super::support::*;
use crate::state_machine::{
    BESIDE_FUEL_MAX, BESIDE_MAX, ChangeBody, ChangeCursor, MODULE_FUEL, Migration, Place,
    READY_MAX, keys, words,
};
use crate::types::{
    AccountCommand, AccountName, ActivationRequest, ActivationTime, Command, GranteeName,
    HostCommand, Level, Levels, Lsn, ModuleCommand, NodeId, Outcome, PlaceCommand, Rejection,
    Verifier,
};
use crate::wasm::testing::guest_with;

const AT: Option<&str> = Some("b");

impl Cluster {
    fn at_fourth_level(mut self) -> Self {
        self.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
        let raised = self.host(HostCommand::ChangeEpoch { from: Level::FIRST, to: Level::FOURTH });
        assert_eq!(affected(&raised), 1);
        self
    }

    /// Installs a module and activates it as `b`.
    fn put_beside(&mut self, guest: &Guest, expected: Option<&Guest>) {
        self.ready(guest);
        assert_eq!(affected(&self.host(beside(guest, expected))), 1);
    }

    fn place_of_b(&self) -> Place {
        self.node.machine.view().place(AT).clone()
    }

    pub(super) fn value_of_b(&self, key: &str) -> Option<Bytes> {
        let key = [&keys::space("b")[..], key.as_bytes()].concat();
        self.node.machine.view().store().get(&key).unwrap()
    }

    fn step_of_b(&mut self) -> u64 {
        let Migration { since, steps: step, .. } = self.place_of_b().migration.unwrap();
        affected(&self.host(PlaceCommand::MigrateStep { since, step }.at(AT)))
    }
}

pub(super) fn first_b() -> Guest {
    Guest::written("b", "1.0.0", 1, &[])
}

fn request(guest: &Guest, expected: Option<&Guest>) -> ActivationRequest {
    ActivationRequest::new(guest.digest(), expected.map(Guest::digest))
}

fn beside(guest: &Guest, expected: Option<&Guest>) -> HostCommand {
    let name = Description::unpack(&guest.manifest.description).unwrap().name;
    PlaceCommand::Activate(request(guest, expected)).at(Some(name.as_str()))
}

fn deactivate(name: &str) -> HostCommand {
    HostCommand::ModuleCommand(ModuleCommand::Deactivate { name: name.into() })
}

/// Returns a cluster with the default module `m`, and `b` beside it.
pub(super) fn both() -> Cluster {
    let mut cluster = Cluster::started().at_fourth_level();
    cluster.put_beside(&first_b(), None);
    cluster
}

#[test]
fn each_module_has_its_own_rows_jobs_and_instance_also_after_a_restart_and_a_replay() {
    for disk in Disk::kinds() {
        let (runtime, m, b) = (runtime(), Guest::first(), first_b());
        let mut cluster = Cluster::on(&disk, &runtime, &m).at_fourth_level();
        cluster.put_beside(&b, None);
        cluster.run([module(&m, put('a', "m")), module(&b, put('a', "b")), module(&b, "qjpcv")]);
        let counted = cluster.run([&m, &b, &m, &b, &m].map(|guest| module(guest, "n")));
        assert_eq!(counted.each_ref().map(affected), [1, 1, 2, 2, 3]);
        let mut cluster = cluster.restart(&disk, &runtime);
        assert_eq!(cluster.active().0, m.digest());
        assert_eq!(cluster.node.value("a"), Some("m".into()));
        assert_eq!(cluster.value_of_b("a"), Some("b".into()));
        assert_eq!(cluster.node.machine.view().first_job(), None);
        let job = cluster.place_of_b().first_job.unwrap();
        assert_eq!(affected(&cluster.host(HostCommand::RunJob(job.clone()))), 0);
        assert_eq!(affected(&cluster.host(PlaceCommand::RunJob(job).at(AT))), 1);
        assert_eq!((cluster.value_of_b("c"), cluster.node.value("c")), (Some("v".into()), None));

        let mut other = Node::open(Disk::memory().open(), &runtime);
        other.apply(&cluster.log.entries);
        assert_eq!(other.machine.applied(), cluster.node.machine.applied());
    }
}

#[test]
fn a_job_of_a_module_beside_sees_the_schema_of_its_own_module() {
    let description = describe("b", "1.0.0", 7, &[]);
    // The letter `c` stores the schema of its context under the key that follows.
    let put = "(call $put (local.get $arg) (i32.const 1) (i32.const 2584) (i32.const 1))";
    let file = guest_with(&description, |text| {
        text.replace("(call $bytes (i32.const 2560) (i32.const 12))", put)
    });
    let b = Guest::described(file.into(), description.pack());
    let mut cluster = Cluster::started().at_fourth_level();
    cluster.put_beside(&b, None);
    cluster.run([module(&b, "ca"), module(&b, "qjcb")]);
    let job = cluster.place_of_b().first_job.unwrap();
    assert_eq!(affected(&cluster.host(PlaceCommand::RunJob(job).at(AT))), 1);
    for key in ["a", "b"] {
        assert_eq!(cluster.value_of_b(key), Some(Bytes::from_static(&[7])), "{key}");
    }
}

#[test]
fn a_snapshot_is_loaded_although_it_has_more_active_modules_than_stay_ready() {
    let (mut ahead, state) = (Cluster::started(), Disk::memory().open());
    let mut behind = Node::open(Arc::clone(&state), &runtime().with_background_compiler().unwrap());
    behind.apply(&ahead.log.entries);
    ahead = ahead.at_fourth_level();
    for number in 0..READY_MAX {
        ahead.put_beside(&Guest::written(&format!("n{number}"), "1.0.0", 1, &[]), None);
    }
    state.commit(behind.dump().into_iter().map(|(key, _)| (key, None)).collect()).unwrap();
    let snapshot = ahead.node.dump().into_iter().map(|(key, value)| (key, Some(value)));
    state.commit(snapshot.collect()).unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    while let Err(fault) = behind.applier.reload() {
        assert!(Instant::now() < deadline, "{fault}");
        std::thread::yield_now();
    }
    assert_eq!(behind.machine.view().active_modules().count(), 1 + READY_MAX);
    assert_eq!(behind.machine.applied(), ahead.node.machine.applied());
}

#[test]
fn a_module_beside_needs_the_fourth_level() {
    let mut cluster = Cluster::started();
    cluster.ready(&first_b());
    for command in [beside(&first_b(), None), deactivate("b")] {
        assert!(refusal(&cluster.host(command)).starts_with("the command needs level 4"));
    }
}

#[test]
fn a_module_beside_has_less_fuel_and_its_traps_hit_only_its_own_commands() {
    let (mut cluster, m, b) = (both(), Guest::first(), first_b());
    let ended = cluster.run([module(&m, "n"), module(&b, "l"), module(&b, "t"), module(&m, "n")]);
    assert_eq!(ended[1..3], [Rejection::OutOfFuel, Rejection::Aborted].map(Outcome::Rejected));
    assert_eq!(affected(&ended[3]), 2, "the default module keeps its instance");
    let explained = {
        let command = cluster.client.command(module(&b, "l"));
        let entry = cluster.log.commands(&[command]);
        cluster.node.applier.explain(entry).unwrap().unwrap()
    };
    assert_eq!(explained.commands[0].runs[0].granted, BESIDE_FUEL_MAX);
}

#[test]
fn the_fuel_of_one_module_beside_is_raised_from_the_ninth_level_on() {
    let granted = |cluster: &mut Cluster, guest: &Guest| {
        let command = cluster.client.command(module(guest, "n"));
        let entry = cluster.log.commands(&[command]);
        cluster.node.applier.explain(entry).unwrap().unwrap().commands[0].runs[0].granted
    };
    let raise = |cluster: &mut Cluster, from, to| {
        assert_eq!(affected(&cluster.host(HostCommand::ChangeEpoch { from, to })), 1);
    };
    let (mut cluster, m, b) = (both(), Guest::first(), first_b());
    raise(&mut cluster, Level::FOURTH, Level::EIGHTH);
    for value in ["nonsense", "b=30000000;m=20000000"] {
        assert_eq!(affected(&cluster.host(set(MODULE_FUEL, value))), 1);
        assert_eq!(granted(&mut cluster, &b), BESIDE_FUEL_MAX);
    }
    raise(&mut cluster, Level::EIGHTH, Level::NINTH);
    assert_eq!([&b, &m].map(|guest| granted(&mut cluster, guest)), [30_000_000, 100_000_000]);
    assert!(refusal(&cluster.host(set(MODULE_FUEL, "b=100000001"))).contains("to 100000000"));
    assert_eq!(affected(&cluster.host(set(MODULE_FUEL, "other=30000000"))), 1);
    assert_eq!(granted(&mut cluster, &b), BESIDE_FUEL_MAX);
}

#[test]
fn a_large_command_beside_has_fuel_for_its_bytes_from_the_tenth_level_on() {
    let granted = |cluster: &mut Cluster, bytes: usize| {
        let command = cluster.client.command(module(&first_b(), "n".repeat(bytes)));
        let entry = cluster.log.commands(&[command]);
        cluster.node.applier.explain(entry).unwrap().unwrap().commands[0].runs[0].granted
    };
    let raise = |cluster: &mut Cluster, from, to| {
        assert_eq!(affected(&cluster.host(HostCommand::ChangeEpoch { from, to })), 1);
    };
    let mut cluster = both();
    raise(&mut cluster, Level::FOURTH, Level::NINTH);
    assert_eq!(granted(&mut cluster, 150_000), BESIDE_FUEL_MAX);

    raise(&mut cluster, Level::NINTH, Level::TENTH);
    let fuel = [1, 100_000, 150_000, 1_040_000].map(|bytes| granted(&mut cluster, bytes));
    assert_eq!(fuel, [BESIDE_FUEL_MAX, BESIDE_FUEL_MAX, 15_000_000, 100_000_000]);
}

#[test]
fn a_name_and_a_database_belong_to_one_active_module() {
    let with_relation = |name: &str, database: &str| {
        let mut description = describe(name, "1.0.0", 1, &[]);
        let columns = vec![RelationColumn::constrainable("a", ColumnType::Text)];
        description.relations.push(Relation { name: RelationName::new(database, name), columns });
        Guest::described(guest_with(&description, |text| text).into(), description.pack())
    };
    let (mut cluster, m, b) = (both(), Guest::first(), first_b());
    cluster.host(m.acknowledge(1));
    assert!(refusal(&cluster.host(beside(&m, None))).contains("is the default one"));
    assert!(refusal(&cluster.host(b.activate(Some(&m)))).contains("run DEACTIVATE MODULE 'b'"));
    let wrong = PlaceCommand::Activate(request(&m, Some(&b))).at(AT);
    assert_eq!(refusal(&cluster.host(wrong)), "module 'm' cannot replace module 'b'");
    let long = PlaceCommand::CancelScheduled.at(Some("x".repeat(300).as_str()));
    assert!(refusal(&cluster.host(long)).contains("is not installed"));

    for (name, database) in [("c", "shop"), ("d", "quorate"), ("e", "QUORATE")] {
        cluster.put_beside(&with_relation(name, database), None);
    }
    let rival = with_relation("f", "Shop");
    cluster.ready(&rival);
    for command in [beside(&rival, None), rival.activate(Some(&m))] {
        let told = cluster.host(command);
        assert!(refusal(&told).contains("'c@1.0.0' has relations in the database"), "{told:?}");
    }
    for number in 4..BESIDE_MAX {
        cluster.put_beside(&Guest::written(&format!("n{number}"), "1.0.0", 1, &[]), None);
    }
    assert!(refusal(&cluster.host(beside(&rival, None))).contains("which is the maximum"));
    cluster.put_beside(&Guest::written("b", "1.0.1", 1, &[]), Some(&b));
}

#[test]
fn a_migration_waits_for_no_other_one_and_begins_again_after_a_deactivation() {
    let (disk, runtime) = (Disk::memory(), runtime());
    let (m, b) = (Guest::written("m", "1.0.0", 2, &[]), first_b());
    let (next_m, next_b) =
        (Guest::serving("m", "2.0.0", 7, &[2]), Guest::serving("b", "2.0.0", 7, &[1]));
    let mut cluster = Cluster::on(&disk, &runtime, &m).at_fourth_level();
    cluster.ready(&next_m);
    cluster.host(next_m.activate(Some(&m)));
    let since = cluster.log.lsn();
    cluster.host(HostCommand::MigrateStep { since, step: 0 });
    cluster.put_beside(&b, None);
    cluster.put_beside(&next_b, Some(&b));
    assert_eq!(cluster.step_of_b(), 1);
    let view = cluster.node.machine.view();
    assert_eq!(view.previous(None).unwrap(), Some(m.digest()));
    assert_eq!(view.previous(AT).unwrap(), Some(b.digest()));

    assert_eq!(affected(&cluster.host(deactivate("b"))), 1);
    let mut cluster = cluster.restart(&disk, &runtime);
    assert_eq!(cluster.step_of_b(), 0);
    assert!(refusal(&cluster.host(beside(&b, None))).starts_with("the rows are being migrated"));
    let as_default = cluster.host(next_b.activate(Some(&next_m)));
    assert!(refusal(&as_default).contains("was deactivated during a migration"));
    assert_eq!(affected(&cluster.host(beside(&next_b, None))), 1);
    assert_eq!([cluster.step_of_b(), cluster.step_of_b()], [1, 1]);
    assert_eq!((cluster.place_of_b().migration, cluster.place_of_b().paused), (None, None));
    assert_eq!(cluster.value_of_b("m2"), Some("m2".into()));
    assert!(cluster.node.machine.view().migration().unwrap().stopped.is_some());
}

#[test]
fn activations_in_two_places_can_be_due_in_one_entry() {
    let (mut cluster, m, b) = (both(), Guest::first(), first_b());
    let [next_m, next_b] = ["m", "b"].map(|name| Guest::written(name, "1.0.1", 1, &[]));
    cluster.ready(&next_m);
    cluster.ready(&next_b);
    let due = Lsn(cluster.log.lsn().0 + 2);
    let later = |to: &Guest, from: &Guest| {
        let when = ActivationTime::AtLsn(due);
        PlaceCommand::Activate(ActivationRequest { when, ..request(to, Some(from)) })
    };
    cluster.run([host(later(&next_m, &m).at(None)), host(later(&next_b, &b).at(AT))]);
    cluster.node.machine.keep_digest_barriers();
    let ended = cluster.run([&next_m, &next_b, &b].map(|guest| module(guest, put('a', "v"))));
    assert!(matches!(ended[..2], [Outcome::Applied(_), Outcome::Applied(_)]), "{ended:?}");
    assert_eq!(ended[2], Outcome::Rejected(Rejection::ModuleChanged));
    let history = cluster.node.machine.view().whole_history().unwrap();
    assert_eq!(history.iter().filter(|(attempt, _)| attempt.lsn == due).count(), 2);

    cluster.host(beside(&b, Some(&next_b)));
    let barrier = cluster.node.machine.unconfirmed().borrow().unwrap().newest;
    assert_eq!(barrier.lsn, cluster.log.lsn(), "a change beside sets a digest barrier too");
}

#[test]
fn a_deactivated_module_keeps_its_rows_until_they_are_purged() {
    let (mut cluster, b) = (both(), first_b());
    let retire = || HostCommand::ModuleCommand(ModuleCommand::Retire { digest: b.digest() });
    cluster.run([module(&b, put('a', "v"))]);
    assert!(refusal(&cluster.host(retire())).ends_with("run DEACTIVATE MODULE 'b' first"));
    assert!(refusal(&cluster.host(deactivate("m"))).contains("is the default one"));
    let [_, late] = cluster.run([host(deactivate("b")), module(&b, put('a', "late"))]);
    assert_eq!(late, Outcome::Rejected(Rejection::ModuleChanged));
    assert!(refusal(&cluster.host(deactivate("b"))).contains("is not active"));
    assert_eq!(cluster.value_of_b("a"), Some("v".into()));
    let (last, is_beside) = cluster.node.machine.view().whole_history().unwrap().pop().unwrap();
    assert!(last.has_deactivated() && is_beside);

    assert_eq!(affected(&cluster.host(retire())), 1);
    cluster.host(HostCommand::ModuleCommand(ModuleCommand::Purge { name: "b".into() }));
    let since = cluster.log.lsn();
    assert_eq!(marks(&cluster), [false, true], "the command, and the removal of the key");
    cluster.host(HostCommand::ModuleCommand(ModuleCommand::PurgeStep { since }));
    let prefixes = [keys::beside("b"), keys::space("b")];
    let rows = cluster.node.dump();
    assert!(!rows.iter().any(|(key, _)| prefixes.iter().any(|prefix| key.starts_with(prefix))));
}

#[test]
fn another_active_version_is_a_conflict_from_the_tenth_level_on() {
    let (mut cluster, b, next) = (both(), first_b(), Guest::written("b", "2.0.0", 1, &[]));
    let deactivate = |guest: &Guest| {
        let (name, expected) = ("b".to_owned(), guest.digest());
        HostCommand::ModuleCommand(ModuleCommand::DeactivateVersion { name, expected })
    };
    let is_conflict = |outcome: Outcome| match outcome {
        Outcome::Refused(why) => quorate_wire::errors::CONFLICT.is(&why),
        other => panic!("not refused: {other:?}"),
    };
    cluster.ready(&next);
    assert!(deactivate(&b).check_level(Level::NINTH).is_err());
    assert!(!is_conflict(cluster.host(beside(&next, None))));

    let raised = cluster.host(HostCommand::ChangeEpoch { from: Level::FOURTH, to: Level::TENTH });
    assert_eq!(affected(&raised), 1);
    assert!(is_conflict(cluster.host(beside(&next, None))));
    assert!(is_conflict(cluster.host(deactivate(&next))));
    assert_eq!(cluster.place_of_b().digest(), Some(b.digest()));
    assert_eq!(affected(&cluster.host(deactivate(&b))), 1);
    assert_eq!(cluster.place_of_b().digest(), None);
}

/// Returns for each change of the newest entry whether it is marked as one of a module beside.
fn marks(cluster: &Cluster) -> Vec<bool> {
    let mut cursor = ChangeCursor::at(cluster.log.lsn());
    let mut read = cluster.node.machine.view().changes(&mut cursor, 1, 1 << 20).unwrap();
    let changes = read.remove(0).changes;
    changes.iter().map(|change| matches!(change.what, ChangeBody::Beside(_))).collect()
}

#[test]
fn the_change_feed_marks_keys_and_events_of_a_module_beside() {
    let (mut cluster, m, b) = (both(), Guest::first(), first_b());
    cluster.run([module(&b, "pav"), module(&m, "pav"), module(&b, "ex"), module(&m, "ex")]);
    assert_eq!(marks(&cluster), [true, false, true, false]);
}

#[test]
fn the_use_of_one_module_can_be_granted_and_goes_with_its_user() {
    let (disk, runtime, m, b) = (Disk::memory(), runtime(), Guest::first(), first_b());
    let mut cluster = Cluster::on(&disk, &runtime, &m).at_fourth_level();
    cluster.put_beside(&b, None);
    let jack = || AccountName { name: "jack".into(), host: "%".into() };
    let grant = |revoke, module: &str| {
        let (module, grantee) = (module.to_owned(), GranteeName::User(jack()));
        let command = AccountCommand::GrantModule { revoke, module, grantable: false, grantee };
        HostCommand::Account(command)
    };
    cluster.host(HostCommand::Account(AccountCommand::CreateUser {
        if_not_exists: false,
        name: jack(),
        verifier: Verifier::default(),
        roles: Vec::new(),
    }));
    assert!(refusal(&cluster.host(grant(false, "none"))).contains("is not installed"));
    assert_eq!(affected(&cluster.host(grant(false, "b"))), 1);
    let mut cluster = cluster.restart(&disk, &runtime);
    let accounts = cluster.node.machine.view().accounts().clone();
    let caller = accounts.caller(accounts.find_user(&jack()).unwrap(), None).unwrap();
    let mut commands = [module(&b, "pav"), module(&m, "pav"), host(grant(true, "b"))]
        .map(|action| Command { caller: caller.clone(), ..cluster.client.command(action) })
        .to_vec();
    commands.push(cluster.client.host(grant(true, "b")));
    commands.push(Command { caller: caller.clone(), ..cluster.client.module(b.digest(), "pav") });
    let ended = cluster.node.outcomes(cluster.log.commands(&commands));
    assert!(matches!(ended[0].1, Outcome::Applied(_)), "{ended:?}");
    assert!(refusal(&ended[1].1).contains("USE MODULE privilege(s) on SYSTEM"));
    assert!(refusal(&ended[2].1).contains("the GRANT privilege(s)"));
    assert!(refusal(&ended[4].1).contains("USE MODULE privilege(s) on MODULE b"));

    cluster.host(grant(false, "b"));
    cluster.host(HostCommand::Account(AccountCommand::DropUser { if_exists: false, name: jack() }));
    assert!(!cluster.node.dump().iter().any(|(key, _)| key.starts_with(keys::MODULE_GRANTS)));
}

#[test]
fn digests_leave_out_the_words_in_the_rows_of_a_module_beside() {
    let row = |words: &str| {
        let stopped = Some(words.to_owned());
        let migration = Migration { since: Lsn(1), from: 1, steps: 0, cursor: None, stopped };
        words::row_without(&keys::at(AT, &keys::MIGRATION), &migration.pack()).unwrap()
    };
    assert_eq!(row("one"), row("other"));
    assert!(keys::is_in_a_place(&keys::at(AT, &keys::activation(Lsn(1), 0)), keys::HISTORY));
    assert!(!keys::is_in_a_place(&keys::at(AT, &keys::ACTIVE), keys::HISTORY));
}
