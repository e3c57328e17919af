//! Finds long computations that the optimiser would move into a loop.
//!
//! The optimiser computes a value where it is first needed. In counted code, it moves nothing out
//! of a loop again. So a value that the code computes once before a loop, and pays once, is
//! computed in each round. Code with such a long computation is compiled without optimisation,
//! which changes no outcome. So this search may err towards finding too much.

use std::collections::BTreeMap;

use wasmparser::{FuncValidator, Operator, ValidatorResources};

/// The number of instructions that may move into a loop for one use of a value. A hash of a short
/// key has fewer.
const MOVED_MAX: u32 = 256;

/// The index of a [`Node`].
type Value = usize;
/// A value that the optimiser cannot move: a parameter, or the result of a load or a call.
const FIXED: Value = 0;

/// An instruction without effects.
#[derive(Default)]
struct Node {
    operands: [Value; 3],
    /// The number of the last count that has reached it.
    counted_in: u32,
}

/// A value in a variable or on its way to a label.
#[derive(Clone, Copy, Default)]
struct Definition {
    value: Value,
    /// The number of instructions that compute it, up to one more than [`MOVED_MAX`].
    instructions: u32,
    offset: usize,
    /// The start of the block in which it was stored.
    block: usize,
}

/// A variable, by its index. The optimiser also follows a value through a global.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Local(u32),
    Global(u32),
}

#[derive(Default)]
struct Variable {
    latest: Definition,
    longest: Definition,
}

/// The offsets at which an open block, and the innermost loop around its code, begin.
#[derive(Clone, Copy, Default)]
struct Block {
    start: usize,
    loop_start: usize,
}

/// The flow of values through one function.
pub(super) struct Sinking {
    nodes: Vec<Node>,
    counts: u32,
    operands: Vec<Value>,
    variables: BTreeMap<Place, Variable>,
    blocks: Vec<Block>,
    /// The longest value that any block has taken or given. It stands for all of them.
    passed: Definition,
    pub is_found: bool,
}

impl Sinking {
    pub fn new() -> Self {
        Self {
            nodes: vec![Node::default()],
            counts: 0,
            operands: Vec::new(),
            variables: BTreeMap::new(),
            blocks: vec![Block::default()],
            passed: Definition::default(),
            is_found: false,
        }
    }

    /// Follows an instruction that `validator` has not seen yet. `opcode` is its first byte.
    pub fn follow(
        &mut self,
        validator: &FuncValidator<ValidatorResources>,
        operator: &Operator<'_>,
        opcode: u8,
        offset: usize,
    ) {
        // Code that cannot be reached may take more operands than its block has.
        self.operands.resize(validator.operand_stack_height() as usize, FIXED);
        let floor = validator.get_control_frame(0).map_or(0, |frame| frame.height);
        let (taken, given) = operator.operator_arity(validator).unwrap_or_default();
        let first = self.operands.len().saturating_sub(taken as usize).max(floor);
        let mut taken = self.operands.split_off(first.min(self.operands.len()));

        let result = match *operator {
            Operator::LocalGet { local_index } => self.read(Place::Local(local_index)),
            Operator::GlobalGet { global_index } => self.read(Place::Global(global_index)),
            Operator::LocalSet { local_index } | Operator::LocalTee { local_index } => {
                self.write(Place::Local(local_index), taken.pop().unwrap_or(FIXED), offset)
            }
            Operator::GlobalSet { global_index } => {
                self.write(Place::Global(global_index), taken.pop().unwrap_or(FIXED), offset)
            }
            Operator::If { .. } | Operator::BrIf { .. } | Operator::BrTable { .. } => {
                // A condition is computed in its place.
                taken.pop();
                self.pass(&taken, offset)
            }
            Operator::Block { .. }
            | Operator::Loop { .. }
            | Operator::Else
            | Operator::End
            | Operator::Br { .. }
            | Operator::BrOnNull { .. }
            | Operator::BrOnNonNull { .. }
            | Operator::BrOnCast { .. }
            | Operator::BrOnCastFail { .. } => self.pass(&taken, offset),
            // The opcodes are those of the loads.
            _ if super::is_call(operator) || matches!(opcode, 0x28..=0x35) => FIXED,
            _ if taken.is_empty() || given == 0 => FIXED,
            _ => {
                let operands = std::array::from_fn(|at| taken.get(at).copied().unwrap_or(FIXED));
                self.nodes.push(Node { operands, counted_in: 0 });
                self.nodes.len() - 1
            }
        };
        self.operands.extend(std::iter::repeat_n(result, given as usize));

        let loop_start = self.innermost().loop_start;
        match operator {
            Operator::Loop { .. } => {
                self.is_found |= given > 0 && self.passed.instructions > MOVED_MAX;
                self.blocks.push(Block { start: offset, loop_start: offset });
            }
            Operator::Block { .. } | Operator::If { .. } => {
                self.blocks.push(Block { start: offset, loop_start });
            }
            Operator::Else => {
                self.blocks.pop();
                self.blocks.push(Block { start: offset, loop_start });
            }
            Operator::End => _ = self.blocks.pop(),
            _ => {}
        }
    }

    fn innermost(&self) -> Block {
        self.blocks.last().copied().unwrap_or_default()
    }

    fn read(&mut self, place: Place) -> Value {
        let Some(Variable { latest, longest }) = self.variables.get(&place) else { return FIXED };
        // After the end of its block, the latest value may have been skipped.
        let is_open = self.blocks.binary_search_by_key(&latest.block, |block| block.start).is_ok();
        let definition = if is_open { *latest } else { *longest };
        let enters_loop = definition.offset < self.innermost().loop_start;
        self.is_found |= enters_loop && definition.instructions > MOVED_MAX;
        definition.value
    }

    fn write(&mut self, place: Place, value: Value, offset: usize) -> Value {
        let definition = self.define(value, offset);
        let variable = self.variables.entry(place).or_default();
        variable.latest = definition;
        if definition.instructions > variable.longest.instructions {
            variable.longest = definition;
        }
        value
    }

    fn pass(&mut self, values: &[Value], offset: usize) -> Value {
        for value in values {
            if *value != self.passed.value {
                let definition = self.define(*value, offset);
                if definition.instructions > self.passed.instructions {
                    self.passed = definition;
                }
            }
        }
        self.passed.value
    }

    /// Counts the instructions of a value, each once.
    fn define(&mut self, value: Value, offset: usize) -> Definition {
        self.counts += 1;
        let mut instructions = 0;
        let mut waiting = vec![value];
        while instructions <= MOVED_MAX
            && let Some(next) = waiting.pop()
        {
            let node = &mut self.nodes[next];
            if next != FIXED && node.counted_in != self.counts {
                node.counted_in = self.counts;
                instructions += 1;
                waiting.extend(node.operands);
            }
        }
        Definition { value, instructions, offset, block: self.innermost().start }
    }
}
