//! A log that has lost durable data is refused. An intact log never is.

use super::*;

/// Returns a device with entries 0 to 4 and a vote, all of term 1, durable and in the fence file.
fn filled() -> Arc<SimLogDevice> {
    let mut test = Stepped::new();
    test.add(entries(1, 0..5));
    let _ = test.log.save(vote(1)).now_or_never();
    test.log.clone().close().unwrap();
    assert_eq!(test.step(), Step::Wrote);
    assert_eq!(test.step(), Step::Ended);
    test.device
}

#[test]
fn lost_entries_are_noticed() {
    let device = filled();
    Stepped::open(&device).unwrap();
    device.forget_from(4);
    let error = Stepped::open(&device).err().unwrap();
    assert!(matches!(error, LogError::Behind { what: "last entry", .. }));
    let text = error.to_string();
    let (found, durable) = (id(1, 3).to_string(), id(1, 4).to_string());
    for part in ["memory", &found, &durable, "restore a backup", "DROP FOLLOWER"] {
        assert!(text.contains(part), "{part} in: {text}");
    }
}

#[test]
fn a_lost_vote_is_noticed() {
    let device = filled();
    device.forget(Slot::Vote);
    assert!(matches!(Stepped::open(&device), Err(LogError::Behind { what: "vote", .. })));
}

#[test]
fn one_torn_slot_is_survived_and_two_are_damage() {
    let device = filled();
    let mut test = Stepped::open(&device).unwrap();
    test.add(entries(1, 5..6));
    test.step();
    // Both slots are written now. Damage to one of them simulates a torn write.
    device.damage_fence(10);
    test.reopened();
    device.damage_fence(4096 + 10);
    assert!(matches!(Stepped::open(&device), Err(LogError::DamagedFence { .. })));
}

#[test]
fn a_truncation_lowers_the_fence_first() {
    for (kept, last) in [(0, id(1, 4)), (1, id(1, 1))] {
        let mut test = Stepped::open(&filled()).unwrap();
        now(test.log.truncate_after(Some(id(1, 1)))).unwrap();
        test.step();
        test.writer.step(Instant::now() + FENCE_INTERVAL * 2);
        assert_eq!(test.device.unsynced(), 1, "a truncation alone is not synced");
        test.device.crash(kept);
        assert_eq!(test.reopened().log.durable(), Some(last));
    }
}

#[test]
fn a_purge_lowers_the_fence_first_if_it_replaces_a_last_entry_of_a_higher_term() {
    for (kept, last) in [(0, id(2, 4)), (1, id(1, 7))] {
        let mut test = Stepped::new();
        test.add(entries(2, 0..5));
        test.step();
        now(test.log.purge(id(1, 7))).unwrap();
        test.step();
        assert_eq!(test.device.unsynced(), 1, "a purge alone is not synced");
        test.device.crash(kept);
        assert_eq!(test.reopened().log.durable(), Some(last));
    }
}

#[test]
fn the_last_entries_of_the_members_are_kept_and_never_go_back() {
    let mut test = Stepped::new();
    let start = Instant::now();
    test.add(entries(1, 0..1));
    test.writer.step(start);
    let known = |index| Acknowledged::from([(NodeId(2), id(1, index))]);
    test.log.note_acknowledged(known(7));
    test.log.note_acknowledged(known(5));
    assert_eq!(test.writer.step(start + FENCE_INTERVAL), Step::Idle);
    assert_eq!(test.reopened().log.acknowledged(), known(7));

    // The record for many members still fits into its slot.
    let last = id(u64::MAX, u64::MAX);
    let many = (0..1000).map(|number| (NodeId(u64::MAX - number), last));
    test.log.note_acknowledged(many.collect());
    test.writer.step(start + FENCE_INTERVAL * 2);
    let kept = test.reopened().log.acknowledged();
    assert!((8..1000).contains(&kept.len()), "{}", kept.len());
    assert_eq!(kept, test.log.acknowledged());

    test.log.retain_acknowledged(|member| *member == NodeId(2));
    assert_eq!(test.log.acknowledged(), known(7));
}

#[test]
fn the_fence_costs_one_write_a_second_and_is_exact_when_idle() {
    let mut test = Stepped::new();
    let start = Instant::now();
    let mut append = |index: u64, at: Duration| {
        test.add(entries(1, index..index + 1));
        test.writer.step(start + at);
        test.device.read_fence().unwrap()
    };
    let first = append(0, Duration::ZERO);
    assert!(!first.is_empty());
    assert_eq!(append(1, FENCE_INTERVAL / 2), first);
    assert_ne!(append(2, FENCE_INTERVAL), first);
    append(3, FENCE_INTERVAL * 3 / 2);
    assert_eq!(test.writer.step(start + FENCE_INTERVAL * 2), Step::Idle);
    test.device.forget_from(3);
    assert!(matches!(Stepped::open(&test.device), Err(LogError::Behind { .. })));
}
