//! The random numbers of a simulation. All of them follow from the seed.

use std::ops::RangeInclusive;

use parking_lot::Mutex;

/// Increment of the generator's state.
const STEP: u64 = 0x9e37_79b9_7f4a_7c15;

/// Returns the output for a state of the generator.
pub fn mix(state: u64) -> u64 {
    let mut mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// A random number generator (SplitMix64). The algorithm is fixed here, so that a seed means the
/// same history with all versions of libraries.
#[derive(Debug)]
pub struct Dice(Mutex<u64>);

impl Dice {
    /// Creates a generator that always returns the same sequence for a seed.
    pub fn new(seed: u64) -> Self {
        let dice = Self(Mutex::new(seed ^ 0x5157_4f52_4154_4531));
        dice.next();
        dice
    }

    /// Returns any 64-bit number.
    pub fn next(&self) -> u64 {
        let mut state = self.0.lock();
        *state = state.wrapping_add(STEP);
        mix(*state)
    }

    /// Returns a number below `end`, which must not be 0.
    pub fn below(&self, end: u64) -> u64 {
        self.next() % end
    }

    /// Returns a number of the range.
    pub fn within(&self, range: &RangeInclusive<u64>) -> u64 {
        range.start() + self.below(range.end() - range.start() + 1)
    }

    /// Returns true with a probability of `per_million` millionths.
    pub fn chance(&self, per_million: u64) -> bool {
        self.below(1_000_000) < per_million
    }

    /// Returns a random element. `all` must not be empty.
    pub fn pick<'a, T>(&self, all: &'a [T]) -> &'a T {
        &all[self.index(all.len())]
    }

    /// Returns an index below `length`, which must not be 0.
    pub fn index(&self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).expect("the number is below a length")
    }

    /// Brings the items into a random order.
    pub fn shuffle<T>(&self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.index(last + 1));
        }
    }
}
