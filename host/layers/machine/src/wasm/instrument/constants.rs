//! Finds the bulk instructions whose length is a constant, because a cheap one checks no fuel.
//!
//! Optimised code writes such a length directly before the instruction. Code without optimisation
//! passes it through variables. A variable keeps its constant until a loop begins, or until a block
//! ends in which a branch could skip the assignment.

use std::collections::BTreeMap;

use wasmparser::{
    FuncValidator, Global, Operator, ValType, ValidatorResources, WasmModuleResources,
};

use super::function::bulk_fuel;

/// Returns the value of a global that can never have another.
pub(super) fn of_global(global: &Global<'_>) -> Option<u32> {
    let mut initialiser = global.init_expr.get_operators_reader();
    match (initialiser.read(), initialiser.read()) {
        (Ok(Operator::I32Const { value }), Ok(Operator::End)) if !global.ty.mutable => {
            Some(value.cast_unsigned())
        }
        _ => None,
    }
}

/// The flow of constants through one function.
pub(super) struct Constants<'a> {
    /// The globals that are constants, by their index.
    globals: &'a BTreeMap<u32, u32>,
    operands: Vec<Option<u32>>,
    /// The variables that were assigned since the last loop began.
    variables: BTreeMap<u32, Option<u32>>,
    /// The index from which on all other variables are still zero. `None` after a loop has begun.
    zeros_from: Option<u32>,
    /// The number of instructions so far.
    position: usize,
    /// The position and the variable of each assignment of a constant, in this order.
    assignments: Vec<(usize, u32)>,
    /// For each open block, the position of the first branch to its end.
    first_branches: Vec<Option<usize>>,
    /// The length of each bulk instruction so far, if it is known.
    pub bulk_lengths: Vec<Option<u32>>,
}

impl<'a> Constants<'a> {
    pub fn new(parameters: u32, globals: &'a BTreeMap<u32, u32>) -> Self {
        Self {
            globals,
            operands: Vec::new(),
            variables: BTreeMap::new(),
            zeros_from: Some(parameters),
            position: 0,
            assignments: Vec::new(),
            first_branches: vec![None],
            bulk_lengths: Vec::new(),
        }
    }

    /// Follows an instruction that `validator` has not seen yet.
    pub fn follow(
        &mut self,
        validator: &FuncValidator<ValidatorResources>,
        operator: &Operator<'_>,
    ) -> wasmparser::Result<()> {
        self.position += 1;
        // The results of the previous instruction are unknown, unless it has pushed them.
        self.operands.resize(validator.operand_stack_height() as usize, None);
        let last_operand = self.operands.last().copied().flatten();
        if bulk_fuel(operator).is_some() {
            self.bulk_lengths.push(last_operand);
        }

        match *operator {
            Operator::I32Const { value } => self.operands.push(Some(value.cast_unsigned())),
            Operator::LocalGet { local_index } => self.operands.push(self.read(local_index)),
            Operator::LocalSet { local_index } | Operator::LocalTee { local_index } => {
                self.variables.insert(local_index, last_operand);
                if last_operand.is_some() {
                    self.assignments.push((self.position, local_index));
                }
            }
            Operator::GlobalGet { global_index } => {
                self.operands.push(self.globals.get(&global_index).copied());
            }
            Operator::TableSize { table } => {
                let table = validator.resources().table_at(table);
                let fixed = table.filter(|table| table.maximum == Some(table.initial));
                self.operands.push(fixed.and_then(|table| table.initial.try_into().ok()));
            }
            Operator::RefIsNull => {
                let tested = validator.get_operand_type(0).flatten();
                let is_never_null = matches!(tested, Some(ValType::Ref(it)) if !it.is_nullable());
                self.operands.pop();
                self.operands.push(is_never_null.then_some(0));
            }
            // These pass their operands on.
            Operator::Block { .. } | Operator::If { .. } | Operator::BrIf { .. } => {}
            _ => {
                let (taken, _) = operator.operator_arity(validator).unwrap_or_default();
                self.operands.truncate(self.operands.len().saturating_sub(taken as usize));
            }
        }
        self.follow_blocks(operator)
    }

    fn follow_blocks(&mut self, operator: &Operator<'_>) -> wasmparser::Result<()> {
        match operator {
            Operator::Block { .. } => self.first_branches.push(None),
            Operator::If { .. } => self.first_branches.push(Some(self.position)),
            Operator::Loop { .. } => {
                self.variables.clear();
                self.zeros_from = None;
                // A branch to a loop goes to its start, and so skips nothing.
                self.first_branches.push(Some(usize::MAX));
            }
            Operator::Else => self.forget_skipped(),
            Operator::End => {
                self.forget_skipped();
                self.first_branches.pop();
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
            _ => {}
        }
        Ok(())
    }

    fn read(&self, variable: u32) -> Option<u32> {
        let is_zero = self.zeros_from.is_some_and(|first| variable >= first);
        self.variables.get(&variable).copied().unwrap_or(is_zero.then_some(0))
    }

    fn branch(&mut self, depth: u32) {
        if let Some(first) = self.first_branches.iter_mut().rev().nth(depth as usize) {
            first.get_or_insert(self.position);
        }
    }

    /// Forgets the assignments that a branch to the end of the innermost block skips.
    fn forget_skipped(&mut self) {
        let Some(&Some(first_branch)) = self.first_branches.last() else { return };
        while let Some((_, variable)) = self.assignments.pop_if(|(at, _)| *at > first_branch) {
            self.variables.insert(variable, None);
        }
    }
}
