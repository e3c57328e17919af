//! The ways in which a call of a module can fail.
//!
//! A replicated call can fail in three ways: the module refused (an answer), the host ended the
//! call for a reason that is the same on every frontend (a [`Rejection`]), or this frontend could
//! not run it (a [`Fault`]). A read-only call can also reach its deadline. Errors are told apart by
//! type, and an unknown error counts as a fault. It may have happened only here, and recording it
//! as an outcome would split the cluster. A fault merely stops one frontend until its cause is
//! gone.

use std::ops::RangeInclusive;
use std::str::Utf8Error;

use quorate_wire::{Failure, errors};
use wasmtime::{Trap, WasmBacktrace};

use super::traps::{self, Cause};
use crate::types::{Lsn, Rejection, ViewError};

/// The maximum number of functions shown of a backtrace, and the maximum bytes of each name.
const FUNCTIONS_MAX: usize = 12;
const FUNCTION_BYTES_MAX: usize = 120;

/// The beginning of what wasmtime shows for a function without a name.
const UNNAMED: &str = "<wasm function ";

/// The beginning of the error that a module traces when it panics.
const PANIC: &str = "panicked at ";

/// Returns place and text of a panic in one line, if a traced error reports one.
pub(in crate::wasm) fn panic_in(traced: &str) -> Option<String> {
    let lines = || traced.lines().map(str::trim).collect::<Vec<_>>().join(" ");
    traced.starts_with(PANIC).then(lines)
}

/// This frontend could not run the module: a storage error, no free instance, a damaged artefact,
/// or an error of unknown cause. A fault is never an outcome: apply must stop, and may try again.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Fault(pub String);

impl Fault {
    /// Names the entry that cannot be applied because of this fault.
    pub fn at_entry(self, lsn: Lsn) -> Self {
        Self(format!("the entry at LSN {lsn} fails: {self}"))
    }
}

impl From<ViewError> for Fault {
    fn from(error: ViewError) -> Self {
        Self(error.to_string())
    }
}

/// The reason why a read-only call gave no answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The module refused, or exceeded a limit.
    #[error(transparent)]
    Failure(#[from] Failure),
    /// The module trapped, or returned bytes that cannot be decoded.
    #[error("the module aborted: {0}")]
    Trap(String),
    /// The deadline passed while the call ran or waited for a slot.
    #[error("the time limit of the statement was reached")]
    Deadline,
    /// This frontend could not run the module.
    #[error(transparent)]
    Fault(#[from] Fault),
}

impl ReadError {
    /// Returns the error that any client may get.
    pub fn failure(&self) -> Failure {
        self.failure_for(false)
    }

    /// Returns the error for a client. The text of a panic can contain stored data, so it is only
    /// there if the client `sees_panics`.
    pub fn failure_for(&self, sees_panics: bool) -> Failure {
        match self {
            Self::Trap(why) if !sees_panics && why.starts_with(PANIC) => {
                Self::Trap("it panicked; the log of this frontend has the reason".into()).failure()
            }
            Self::Failure(failure) => failure.clone(),
            Self::Trap(_) | Self::Fault(_) => Failure::of(errors::OTHER, self.to_string()),
            Self::Deadline => Failure::of(errors::TIMEOUT, self.to_string()),
        }
    }
}

/// The error that an import raises to end the call that used it.
#[derive(Debug, thiserror::Error)]
pub(in crate::wasm) enum ImportError {
    /// A limit of replicated calls was exceeded.
    #[error("limit exceeded by {0}")]
    Limit(&'static str),
    /// A limit that read-only calls can reach too was exceeded, with its number of bytes.
    #[error("limit exceeded by {0}")]
    ByteLimit(&'static str, usize),
    /// A limit that read-only calls can reach too was exceeded, with its number of items.
    #[error("limit exceeded by {0}")]
    CountLimit(&'static str, usize),
    /// The call used an import that it may not use, or passed malformed bytes.
    #[error("{0}")]
    Breach(&'static str),
    /// A read-only call has traced this panic.
    #[error("{0}")]
    Panic(String),
    /// The deadline of a read-only call passed.
    #[error("deadline")]
    Deadline,
    /// This frontend failed; the module is not the cause.
    #[error(transparent)]
    Fault(#[from] Fault),
}

impl ImportError {
    /// Returns the error for the client of a read-only call, if that has exceeded a limit.
    pub fn too_large(&self) -> Option<Failure> {
        let message = match self {
            Self::ByteLimit(_, bytes_max) => format!("{self}: at most {bytes_max} bytes"),
            Self::CountLimit(_, count_max) => format!("{self}: at most {count_max}"),
            _ => return None,
        };
        Some(Failure::of(errors::TOO_LARGE, format!("{message}; nothing was changed")))
    }
}

impl From<ViewError> for ImportError {
    fn from(error: ViewError) -> Self {
        Self::Fault(error.into())
    }
}

/// The way in which the stack of a call has ended, as the context of its trap.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(in crate::wasm) enum StackEnd {
    /// The counter of depth has reached its limit, as it does on every frontend.
    #[error("{}", Trap::StackOverflow)]
    Counter,
    /// The native stack has ended first, although only the counter may decide.
    #[error(
        "the native stack ended before the limit of recursion, which need not happen on other \
         frontends; the module's frames are too large for this engine, so replace the module"
    )]
    Native,
}

/// The reason why a call was ended, as text of this frontend. Only the [`Rejection`] is
/// replicated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::wasm) struct TrapReason {
    pub reason: String,
    /// The module's functions that were running, innermost first, with the names from its name
    /// section.
    functions: Vec<String>,
}

impl TrapReason {
    fn of(error: &wasmtime::Error) -> Self {
        let functions = error.downcast_ref::<WasmBacktrace>().map(functions).unwrap_or_default();
        let reason = match error.downcast_ref::<StackEnd>() {
            Some(end) => end.to_string(),
            None => error.root_cause().to_string(),
        };
        Self { reason, functions }
    }

    /// Returns the functions in one line.
    pub fn within(&self) -> String {
        self.functions.join(" < ")
    }
}

impl std::fmt::Display for TrapReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.reason)?;
        if self.functions.is_empty() { Ok(()) } else { write!(f, " in {}", self.within()) }
    }
}

