//! The cause of each trap that the engine knows.
//!
//! A trap that the code alone causes is the same on every frontend, and so an outcome. If it were
//! a fault, one instruction would stop all frontends for good. That includes the traps of features
//! that are off: the judgement must not depend on what the list of features lets through.

use wasmtime::Trap;

/// The cause of a trap.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// The code of the module and its input.
    Code,
    /// This frontend: its clock, its memory, or a mistake of its engine.
    Frontend,
}

/// Returns the cause of a trap, or `None` if nobody has judged it. A test fails for such a trap.
pub(super) fn cause(trap: Trap) -> Option<Cause> {
    match trap {
        // Instructions.
        Trap::MemoryOutOfBounds
        | Trap::HeapMisaligned
        | Trap::TableOutOfBounds
        | Trap::IndirectCallToNull
        | Trap::BadSignature
        | Trap::IntegerOverflow
        | Trap::IntegerDivisionByZero
        | Trap::BadConversionToInteger
        | Trap::UnreachableCodeReached
        | Trap::AtomicWaitNonSharedMemory
        | Trap::NullReference
        | Trap::ArrayOutOfBounds
        | Trap::CastFailure
        | Trap::UnhandledTag
        | Trap::ContinuationAlreadyConsumed
        | Trap::UncaughtException
        // Limits. From level 9 on, `Stack::explain` makes a fault of the end of the native stack.
        | Trap::OutOfFuel
        | Trap::StackOverflow
        // The canonical ABI. The host never enters an instance that has trapped.
        | Trap::CannotEnterComponent
        | Trap::CannotLeaveComponent
        | Trap::InvalidChar
        | Trap::StringOutOfBounds
        | Trap::ListOutOfBounds
        | Trap::InvalidDiscriminant
        | Trap::UnalignedPointer
        | Trap::HostcallFuelExhausted
        // Wrong uses of asynchronous built-ins.
        | Trap::NoAsyncResult
        | Trap::AsyncDeadlock
        | Trap::CannotBlockSyncTask
        | Trap::TaskCancelNotCancelled
        | Trap::TaskCancelOrReturnTwice
        | Trap::SubtaskCancelAfterTerminal
        | Trap::TaskReturnInvalid
        | Trap::WaitableSetDropHasWaiters
        | Trap::SubtaskDropNotResolved
        | Trap::ThreadNewIndirectInvalidType
        | Trap::ThreadNewIndirectUninitialized
        | Trap::BackpressureOverflow
        | Trap::UnsupportedCallbackCode
        | Trap::CannotResumeThread
        | Trap::ConcurrentFutureStreamOp
        | Trap::ReferenceCountOverflow
        | Trap::StreamOpTooBig
        | Trap::ReadFromDroppedStream
        | Trap::WriteToDroppedStream
        | Trap::WriteToDroppedFuture
        | Trap::LiftDroppedStream
        | Trap::TaskReturnOrCancelSyncLifted
        | Trap::WaitableSyncAndAsync => Some(Cause::Code),

        // A deadline, the size of a heap, the interpreter's build, and the engine's own checks.
        Trap::Interrupt
        | Trap::AllocationTooLarge
        | Trap::DisabledOpcode
        | Trap::DebugAssertStringEncodingFinished
        | Trap::DebugAssertEqualCodeUnits
        | Trap::DebugAssertPointerAligned
        | Trap::DebugAssertUpperBitsUnset => Some(Cause::Frontend),

        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_trap_of_the_engine_is_judged() {
        let all: Vec<_> = (0..=u8::MAX).filter_map(Trap::from_u8).collect();
        assert!(all.contains(&Trap::CastFailure));
        let unjudged: Vec<_> = all.into_iter().filter(|trap| cause(*trap).is_none()).collect();
        assert_eq!(unjudged, [], "add these to `cause`");
    }
}
