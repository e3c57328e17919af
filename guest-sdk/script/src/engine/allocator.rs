//! The allocator of the code in Rust.
//!
//! A call makes many small keys and rows, and the system's allocator takes hundreds of instructions
//! for each. So those come from a pool of equal slots, as long as it has any.

use std::alloc::{GlobalAlloc, Layout, System};
use std::arch::wasm32::unreachable;
use std::cell::{Cell, UnsafeCell};
use std::ptr::{self, null_mut};

use quorate_guest::trace;

use super::heap;

const SLOT_BYTES: usize = 128;
const SLOTS: usize = 128;

#[repr(C, align(8))]
struct Slot([u8; SLOT_BYTES]);

thread_local! {
    static POOL: UnsafeCell<[Slot; SLOTS]> =
        const { UnsafeCell::new([const { Slot([0; SLOT_BYTES]) }; SLOTS]) };
    /// The first free slot, which begins with the address of the next one.
    static FREE: Cell<*mut Slot> = const { Cell::new(null_mut()) };
}

fn first_slot() -> *mut Slot {
    POOL.with(|pool| pool.get().cast())
}

fn is_slot(memory: *mut u8) -> bool {
    memory.addr().wrapping_sub(first_slot().addr()) < SLOTS * SLOT_BYTES
}

unsafe fn free_slot(slot: *mut Slot) {
    // SAFETY: the slot is not in use, and has room for an address.
    unsafe { slot.cast::<*mut Slot>().write(FREE.replace(slot)) };
}

/// Begins to use the pool. While the script loads, its description would take all slots for good.
pub(super) fn open_pool() {
    // SAFETY: the pool has this many slots, and none is in use.
    (0..SLOTS).for_each(|position| unsafe { free_slot(first_slot().add(position)) });
}

struct Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

// SAFETY: a slot is large enough, aligned, and given out once. All else goes to the system.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let slot = FREE.get();
        if layout.size() <= SLOT_BYTES && layout.align() <= align_of::<Slot>() && !slot.is_null() {
            // SAFETY: see `free_slot`.
            FREE.set(unsafe { slot.cast::<*mut Slot>().read() });
            return slot.cast();
        }
        // SAFETY: the caller keeps the same contract.
        present(unsafe { System.alloc(layout) })
    }

    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        // SAFETY: the caller keeps the same contract.
        unsafe {
            if is_slot(memory) { free_slot(memory.cast()) } else { heap::release(memory, layout) }
        }
    }

    unsafe fn realloc(&self, old: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        if is_slot(old) && bytes <= SLOT_BYTES {
            return old;
        }
        // SAFETY: the caller keeps the same contract.
        unsafe {
            if !is_slot(old) && !heap::is_loading() {
                return present(System.realloc(old, layout, bytes));
            }
            let new = self.alloc(Layout::from_size_align_unchecked(bytes, layout.align()));
            ptr::copy_nonoverlapping(old, new, layout.size().min(bytes));
            self.dealloc(old, layout);
            new
        }
    }
}

/// Aborts with the reason if an allocation has failed. Rust would trap without a word.
fn present(memory: *mut u8) -> *mut u8 {
    if memory.is_null() {
        // The words fit into what the failed request has left.
        trace::error(&format!("panicked at the script:\n{}", heap::exhaustion()));
        unreachable();
    }
    memory
}
