//! Tests of the bounds on the memory of an entry, and of entries that end their frontend.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use quorate_wire::Codec;
use tempfile::TempDir;

use super::beside::{both, first_b};
use super::cluster::*;
use super::support::*;
use crate::state_machine::{Blocked, CrashMarker};
use crate::types::abort::CommandPosition;
use crate::types::{
    Action, BatchCommand, BatchedCall, CallBatch, Command, HostCommand, Level, Levels, NodeId,
    Outcome, Rejection,
};
use crate::wasm::testing::guest_with;

/// Returns a cluster with the default module `m`, and `b` beside it.
fn cluster_at(level: Level) -> Cluster {
    let mut cluster = both();
    let raise = HostCommand::ChangeEpoch { from: Level::FOURTH, to: level };
    assert_eq!(affected(&cluster.host(raise)), 1);
    cluster
}

fn commands_of(cluster: &mut Cluster, actions: impl IntoIterator<Item = Action>) -> Vec<Command> {
    actions.into_iter().map(|action| cluster.client.command(action)).collect()
}

/// Applies commands in one entry, and returns for each whether it has run there and succeeded.
fn have_run(cluster: &mut Cluster, commands: &[Command]) -> Vec<bool> {
    let outcomes = cluster.node.outcomes(cluster.log.commands(commands));
    let lsn = cluster.log.lsn();
    outcomes.iter().map(|(at, it)| *at == lsn && matches!(it, Outcome::Applied(_))).collect()
}

/// Returns twenty commands that write a megabyte each, for the two modules in turn.
fn large_writes(cluster: &mut Cluster) -> Vec<Command> {
    let guests = [Guest::first(), first_b()];
    let value = "v".repeat(1_000_000);
    let writes = guests.iter().cycle().zip('a'..='t');
    commands_of(cluster, writes.map(|(guest, key)| module(guest, put(key, &value))))
}

#[test]
fn commands_that_find_their_entry_full_run_in_the_next_one_with_the_same_request_ids() {
    let mut cluster = cluster_at(Level::TENTH);
    let mut commands = large_writes(&mut cluster);

    // A command of the host needs no room, and makes none.
    commands.insert(18, cluster.client.host(set("global_wait_timeout", "9")));
    let expected = [[true; 17].as_slice(), &[false, true, false, false]].concat();
    assert_eq!(have_run(&mut cluster, &commands), expected);
    assert_eq!(cluster.node.value("s"), None);

    let the_others: Vec<_> = expected.iter().map(|has_run| !has_run).collect();
    assert_eq!(have_run(&mut cluster, &commands), the_others);
    assert_eq!(cluster.node.value("s").map(|value| value.len()), Some(1_000_000));
}

#[test]
fn an_entry_of_level_nine_runs_all_its_large_commands() {
    let mut cluster = cluster_at(Level::NINTH);
    let commands = large_writes(&mut cluster);
    assert_eq!(have_run(&mut cluster, &commands), [true; 20]);
}

#[test]
fn the_payloads_of_jobs_fill_an_entry_too() {
    let mut cluster = cluster_at(Level::TENTH);
    let job = module(&Guest::first(), format!("qj{}", "x".repeat(64 << 10)));
    let commands = commands_of(&mut cluster, vec![job; 260]);
    let ran = have_run(&mut cluster, &commands);
    assert_eq!((ran[250], ran[256]), (true, false));
}

#[test]
fn a_batch_begins_only_if_its_entry_has_the_fuel_for_all_its_calls() {
    let mut cluster = cluster_at(Level::TENTH);
    let calls = vec![BatchedCall::Command("l".into()); 10];
    let batch = CallBatch { is_atomic: false, calls, import: None };
    let costly = Action::Batch(BatchCommand { key: None, digest: first_b().digest(), batch });
    let mut commands = commands_of(&mut cluster, vec![costly; 10]);
    commands.push(cluster.client.command(module(&first_b(), "pa1")));

    let expected = [[true; 9].as_slice(), &[false, true]].concat();
    assert_eq!(have_run(&mut cluster, &commands), expected);
    assert_eq!(have_run(&mut cluster, &commands[9..10]), [true]);
}

#[test]
fn a_command_with_much_fuel_ends_at_a_million_small_rows() {
    let large_row = "(call $put (local.get $arg) (i32.const 1) (i32.const 65536) \
                     (i32.const 0x100000))";
    let next_small_row = "(i32.store (i32.const 2048) \
                          (i32.add (i32.load (i32.const 2048)) (i32.const 1))) \
                          (call $put (i32.const 2048) (i32.const 4) (i32.const 0) (i32.const 0))";
    let mut description = describe("m", "1.0.0", 1, &[]);
    description.limits.fuel = 5_000_000_000;
    let bytes = guest_with(&description, |text| text.replace(large_row, next_small_row));
    let guest = Guest::described(bytes.into(), description.pack());
    let mut cluster = Cluster::on(&Disk::memory(), &runtime(), &guest);
    cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });

    let levels = [Level::FIRST, Level::NINTH, Level::TENTH];
    for (step, end) in levels.windows(2).zip([Rejection::OutOfFuel, Rejection::Limit]) {
        cluster.host(HostCommand::ChangeEpoch { from: step[0], to: step[1] });
        assert_eq!(cluster.send(&["w"]), [Outcome::Rejected(end)]);
    }
}

#[test]
fn a_frontend_that_ends_in_the_commit_of_an_entry_waits_at_its_largest_command() {
    let (disk, runtime, folder) = (Disk::memory(), runtime(), TempDir::new().unwrap());
    let Cluster { mut log, mut client, .. } = Cluster::on(&disk, &runtime, &Guest::first());
    let (digest, applied) = (Guest::first().digest(), log.entries.len());
    let values = ["v".to_owned(), "v".repeat(1000), "v".to_owned()];
    log.commands(&values.map(|value| client.module(digest, put('a', &value))));
    let command = CommandPosition { lsn: log.lsn(), index: 1 };

    // Each start finds one more entry, so no two runs end with the same one.
    let mut start = || {
        log.commands(&[client.module(digest, put('b', "v"))]);
        let state = Arc::new(Failing::over(disk.open()));
        let mut node = Node::open(Arc::clone(&state) as _, &runtime);
        let marker = CrashMarker::open(&folder.path().join("applying"), log.lsn()).unwrap();
        node.machine.close_gate(Some(&Arc::new(marker))).unwrap();

        state.commits.store(true, Ordering::Relaxed);
        node.applier.apply_run(&log.entries[applied..], &|_| Ok(())).unwrap_err();
        node.machine.blocked()
    };
    assert_eq!([start(), start(), start()], [None; 3]);
    assert_eq!(start(), Some(Blocked { command, aborts: 0, waits: true }));
}
