//! The allocator of the program. It also replaces `malloc`, and so serves RocksDB and SQLite.
//!
//! One thread allocates most of a request, and another one frees it. With glibc's allocator, a
//! command takes 10 to 20 % more processor time. This file belongs to the program and not to its
//! library, so that other programs keep their own allocators.
#![allow(unsafe_code, reason = "jemalloc is configured through symbols and a C interface")]

use std::ffi::{c_char, c_int};
use std::ptr::null_mut;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// The options, which the variable `MALLOC_CONF` can override. Each arena and each of the many
/// threads keeps free memory of its own, which counts against the budget of a frontend. So there
/// are few arenas, they return free pages within a second, and threads cache only small blocks.
#[unsafe(export_name = "malloc_conf")]
static OPTIONS: &c_char = {
    let text = c"narenas:4,dirty_decay_ms:1000,tcache_max:8192";

    // SAFETY: the text is static and not empty.
    unsafe { &*text.as_ptr() }
};

/// Returns all free pages to the system. `quorate::server::release_memory` calls this function of
/// glibc, which would know nothing of jemalloc's pages.
#[unsafe(no_mangle)]
extern "C" fn malloc_trim(_kept_bytes: usize) -> c_int {
    // The number 4096 stands for all arenas.
    let purge = c"arena.4096.purge".as_ptr();

    // SAFETY: this control neither reads nor writes a value.
    let error = unsafe { tikv_jemalloc_sys::mallctl(purge, null_mut(), null_mut(), null_mut(), 0) };
    assert_eq!(error, 0, "jemalloc has this control");
    1
}