/// Returns the function names of a backtrace. Consecutive equal names are merged. wasmtime gives
/// demangled names only in the text of a whole backtrace, which has one line per frame: address,
/// module and, after `!`, the function.
fn functions(backtrace: &WasmBacktrace) -> Vec<String> {
    let text = backtrace.to_string();
    let frames = text.lines().filter_map(|line| line.split_once(" - "));
    let names = frames.map(|(_, rest)| rest.split_once('!').map_or(rest, |(_, name)| name));
    // A module without names, such as one in TypeScript, would show only the numbers of functions.
    let names = names.filter(|name| !name.starts_with(UNNAMED));
    let mut told: Vec<(String, u32)> = Vec::new();
    for mut name in without_panicking(names.map(without_hashes).collect()) {
        // The name of a generic function can be very long.
        name.truncate(name.floor_char_boundary(FUNCTION_BYTES_MAX));
        match told.last_mut() {
            Some((last, times)) if *last == name => *times += 1,
            _ => told.push((name, 1)),
        }
    }
    let name = |(name, times)| if times == 1 { name } else { format!("{name} ({times} times)") };
    told.into_iter().take(FUNCTIONS_MAX).map(name).collect()
}

/// Removes the innermost functions, if they only raise and report a panic.
fn without_panicking(mut names: Vec<String>) -> Vec<String> {
    const RAISING: [&str; 3] =
        ["core::panicking::", "std::panicking::begin", "std::panicking::panic"];
    let raises = |name: &String| RAISING.iter().any(|start| name.starts_with(start));
    if let Some(last) = names.iter().rposition(raises) {
        // Functions such as `core::option::unwrap_failed` follow.
        let fails = |name: &&String| name.starts_with("core::") && name.contains("_fail");
        let helpers = names[last + 1..].iter().take_while(fails).count();
        names.drain(..=last + helpers);
    }
    names
}

/// Returns a Rust function name without the hashes that the compiler adds to functions and crates.
fn without_hashes(name: &str) -> String {
    // The hash of a crate has no leading zeros. A slice such as `[f64]` has fewer digits still.
    const DIGITS: RangeInclusive<usize> = 8..=16;
    let is_hash =
        |hash: &str| DIGITS.contains(&hash.len()) && hash.bytes().all(|b| b.is_ascii_hexdigit());
    let name = name.trim();
    let plain = name.rsplit_once("::h").filter(|(_, hash)| is_hash(hash));
    let mut parts = plain.map_or(name, |(plain, _)| plain).split('[');

    let mut name = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once(']') {
            Some((hash, rest)) if is_hash(hash) => name.push_str(rest),
            _ => name.extend(["[", part]),
        }
    }
    name
}

/// The way in which a call ended that gave no result.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::wasm) enum CallError {
    Rejected(Rejection, TrapReason),
    Deadline,
    Fault(Fault),
}

impl CallError {
    /// Takes a panic that the call has traced as the reason of its trap.
    pub fn after(self, panic: Option<String>) -> Self {
        match (self, panic) {
            (Self::Rejected(Rejection::Aborted, why), Some(reason)) => {
                Self::Rejected(Rejection::Aborted, TrapReason { reason, ..why })
            }
            (other, _) => other,
        }
    }
}

