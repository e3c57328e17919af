//! The faults that the module can cause.

use std::hash::{BuildHasher, RandomState};
use std::hint::black_box;
use std::sync::atomic::{AtomicU64, Ordering};

use quorate_guest::store::VALUE_BYTES_MAX;
use quorate_guest::{Deletion, Job, Page, ReadStore, WriteStore};

/// The number of calls of [`count`] in this instance of the module. Memory that outlives a call
/// breaks the rules for modules.
static COUNTED: AtomicU64 = AtomicU64::new(0);

const CHUNK_BYTES: usize = 64 << 10;

pub(crate) fn count() -> u64 {
    COUNTED.fetch_add(1, Ordering::Relaxed) + 1
}

pub(crate) fn run_forever() -> ! {
    let mut turns = 0u64;
    loop {
        turns = black_box(turns.wrapping_add(1));
    }
}

pub(crate) fn allocate_forever() -> ! {
    let mut hoard = Vec::new();
    loop {
        hoard.push(vec![1u8; CHUNK_BYTES]);
        black_box(&hoard);
    }
}

#[allow(unconditional_recursion)] // The recursion is the requested fault.
pub(crate) fn recurse_forever(depth: u64) -> u64 {
    let frame = black_box([depth; 8]);
    recurse_forever(depth + 1) + black_box(frame)[0]
}

/// Makes `levels` nested calls and returns.
pub(crate) fn recurse(levels: u64) -> u64 {
    let frame = black_box([levels; 8]);
    if levels == 0 { 0 } else { recurse(levels - 1) + black_box(frame)[0].min(1) }
}

/// Makes `levels` nested calls that use no linear memory. The rotation keeps the compiler from
/// making a loop of them.
#[inline(never)]
pub(crate) fn nest(levels: u32) -> u32 {
    if levels == 0 { 0 } else { nest(levels - 1).rotate_left(1) ^ levels }
}

/// Returns the bits of float results that the specification leaves to the processor, mainly NaNs.
#[allow(clippy::eq_op, reason = "such operations give NaNs, whose bits are returned")]
pub(crate) fn floats() -> Vec<u8> {
    let wide = black_box([0.0f64, -1.0, f64::INFINITY, f64::from_bits(0xfff4_dead_beef_0001), 0.1]);
    let [zero, minus, infinite, odd, tenth] = wide;
    let narrow = black_box([0.0f32, -1.0, f32::INFINITY, f32::from_bits(0xffa1_beef), 0.1]);
    let results = [
        zero / zero,
        infinite - infinite,
        infinite * zero,
        minus.sqrt(),
        odd + 1.0,
        odd * odd,
        1.0 - odd,
        odd.min(1.0),
        odd.max(zero),
        odd.floor(),
        odd.trunc(),
        odd.round_ties_even(),
        tenth + tenth + tenth,
        tenth.mul_add(3.0, minus),
        f64::from(narrow[0] / narrow[0]),
        f64::from(narrow[3] + narrow[4]),
        f64::from(narrow[1].sqrt()),
        f64::from(narrow[2] - narrow[2]),
        f64::from(odd as f32),
        f64::from(narrow[3]),
        odd as i64 as f64,
        infinite as u32 as f64,
    ];
    results.iter().flat_map(|result| result.to_bits().to_le_bytes()).collect()
}

/// Returns a value that depends on the seed of this instance's hash maps.
pub(crate) fn hash() -> u64 {
    let first = RandomState::new().hash_one(7u8);
    first ^ RandomState::new().hash_one(black_box(9u8)).rotate_left(1)
}

/// Writes `values` values of the maximum length.
pub(crate) fn fill(store: &mut dyn WriteStore, values: u32, prefix: &str) {
    let value = vec![0; VALUE_BYTES_MAX];
    for number in 0..values {
        store.put(format!("{prefix}{number}").as_bytes(), &value);
    }
}

pub(crate) fn write_oversize(store: &mut dyn WriteStore) {
    store.put(b"oversize", &vec![0; VALUE_BYTES_MAX + 1]);
}

/// A store that writes in a read-only call. In the host, a write calls the host's function, which
/// traps. In native tests, a write panics.
pub(crate) struct Forced<'s>(pub(crate) &'s dyn ReadStore);

impl ReadStore for Forced<'_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.0.get(key)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        self.0.get_many(keys)
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        self.0.scan(low, high, reverse, max_rows)
    }
}

impl WriteStore for Forced<'_> {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        imports().put(key, value);
    }

    fn delete(&mut self, key: &[u8]) {
        imports().delete(key);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        imports().delete_some(low, high, rows_max)
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        imports().emit(topic, key, body);
    }

    fn put_job(&mut self, job: &Job) {
        imports().put_job(job);
    }

    fn delete_job(&mut self, key: &[u8]) {
        imports().delete_job(key);
    }
}

#[cfg(target_family = "wasm")]
fn imports() -> impl WriteStore {
    quorate_guest::glue::HostStore
}

#[cfg(not(target_family = "wasm"))]
fn imports() -> Box<dyn WriteStore> {
    panic!("a read-only call wrote to the store")
}
