//! Reads return the same entries from memory, from the device, and across the border between both.

use proptest::prelude::*;

use super::*;

#[derive(Debug, Clone)]
enum Act {
    Append(Vec<usize>),
    Truncate(u64),
    Purge(u64),
    Applied(u64),
    Step,
}

fn act() -> impl Strategy<Value = Act> {
    prop_oneof![
        4 => prop::collection::vec(0..200usize, 1..8).prop_map(Act::Append),
        1 => (0..=100u64).prop_map(Act::Truncate),
        1 => (0..=50u64).prop_map(Act::Purge),
        2 => (0..=100u64).prop_map(Act::Applied),
        3 => Just(Act::Step),
    ]
}

fn content(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(batch) => batch.0.len(),
        _ => 0,
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn reads_equal_a_model(
        acts in prop::collection::vec(act(), 1..30),
        (low, length, bytes_max) in (0..60u64, 0..60u64, 1..2000usize),
    ) {
        let options = LogOptions { memory_bytes: 400, unapplied_bytes: 1200 };
        let mut test = Stepped::open_with(&Arc::default(), options).unwrap();
        let mut model: Vec<Entry> = Vec::new();
        let (mut term, mut next) = (1, 0);
        for act in acts {
            let nth = |percent: u64| {
                model.get(model.len() * usize::try_from(percent).unwrap() / 100).map(|e| e.log_id)
            };
            match act {
                Act::Append(sizes) => {
                    let added: Vec<_> =
                        (next..).zip(sizes).map(|(index, size)| sized(term, index, size)).collect();
                    next += added.len() as u64;
                    model.extend(added.clone());
                    test.add(added);
                }
                Act::Truncate(percent) => {
                    let Some(last) = nth(percent) else { continue };
                    term += 1;
                    next = last.index + 1;
                    model.retain(|entry| entry.log_id.index < next);
                    now(test.log.truncate_after(Some(last))).unwrap();
                }
                Act::Purge(percent) => {
                    let Some(upto) = nth(percent) else { continue };
                    model.retain(|entry| entry.log_id.index > upto.index);
                    now(test.log.purge(upto)).unwrap();
                }
                Act::Applied(percent) => {
                    let Some(upto) = nth(percent) else { continue };
                    test.log.set_applied(Lsn(upto.index));
                }
                Act::Step => {
                    test.step();
                }
            }
            let range = low..low + length;
            let want: Vec<_> =
                model.iter().filter(|e| range.contains(&e.log_id.index)).cloned().collect();
            prop_assert_eq!(&test.log.read(range.clone(), usize::MAX).unwrap(), &want);
            let some = test.log.read(range, bytes_max).unwrap();
            prop_assert!(want.starts_with(&some));
            prop_assert_eq!(some.is_empty(), want.is_empty());
            let before_last = some.iter().rev().skip(1).map(content).sum::<usize>();
            prop_assert!(before_last < bytes_max);
        }
    }
}

#[test]
fn only_what_is_durable_leaves_memory() {
    let options = LogOptions { memory_bytes: 0, unapplied_bytes: 0 };
    let mut test = Stepped::open_with(&Arc::default(), options).unwrap();
    test.add(entries(1, 0..5));
    test.log.set_applied(Lsn(4));
    assert_eq!(test.log.state().tail.start(), 0);
    test.step();
    assert_eq!(test.log.state().tail.start(), 5);
    test.add(entries(1, 5..7));
    assert_eq!(test.log.read(3..7, usize::MAX).unwrap(), entries(1, 3..7));
}

#[test]
fn unapplied_entries_stay_until_the_hard_limit() {
    let options = LogOptions { memory_bytes: 0, unapplied_bytes: 10_000 };
    let mut test = Stepped::open_with(&Arc::default(), options).unwrap();
    test.add((0..4).map(|index| sized(1, index, 2000)).collect());
    test.step();
    assert_eq!(test.log.state().tail.start(), 0);
    test.log.set_applied(Lsn(0));
    assert_eq!(test.log.state().tail.start(), 1);
    test.add((4..8).map(|index| sized(1, index, 2000)).collect());
    test.step();
    assert_eq!(test.log.state().tail.start(), 4);
}

/// openraft collects this stream, with all entries that a start has to apply.
#[test]
fn the_news_of_a_commit_takes_no_more_memory_for_a_long_log() {
    use futures_util::TryStreamExt;
    use openraft::RaftLogReader;

    let test = Stepped::new();
    test.add(entries(1, 0..5000));
    let mut log = test.log.clone();
    let mut announced = |range: Range<u64>| {
        let stream = now(log.entries_stream(range));
        now(stream.try_collect::<Vec<_>>()).unwrap()
    };
    assert_eq!(ids(&announced(3..6)), [3, 4, 5].map(|index| id(1, index)));

    let [long, longer] = [announced(0..2000), announced(0..5000)];
    assert_eq!(longer.last().map(|entry| entry.log_id), Some(id(1, 4999)));
    assert_eq!(longer.len(), long.len());
    assert_eq!(longer.iter().map(content).sum::<usize>(), 0);
}
