//! Measures the commands of one module, as WebAssembly and as native code of the same sources:
//! first, a new instance with one command, until the instance is freed; then, each further command
//! of the same entry.
//!
//! The state is in memory, and nothing is logged or committed. The measured time is the processor
//! time of this thread, so other load has little influence.
#![allow(clippy::unwrap_used, reason = "a benchmark may end at anything")]

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate::types::{Lsn, Outcome};
use quorate::wasm::{EntryContext, EntryRun, Module, Overlay, Runtime, RuntimeOptions};
use quorate_tests::{modules, sim};
use quorate_wire::Codec;
use rustix::time::{ClockId, clock_gettime};

const VALUE: [u8; 128] = [b'v'; 128];
const KEYS: u64 = 1000;
/// Commands in a long entry.
const COMMANDS: u64 = 256;
/// Entries of one turn, and number of turns.
const ENTRIES: u64 = 500;
const TURNS: usize = 21;

/// Returns the command that the module creates from a packed put request.
fn put(number: u64) -> Bytes {
    let key = format!("key{:08}", number % KEYS);
    let request = kv::Request::Put { key: key.as_bytes(), value: &VALUE };
    (0u8, request.pack()).pack().into()
}

/// Applies entries with this number of commands each. Returns the time per entry in microseconds.
fn entries(module: &Arc<Module>, commands: u64) -> f64 {
    let payloads: Vec<_> = (0..commands).map(put).collect();
    let mut overlay = Overlay::default();
    let started = processor_time();
    for entry in 0..ENTRIES {
        let limits = module.description().limits;
        let mut run = EntryRun::new(module, limits, Bytes::from_static(b"\x10\x02kv"));
        for (index, payload) in (0..).zip(&payloads) {
            let context = EntryContext { lsn: Lsn(entry), index, ..EntryContext::default() };
            let (outcome, _) = run.apply(&mut overlay, context, payload).unwrap();
            assert!(matches!(outcome, Outcome::Applied(_)), "{outcome:?}");
        }
    }
    (processor_time() - started).as_secs_f64() * 1e6 / ENTRIES as f64
}

/// Returns the median times of the first command of an entry and of each further one, in
/// microseconds.
fn measure(module: &Arc<Module>) -> [f64; 2] {
    let mut taken = [Vec::new(), Vec::new()];
    for turn in 0..=TURNS {
        let (short, long) = (entries(module, 1), entries(module, COMMANDS));
        // The first turn is a warm-up.
        if turn > 0 {
            taken[0].push(short);
            taken[1].push((long - short) / (COMMANDS - 1) as f64);
        }
    }
    taken.map(|mut taken| {
        taken.sort_by(f64::total_cmp);
        taken[taken.len() / 2]
    })
}

fn processor_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap()
}

fn main() {
    let runtime = Runtime::new(RuntimeOptions { read_slots: 1 }).unwrap();
    let (native, file) = sim::native_kv();
    let [wasm, native] =
        [runtime.load(&std::fs::read(modules::KV).unwrap()).unwrap(), native.load(&file).unwrap()]
            .map(|module| measure(&module));
    println!(
        "WebAssembly: {:.2} us with a new instance, {:.2} us each further put",
        wasm[0], wasm[1]
    );
    println!("native code: {:.2} us and {:.2} us", native[0], native[1]);
    println!("speed of WebAssembly against native code: {:.2}x", native[1] / wasm[1]);
}
