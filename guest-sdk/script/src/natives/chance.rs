//! `Math.random` and `crypto`. All their values come from the seed of the call, through its UUIDs.
//! So none tells anything about the seed, and a UUID tells nothing about other values.

use std::cell::Cell;

use quorate_guest::{Context, Uuid};

use crate::engine::{Caught, Value, is_start_of_package};
use crate::service::scope::with_seed;

/// The number of the UUID with which the random numbers begin. No call has the fuel to reach it.
const RANDOM_UUID: u32 = u32::MAX;

thread_local! {
    static UUIDS_MADE: Cell<u32> = const { Cell::new(0) };
    static RANDOM_STATE: Cell<Option<(u64, u64)>> = const { Cell::new(None) };
}

pub fn reset() {
    UUIDS_MADE.set(0);
    RANDOM_STATE.set(None);
}

/// Returns the UUIDs that `Context::uuid` has for 0, 1, 2 and so on.
pub fn random_uuid(_: &[Value]) -> Caught<Value> {
    Value::of_text(&next_uuid().to_string())
}

fn next_uuid() -> Uuid {
    let number = UUIDS_MADE.replace(UUIDS_MADE.get() + 1);
    with_seed(|context| context.uuid(number))
}

/// Takes a number of bytes.
pub fn random_bytes(arguments: &[Value]) -> Caught<Value> {
    // These two bytes of a UUID have its version and its variant.
    const FIXED: [usize; 2] = [6, 8];
    let random_part = || {
        let bytes = next_uuid().into_bytes().into_iter().enumerate();
        bytes.filter_map(|(position, byte)| (!FIXED.contains(&position)).then_some(byte))
    };
    let count = arguments[0].number().unwrap_or_default() as usize;
    Value::of_bytes(&Vec::from_iter(std::iter::repeat_with(random_part).flatten().take(count)))
}

/// Returns the next number of the generator xoroshiro128++.
pub fn random(_: &[Value]) -> Caught<Value> {
    let start = |context: &Context| {
        RANDOM_STATE.get().unwrap_or_else(|| context.uuid(RANDOM_UUID).as_u64_pair())
    };
    // Packages make names that no other code uses when they start. Any fixed numbers do for that.
    let (first, second) = if is_start_of_package() {
        RANDOM_STATE.get().unwrap_or((0x9e37_79b9_7f4a_7c15, 0xbf58_476d_1ce4_e5b9))
    } else {
        with_seed(start)
    };
    let bits = first.wrapping_add(second).rotate_left(17).wrapping_add(first);
    let mixed = first ^ second;
    RANDOM_STATE.set(Some((first.rotate_left(49) ^ mixed ^ (mixed << 21), mixed.rotate_left(28))));

    let exact_bits = bits >> (u64::BITS - f64::MANTISSA_DIGITS);
    Ok(Value::of_number(exact_bits as f64 / (1u64 << f64::MANTISSA_DIGITS) as f64))
}