impl From<wasmtime::Error> for CallError {
    fn from(error: wasmtime::Error) -> Self {
        let why = || TrapReason::of(&error);
        match error.downcast_ref::<ImportError>() {
            Some(
                ImportError::Limit(_) | ImportError::ByteLimit(..) | ImportError::CountLimit(..),
            ) => return Self::Rejected(Rejection::Limit, why()),
            Some(ImportError::Breach(_) | ImportError::Panic(_)) => {
                return Self::Rejected(Rejection::Aborted, why());
            }
            Some(ImportError::Deadline) => return Self::Deadline,
            Some(ImportError::Fault(fault)) => return Self::Fault(fault.clone()),
            None => {}
        }
        if let Some(end @ StackEnd::Native) = error.downcast_ref() {
            return Self::Fault(Fault(end.to_string()));
        }
        match error.downcast_ref::<Trap>() {
            Some(Trap::OutOfFuel) => Self::Rejected(Rejection::OutOfFuel, why()),
            Some(trap) if traps::cause(*trap) == Some(Cause::Code) => {
                Self::Rejected(Rejection::Aborted, why())
            }
            None if breaks_the_abi(&error) => Self::Rejected(Rejection::Aborted, why()),
            _ => Self::Fault(Fault(format!("{error:#}"))),
        }
    }
}

/// Returns whether a guest broke the canonical ABI by bad pointers, lengths, tags, text or handles
/// of resources. Such an error is the same on every frontend. wasmtime has no type for most of
/// these errors, so they are recognised by the texts below. The texts belong to the pinned release,
/// and tests provoke some of them. If these errors were faults, one broken module would stop every
/// frontend for good.
fn breaks_the_abi(error: &wasmtime::Error) -> bool {
    const TEXTS: [&str; 20] = [
        "list pointer/length out of bounds",
        "list pointer is not aligned",
        "string pointer/length out of bounds",
        "string pointer not aligned",
        "return pointer not aligned",
        "realloc return: ",
        "pointer not aligned",
        "pointer out of bounds",
        "pointer size overflow",
        "invalid option discriminant",
        "invalid expected discriminant",
        "unexpected discriminant",
        "unknown handle index",
        "handle index ",
        "cannot lift own resource from a borrow",
        "borrow handles still remain",
        "index ",
        "cannot allocate another handle",
        "cannot lend resource",
        "cannot remove owned resource while borrowed",
    ];
    let cause = error.root_cause().to_string();
    error.is::<Utf8Error>()
        || error.is::<std::char::DecodeUtf16Error>()
        || TEXTS.iter().any(|text| cause.starts_with(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_unknown_cause_is_a_fault() {
        let error = wasmtime::Error::msg("mmap failed").context("instantiate");
        assert!(matches!(CallError::from(error), CallError::Fault(_)));
        let error = wasmtime::Error::from(Trap::Interrupt);
        assert!(matches!(CallError::from(error), CallError::Fault(_)));
    }

    #[test]
    fn a_storage_error_stays_a_fault_under_any_context() {
        let halt = ImportError::from(ViewError("disk".into()));
        let error = wasmtime::Error::from(halt).context("while calling").context("apply");
        assert_eq!(
            CallError::from(error),
            CallError::Fault(Fault("cannot read the state: disk".into()))
        );
    }

    #[test]
    fn a_name_is_told_without_its_hashes() {
        assert_eq!(without_hashes("a::b::h0123456789abcdef "), "a::b");
        assert_eq!(
            without_hashes("std[0123456789abcdef]::a::<core[0123456789abcdef]::b>"),
            "std::a::<core::b>"
        );
        assert_eq!(without_hashes("a::hash::<[u8]>"), "a::hash::<[u8]>");
        assert_eq!(without_hashes("<[f64] as core[6a51abefd5362b2]::A>"), "<[f64] as core::A>");
    }

    #[test]
    fn a_panic_is_one_line_and_begins_at_the_function_that_caused_it() {
        let panic = panic_in("panicked at src/lib.rs:3:5:\nunequal\n  left: 1");
        assert_eq!(panic.as_deref(), Some("panicked at src/lib.rs:3:5: unequal left: 1"));
        assert_eq!(panic_in("the row is damaged"), None);
        let names = ["abort", "core::panicking::panic_fmt", "core::option::unwrap_failed", "m::f"];
        assert_eq!(without_panicking(names.map(String::from).into()), ["m::f"]);
        assert_eq!(without_panicking(vec!["m::g".into(), "m::f".into()]), ["m::g", "m::f"]);
    }

    #[test]
    fn traps_and_limits_are_the_modules() {
        let ends = |error: wasmtime::Error| match CallError::from(error) {
            CallError::Rejected(rejection, _) => Some(rejection),
            _ => None,
        };
        assert_eq!(ends(Trap::UnreachableCodeReached.into()), Some(Rejection::Aborted));
        assert_eq!(ends(Trap::OutOfFuel.into()), Some(Rejection::OutOfFuel));
        assert_eq!(ends(ImportError::Limit("a key").into()), Some(Rejection::Limit));
        assert_eq!(ends(ImportError::Breach("a write").into()), Some(Rejection::Aborted));
    }
}
