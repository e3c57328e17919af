//! The memory of QuickJS, which is put back before each call.
//!
//! [`seal`] copies the blocks that exist after the script has loaded, and from then on they are
//! never freed. Later blocks lie in a region of their own. [`restore`] forgets those, and copies
//! the sealed ones back. So a call sees nothing of earlier calls: no variable, no changed
//! prototype, no progress of the garbage collector, and no gap in the memory.
//!
//! The first call of an instance restores the heap too. So it pays the same fuel for that as later
//! calls do, and the module's file needs only the copy.

use std::alloc::{GlobalAlloc, Layout, System};
use std::arch::wasm32::memory_size;
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::BTreeSet;
use std::ffi::c_void;
use std::ops::Range;
use std::ptr::{self, null_mut};

use rquickjs_sys::{JSMallocFunctions, size_t};

use super::region::Region;
use super::snapshot::{Snapshot, UNIT_BYTES};

const PAGE_BYTES: usize = 64 << 10;
/// The heap of a script that is loading. A module has at most 256 MiB, for the heap and its copy.
const LOADING_BYTES_MAX: usize = 120 << 20;

pub(super) const FUNCTIONS: JSMallocFunctions = JSMallocFunctions {
    js_calloc: Some(calloc),
    js_malloc: Some(malloc),
    js_free: Some(free),
    js_realloc: Some(realloc),
    js_malloc_usable_size: Some(usable_size),
};

/// The head of a block. The bytes of QuickJS follow it.
#[repr(C, align(8))]
struct Block {
    bytes: usize,
    is_from_loading: bool,
}

/// The heap after the script has loaded.
struct Sealed {
    snapshot: Snapshot,
    region: RefCell<Region>,
    /// The limit of the whole module, for messages.
    memory_bytes: u64,
}

thread_local! {
    /// The blocks of the script that is loading, and their size.
    static LOADED_BLOCKS: RefCell<BTreeSet<*mut Block>> = const { RefCell::new(BTreeSet::new()) };
    static LOADED_BYTES: Cell<usize> = const { Cell::new(0) };
    static SEALED: OnceCell<Sealed> = const { OnceCell::new() };
    static IS_EXHAUSTED: Cell<bool> = const { Cell::new(false) };
}

fn with_sealed<T>(read: impl FnOnce(&Sealed) -> T) -> Option<T> {
    SEALED.with(|sealed| sealed.get().map(read))
}

pub(super) fn is_loading() -> bool {
    with_sealed(|_| ()).is_none()
}

pub(super) fn loaded_bytes() -> usize {
    LOADED_BYTES.get()
}

/// Returns the size of the heap that each call puts back.
pub fn sealed_bytes() -> usize {
    with_sealed(|sealed| sealed.snapshot.bytes()).unwrap_or_default()
}

/// Returns whether an allocation has failed since the heap was put back.
pub fn is_exhausted() -> bool {
    IS_EXHAUSTED.get()
}

/// Returns the words for a call that has run out of memory.
pub fn exhaustion() -> String {
    match with_sealed(|sealed| sealed.memory_bytes >> 20) {
        Some(limit) => format!(
            "the call has run out of memory: the module's limit is {limit} MiB. Keep fewer rows in \
             variables at once, or raise limits.memoryBytes of the service, up to 256 MiB"
        ),
        None => {
            format!("the variables take over {} MiB; keep data in tables", LOADING_BYTES_MAX >> 20)
        }
    }
}

/// Gives memory back to the system's allocator.
pub(super) unsafe fn release(memory: *mut u8, layout: Layout) {
    // SAFETY: the caller has got the memory from that allocator, with this layout.
    unsafe {
        // The module's file leaves out memory that has only zeros.
        if is_loading() {
            memory.write_bytes(0, layout.size());
        }
        System.dealloc(std::hint::black_box(memory), layout);
    }
}

fn layout(bytes: usize) -> Option<Layout> {
    Layout::from_size_align(size_of::<Block>().checked_add(bytes)?, align_of::<Block>()).ok()
}

unsafe fn block_of(contents: *const c_void) -> *mut Block {
    // SAFETY: QuickJS passes only pointers that `malloc` has returned.
    unsafe { contents.cast::<Block>().cast_mut().sub(1) }
}

