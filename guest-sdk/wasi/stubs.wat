;; `cargo component build` compiles for WASI unless it is told another target. This adapter answers
;; all of WASI preview 1 inside the component, so the module imports nothing from WASI, and behaves
;; as a build for wasm32-unknown-unknown does. The build keeps only the functions that are called.
;;
;; The message of a trap has the names of the running functions. So a function that traps has its
;; reason as its name.
;;
;; stubs.wasm is the same in binary. To write it anew:
;; QUORATE_WRITE_DOCS=1 cargo test -p quorate-tests --test tidy stubs
(module
  (import "env" "memory" (memory 0))

  ;; The standard library asks once for 16 bytes, the keys of all hash maps. A random UUID asks for
  ;; as many, and must never get fixed bytes. So only the first request of an instance is answered,
  ;; and the SDK lets the standard library make it before any code of the author runs.
  (global $has_given_keys (mut i32) (i32.const 0))
  (func $"random_get (a module has no random numbers: use Context::seed or Context::uuid)"
    (export "random_get") (param $bytes i32) (param $length i32) (result i32)
    (if (i32.or (global.get $has_given_keys) (i32.ne (local.get $length) (i32.const 16)))
      (then (unreachable)))
    (global.set $has_given_keys (i32.const 1))
    (i64.store (local.get $bytes) (i64.const 1))
    (i64.store offset=8 (local.get $bytes) (i64.const 2))
    (i32.const 0))

  (func $"clock_time_get (SystemTime::now and Instant::now need a clock: use Context::time_us)"
    (export "clock_time_get") (param i32 i64 i32) (result i32)
    (unreachable))
  (func $"clock_res_get (a module has no clock: use Context::time_us)"
    (export "clock_res_get") (param i32 i32) (result i32)
    (unreachable))
  (func $"poll_oneoff (a module cannot sleep: add a job with a due time)"
    (export "poll_oneoff") (param i32 i32 i32 i32) (result i32)
    (unreachable))
  (func $proc_exit (export "proc_exit") (param i32)
    (unreachable))
  (func $proc_raise (export "proc_raise") (param i32) (result i32)
    (unreachable))
  (func (export "sched_yield") (result i32)
    (i32.const 0))

  ;; There are no arguments and no environment variables: their number and their size are 0.
  (func (export "args_sizes_get") (export "environ_sizes_get") (param i32 i32) (result i32)
    (i32.store (local.get 0) (i32.const 0))
    (i32.store (local.get 1) (i32.const 0))
    (i32.const 0))
  (func (export "args_get") (export "environ_get") (param i32 i32) (result i32)
    (i32.const 0))

  ;; Error 8 says that a descriptor is closed. The standard library then drops printed text, reads
  ;; an empty input, and finds no directory in which to open a file.
  (func (export "fd_advise") (param i32 i64 i64 i32) (result i32) (i32.const 8))
  (func (export "fd_allocate") (param i32 i64 i64) (result i32) (i32.const 8))
  (func (export "fd_close") (param i32) (result i32) (i32.const 8))
  (func (export "fd_datasync") (param i32) (result i32) (i32.const 8))
  (func (export "fd_fdstat_get") (param i32 i32) (result i32) (i32.const 8))
  (func (export "fd_fdstat_set_flags") (param i32 i32) (result i32) (i32.const 8))
  (func (export "fd_fdstat_set_rights") (param i32 i64 i64) (result i32) (i32.const 8))
  (func (export "fd_filestat_get") (param i32 i32) (result i32) (i32.const 8))
  (func (export "fd_filestat_set_size") (param i32 i64) (result i32) (i32.const 8))
  (func (export "fd_filestat_set_times") (param i32 i64 i64 i32) (result i32) (i32.const 8))
  (func (export "fd_pread") (param i32 i32 i32 i64 i32) (result i32) (i32.const 8))
  (func (export "fd_prestat_dir_name") (param i32 i32 i32) (result i32) (i32.const 8))
  (func (export "fd_prestat_get") (param i32 i32) (result i32) (i32.const 8))
  (func (export "fd_pwrite") (param i32 i32 i32 i64 i32) (result i32) (i32.const 8))
  (func (export "fd_read") (param i32 i32 i32 i32) (result i32) (i32.const 8))
  (func (export "fd_readdir") (param i32 i32 i32 i64 i32) (result i32) (i32.const 8))
  (func (export "fd_renumber") (param i32 i32) (result i32) (i32.const 8))
  (func (export "fd_seek") (param i32 i64 i32 i32) (result i32) (i32.const 8))
  (func (export "fd_sync") (param i32) (result i32) (i32.const 8))
  (func (export "fd_tell") (param i32 i32) (result i32) (i32.const 8))
  (func (export "fd_write") (param i32 i32 i32 i32) (result i32) (i32.const 8))
  (func (export "path_create_directory") (param i32 i32 i32) (result i32) (i32.const 8))
  (func (export "path_filestat_get") (param i32 i32 i32 i32 i32) (result i32) (i32.const 8))
  (func (export "path_filestat_set_times") (param i32 i32 i32 i32 i64 i64 i32) (result i32)
    (i32.const 8))
  (func (export "path_link") (param i32 i32 i32 i32 i32 i32 i32) (result i32) (i32.const 8))
  (func (export "path_open") (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32) (i32.const 8))
  (func (export "path_readlink") (param i32 i32 i32 i32 i32 i32) (result i32) (i32.const 8))
  (func (export "path_remove_directory") (param i32 i32 i32) (result i32) (i32.const 8))
  (func (export "path_rename") (param i32 i32 i32 i32 i32 i32) (result i32) (i32.const 8))
  (func (export "path_symlink") (param i32 i32 i32 i32 i32) (result i32) (i32.const 8))
  (func (export "path_unlink_file") (param i32 i32 i32) (result i32) (i32.const 8))
  (func (export "sock_accept") (param i32 i32 i32) (result i32) (i32.const 8))
  (func (export "sock_recv") (param i32 i32 i32 i32 i32 i32) (result i32) (i32.const 8))
  (func (export "sock_send") (param i32 i32 i32 i32 i32) (result i32) (i32.const 8))
  (func (export "sock_shutdown") (param i32 i32) (result i32) (i32.const 8)))
