;; `cargo component build` compiles for WASI unless it is told another target, and Rust's standard
;; library then imports these functions for its panic messages. This adapter answers them inside the
;; component, so the module imports nothing from WASI. It has no clock, files or random numbers:
;; the build of a module that uses them fails, and names the function.
;;
;; stubs.wasm is the same in binary. To write it anew:
;; QUORATE_WRITE_DOCS=1 cargo test -p quorate-tests --test tidy stubs
(module
  (import "env" "memory" (memory 0))

  ;; There are no environment variables: their number and their size are 0.
  (func (export "environ_sizes_get") (param i32 i32) (result i32)
    (i32.store (local.get 0) (i32.const 0))
    (i32.store (local.get 1) (i32.const 0))
    (i32.const 0))
  (func (export "environ_get") (param i32 i32) (result i32)
    (i32.const 0))

  ;; Error 8 says that the stream is closed. The standard library then drops the text.
  (func (export "fd_write") (param i32 i32 i32 i32) (result i32)
    (i32.const 8))

  (func (export "proc_exit") (param i32)
    (unreachable)))
