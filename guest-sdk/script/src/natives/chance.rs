//! `Math.random` and `crypto.randomUUID`. Both come from the seed of the call, through its UUIDs.
//! So neither tells anything about the seed, or about the other.

use std::cell::Cell;

use crate::engine::{Caught, Value};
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
    let number = UUIDS_MADE.replace(UUIDS_MADE.get() + 1);
    Value::of_text(&with_seed(|context| context.uuid(number)).to_string())
}

/// Returns the next number of the generator xoroshiro128++.
pub fn random(_: &[Value]) -> Caught<Value> {
    let (first, second) = with_seed(|context| {
        RANDOM_STATE.get().unwrap_or_else(|| context.uuid(RANDOM_UUID).as_u64_pair())
    });
    let bits = first.wrapping_add(second).rotate_left(17).wrapping_add(first);
    let mixed = first ^ second;
    RANDOM_STATE.set(Some((first.rotate_left(49) ^ mixed ^ (mixed << 21), mixed.rotate_left(28))));

    let exact_bits = bits >> (u64::BITS - f64::MANTISSA_DIGITS);
    Ok(Value::of_number(exact_bits as f64 / (1u64 << f64::MANTISSA_DIGITS) as f64))
}
