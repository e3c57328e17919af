//! Tests of batches: many calls of a module in one command.

use quorate_wire::{Body, Codec, Failure, Reply, errors};

use super::beside::{both, first_b};
use super::cluster::*;
use super::support::*;
use crate::types::{
    Action, BatchCommand, BatchResults, BatchedCall, CallBatch, HostCommand, IdempotencyKey,
    ImportStep, Level, Outcome, Rejection,
};

/// Returns a cluster at level 9, with the module `b` beside the default one.
fn cluster() -> Cluster {
    let mut cluster = both();
    let raise = HostCommand::ChangeEpoch { from: Level::FOURTH, to: Level::NINTH };
    assert_eq!(affected(&cluster.host(raise)), 1);
    cluster
}

fn batch(is_atomic: bool, payloads: &[&str]) -> BatchCommand {
    let call = |payload: &&str| BatchedCall::Command((*payload).to_owned().into());
    let batch = CallBatch { is_atomic, calls: payloads.iter().map(call).collect(), import: None };
    BatchCommand { key: None, digest: first_b().digest(), batch }
}

/// Applies commands in one entry.
fn run(cluster: &mut Cluster, actions: impl IntoIterator<Item = Action>) -> Vec<Outcome> {
    let pack = |action| cluster.client.command(action).pack().into();
    let commands: Vec<_> = actions.into_iter().map(pack).collect();
    let outcomes = cluster.node.outcomes(cluster.log.packed(&commands));
    outcomes.into_iter().map(|(_, outcome)| outcome).collect()
}

fn results(cluster: &mut Cluster, command: BatchCommand) -> BatchResults {
    BatchResults::of_outcome(&run(cluster, [Action::Batch(command)])[0]).unwrap()
}

fn each(results: BatchResults) -> Vec<Outcome> {
    let BatchResults::Each(outcomes) = results else { panic!("{results:?}") };
    outcomes
}

fn is(code: errors::ErrorCode, outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Refused(failure) if code.is(failure))
}

fn replied(outcome: &Outcome) -> Vec<u8> {
    let Outcome::Applied(reply) = outcome else { panic!("{outcome:?}") };
    let Body::Bytes(bytes) = Reply::unpack(reply).unwrap().body else { panic!("{outcome:?}") };
    bytes
}

#[test]
fn each_call_fails_alone_and_has_its_own_fuel() {
    let mut cluster = cluster();
    let mut command = batch(false, &["pa1", "Fb2", "l", "Pc3", "pd4"]);
    let wrong = Failure::of(errors::INVALID_ARGUMENT, "wrong");
    command.batch.calls.push(BatchedCall::Refused(wrong.clone()));
    let outcomes = each(results(&mut cluster, command));

    assert_eq!(refusal(&outcomes[1]), "refused");
    assert_eq!(outcomes[2..4], [Rejection::OutOfFuel, Rejection::Aborted].map(Outcome::Rejected));
    assert_eq!(outcomes[5], Outcome::Refused(wrong));
    let values = ["a", "b", "c", "d"].map(|key| cluster.value_of_b(key));
    assert_eq!(values, [Some("1".into()), None, None, Some("4".into())]);
}

#[test]
fn one_failure_undoes_the_rows_and_jobs_of_an_atomic_batch() {
    let mut cluster = cluster();
    let has_job =
        |cluster: &Cluster| cluster.node.machine.view().place(Some("b")).first_job.is_some();
    let undone = results(&mut cluster, batch(true, &["pa1", "qjpcv", "t", "pd4"]));
    let outcome = Outcome::Rejected(Rejection::Aborted);
    assert_eq!(undone, BatchResults::Undone { position: 2, outcome });
    assert_eq!((cluster.value_of_b("a"), has_job(&cluster)), (None, false));

    assert_eq!(each(results(&mut cluster, batch(true, &["pa1", "qjpcv"]))).len(), 2);
    assert_eq!((cluster.value_of_b("a"), has_job(&cluster)), (Some("1".into()), true));
}

#[test]
fn all_calls_of_an_entry_have_rising_indexes_and_seeds_of_their_own() {
    let mut cluster = cluster();
    let alone = || module(&first_b(), "c");
    let ended = run(&mut cluster, [alone(), Action::Batch(batch(false, &["c"; 3])), alone()]);
    let batched = each(BatchResults::of_outcome(&ended[1]).unwrap());
    let calls = [&ended[0]].into_iter().chain(&batched).chain([&ended[2]]);
    assert_eq!(calls.map(|call| replied(call)[8]).collect::<Vec<_>>(), [0, 1, 2, 3, 4]);

    let seeds = each(results(&mut cluster, batch(false, &["a", "a"])));
    assert_ne!(replied(&seeds[0]), replied(&seeds[1]));
}

