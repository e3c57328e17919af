//! The counter of the stack's depth, by which no native stack decides an outcome.
//!
//! ```text
//! depth += weight; if depth > limit { trap };  BODY;  depth -= weight
//! ```
//!
//! [`instrument`](super::instrument) gives this frame to each function that calls another. Its
//! weight is the number of values that the function can hold, which the file alone determines. So
//! each engine on each architecture ends a recursion at the same call, if the native stack does not
//! end first: `frames` checks that. The counter costs no fuel.
//!
//! The limits and weights change *outcomes*, and belong to level 8.

mod charges;
mod sinking;

use std::collections::BTreeSet;

use wasm_encoder::{BlockType, HeapType, InstructionSink};
use wasmparser::{FuncValidator, FunctionBody, Operator, ValidatorResources};

use self::charges::Tail;
pub(super) use self::charges::{Charge, Charges};
use self::sinking::Sinking;

/// The weight of a frame without any value: its return address and saved registers.
const FRAME_WEIGHT: u32 = 8;
/// The native bytes for each unit of weight. The interpreter has the largest frames.
const WEIGHT_BYTES: usize = 32;

/// The greatest weight of all frames together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct DepthLimit(u32);

impl DepthLimit {
    /// One unit for each byte of native stack that earlier levels have. Frames of optimised code
    /// have more bytes than weight, so what fitted there still fits.
    pub const fn of_earlier_stack(bytes: usize) -> Self {
        Self(bytes as u32)
    }

    /// Returns the native stack that reaches this limit on each engine.
    pub const fn stack_bytes(self) -> usize {
        self.0 as usize * WEIGHT_BYTES
    }

    /// Returns how many frames of a weight fit below this limit.
    pub const fn calls_of(self, weight: u32) -> u32 {
        self.0 / weight
    }
}

/// The weight of each function of a core module. A function that calls no other has none.
pub(super) type Weights = Vec<Option<u32>>;

pub(super) fn is_call(operator: &Operator<'_>) -> bool {
    matches!(
        operator,
        Operator::Call { .. } | Operator::CallIndirect { .. } | Operator::CallRef { .. }
    )
}

/// The counter as one function uses it.
#[derive(Clone, Copy)]
pub(super) struct DepthCounter {
    pub global: u32,
    pub limit: DepthLimit,
    pub weight: u32,
    /// True if the counter traps by a failed cast, and not by a null reference.
    pub casts: bool,
}

impl DepthCounter {
    pub fn enter(self, code: &mut InstructionSink<'_>) {
        self.add(self.weight.into(), code);
        code.global_get(self.global).i64_const(self.limit.0.into()).i64_gt_u();
        code.if_(BlockType::Empty).ref_null(HeapType::FUNC);
        if self.casts {
            code.ref_cast_non_null(HeapType::FUNC);
        } else {
            code.ref_as_non_null();
        }
        code.drop().end();
    }

    pub fn leave(self, code: &mut InstructionSink<'_>) {
        self.add(-i64::from(self.weight), code);
    }

    fn add(self, weight: i64, code: &mut InstructionSink<'_>) {
        code.global_get(self.global).i64_const(weight).i64_add().global_set(self.global);
    }
}

/// The facts about one function.
pub(super) struct Measures {
    /// Its parameters, the variables that it reads, and its most operands at a time. A function
    /// that calls no other has no weight, because it ends a chain.
    pub weight: Option<u32>,
    /// True if it has an instruction that traps at a null reference.
    pub can_meet_null: bool,
    pub charges: Charges,
    /// True if these add anything.
    pub needs_charges: bool,
    /// True if the optimiser must not get it at level 9: see [`sinking`].
    pub sinks_work: bool,
}

/// Takes the [`Measures`] of a function while it is validated.
pub(super) struct Measuring {
    variables: BTreeSet<u32>,
    operands_max: u32,
    has_call: bool,
    can_meet_null: bool,
    tail: Tail,
    sinking: Sinking,
}

impl Measuring {
    pub fn new(parameters: u32) -> Self {
        Self {
            variables: (0..parameters).collect(),
            operands_max: 0,
            has_call: false,
            can_meet_null: false,
            tail: Tail::new(),
            sinking: Sinking::new(),
        }
    }

    /// Follows an instruction that `validator` has not seen yet. `opcode` is its first byte.
    pub fn before(
        &mut self,
        validator: &FuncValidator<ValidatorResources>,
        operator: &Operator<'_>,
        opcode: u8,
        offset: usize,
    ) {
        self.sinking.follow(validator, operator, opcode, offset);
    }

    /// Follows an instruction that `validator` has accepted.
    pub fn after(
        &mut self,
        validator: &FuncValidator<ValidatorResources>,
        operator: &Operator<'_>,
    ) -> wasmparser::Result<()> {
        self.operands_max = self.operands_max.max(validator.operand_stack_height());
        self.has_call |= is_call(operator);
        self.can_meet_null |= matches!(operator, Operator::RefAsNonNull | Operator::CallRef { .. });
        if let Operator::LocalGet { local_index } = operator {
            self.variables.insert(*local_index);
        }
        self.tail.follow(operator, validator.control_stack_height())
    }

    pub fn finish(self, body: &FunctionBody<'_>) -> wasmparser::Result<Measures> {
        let values = self.operands_max + self.variables.len() as u32;
        let weight = self.has_call.then_some(FRAME_WEIGHT + values);
        let charges = Charges::new(&self.tail, weight);

        let mut trial = charges;
        let mut needs_charges = false;
        for operator in body.get_operators_reader()? {
            needs_charges |= trial.after(&operator?).is_some();
        }
        Ok(Measures {
            weight,
            can_meet_null: self.can_meet_null,
            charges,
            needs_charges,
            sinks_work: self.sinking.is_found,
        })
    }
}

#[cfg(test)]
mod tests;
