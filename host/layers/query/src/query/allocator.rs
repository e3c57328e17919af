//! Charges the memory that SQLite allocates to the query that needs it.
//!
//! SQLite has one allocator for the whole process. The allocator defined here calls SQLite's own
//! one, and charges the memory to the query that runs on the calling thread. A query runs on one
//! thread from the opening of its connection to the closing.

use std::cell::RefCell;
use std::ffi::{c_int, c_void};
use std::ptr;
use std::sync::{Arc, OnceLock};

use rusqlite::ffi;

use super::guard::Guard;

thread_local! {
    /// The query that runs on this thread.
    static RUNNING: RefCell<Option<Arc<Guard>>> = const { RefCell::new(None) };
}

/// The functions of SQLite's own allocator. Empty until the first query replaces them.
static ORIGINAL: OnceLock<Original> = OnceLock::new();

struct Original {
    allocate: unsafe extern "C" fn(c_int) -> *mut c_void,
    free: unsafe extern "C" fn(*mut c_void),
    resize: unsafe extern "C" fn(*mut c_void, c_int) -> *mut c_void,
    size: unsafe extern "C" fn(*mut c_void) -> c_int,
}

/// While this value exists, all memory that SQLite allocates on this thread is charged to one
/// query. It must outlive the query's connection.
pub(super) struct Charging(());

impl Charging {
    /// Begins to charge memory to the query of `guard`.
    ///
    /// # Panics
    /// If another part of the process used SQLite before the first query.
    pub fn begin(guard: &Arc<Guard>) -> Self {
        ORIGINAL.get_or_init(|| replace().expect("only queries use SQLite"));
        RUNNING.replace(Some(Arc::clone(guard)));
        Self(())
    }
}

impl Drop for Charging {
    fn drop(&mut self) {
        RUNNING.replace(None);
    }
}

/// Replaces SQLite's allocator and returns the original one. Returns `None` if SQLite refuses.
#[expect(unsafe_code, reason = "SQLite's allocator can only be replaced through its C interface")]
fn replace() -> Option<Original> {
    let mut methods = ffi::sqlite3_mem_methods {
        xMalloc: None,
        xFree: None,
        xRealloc: None,
        xSize: None,
        xRoundup: None,
        xInit: None,
        xShutdown: None,
        pAppData: ptr::null_mut(),
    };
    // SAFETY: With this option, SQLite writes its methods to the given struct.
    let read = unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_GETMALLOC, &raw mut methods) };
    let original = Original {
        allocate: methods.xMalloc?,
        free: methods.xFree?,
        resize: methods.xRealloc?,
        size: methods.xSize?,
    };
    methods.xMalloc = Some(allocate);
    methods.xFree = Some(free);
    methods.xRealloc = Some(resize);
    // SAFETY: With this option, SQLite copies the given struct. It uses the new methods from its
    // initialisation on, and the original ones have not allocated anything before that.
    let written = unsafe { ffi::sqlite3_config(ffi::SQLITE_CONFIG_MALLOC, &raw const methods) };
    (read == ffi::SQLITE_OK && written == ffi::SQLITE_OK).then_some(original)
}

/// Calls `work` with the query that runs on this thread. Returns `None` without calling `work` if
/// no query runs on it.
fn with_query<T>(work: impl FnOnce(&Guard) -> T) -> Option<T> {
    RUNNING.try_with(|running| running.borrow().as_deref().map(work)).ok().flatten()
}

fn bytes(size: c_int) -> usize {
    usize::try_from(size).unwrap_or_default()
}

fn charge(size: usize) -> bool {
    with_query(|guard| guard.allocate(size)).unwrap_or(true)
}

fn release(size: usize) {
    with_query(|guard| guard.release(size));
}

#[expect(unsafe_code, reason = "SQLite calls this function")]
unsafe extern "C" fn allocate(size: c_int) -> *mut c_void {
    let Some(original) = ORIGINAL.get() else { return ptr::null_mut() };
    if !charge(bytes(size)) {
        return ptr::null_mut();
    }
    // SAFETY: SQLite called this function with the same argument.
    let memory = unsafe { (original.allocate)(size) };
    if memory.is_null() {
        release(bytes(size));
    }
    memory
}

#[expect(unsafe_code, reason = "SQLite calls this function")]
unsafe extern "C" fn free(memory: *mut c_void) {
    let Some(original) = ORIGINAL.get() else { return };
    if memory.is_null() {
        return;
    }
    // SAFETY: `memory` comes from the original allocator, and SQLite frees it once.
    let size = unsafe { (original.size)(memory) };
    unsafe { (original.free)(memory) };
    release(bytes(size));
}

#[expect(unsafe_code, reason = "SQLite calls this function")]
unsafe extern "C" fn resize(memory: *mut c_void, size: c_int) -> *mut c_void {
    let Some(original) = ORIGINAL.get() else { return ptr::null_mut() };
    // SAFETY: `memory` comes from the original allocator. SQLite never passes a null pointer here.
    let before = bytes(unsafe { (original.size)(memory) });
    let after = bytes(size);
    if after > before && !charge(after - before) {
        return ptr::null_mut();
    }
    // SAFETY: SQLite called this function with the same arguments.
    let resized = unsafe { (original.resize)(memory, size) };
    match resized.is_null() {
        true => release(after.saturating_sub(before)),
        false => release(before.saturating_sub(after)),
    }
    resized
}
