//! The *layer* of an atomic publish: the rows that its batches will write, stored apart from the
//! state under the number of the publication.
//!
//! Each tried batch adds its rows with [`write`](fn@write). [`Layered`] is a store that reads the
//! layer first and then the state. Later batches read through it, and so do all readers ([`read`])
//! from the publish until the batches are settled.
//!
//! A *publication* is one atomic publish, and a *batch* is one step's changes. A batch is *settled*
//! when it has run on the state itself. An *undo row* has a value from before a change, for time
//! travel, and its key ends with the LSN of that change.

use std::cell::Cell;

use quorate_guest::{Codec, Page, ReadStore, Table, WriteStore};

use super::Lock;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::host_of;
use crate::shared::keys::{Behaviour, Tail, tag};
use crate::state::keys::OBJECTS;
use crate::state::model::Object;
use crate::state::overlay::{LAYERED_BYTES_MAX, Layers, Overlay};

/// The rows by the number of the publication and their key. `None` hides a row of the state.
pub const LAYERS: Layers = Table::new(tag::LAYERS);
/// The undo rows in a layer have this LSN plus the number of the publication, as a placeholder,
/// because they are written before the LSN of the publish is known.
pub const PENDING_LSN: u64 = 1 << 62;
/// An estimate of the fuel for a read or write, and for each of its bytes.
pub const CALL_WORK: usize = 20_000;
pub const BYTE_WORK: usize = 40;

/// Returns whether rows of this kind go into a layer. Counters, jobs and events do not, because all
/// writers share them.
pub fn is_layered(key: &[u8]) -> bool {
    Behaviour::of(key).is_published
}

/// Calls a function with the state as readers see it. Commands and jobs get the state itself.
pub fn read<T>(store: &dyn ReadStore, read: impl FnOnce(&dyn ReadStore) -> T) -> T {
    // A lock's `visible` is set by the publish, and has its LSN.
    let visible = Lock::all(store).into_iter().filter(|lock| lock.visible.is_some());
    let layered = Layered::new(store, visible.map(|lock| lock.number).collect());
    read(if layered.numbers.is_empty() { store } else { &layered })
}

/// Returns the real LSN of the change that an undo row records. An undo row in a layer has a
/// placeholder (see [`PENDING_LSN`]), which stands for the LSN of the publish once that is known.
pub fn position(store: &dyn ReadStore, lsn: u64) -> u64 {
    let lock = lsn.checked_sub(PENDING_LSN).and_then(|number| Lock::of(store, number));
    lock.and_then(|lock| lock.visible).map_or(lsn, |at| at.lsn)
}

/// Returns the record that a publication has prepared for a table or view.
pub fn prepared(store: &dyn ReadStore, lock: &Lock, id: u64) -> Option<Object> {
    let record = LAYERS.get(store, &(lock.number, Tail(OBJECTS.stored_key(&id))))??;
    Some(Object::unpack(&record).expect("stored values decode"))
}

/// Returns whether a publication has prepared any change of a table or view, also its drop.
pub fn has_changed(store: &dyn ReadStore, lock: &Lock, id: u64) -> bool {
    LAYERS.contains(store, &(lock.number, Tail(OBJECTS.stored_key(&id))))
}

/// Adds a written or deleted row to a layer, unless layers have no rows of its kind.
///
/// # Errors
/// Fails if the key is too long.
pub fn write(
    store: &mut dyn WriteStore,
    number: u64,
    (mut key, value): (Vec<u8>, Option<Vec<u8>>),
) -> Result<(), Refusal> {
    if !is_layered(&key) {
        return Ok(());
    }
    if key.len() > LAYERED_BYTES_MAX {
        let message =
            "A name or location is too long for a change in steps. Change its table alone";
        return Err(Refusal::new(Reason::TooLarge, message));
    }

    let is_undo = key[0] == tag::UNDO;
    if is_undo && let Some(lsn) = key.last_chunk_mut() {
        *lsn = (PENDING_LSN + number).to_be_bytes();
    }

    // An undo row has the value before the whole publication, so a later batch must not replace it.
    let key = (number, Tail(key));
    if !is_undo || !LAYERS.contains(store, &key) {
        LAYERS.put(store, &key, &value);
    }
    Ok(())
}

/// The state with the layers of some publications. They are of different catalogs, so no two have
/// the same key.
pub struct Layered<'a> {
    base: &'a dyn ReadStore,
    numbers: Vec<u64>,
    work: Cell<usize>,
}

impl<'a> Layered<'a> {
    /// Puts layers on a store.
    pub fn new(base: &'a dyn ReadStore, numbers: Vec<u64>) -> Self {
        Self { base, numbers, work: Cell::new(0) }
    }

    /// Returns an estimate of the fuel for all reads so far.
    pub fn work(&self) -> usize {
        self.work.get()
    }

    fn count(&self, bytes: usize) {
        self.work.set(self.work.get().saturating_add(CALL_WORK + bytes * BYTE_WORK));
    }

    fn page(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let page = self.base.scan(low, high, reverse, max_rows);
        self.count(page.pairs.iter().map(|(key, value)| key.len() + value.len()).sum());
        page
    }
}

impl ReadStore for Layered<'_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        let may_have = is_layered(key) && key.len() <= LAYERED_BYTES_MAX;
        let own = if may_have {
            let read = |number: &u64| LAYERS.get(self.base, &(*number, Tail(key.to_vec())));
            self.numbers.iter().find_map(read)
        } else {
            None
        };
        let value = own.unwrap_or_else(|| self.base.get(key));
        self.count(value.as_ref().map_or(0, Vec::len));
        value
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    /// Returns at most `max_rows` rows, and none only at the end of the range.
    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        if !is_layered(low) {
            return self.page(low, high, reverse, max_rows);
        }
        let page = &|low: &[u8], high: &[u8], reverse, rows| self.page(low, high, reverse, rows);
        let overlay = Overlay { layers: LAYERS, numbers: &self.numbers, stored: page, below: page };
        overlay.scan(low, high, reverse, max_rows)
    }

    host_of!(base);
}

#[cfg(test)]
mod tests {
    use quorate_guest::testing::MemoryStore;

    use super::*;

    #[test]
    fn layers_read_as_if_they_had_been_written() {
        let (mut base, key) = (MemoryStore::default(), |at: u8| vec![tag::LAKE_OBJECTS, at]);
        (0..100).step_by(2).for_each(|at| base.put(&key(at), b"old"));
        let mut written = base.clone();
        for at in (0..110).filter(|at| at % 3 == 0 || (20..70).contains(at)) {
            let value = (!(20..70).contains(&at)).then(|| vec![at]);
            match &value {
                Some(value) => written.put(&key(at), value),
                None => written.delete(&key(at)),
            }
            write(&mut base, u64::from(at % 5 == 0), (key(at), value)).unwrap();
        }
        let layered = Layered::new(&base, vec![0, 1]);
        (0..120).for_each(|at| assert_eq!(layered.get(&key(at)), written.get(&key(at))));
        for (reverse, rows) in [(false, 1), (true, 1), (false, 7), (true, 7)] {
            let (mut ends, mut pairs) = ([key(1), key(105)], Vec::new());
            loop {
                let page = layered.scan(&ends[0], &ends[1], reverse, rows);
                let least = usize::from(page.next.is_some());
                assert!((least..=rows as usize).contains(&page.pairs.len()));
                pairs.extend(page.pairs);
                let Some(next) = page.next else { break };
                ends[usize::from(reverse)] = next;
            }
            assert_eq!(pairs, written.scan(&key(1), &key(105), reverse, 1000).pairs);
        }
    }
}
