//! The one list of the features of WebAssembly, with what a module or a rule may use.
//!
//! The engines have only the features that this list names, so a new wasmtime brings none along. A
//! test fails until each new feature is judged here.
//!
//! The list is checked before a file is written to the log, and never below the log. So a file that
//! an earlier release has installed still loads: from the state, a log, a snapshot or a backup.

use wasmparser::{Validator, WasmFeatures as Flags};

use super::module::LoadError;

/// The judgement of a feature. A refusal has the advice for the author.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Judgement {
    Allowed,
    /// No engine has the feature.
    Refused(&'static str),
}

use Judgement::{Allowed, Refused};

const DEFAULT_FEATURES: &str = "build it with the compiler's default target features";
const LINEAR_MEMORY: &str = "build it with a compiler that keeps all data in linear memory";
const ONE_THREAD: &str = "build it without the target feature `atomics` and without -pthread";
const NO_EXCEPTIONS: &str =
    "build it with panic=abort or -fno-exceptions, and without setjmp and longjmp";
const WASM32: &str = "build it for a wasm32 target";
const SYNCHRONOUS: &str = "generate its bindings without `async`";
const PACK: &str = "make the component with `quorate module pack`, from the interfaces in wit/";

/// All features that the engine's parser knows, with their names for authors.
const FEATURES: &[(Flags, &str, Judgement)] = &[
    // Compilers emit these by default, or with common options.
    (Flags::FLOATS, "floats", Allowed),
    (Flags::MUTABLE_GLOBAL, "mutable globals", Allowed),
    (Flags::SIGN_EXTENSION, "sign extension", Allowed),
    (Flags::SATURATING_FLOAT_TO_INT, "non-trapping conversions of floats", Allowed),
    (Flags::MULTI_VALUE, "multiple values", Allowed),
    (Flags::BULK_MEMORY, "bulk memory", Allowed),
    (Flags::REFERENCE_TYPES, "references to functions", Allowed),
    (Flags::EXTENDED_CONST, "extended constant expressions", Allowed),
    (Flags::SIMD, "SIMD", Allowed),
    (Flags::COMPONENT_MODEL, "the component model", Allowed),
    // The counter of the stack's depth uses it too.
    (Flags::FUNCTION_REFERENCES, "typed references to functions", Allowed),
    // Release 0.5.0 accepted these. Without `GC_TYPES`, this feature has no heap.
    (Flags::GC, "subtypes and casts of functions", Allowed),
    (
        Flags::GC_TYPES,
        "garbage collection (WasmGC), or references to objects such as `externref`",
        Refused(LINEAR_MEMORY),
    ),
    (Flags::CUSTOM_DESCRIPTORS, "custom descriptors", Refused(LINEAR_MEMORY)),
    (Flags::MULTIBYTE_ARRAY_ACCESS, "loads from arrays of bytes", Refused(LINEAR_MEMORY)),
    // Their results depend on the processor or on timing.
    (
        Flags::RELAXED_SIMD,
        "relaxed SIMD",
        Refused("build it without the target feature `relaxed-simd`"),
    ),
    (Flags::THREADS, "threads (atomics or shared memory)", Refused(ONE_THREAD)),
    (Flags::SHARED_EVERYTHING_THREADS, "shared-everything threads", Refused(ONE_THREAD)),
    (Flags::ACQUIRE_RELEASE_ATOMICS, "acquire-release atomics", Refused(ONE_THREAD)),
    // They leave a function without passing the counter of the stack's depth.
    (Flags::TAIL_CALL, "tail calls", Refused("build it without the target feature `tail-call`")),
    (Flags::EXCEPTIONS, "exceptions", Refused(NO_EXCEPTIONS)),
    (Flags::LEGACY_EXCEPTIONS, "legacy exceptions", Refused(NO_EXCEPTIONS)),
    (Flags::STACK_SWITCHING, "stack switching", Refused(DEFAULT_FEATURES)),
    // The pools and the limits of memory know one memory with 32-bit addresses and usual pages.
    (Flags::MEMORY64, "64-bit memories or tables", Refused(WASM32)),
    (Flags::CM64, "64-bit memories in a component", Refused(WASM32)),
    (Flags::MULTI_MEMORY, "several memories", Refused("link its parts with one memory")),
    (Flags::CUSTOM_PAGE_SIZES, "custom page sizes", Refused("link it with pages of 64 KiB")),
    (Flags::MEMORY_CONTROL, "memory control", Refused(DEFAULT_FEATURES)),
    // No compiler emits these by default.
    (
        Flags::WIDE_ARITHMETIC,
        "wide arithmetic",
        Refused("build it without the target feature `wide-arithmetic`"),
    ),
    (Flags::COMPACT_IMPORTS, "compact imports", Refused(DEFAULT_FEATURES)),
    // They could make the order of events differ.
    (Flags::CM_ASYNC, "asynchronous functions, streams or futures", Refused(SYNCHRONOUS)),
    (Flags::CM_ASYNC_STACKFUL, "asynchronous functions with a stack", Refused(SYNCHRONOUS)),
    (Flags::CM_MORE_ASYNC_BUILTINS, "further asynchronous built-ins", Refused(SYNCHRONOUS)),
    (Flags::CM_FORWARD, "forwarding of streams or futures", Refused(SYNCHRONOUS)),
    (Flags::CM_THREADING, "threads in a component", Refused(ONE_THREAD)),
    // The interfaces of modules do not need these.
    (Flags::CM_ERROR_CONTEXT, "error contexts", Refused(PACK)),
    (Flags::CM_VALUES, "values in a component", Refused(PACK)),
    (Flags::CM_NESTED_NAMES, "nested names of interfaces", Refused(PACK)),
    (Flags::CM_FIXED_LENGTH_LISTS, "lists of a fixed length", Refused(PACK)),
    (Flags::CM_GC, "garbage collection in a component", Refused(PACK)),
    (Flags::CM_MAP, "maps in an interface", Refused(PACK)),
    (Flags::CM_IMPLEMENTS, "names with `implements`", Refused(PACK)),
    (Flags::CM_ACCESSORS, "getters and setters in an interface", Refused(PACK)),
    (Flags::CM_CANON_NAMES, "canonical names of interfaces", Refused(PACK)),
];