/// Returns a block with at least this many bytes.
fn allocate(wanted: usize) -> Option<*mut Block> {
    let is_from_loading = is_loading();
    // The snapshot copies whole units.
    let bytes = if is_from_loading { wanted.checked_next_multiple_of(UNIT_BYTES)? } else { wanted };
    let layout = layout(bytes)?;
    let block: *mut Block = match with_sealed(|it| it.region.borrow_mut().allocate(layout)) {
        Some(memory) => memory.cast(),
        None if bytes > LOADING_BYTES_MAX - loaded_bytes() => return None,
        // SAFETY: the layout is never empty.
        None => unsafe { System.alloc(layout) }.cast(),
    };
    if block.is_null() {
        return None;
    }

    // SAFETY: `block` has room for its head.
    unsafe { block.write(Block { bytes, is_from_loading }) };
    if is_from_loading {
        LOADED_BLOCKS.with_borrow_mut(|all| all.insert(block));
        LOADED_BYTES.set(loaded_bytes() + bytes);
    }
    Some(block)
}

unsafe extern "C" fn malloc(_: *mut c_void, wanted: size_t) -> *mut c_void {
    let Some(block) = allocate(wanted as usize) else {
        IS_EXHAUSTED.set(true);
        return null_mut();
    };
    block.wrapping_add(1).cast()
}

unsafe extern "C" fn free(_: *mut c_void, contents: *mut c_void) {
    if contents.is_null() {
        return;
    }
    // SAFETY: the block goes back to the allocator that its head names, with the same layout.
    unsafe {
        let block = block_of(contents);
        let Block { bytes, is_from_loading } = *block;
        let layout = layout(bytes).expect("the block was allocated with it");
        if !is_from_loading {
            with_sealed(|sealed| sealed.region.borrow_mut().free(block.cast(), layout));
        } else if is_loading() {
            LOADED_BLOCKS.with_borrow_mut(|all| all.remove(&block));
            LOADED_BYTES.set(loaded_bytes() - bytes);
            release(block.cast(), layout);
        }
    }
}

unsafe extern "C" fn calloc(state: *mut c_void, count: size_t, size: size_t) -> *mut c_void {
    let bytes = count.saturating_mul(size);
    // SAFETY: the new block has at least these bytes.
    unsafe {
        let contents = malloc(state, bytes);
        if !contents.is_null() {
            contents.write_bytes(0, bytes as usize);
        }
        contents
    }
}

unsafe extern "C" fn usable_size(contents: *const c_void) -> size_t {
    // SAFETY: see `block_of`.
    if contents.is_null() { 0 } else { unsafe { (*block_of(contents)).bytes as size_t } }
}

unsafe extern "C" fn realloc(state: *mut c_void, old: *mut c_void, wanted: size_t) -> *mut c_void {
    // SAFETY: the new block is larger than the old one.
    unsafe {
        let had = usable_size(old);
        if wanted == 0 {
            free(state, old);
            return null_mut();
        }
        if wanted <= had {
            return old;
        }
        let new = malloc(state, wanted);
        if !new.is_null() && !old.is_null() {
            ptr::copy_nonoverlapping(old, new, had as usize);
            free(state, old);
        }
        new
    }
}

/// Takes the copy of the heap. `memory_bytes` is the limit of the module, and `unused` has the
/// addresses within blocks that QuickJS will never read or write.
pub(super) fn seal(memory_bytes: u64, unused: Vec<Range<usize>>) {
    let contents = |block: *mut Block| {
        // SAFETY: the set has only blocks, and QuickJS does not run.
        unsafe { std::slice::from_raw_parts_mut(block.add(1).cast(), (*block).bytes) }
    };
    let snapshot = Snapshot::take(LOADED_BLOCKS.take().into_iter().map(contents).collect(), unused);

    // The last quarter is for requests, rows and answers as the code in Rust has them.
    let free_bytes = (memory_bytes as usize).saturating_sub(memory_size(0) * PAGE_BYTES);
    assert!(
        free_bytes >= 1 << 20,
        "the loaded script fills the module's {} MiB; raise limits.memoryBytes of the service",
        memory_bytes >> 20
    );
    let region = RefCell::new(Region::new(free_bytes / 4 * 3));
    let sealed = Sealed { snapshot, region, memory_bytes };
    SEALED.with(|own| assert!(own.set(sealed).is_ok(), "the heap is sealed once"));
}

pub(super) fn restore() {
    IS_EXHAUSTED.set(false);
    let restored = with_sealed(|sealed| {
        sealed.region.borrow_mut().clear();
        // SAFETY: no script is running.
        unsafe { sealed.snapshot.copy_back() };
    });
    restored.expect("the build has sealed the heap");
}
