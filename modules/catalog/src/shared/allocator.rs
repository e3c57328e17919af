//! The allocator of the module: lists of freed small blocks in front of the standard one.
//!
//! Parsing and decoding make many small values that live briefly. The standard allocator merges
//! each freed block with its neighbours, and splits it off again for the next value.

#![expect(unsafe_code, reason = "the interface of allocators has raw pointers")]

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::ptr;

/// The alignment of small blocks, and the difference between their sizes, in bytes.
const STEP: usize = 8;
/// The size of the smallest block in bytes. With the header of the standard allocator, each size is
/// a multiple of [`STEP`], so a value takes no more memory than it does there.
const LEAST_BYTES: usize = 12;
/// The number of sizes.
const CLASSES: usize = 64;
/// The maximum number of freed blocks of one size that are kept. All together have about 2 MiB.
const KEPT_MAX: usize = 128;
/// The size of a block, in bytes, before which all kept ones are given back. They could divide the
/// free memory that it needs.
const LARGE_BYTES: usize = 64 << 10;

#[cfg(all(target_family = "wasm", not(target_feature = "atomics")))]
#[global_allocator]
static ALLOCATOR: Recycler<std::alloc::System> = Recycler::new(std::alloc::System);

// SAFETY: without atomics, a module has one thread.
#[cfg(all(target_family = "wasm", not(target_feature = "atomics")))]
unsafe impl Sync for Recycler<std::alloc::System> {}

/// An allocator for one thread. Each block comes from `base`, with its [`padded`] layout.
struct Recycler<A> {
    base: A,
    /// By class: the first kept block and the number of all. A block begins with the next one.
    kept: [Cell<(*mut u8, usize)>; CLASSES],
}

fn class_of(layout: Layout) -> Option<usize> {
    let class = layout.size().saturating_sub(LEAST_BYTES).div_ceil(STEP);
    (class < CLASSES && layout.align() <= STEP).then_some(class)
}

fn layout_of(class: usize) -> Layout {
    Layout::from_size_align(LEAST_BYTES + class * STEP, STEP).expect("the block is small")
}

fn padded(layout: Layout) -> Layout {
    class_of(layout).map_or(layout, layout_of)
}

impl<A: GlobalAlloc> Recycler<A> {
    const fn new(base: A) -> Self {
        Self { base, kept: [const { Cell::new((ptr::null_mut(), 0)) }; CLASSES] }
    }

    fn take(&self, class: usize) -> Option<*mut u8> {
        let (first, count) = self.kept[class].get();
        let rest = count.checked_sub(1)?;
        // SAFETY: `dealloc` has written this pointer, and nothing else uses a kept block.
        self.kept[class].set((unsafe { first.cast::<*mut u8>().read() }, rest));
        Some(first)
    }

    fn make_room(&self, bytes: usize) {
        if bytes < LARGE_BYTES {
            return;
        }
        for class in 0..CLASSES {
            while let Some(block) = self.take(class) {
                // SAFETY: the block is unused, and has the layout of its class.
                unsafe { self.base.dealloc(block, layout_of(class)) };
            }
        }
    }
}

// SAFETY: a block has at least the wanted size and alignment, and leaves its list before it is
// used. The methods are not inlined, because their many callers would make the module larger.
unsafe impl<A: GlobalAlloc> GlobalAlloc for Recycler<A> {
    #[inline(never)]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        class_of(layout).and_then(|class| self.take(class)).unwrap_or_else(|| {
            self.make_room(layout.size());
            // SAFETY: the size is not zero.
            unsafe { self.base.alloc(padded(layout)) }
        })
    }

    #[inline(never)]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if let Some(class) = class_of(layout)
            && let (next, count @ ..KEPT_MAX) = self.kept[class].get()
        {
            // SAFETY: the block is unused, and its size and alignment suffice for a pointer.
            unsafe { block.cast::<*mut u8>().write(next) };
            return self.kept[class].set((block, count + 1));
        }
        // SAFETY: `base` has made the block with this layout.
        unsafe { self.base.dealloc(block, padded(layout)) }
    }

    #[inline(never)]
    unsafe fn realloc(&self, block: *mut u8, old: Layout, bytes: usize) -> *mut u8 {
        // SAFETY: the caller guarantees that the new layout is valid, and that the block has the
        // old one. A layout without a class is not padded.
        unsafe {
            let new = Layout::from_size_align_unchecked(bytes, old.align());
            match (class_of(old), class_of(new)) {
                (None, None) => {
                    self.make_room(bytes);
                    self.base.realloc(block, old, bytes)
                }
                (from, to) if from == to => block,
                _ => {
                    let moved = self.alloc(new);
                    if !moved.is_null() {
                        ptr::copy_nonoverlapping(block, moved, old.size().min(bytes));
                        self.dealloc(block, old);
                    }
                    moved
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::alloc::System;
    use std::cell::RefCell;
    use std::collections::BTreeMap;

    use super::*;

    /// An allocator that knows its blocks.
    #[derive(Default)]
    struct Strict(RefCell<BTreeMap<*mut u8, Layout>>);

    unsafe impl GlobalAlloc for Strict {
        unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
            let block = unsafe { System.alloc(layout) };
            self.0.borrow_mut().insert(block, layout);
            block
        }

        unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
            assert_eq!(self.0.borrow_mut().remove(&block), Some(layout));
            unsafe { System.dealloc(block, layout) }
        }
    }

    #[test]
    fn a_block_fits_and_keeps_its_content_through_each_change_of_size() {
        let (heap, sizes) = (Recycler::new(Strict::default()), [1, 12, 13, 516, 517, LARGE_BYTES]);
        let mut used = Vec::new();
        for align in [1, STEP, 64] {
            let layout = |bytes| Layout::from_size_align(bytes, align).unwrap();
            for (from, to) in sizes.into_iter().flat_map(|from| sizes.map(|to| (from, to))) {
                let mark = used.len() as u8;
                let block = unsafe {
                    let block = heap.alloc(layout(from));
                    block.write_bytes(mark, from);
                    heap.realloc(block, layout(from), to)
                };
                let real = heap.base.0.borrow()[&block];
                assert!(real.size() >= to && real.align() >= align, "{from} {to} {real:?}");
                used.push((block, layout(to), vec![mark; from.min(to)]));
            }
        }
        for (block, layout, content) in used {
            assert_eq!(unsafe { std::slice::from_raw_parts(block, content.len()) }, content);
            unsafe { heap.dealloc(block, layout) };
        }
        heap.make_room(LARGE_BYTES);
        assert_eq!(heap.base.0.borrow().len(), 0);
    }

    #[test]
    fn some_freed_blocks_are_used_again_until_a_large_one_is_needed() {
        let heap = Recycler::new(Strict::default());
        let blocks_at_peak = |count, layout| {
            let blocks: Vec<_> = (0..count).map(|_| unsafe { heap.alloc(layout) }).collect();
            let peak = heap.base.0.borrow().len();
            blocks.into_iter().for_each(|block| unsafe { heap.dealloc(block, layout) });
            peak
        };
        assert_eq!(blocks_at_peak(1000, Layout::new::<u64>()), 1000);
        assert_eq!(blocks_at_peak(10, Layout::new::<u8>()), KEPT_MAX);
        assert_eq!(blocks_at_peak(1, Layout::new::<[u8; LARGE_BYTES]>()), 1);
    }
}