fn union(is_wanted: impl Fn(Judgement) -> bool) -> Flags {
    let wanted = FEATURES.iter().filter(|(.., judgement)| is_wanted(*judgement));
    wanted.map(|(flags, ..)| *flags).collect()
}

/// Returns the features that all engines have. *Outcome*.
pub(super) fn of_engines() -> Flags {
    union(|judgement| judgement == Allowed)
}

/// Checks that a file that is to be installed uses only allowed features.
///
/// # Errors
/// Names each other feature that the file needs, or says why the file is not valid at all.
pub(super) fn check(component: &[u8]) -> Result<(), LoadError> {
    let validate = |flags| Validator::new_with_features(flags).validate_all(component).map(drop);
    if validate(of_engines()).is_ok() {
        return Ok(());
    }
    let mut needed = Flags::all();
    validate(needed).map_err(|error| LoadError::Invalid(error.to_string()))?;

    // An error of the validator does not always name its feature. So each one is taken away in
    // turn, and those without which the file is invalid are the answer.
    let mut findings = Vec::new();
    for (flags, name, judgement) in FEATURES {
        let Refused(advice) = judgement else { continue };
        if validate(needed - *flags).is_ok() {
            needed -= *flags;
        } else {
            findings.push(format!("it uses {name}, which modules and rules cannot use: {advice}"));
        }
    }
    Err(LoadError::Invalid(findings.join("; ")))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::types::Level;
    use crate::wasm::engine::{Codegen, Purpose, engine};

    #[test]
    fn each_feature_of_the_parser_is_judged_once() {
        let unjudged = Flags::all() - union(|_| true);
        assert_eq!(unjudged, Flags::empty(), "add these to FEATURES");
        let bits: u32 = FEATURES.iter().map(|(flags, ..)| flags.bits().count_ones()).sum();
        assert_eq!(bits, Flags::all().bits().count_ones());
    }

    #[test]
    fn each_engine_has_the_features_of_release_0_5_0_and_no_other() {
        let released = (Flags::WASM2 - Flags::GC_TYPES)
            | Flags::EXTENDED_CONST
            | Flags::FUNCTION_REFERENCES
            | Flags::GC
            | Flags::COMPONENT_MODEL;
        for codegen in [Codegen::Native, Codegen::Unoptimised, Codegen::Interpreted] {
            for purpose in [Purpose::Apply, Purpose::Read(1), Purpose::Rule(1)] {
                let engine = engine(purpose, codegen, Level::NEWEST).unwrap();
                assert_eq!(engine.get_wasm_features(), released, "{purpose:?} {codegen:?}");
            }
        }
    }

    #[test]
    fn the_defaults_of_compilers_are_allowed() {
        // LLVM's processors `generic` and `lime1`, for which rustc, clang and wasi-sdk compile.
        let defaults = (Flags::WASM2 | Flags::LIME1) - Flags::GC_TYPES;
        assert!(union(|judgement| judgement == Allowed).contains(defaults));
    }
}
