//! Spares some changes of each user when they are no longer among the last ones. So a user who
//! makes many changes pushes out its own, and cannot hide what others have done.

use std::collections::BTreeMap;

use quorate_guest::store::range;
use quorate_guest::{Codec, Table, WriteStore, versioned};

use super::Change;
use crate::check::{Audit, Verdict, decoded, decoded_key, ensure};
use crate::keys::{CHANGES, NEXT_ID, SPARED_COUNTER, tag};

/// The number of changes that are sorted out together, so that most commands do nothing for it.
const STEP: u64 = 16;

/// The numbers of changes that are spared.
#[derive(Clone, Copy)]
pub struct Room {
    each: u64,
    all: u64,
}

/// The room of the catalog.
pub const ROOM: Room = Room { each: 10_000, all: 100_000 };

/// The queues by user. None is empty.
const QUEUES: Table<String, Queue> = Table::new(tag::SPARED_QUEUES);
/// The numbers of the changes of one step, by user and place in its queue.
const SPARED: Table<(String, u64), Vec<u64>> = Table::new(tag::SPARED);

/// The places `first..end` of a user, and the number of changes in them.
#[derive(Default)]
struct Queue {
    first: u64,
    end: u64,
    changes: u64,
}
versioned!(struct Queue { 1 = { first, end, changes } });

/// Is called when the change with this number has become the oldest of the last ones.
pub fn sort_out(store: &mut dyn WriteStore, oldest: u64, room: Room) {
    if oldest == 0 || !oldest.is_multiple_of(STEP) {
        return;
    }
    let mut users = BTreeMap::<_, Vec<u64>>::new();
    let [low, high] = [oldest - STEP, oldest].map(|number| CHANGES.stored_key(&number));
    for (key, value) in range(store, &low, &high) {
        let user = Change::unpack(&value).expect("stored values decode").user;
        users.entry(user).or_default().push(decoded_key(&key[1..]).expect("stored keys decode"));
    }
    let mut all = NEXT_ID.get(store, &SPARED_COUNTER).unwrap_or(0);
    for (user, numbers) in users {
        let (mut queue, added) =
            (QUEUES.get(store, &user).unwrap_or_default(), numbers.len() as u64);
        SPARED.put(store, &(user.clone(), queue.end), &numbers);
        (queue.end, queue.changes) = (queue.end + 1, queue.changes + added);
        all = all + added - shorten(store, &user, queue, room.each);
    }
    // Each round removes a change, and at most a step was added.
    while all > room.all {
        let user = CHANGES.iter(store).next().expect("changes are spared").1.user;
        let queue = QUEUES.get(store, &user).expect("the oldest change is spared");
        let fewer = queue.changes - 1;
        all -= shorten(store, &user, queue, fewer);
    }
    NEXT_ID.put(store, &SPARED_COUNTER, &all);
}

/// Stores a queue with at most so many changes. Returns the number of those that it has removed.
fn shorten(store: &mut dyn WriteStore, user: &String, mut queue: Queue, changes_max: u64) -> u64 {
    let before = queue.changes;
    while queue.changes > changes_max {
        let key = (user.clone(), queue.first);
        let numbers = SPARED.get(store, &key).expect("a queue has no gaps");
        numbers.iter().for_each(|number| CHANGES.delete(store, number));
        SPARED.delete(store, &key);
        (queue.first, queue.changes) = (queue.first + 1, queue.changes - numbers.len() as u64);
    }
    match queue.changes {
        0 => QUEUES.delete(store, user),
        _ => QUEUES.put(store, user, &queue),
    }
    before - queue.changes
}

/// Checks a row. `key` lacks the tag.
pub fn check(audit: &Audit<'_>, tag: u8, key: &[u8], value: &[u8]) -> Verdict {
    let has = |user: &String, place| {
        audit.read::<Vec<u64>>(&SPARED.stored_key(&(user.clone(), place))).map(|it| it.is_some())
    };
    let (is_whole, user) = if tag == tag::SPARED_QUEUES {
        let (user, queue): (String, Queue) = (decoded_key(key)?, decoded(value)?);
        (has(&user, queue.first)?, user)
    } else {
        let (user, place): (String, u64) = decoded_key(key)?;
        let queue: Queue = audit.read(&QUEUES.stored_key(&user))?.unwrap_or_default();
        let is_linked = (queue.first..queue.end).contains(&place)
            && (place + 1 == queue.end || has(&user, place + 1)?);
        (is_linked && !decoded::<Vec<u64>>(value)?.is_empty(), user)
    };
    ensure(is_whole, || format!("the queue of the spared changes of '{user}' has a gap"))
}

#[cfg(test)]
mod tests {
    use quorate_guest::testing::MemoryStore;

    use super::*;
    use crate::changes::{CHANGES_MAX, record};
    use crate::grants::Securable;
    use crate::keys::CHANGE_COUNTER;
    use crate::model::Stamp;

    fn change(user: &str) -> Change {
        let [object, action, details] = Default::default();
        let (at, on) = (Stamp { lsn: 1, time_us: 1 }, Securable::catalog(1));
        Change { at, user: user.to_owned(), object, on, action, details }
    }

    fn numbers(store: &MemoryStore, user: &str) -> Vec<u64> {
        CHANGES.iter(store).filter(|(_, it)| it.user == user).map(|(number, _)| number).collect()
    }

    #[test]
    fn a_change_outlasts_the_last_ones_of_another_user() {
        let mut store = MemoryStore::default();
        record(&mut store, &change("ann"));
        NEXT_ID.put(&mut store, &CHANGE_COUNTER, &CHANGES_MAX);
        (0..3 * STEP).for_each(|_| record(&mut store, &change("busy")));
        assert_eq!(numbers(&store, "ann"), [0]);
        assert_eq!(NEXT_ID.get(&store, &SPARED_COUNTER), Some(1));
        let faults = |store: &MemoryStore| {
            let audit = Audit::new(store);
            range(store, &[0], &[u8::MAX])
                .filter(|(key, value)| audit.row(key[0], key, value).is_err())
                .count()
        };
        assert_eq!(faults(&store), 0);
        SPARED.delete(&mut store, &("ann".to_owned(), 0));
        assert_eq!(faults(&store), 1);
    }

    #[test]
    fn a_busy_user_pushes_out_its_own_changes_and_many_users_the_oldest() {
        let mut store = MemoryStore::default();
        let add = |store: &mut MemoryStore, number: u64, user: &str| {
            CHANGES.put(store, &number, &change(user));
            sort_out(store, number + 1, Room { each: 32, all: 64 });
        };
        // An earlier release has removed the first ones.
        (5..8).for_each(|number| add(&mut store, number, "ann"));
        (8..320).for_each(|number| add(&mut store, number, "busy"));
        assert_eq!(numbers(&store, "ann"), [5, 6, 7]);
        assert_eq!(numbers(&store, "busy"), Vec::from_iter(288..320));
        (320..480).for_each(|number| add(&mut store, number, &number.to_string()));
        assert!(CHANGES.iter(&store).map(|(number, _)| number).eq(416..480));
        assert_eq!((QUEUES.iter(&store).count(), SPARED.iter(&store).count()), (64, 64));
    }
}
