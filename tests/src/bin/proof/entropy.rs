//! Replaces the entropy of the process by numbers that follow from the seed, in a simulation only.
//!
//! Some libraries request seeds that cannot be passed to them: tokio for the order of `select!`,
//! the standard library for its hash maps, `rand` for its generators. All of them call `getrandom`,
//! and a symbol of the program takes precedence over that of the C library.
#![allow(unsafe_code, reason = "a symbol of the C library is replaced")]

use std::cell::Cell;
use std::ffi::c_int;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_tests::sim::mix;

/// Maximum number of bytes that `getentropy` returns at once.
const ENTROPY_BYTES_MAX: usize = 256;

static IS_REPLACED: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// Each thread has its own numbers. The threads that compile a module ask at moments that
    /// differ between runs, and must not take those of the simulation.
    static STATE: Cell<u64> = const { Cell::new(0) };
}

unsafe extern "C" {
    /// Gets random bytes from the kernel. In glibc it does not call the symbol `getrandom`.
    fn getentropy(buffer: *mut u8, length: usize) -> c_int;
}

/// Replaces the entropy from now on. Until then it comes from the kernel. Must run before a
/// thread starts.
pub fn replace() {
    // Loading a compiled module draws other numbers than compiling it. So the history of a seed
    // would depend on the files that other tests have shared.
    // SAFETY: no other thread reads the environment yet.
    unsafe { std::env::set_var(quorate::compile_cache::COMPILED_MODULES, "") };
    IS_REPLACED.store(true, Ordering::Relaxed);
}

/// Sets the seed of this thread's random numbers. Must run before a library requests one.
pub fn seed(seed: u64) {
    STATE.set(seed.wrapping_mul(2).wrapping_add(1));
}

fn next() -> u64 {
    // An odd increment, so that no state repeats.
    mix(STATE.replace(STATE.get().wrapping_add(0x9e37_79b9_7f4a_7c15)))
}

/// Fills `buffer` with at most `length` random bytes, and returns their number or -1. Replaces the
/// function of the C library.
///
/// # Safety
/// `buffer` must have room for `length` bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, _flags: u32) -> isize {
    if !IS_REPLACED.load(Ordering::Relaxed) {
        let length = length.min(ENTROPY_BYTES_MAX);
        // SAFETY: the caller guarantees room for at least `length` bytes.
        let is_filled = unsafe { getentropy(buffer, length) } == 0;
        return if is_filled { length.cast_signed() } else { -1 };
    }
    for offset in 0..length {
        // SAFETY: the caller guarantees room for `length` bytes.
        unsafe { buffer.add(offset).write((next() >> 32) as u8) };
    }
    isize::try_from(length).unwrap_or(isize::MAX)
}
