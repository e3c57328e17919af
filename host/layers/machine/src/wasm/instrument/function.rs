//! The rule by which a function counts its fuel.
//!
//! ```text
//! fuel = counter
//! block EXHAUSTED
//!     block  check; depth += weight;  BODY  end
//!     depth -= weight; counter = fuel; return
//! end
//! counter = Fuel::EXHAUSTED; unreachable
//! ```
//!
//! A function keeps its fuel in a variable, and pays the instructions of a straight run together.
//!
//! | the function | where |
//! |---|---|
//! | pays | one unit at its start, the price of each instruction, and the length of a bulk instruction before that runs |
//! | checks that fuel is left | at its start, in each round of a loop, and before a bulk instruction that is not [cheap](CHEAP_BULK_FUEL_MAX) |
//! | stores the counter | when it calls or returns, at `unreachable`, and before an access whose offset alone lies beyond the largest memory |
//!
//! All of this decides *outcomes* at every level, down to the place of each check and store: a call
//! may end with less than no fuel, and a trap loses what was not stored. It is the rule by which
//! wasmtime 48 has counted for the logs of releases up to 0.6.0.

use wasm_encoder::{BlockType, Function, Instruction, ValType};
use wasmparser::Operator;

use super::{COUNTER_ADDRESS, Counters, FunctionFacts, LOAD, STORE};
use crate::wasm::depth::{Charge, Charges, DepthCounter, is_call};
use crate::wasm::fuel::Fuel;

/// The fuel for the start of a function, so that an empty one is not free.
const FUNCTION_FUEL: i64 = 1;
/// The most fuel of a bulk instruction that needs no check, if its length is a known constant.
const CHEAP_BULK_FUEL_MAX: i64 = 128;

/// Returns the fuel for each byte, element or page of a bulk instruction. Its last operand is their
/// number.
pub(super) fn bulk_fuel(operator: &Operator<'_>) -> Option<i64> {
    match operator {
        Operator::MemoryGrow { .. } => Some(255),
        Operator::MemoryCopy { .. }
        | Operator::MemoryFill { .. }
        | Operator::MemoryInit { .. }
        | Operator::TableCopy { .. }
        | Operator::TableFill { .. }
        | Operator::TableInit { .. }
        | Operator::TableGrow { .. } => Some(1),
        _ => None,
    }
}

/// The facts that all functions of a core module share.
#[derive(Clone, Copy)]
pub(super) struct Surroundings {
    pub counters: Counters,
    pub counter_casts: bool,
    /// The index of the global that counts the depth.
    pub depth_global: u32,
}

/// A function that is being written with its counters.
pub(super) struct CountedFunction<'a> {
    code: Function,
    instruction_fuel: fn(&Operator<'_>) -> u32,
    depth: Option<DepthCounter>,
    charges: Option<Charges>,
    bulk_lengths: std::slice::Iter<'a, Option<u32>>,
    /// The indexes of the added variables.
    fuel_local: u32,
    length_local: u32,
    /// The fuel of the current run of instructions, which the variable has yet to pay.
    unpaid: i64,
    /// The number of open blocks inside of `EXHAUSTED`, and so the label of that block.
    open_blocks: u32,
}

impl<'a> CountedFunction<'a> {
    pub fn begin(
        Surroundings { counters, counter_casts, depth_global }: Surroundings,
        facts: &'a FunctionFacts,
        mut locals: Vec<(u32, ValType)>,
        results: BlockType,
    ) -> Self {
        locals.extend([(1, ValType::I64), (1, ValType::I32)]);
        let depth = counters.depth_limit.zip(facts.depth.weight).map(|(limit, weight)| {
            DepthCounter { global: depth_global, limit, weight, casts: counter_casts }
        });
        let mut function = Self {
            code: Function::new(locals),
            instruction_fuel: counters.instruction_fuel,
            depth,
            charges: counters.is_charged.then_some(facts.depth.charges),
            bulk_lengths: facts.bulk_lengths.iter(),
            fuel_local: facts.locals,
            length_local: facts.locals + 1,
            unpaid: FUNCTION_FUEL,
            open_blocks: 1,
        };

        function.load();
        // A return, or a branch to the function's own label, ends the inner block, and so passes
        // the one way out.
        function.code.instructions().block(BlockType::Empty).block(results);
        function.check();
        if let Some(depth) = depth {
            depth.enter(&mut function.code.instructions());
        }
        function
    }

