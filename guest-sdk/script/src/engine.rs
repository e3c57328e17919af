//! QuickJS: its start at build time, and the way in which a script ends a call.

#![allow(unsafe_code)] // QuickJS is a library in C.

mod allocator;
pub mod heap;
mod region;
mod snapshot;
mod value;

use std::cell::{Cell, OnceCell};
use std::ffi::{c_int, c_void};
use std::ops::{Range, RangeInclusive};
use std::ptr::null_mut;

use quorate_guest::trace;
use rquickjs_sys as sys;
pub use value::{Atom, Caught, Native, Thrown, Value};

use crate::source_lines::{BUNDLE, SourceLines};

/// The part of the module's stack of 256 KiB that a script can use before it gets a `RangeError`.
/// The rest is for the functions in Rust around the script and below it.
const SCRIPT_STACK_BYTES: u32 = 192 << 10;
/// The growth of the heap after which cycles are collected. Most calls end before.
const COLLECTION_BYTES: usize = 4 << 20;

thread_local! {
    static CONTEXT: Cell<*mut sys::JSContext> = const { Cell::new(null_mut()) };
    static SOURCE_LINES: OnceCell<SourceLines> = const { OnceCell::new() };
    /// Returns the time for `Date`, in microseconds. QuickJS also asks while it starts.
    static CLOCK: Cell<fn() -> u64> = const { Cell::new(|| 0) };
}

fn context() -> *mut sys::JSContext {
    CONTEXT.get()
}

fn runtime() -> *mut sys::JSRuntime {
    // SAFETY: the context lives from `start` on, and is never freed.
    unsafe { sys::JS_GetRuntime(context()) }
}

/// Starts QuickJS with the objects of the language, and without any way to the outside.
pub fn start(clock: fn() -> u64) {
    unsafe extern "C" fn is_interrupted(_: *mut sys::JSContext, _: *mut c_void) -> c_int {
        // A script could catch the error of a failed allocation, but it cannot catch this.
        heap::is_exhausted().into()
    }

    assert!(context().is_null(), "an instance starts one engine");
    // SAFETY: each function gets the runtime or the context that was just made.
    unsafe {
        let runtime = sys::JS_NewRuntime2(&heap::FUNCTIONS, null_mut());
        sys::JS_SetMaxStackSize(runtime, SCRIPT_STACK_BYTES);
        sys::JS_SetInterruptHandler(runtime, Some(is_interrupted), null_mut());
        CONTEXT.set(sys::JS_NewContextRaw(runtime));
        for add in [
            sys::JS_AddIntrinsicBaseObjects,
            sys::JS_AddIntrinsicDate,
            sys::JS_AddIntrinsicEval,
            sys::JS_AddIntrinsicRegExp,
            sys::JS_AddIntrinsicJSON,
            sys::JS_AddIntrinsicProxy,
            sys::JS_AddIntrinsicMapSet,
            sys::JS_AddIntrinsicTypedArrays,
            sys::JS_AddIntrinsicPromise,
            sys::JS_AddIntrinsicWeakRef,
            sys::JS_AddIntrinsicAToB,
        ] {
            assert_eq!(add(context()), 0, "QuickJS adds its own objects");
        }
    }
    CLOCK.set(clock);
}

#[unsafe(no_mangle)]
extern "C" fn __rquickjs_host_now_us() -> f64 {
    CLOCK.get()() as f64
}

/// Returns the bytecode of a script, without its text.
pub fn compile(mut source: Vec<u8>) -> Caught<Vec<u8>> {
    let length = source.len() as _;
    source.push(0);
    let flags = (sys::JS_EVAL_FLAG_STRICT | sys::JS_EVAL_FLAG_COMPILE_ONLY) as c_int;
    // SAFETY: the source ends with a zero, as QuickJS wants it.
    let function = Value::checked(unsafe {
        sys::JS_Eval(context(), source.as_ptr().cast(), length, BUNDLE.as_ptr(), flags)
    })?;
    function.serialised(sys::JS_WRITE_OBJ_BYTECODE | sys::JS_WRITE_OBJ_STRIP_SOURCE)
}

