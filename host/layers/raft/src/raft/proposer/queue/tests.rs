#![allow(clippy::unwrap_used)]

use std::time::Duration;

use futures_util::FutureExt;
use tokio::time::timeout;

use super::*;

fn command(size: usize) -> Bytes {
    vec![0; size].into()
}

fn plain() -> ProposalClass {
    ProposalClass { first_attempt: true, ..ProposalClass::default() }
}

#[test]
fn a_command_is_either_taken_or_withdrawn() {
    let admission = Arc::new(Admission::default());
    let queue = Queue::default();
    let (first, second) = (admission.admit(1).unwrap(), admission.admit(1).unwrap());
    let mut unanswered = queue.push_own(command(1), plain(), &first);
    let mut withdrawn = queue.push_own(command(1), plain(), &second);
    assert!(second.withdraw());
    assert!(second.withdraw());
    let batch = queue.pack(Origin::Here).unwrap();
    assert_eq!(batch.commands.len(), 1);
    assert!(!first.withdraw());
    assert!(withdrawn.try_recv().is_err());
    drop(batch);
    assert!(matches!(unanswered.try_recv(), Err(oneshot::error::TryRecvError::Closed)));
    drop((first, second));
    assert_eq!(admission.commands.load(Ordering::Relaxed), 0);
    assert_eq!(admission.bytes.load(Ordering::Relaxed), 0);
}

#[test]
fn an_entry_takes_whole_groups_and_no_more_than_fits() {
    let queue = Queue::default();
    let _half = queue.push_forwarded(vec![command(ENTRY_BYTES_MAX / 2); 2], plain());
    let _more = queue.push_forwarded(vec![command(1), command(2)], plain());
    assert_eq!(queue.pack(Origin::Anywhere(None)).unwrap().commands.len(), 2);
    assert_eq!(queue.pack(Origin::Anywhere(None)).unwrap().commands, [command(1), command(2)]);
    assert!(queue.pack(Origin::Anywhere(None)).is_none());
}

#[test]
fn a_forwarded_group_is_not_passed_on_again() {
    let queue = Queue::default();
    let mut answer = queue.push_forwarded(vec![command(1)], plain());
    assert!(queue.pack(Origin::Here).is_none());
    assert!(matches!(answer.try_recv(), Ok(Answer::NotAppended)));
}

#[test]
fn what_another_module_planned_is_turned_away_unless_it_was_sent_before() {
    let (queue, [old, new]) = (Queue::default(), [1, 2].map(|n| ModuleDigest([n; 32])));
    let admission = Arc::new(Admission::default());
    let of = |module, first_attempt| ProposalClass {
        first_attempt,
        module: Some(module),
        ..ProposalClass::default()
    };
    let mixed = of(old, true).and(of(new, true));
    let ticket = admission.admit(1).unwrap();
    let mut own = queue.push_own(command(1), of(old, true), &ticket);
    let mut forwarded = queue.push_forwarded(vec![command(1); 2], of(old, true));
    let mut others = [of(old, false), of(new, true), mixed, plain()]
        .map(|class| queue.push_forwarded(vec![command(2)], class));
    let active = Some((Lsn(7), vec![ModuleDigest([3; 32]), new]));
    let batch = queue.pack(Origin::Anywhere(active)).unwrap();
    assert_eq!(batch.commands, [command(2), command(2), command(2), command(2)]);
    assert!(!batch.first_attempt);
    assert!(others.iter_mut().all(|answer| answer.try_recv().is_err()));
    for (answer, count) in [(&mut own, 1), (&mut forwarded, 2)] {
        let Ok(Answer::Outcomes { all, first: 0 }) = answer.try_recv() else { panic!() };
        assert_eq!(*all, vec![(Lsn(7), Outcome::Rejected(Rejection::ModuleChanged)); count]);
    }
}

#[test]
fn nothing_is_turned_away_by_who_does_not_know_or_passes_on() {
    for origin in [Origin::Here, Origin::Anywhere(None)] {
        let (queue, admission) = (Queue::default(), Arc::new(Admission::default()));
        let ticket = admission.admit(1).unwrap();
        let class = ProposalClass {
            first_attempt: true,
            module: Some(ModuleDigest([1; 32])),
            ..ProposalClass::default()
        };
        let _answer = queue.push_own(command(1), class, &ticket);
        let batch = queue.pack(origin).unwrap();
        assert!(batch.first_attempt && batch.commands.len() == 1);
    }
}