    /// Adds the next instruction of the file. `instruction` is `operator` with the new indexes.
    pub fn push(
        &mut self,
        operator: &Operator<'_>,
        instruction: &Instruction<'_>,
        leaves_memory: bool,
    ) {
        self.unpaid += i64::from((self.instruction_fuel)(operator));
        match operator {
            Operator::Return => {
                self.pay();
                self.code.instructions().br(self.open_blocks - 1);
            }
            Operator::Unreachable => self.store(),
            _ if is_call(operator) || leaves_memory => self.store(),
            Operator::Loop { .. }
            | Operator::If { .. }
            | Operator::Else
            | Operator::End
            | Operator::Br { .. }
            | Operator::BrIf { .. }
            | Operator::BrTable { .. }
            | Operator::BrOnNull { .. }
            | Operator::BrOnNonNull { .. }
            | Operator::BrOnCast { .. }
            | Operator::BrOnCastFail { .. } => self.pay(),
            _ if let Some(unit_fuel) = bulk_fuel(operator) => self.pay_length(unit_fuel),
            _ => {}
        }

        self.code.instruction(instruction);

        match operator {
            Operator::Block { .. } | Operator::If { .. } => self.open_blocks += 1,
            Operator::Loop { .. } => {
                self.open_blocks += 1;
                self.check();
            }
            Operator::End => self.open_blocks -= 1,
            _ if is_call(operator) => self.load(),
            _ => {}
        }
        match self.charges.as_mut().and_then(|charges| charges.after(operator)) {
            Some(Charge::Payment) => self.unpaid += 1,
            Some(Charge::Check) => self.check(),
            None => {}
        }
    }

    /// Adds both ways out. The last `end` of the file has closed the inner block.
    pub fn finish(mut self) -> Function {
        if let Some(depth) = self.depth {
            depth.leave(&mut self.code.instructions());
        }
        self.store();

        let mut code = self.code.instructions();
        code.return_().end();
        code.call(COUNTER_ADDRESS).i64_const(Fuel::EXHAUSTED).call(STORE).unreachable().end();
        self.code
    }

    fn pay(&mut self) {
        let units = std::mem::take(&mut self.unpaid);
        if units > 0 {
            let mut code = self.code.instructions();
            code.local_get(self.fuel_local).i64_const(units).i64_sub().local_set(self.fuel_local);
        }
    }

    /// Pays the length that the instruction really gets. A known constant only spares the check.
    fn pay_length(&mut self, unit_fuel: i64) {
        let mut code = self.code.instructions();
        code.local_tee(self.length_local).local_get(self.fuel_local);
        code.local_get(self.length_local).i64_extend_i32_u().i64_const(unit_fuel).i64_mul();
        code.i64_sub().local_set(self.fuel_local);

        let known = self.bulk_lengths.next().copied().flatten();
        if known.is_none_or(|length| i64::from(length) * unit_fuel > CHEAP_BULK_FUEL_MAX) {
            self.check();
        }
    }

    fn check(&mut self) {
        self.pay();
        let mut code = self.code.instructions();
        code.local_get(self.fuel_local).i64_const(0).i64_le_s().br_if(self.open_blocks);
    }

    fn load(&mut self) {
        self.code.instructions().call(COUNTER_ADDRESS).call(LOAD).local_set(self.fuel_local);
    }

    fn store(&mut self) {
        self.pay();
        self.code.instructions().call(COUNTER_ADDRESS).local_get(self.fuel_local).call(STORE);
    }
}