#[test]
fn a_batch_ends_with_its_fuel_and_a_call_that_finds_its_entry_full_may_try_again() {
    let mut cluster = cluster();
    let costly = Action::Batch(batch(false, &["l"; 11]));
    let cheap = module(&first_b(), "pa1");
    let ended = run(&mut cluster, std::iter::repeat_n(costly, 10).chain([cheap]));

    let outcomes = each(BatchResults::of_outcome(&ended[9]).unwrap());
    assert_eq!(outcomes[9], Outcome::Rejected(Rejection::OutOfFuel));
    assert!(is(errors::TOO_LARGE, &outcomes[10]), "{outcomes:?}");
    assert!(is(errors::BUSY, &ended[10]), "{:?}", ended[10]);
    assert_eq!(cluster.value_of_b("a"), None);
}

#[test]
fn a_call_that_finds_no_room_for_its_events_may_try_again_unless_its_own_batch_took_the_room() {
    let mut cluster = cluster();
    let large = format!("e{}", "x".repeat(1_000_000));
    let full = Action::Batch(batch(false, &[large.as_str(); 18]));
    let alone = module(&first_b(), large.clone());
    let ended = run(&mut cluster, std::iter::repeat_n(full, 4).chain([alone]));

    // Three batches have emitted 17 events each, and the entry has room for 67.
    let [first, last] = [0, 3].map(|at| each(BatchResults::of_outcome(&ended[at]).unwrap()));
    assert!(matches!(first[16], Outcome::Applied(_)) && is(errors::TOO_LARGE, &first[17]));
    assert!(matches!(last[15], Outcome::Applied(_)) && is(errors::BUSY, &last[16]));
    assert!(is(errors::BUSY, &ended[4]), "{:?}", ended[4]);
}

#[test]
fn a_key_is_used_up_unless_a_trap_has_undone_its_batch() {
    let mut cluster = cluster();
    let mut is_repeated = |text: &str, payloads: &[&str]| {
        let key =
            Some(IdempotencyKey { text: text.into(), request: [0; 32], floor: None, order: None });
        let action = Action::Batch(BatchCommand { key, ..batch(true, payloads) });
        let ended = run(&mut cluster, [action.clone(), action]);
        matches!(&ended[1], Outcome::Refused(failure) if errors::KEY_REUSED.is(failure))
    };
    assert!(is_repeated("applied", &["pa1"]));
    assert!(is_repeated("refused", &["pa1", "f"]));
    assert!(!is_repeated("trapped", &["pa1", "t"]));
}

#[test]
fn an_import_moves_with_its_batch_and_refuses_a_batch_for_another_place() {
    let mut cluster = cluster();
    let raise = HostCommand::ChangeEpoch { from: Level::NINTH, to: Level::TENTH };
    assert_eq!(affected(&cluster.host(raise)), 1);
    let step = |[first, second]: [u8; 2], before: u8, after: u8| ImportStep {
        keys: ([first; 32], [second; 32]),
        before: [before; 32],
        after: [after; 32],
    };
    let importing = |step, payloads: &[&str]| {
        let mut command = batch(true, payloads);
        command.batch.import = Some(step);
        Action::Batch(command)
    };

    let ended = run(
        &mut cluster,
        [
            importing(step([1, 2], 0, 7), &["pa1", "pb1"]),
            importing(step([1, 3], 0, 7), &["pa2"]),
            importing(step([4, 2], 0, 7), &["pa3"]),
            importing(step([1, 2], 7, 8), &["pc1", "f"]),
            importing(step([1, 3], 7, 9), &["pc2"]),
        ],
    );
    assert!(is(errors::BUSY, &ended[1]) && is(errors::BUSY, &ended[2]), "{ended:?}");
    let values = ["a", "b", "c"].map(|key| cluster.value_of_b(key));
    assert_eq!(values, [Some("1".into()), Some("1".into()), Some("2".into())]);

    let view = cluster.node.machine.view();
    let progress = view.import_progress("b", &step([1, 2], 0, 0)).unwrap();
    assert_eq!((progress.rows, progress.digest), (3, [9; 32]));
}
