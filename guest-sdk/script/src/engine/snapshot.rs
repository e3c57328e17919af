//! The copy of the heap. Each call pays for copying it back, so that must cost little fuel.

use std::arch::wasm32::{v128, v128_load, v128_store};
use std::ops::Range;

/// The smallest piece that is copied, and the one that is copied wherever enough follow each other.
pub(super) const UNIT_BYTES: usize = 128;
const LONG_UNIT_BYTES: usize = 1024;

pub(super) struct Snapshot {
    /// The places of the long units, and those of the other ones.
    long_units: Vec<*mut u8>,
    units: Vec<*mut u8>,
    /// The bytes of all these, in the same order.
    contents: Vec<u8>,
}

impl Snapshot {
    /// Moves the bytes out of some blocks, except for the units that lie within `unused`.
    pub fn take(mut blocks: Vec<&mut [u8]>, mut unused: Vec<Range<usize>>) -> Self {
        unused.sort_unstable_by_key(|range| range.start);
        unused.dedup_by(|next, joined| {
            let is_adjacent = next.start <= joined.end;
            if is_adjacent {
                joined.end = next.end;
            }
            is_adjacent
        });
        let is_used = |unit: &[u8]| {
            let start = unit.as_ptr().addr();
            let before = unused[..unused.partition_point(|it| it.start <= start)].last();
            before.is_none_or(|range| range.end < start + UNIT_BYTES)
        };

        let (mut long_units, mut units) = (Vec::new(), Vec::new());
        for block in &mut blocks {
            let mut rest = &mut **block;
            while !rest.is_empty() {
                let long = rest.get(..LONG_UNIT_BYTES);
                let is_long = long.is_some_and(|long| long.chunks(UNIT_BYTES).all(is_used));
                let bytes = if is_long { LONG_UNIT_BYTES } else { UNIT_BYTES };
                let unit = rest.split_off_mut(..bytes).expect("a block has whole units");
                if is_long {
                    long_units.push(unit);
                } else if is_used(unit) {
                    units.push(unit);
                }
            }
        }

        let contents = [long_units.as_slice(), &units].map(|all| all.iter().map(|it| &**it));
        let contents = contents.into_iter().flatten().collect::<Vec<_>>().concat();
        let places = |all: Vec<&mut [u8]>| all.into_iter().map(<[u8]>::as_mut_ptr).collect();
        let snapshot = Self { long_units: places(long_units), units: places(units), contents };
        blocks.into_iter().for_each(|block| block.fill(0));
        snapshot
    }

    pub fn bytes(&self) -> usize {
        self.contents.len()
    }

    /// # Safety
    /// Nothing may use the blocks meanwhile.
    #[target_feature(enable = "simd128")]
    pub unsafe fn copy_back(&self) {
        let mut from = self.contents.as_ptr();
        // SAFETY: `contents` has the bytes of all units, and no sealed block is ever freed.
        unsafe {
            for to in &self.long_units {
                copy_long_unit(from.cast(), to.cast());
                from = from.add(LONG_UNIT_BYTES);
            }
            for to in &self.units {
                copy_unit(from.cast(), to.cast());
                from = from.add(UNIT_BYTES);
            }
        }
    }
}

/// Defines a function that copies vectors, for a quarter of the fuel of `memory.copy`. As a
/// function of its own it gets constant offsets, which need no instructions.
macro_rules! copying {
    ($function:ident, $bytes:ident: $($at:literal)*) => {
        #[target_feature(enable = "simd128")]
        #[inline(never)]
        unsafe fn $function(from: *const v128, to: *mut v128) {
            const _: () = assert!([$($at),*].len() * size_of::<v128>() == $bytes);
            // SAFETY: both pointers have a unit behind them.
            unsafe { $(v128_store(to.add($at), v128_load(from.add($at)));)* }
        }
    };
}

copying!(copy_unit, UNIT_BYTES: 0 1 2 3 4 5 6 7);
copying!(copy_long_unit, LONG_UNIT_BYTES:
    0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
    32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60 61 62 63
);