#[test]
fn commands_of_the_host_are_forwarded_apart_from_those_of_modules() {
    let (queue, admission) = (Queue::default(), Arc::new(Admission::default()));
    let ticket = || admission.admit(1).unwrap();
    let of_module = ProposalClass { module: Some(ModuleDigest([1; 32])), ..plain() };
    let _waiting = [of_module, of_module, plain(), of_module]
        .map(|class| queue.push_own(command(1), class, &ticket()));
    let groups = std::iter::from_fn(|| queue.pack(Origin::Here));
    assert!(groups.map(|group| group.commands.len()).eq([2, 1, 1]));
}

#[test]
fn what_comes_behind_an_activation_waits_for_the_next_entry() {
    let queue = Queue::default();
    let activation = ProposalClass { activates: true, ..plain() };
    let _waiting = [plain(), activation.and(plain()), plain()]
        .map(|class| queue.push_forwarded(vec![command(1)], class));
    assert_eq!(queue.pack(Origin::Anywhere(None)).unwrap().commands.len(), 2);
    assert_eq!(queue.pack(Origin::Anywhere(None)).unwrap().commands.len(), 1);
}

#[test]
fn beyond_the_limits_nothing_is_admitted_and_nothing_counted() {
    let admission = Arc::new(Admission::default());
    let large = admission.admit(BYTES_MAX).unwrap();
    assert!(admission.admit(1).is_none());
    drop(large);
    assert!(admission.admit(1).is_some());
}

#[test]
fn everyone_gets_their_own_outcomes() {
    let queue = Queue::default();
    let mut first = queue.push_forwarded(vec![command(1); 2], plain());
    let mut second = queue.push_forwarded(vec![command(1)], plain());
    let outcomes: Arc<[_]> = (1..=3).map(|n| (Lsn(n), Outcome::Applied(Bytes::new()))).collect();
    queue.pack(Origin::Anywhere(None)).unwrap().answer(&outcomes);
    for (answer, expected) in [(&mut first, 0), (&mut second, 2)] {
        let Ok(Answer::Outcomes { first, .. }) = answer.try_recv() else { panic!() };
        assert_eq!(first, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_batcher_waits_for_expected_commands_but_not_beyond_their_time() {
    const TIME: Duration = Duration::from_millis(1);
    let queue = Queue::default();
    let expected = |commands| Some(Expected { commands, until: Instant::now() + TIME });
    let began = Instant::now();

    let _first = queue.push_forwarded(vec![command(1); 2], plain());
    let mut waiting = Box::pin(queue.ready(expected(3)));
    assert_eq!(waiting.as_mut().now_or_never(), None);
    let _second = queue.push_forwarded(vec![command(1)], plain());
    assert!(waiting.await);
    assert_eq!(began.elapsed(), Duration::ZERO, "the commands are there");

    assert!(!queue.ready(expected(4)).await);
    assert!(began.elapsed() >= TIME, "one command is missing");
    assert_eq!(queue.pack(Origin::Anywhere(None)).unwrap().commands.len(), 3);

    let mut waiting = Box::pin(queue.ready(expected(4)));
    assert!(timeout(10 * TIME, waiting.as_mut()).await.is_err(), "an entry needs a command");
    let _third = queue.push_forwarded(vec![command(1)], plain());
    assert_eq!(waiting.now_or_never(), Some(false));
}

#[test]
fn commands_that_were_sent_before_keep_their_order_ahead_of_new_ones() {
    let queue = Queue::default();
    let repeated = ProposalClass { first_attempt: false, ..plain() };
    let _waiting = [(3, plain()), (1, repeated), (4, plain()), (2, repeated)]
        .map(|(size, class)| queue.push_forwarded(vec![command(size)], class));
    assert_eq!(queue.pack(Origin::Anywhere(None)).unwrap().commands, [1, 2, 3, 4].map(command));
}