/// Runs the result of [`compile`].
pub fn run(bytecode: &[u8], lines: SourceLines) -> Caught<()> {
    SOURCE_LINES.with(|own| assert!(own.set(lines).is_ok(), "an instance runs one script"));
    let function = Value::deserialised(bytecode, sys::JS_READ_OBJ_BYTECODE)?;
    // SAFETY: the function takes over the reference.
    Value::checked(unsafe { sys::JS_EvalFunction(context(), function.into_raw()) }).map(drop)
}

/// Takes the heap as it is now for the one with which each call begins.
pub fn seal(memory_bytes: u64) {
    // SAFETY: no script is running.
    unsafe {
        sys::JS_RunGC(runtime());
        sys::JS_SetGCThreshold(runtime(), (heap::loaded_bytes() + COLLECTION_BYTES) as _);
    }
    heap::seal(memory_bytes, take_spare_room());
    allocator::open_pool();
}

/// Allocates most of the free room in QuickJS's arenas for good, and returns its addresses.
///
/// QuickJS has an arena of 4 KiB for each size of small objects, and most of them are nearly empty.
/// No call has to put back what is never used. Each size keeps some room, and the frequent sizes
/// keep all, because a new arena costs a call more than its copy would.
fn take_spare_room() -> Vec<Range<usize>> {
    const RARE_BYTES: RangeInclusive<u32> = 64..=504;
    const KEPT_OBJECTS: usize = 2;
    /// The head of each object, in which QuickJS counts references.
    const HEAD_BYTES: usize = 8;

    let (mut taken, mut kept) = (Vec::new(), Vec::new());
    for bytes in RARE_BYTES.step_by(8) {
        let (before, mut objects) = (heap::loaded_bytes(), Vec::new());
        // The last of these objects has needed a new arena.
        while heap::loaded_bytes() == before {
            // SAFETY: no script is running.
            objects.push(unsafe { sys::js_malloc_rt(runtime(), bytes) });
        }
        // SAFETY: the object has just been allocated.
        unsafe { sys::js_free_rt(runtime(), objects.pop().expect("the loop has run")) };
        kept.extend(objects.drain(..KEPT_OBJECTS.min(objects.len())));
        taken.extend(objects);
    }

    // SAFETY: all objects have just been allocated.
    unsafe {
        kept.into_iter().for_each(|object| sys::js_free_rt(runtime(), object));
        let end =
            |it: *mut c_void| it.addr() + sys::js_malloc_usable_size_rt(runtime(), it) as usize;
        taken.into_iter().map(|object| object.addr() - HEAD_BYTES..end(object)).collect()
    }
}

/// Puts the heap back. No [`Value`] from after [`seal`] may exist any more.
pub fn reset() {
    heap::restore();
    // SAFETY: no script is running.
    unsafe { sys::JS_UpdateStackTop(runtime()) };
}

/// Returns whether a promise has work that would run after the script has returned.
pub fn has_pending_work() -> bool {
    // SAFETY: the function only reads a list.
    unsafe { sys::JS_IsJobPending(runtime()) }
}

/// Ends the call for an exception that the script has not caught.
pub fn abort_for(thrown: &Value) -> ! {
    let stack = thrown.property("stack").ok().and_then(|stack| stack.text()).unwrap_or_default();
    let message = thrown.shown().unwrap_or_default();
    if stack.is_empty() {
        abort_with(&format!("the script has thrown '{message}'; throw an Error to see where"), "");
    }
    abort_with(&message, &stack)
}

/// Ends the call at the line that the script has reached. The script cannot catch that.
pub fn abort(message: &str) -> ! {
    abort_with(message, &current_stack())
}

/// Returns whether the script is loading, and a package runs its own top level.
pub fn is_start_of_package() -> bool {
    let is_start = |lines: &SourceLines| lines.is_start_of_package(&current_stack());
    heap::is_loading() && SOURCE_LINES.with(|lines| lines.get().is_some_and(is_start))
}

fn current_stack() -> String {
    let stack = Value::throw_type_error("").take().property("stack");
    stack.ok().and_then(|stack| stack.text()).unwrap_or_default()
}

fn abort_with(message: &str, stack: &str) -> ! {
    let message = if heap::is_exhausted() { &heap::exhaustion() } else { message };
    let report = SOURCE_LINES.with(|it| it.get_or_init(Default::default).report(message, stack));
    trace::error(&report);
    std::arch::wasm32::unreachable()
}
