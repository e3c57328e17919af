//! Adds fuel and checks of fuel where the usual ones let time grow without them.
//!
//! Code checks its fuel at the start of each function and loop. That leaves two gaps:
//!
//! - A `loop` costs no fuel, but its check takes time. So one unit can pay for a whole function of
//!   empty loops.
//! - A recursion that unwinds passes no check. So each of its frames can run the rest of a long
//!   function after the fuel is gone.
//!
//! The additions change *outcomes*, and belong to level 9. They depend on the file alone, and most
//! files get none.

use wasmparser::Operator;

/// The number of loops that may begin without a paid instruction between them.
const FREE_LOOPS_MAX: u32 = 16;
/// The length of a function's [`Tail`] for each unit of its weight, up to which it needs no further
/// checks. Times the limit of depth, this bounds what a call can run beyond its fuel.
const UNCHECKED_INSTRUCTIONS_MAX: u64 = 256;

/// An addition after an instruction.
pub(in crate::wasm) enum Charge {
    /// One unit of fuel.
    Payment,
    /// A check of the fuel, which costs nothing.
    Check,
}

/// The longest path to the end of a function that passes no check. A call counts as one, because
/// each function and each import begins with a check.
pub(super) struct Tail {
    /// The longest such path to the current instruction, and at last to the function's end.
    instructions: u64,
    /// The same for the branches to the end of each open block. The first block is the function.
    blocks: Vec<u64>,
}

impl Tail {
    pub fn new() -> Self {
        Self { instructions: 0, blocks: vec![0] }
    }

    /// Follows a valid instruction, after which the validator has `open_blocks`.
    pub fn follow(&mut self, operator: &Operator<'_>, open_blocks: u32) -> wasmparser::Result<()> {
        self.instructions += 1;
        match operator {
            Operator::Loop { .. } => self.instructions = 0,
            Operator::If { .. } => self.blocks.push(self.instructions),
            Operator::Else => {
                let at_condition = self.blocks.last().copied().unwrap_or_default();
                self.branch(0);
                self.instructions = at_condition;
            }
            Operator::End => {
                self.instructions = self.instructions.max(self.blocks.pop().unwrap_or_default());
            }
            Operator::Br { relative_depth }
            | Operator::BrIf { relative_depth }
            | Operator::BrOnNull { relative_depth }
            | Operator::BrOnNonNull { relative_depth }
            | Operator::BrOnCast { relative_depth, .. }
            | Operator::BrOnCastFail { relative_depth, .. } => self.branch(*relative_depth),
            Operator::BrTable { targets } => {
                self.branch(targets.default());
                for target in targets.targets() {
                    self.branch(target?);
                }
            }
            Operator::Return => self.branch(open_blocks - 1),
            _ => {}
        }
        self.blocks.resize(open_blocks as usize, 0);

        let leaves = matches!(
            operator,
            Operator::Br { .. }
                | Operator::BrTable { .. }
                | Operator::Return
                | Operator::Unreachable
        );
        if leaves || super::is_call(operator) {
            self.instructions = 0;
        }
        Ok(())
    }

    fn branch(&mut self, depth: u32) {
        if let Some(longest) = self.blocks.iter_mut().rev().nth(depth as usize) {
            *longest = self.instructions.max(*longest);
        }
    }
}

/// The additions to one function.
#[derive(Clone, Copy)]
pub(in crate::wasm) struct Charges {
    checks_after_calls: bool,
    free_loops: u32,
}

impl Charges {
    pub(super) fn new(tail: &Tail, weight: Option<u32>) -> Self {
        let is_long = |weight| tail.instructions > UNCHECKED_INSTRUCTIONS_MAX * u64::from(weight);
        Self { checks_after_calls: weight.is_some_and(is_long), free_loops: 0 }
    }

    /// Returns the addition that must follow the function's next instruction.
    pub fn after(&mut self, operator: &Operator<'_>) -> Option<Charge> {
        use Operator::{Block, Drop, Else, End, Loop, Nop, Return, Unreachable};
        match operator {
            Loop { .. } => {
                self.free_loops += 1;
                (self.free_loops > FREE_LOOPS_MAX).then_some(Charge::Payment)
            }
            Block { .. } | Drop | Else | End | Nop | Return | Unreachable => None,
            _ => {
                self.free_loops = 0;
                (self.checks_after_calls && super::is_call(operator)).then_some(Charge::Check)
            }
        }
    }
}
