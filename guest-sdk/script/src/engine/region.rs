//! The memory for the variables of one call.
//!
//! Each call begins with an empty allocator over the same chunks. So a script runs out of memory at
//! the same allocation, whatever earlier calls of its instance have left. A chunk is taken from the
//! system when a call first needs it, and is kept.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::ptr::null_mut;

use dlmalloc::Dlmalloc;

/// The sizes of the first two chunks. Most calls need only the first, and a third has all the rest.
const FIRST_BYTES: usize = 64 << 10;
const SECOND_BYTES: usize = 4 << 20;

pub(super) struct Region {
    chunks: &'static [Chunk],
    /// The allocator of the call, from its first allocation on.
    allocator: Option<Dlmalloc<Chunks>>,
}

struct Chunk {
    bytes: usize,
    /// The address, or 0 if no call has needed the chunk yet.
    address: Cell<usize>,
    is_in_use: Cell<bool>,
}

impl Chunk {
    fn start(&self) -> *mut u8 {
        if self.address.get() == 0 {
            let layout = Layout::from_size_align(self.bytes, 8).expect("a module is below 2 GiB");
            // SAFETY: no chunk is empty.
            self.address.set(unsafe { System.alloc(layout) }.expose_provenance());
        }
        std::ptr::with_exposed_provenance_mut(self.address.get())
    }
}

impl Region {
    pub fn new(bytes: usize) -> Self {
        let second = SECOND_BYTES.min(bytes / 4);
        let chunk = |bytes| Chunk { bytes, address: Cell::new(0), is_in_use: Cell::new(false) };
        let chunks = [FIRST_BYTES, second, bytes - second - FIRST_BYTES].map(chunk);
        // The first one lies within the memory that an instance begins with.
        chunks[0].start();
        Self { chunks: Vec::from(chunks).leak(), allocator: None }
    }

    /// Frees all that was allocated.
    pub fn clear(&mut self) {
        self.allocator = None;
        self.chunks.iter().for_each(|chunk| chunk.is_in_use.set(false));
    }

    /// Returns null if the region is full.
    pub fn allocate(&mut self, layout: Layout) -> *mut u8 {
        let chunks = Chunks(self.chunks);
        let allocator = self.allocator.get_or_insert_with(|| Dlmalloc::new_with_allocator(chunks));
        // SAFETY: a layout has a valid size and alignment.
        unsafe { allocator.malloc(layout.size(), layout.align()) }
    }

    /// # Safety
    /// `allocate` must have returned the memory for this layout, after the last `clear`.
    pub unsafe fn free(&mut self, memory: *mut u8, layout: Layout) {
        let allocator = self.allocator.as_mut().expect("it has allocated the memory");
        // SAFETY: the caller keeps the same contract.
        unsafe { allocator.free(memory, layout.size(), layout.align()) };
    }
}

/// Gives the allocator whole chunks, and takes none back.
struct Chunks(&'static [Chunk]);

// SAFETY: a module has one thread.
unsafe impl Send for Chunks {}

// SAFETY: each chunk has its size, and is given out once between two calls of `clear`.
unsafe impl dlmalloc::Allocator for Chunks {
    fn alloc(&self, wanted: usize) -> (*mut u8, usize, u32) {
        match self.0.iter().find(|chunk| !chunk.is_in_use.get() && chunk.bytes >= wanted) {
            Some(chunk) => {
                chunk.is_in_use.set(true);
                (chunk.start(), chunk.bytes, 0)
            }
            None => (null_mut(), 0, 0),
        }
    }

    fn remap(&self, _: *mut u8, _: usize, _: usize, _: bool) -> *mut u8 {
        null_mut()
    }

    fn free_part(&self, _: *mut u8, _: usize, _: usize) -> bool {
        false
    }

    fn free(&self, _: *mut u8, _: usize) -> bool {
        false
    }

    fn can_release_part(&self, _: u32) -> bool {
        false
    }

    fn allocates_zeros(&self) -> bool {
        false
    }

    fn page_size(&self) -> usize {
        FIRST_BYTES
    }
}
