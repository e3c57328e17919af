//! Puts a counter of the stack's depth into a component, so no native stack decides an outcome.
//!
//! ```text
//! depth += weight; if depth > limit { trap }; block  BODY  end; depth -= weight
//! ```
//!
//! Each function that calls another gets this frame. Its weight is the number of values that the
//! function can hold, which the file alone determines. So each engine on each architecture ends a
//! recursion at the same call, if the native stack does not end first: `frames` checks that.
//!
//! The counter costs no fuel. Its instructions are free, and a `nop` pays for each use of them in
//! the module's own code. So a command needs the same fuel to the unit as without the counter.
//!
//! The limits and weights change *outcomes*, and belong to level 8.

mod charges;
mod sinking;

use std::collections::BTreeSet;

use wasm_encoder::{
    BlockType, ConstExpr, Encode, GlobalType, HeapType, InstructionSink, SectionId,
};
use wasmparser::{
    AbstractHeapType, BinaryReader, CompositeInnerType, FuncToValidate, FuncType, FuncValidator,
    FunctionBody, Operator, Parser, Payload, ValType, ValidPayload, Validator, ValidatorResources,
};
use wasmtime::OperatorCost;

use self::charges::{Charges, Tail};
use self::sinking::Sinking;

/// The weight of a frame without any value: its return address and saved registers.
const FRAME_WEIGHT: u32 = 8;
/// The native bytes for each unit of weight. The interpreter has the largest frames.
const WEIGHT_BYTES: usize = 32;
/// The bytes of a file before its first section.
const PREAMBLE_BYTES: usize = 8;
/// The id of a component's section that holds a core module.
const CORE_MODULE: u8 = 1;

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

/// A file with counters, and the facts that were found on the way.
#[derive(Debug, Default)]
pub(super) struct Counted {
    pub file: Vec<u8>,
    pub weights: Vec<Weights>,
    /// The counters trap by a failed cast. Otherwise they trap by a null reference, which the
    /// file's own code cannot meet.
    pub counter_casts: bool,
    /// Level 9 adds [`charges`] to the file.
    pub needs_charges: bool,
    /// The optimiser must not get the file at level 9: see [`sinking`].
    pub sinks_work: bool,
}

/// Makes the instructions of the counter free, and lets `nop` pay for them.
pub(super) fn with_free_counter(cost: OperatorCost) -> OperatorCost {
    let OperatorCost { GlobalGet, GlobalSet, I64Const, I64Add, I64GtU, If, Nop, .. } = cost;
    assert_eq!([GlobalGet, GlobalSet, I64Const, I64Add, I64GtU, If, Nop], [1, 1, 1, 1, 1, 1, 0]);
    OperatorCost {
        GlobalGet: 0,
        GlobalSet: 0,
        I64Const: 0,
        I64Add: 0,
        I64GtU: 0,
        If: 0,
        Nop: 1,
        ..cost
    }
}

fn is_free(operator: &Operator<'_>) -> bool {
    use Operator::{GlobalGet, GlobalSet, I64Add, I64Const, I64GtU, If};
    matches!(
        operator,
        GlobalGet { .. } | GlobalSet { .. } | I64Const { .. } | I64Add | I64GtU | If { .. }
    )
}

fn is_call(operator: &Operator<'_>) -> bool {
    matches!(
        operator,
        Operator::Call { .. } | Operator::CallIndirect { .. } | Operator::CallRef { .. }
    )
}

/// Returns a component with a counter in each of its core modules, and with the [`charges`] of
/// level 9 if it `is_charged`.
pub(super) fn count_in_component(
    component: &[u8],
    limit: DepthLimit,
    is_charged: bool,
) -> wasmtime::Result<Counted> {
    let mut file = component.get(..PREAMBLE_BYTES).unwrap_or_default().to_vec();
    let mut counted = Counted { counter_casts: can_meet_null(component)?, ..Counted::default() };
    for Section { id, content } in sections(component)? {
        file.push(id);
        match id {
            CORE_MODULE => {
                count_in_module(content, limit, is_charged, &mut counted)?
                    .as_slice()
                    .encode(&mut file);
            }
            _ => content.encode(&mut file),
        }
    }
    Ok(Counted { file, ..counted })
}

/// Returns whether a file has an instruction that traps at a null reference.
fn can_meet_null(file: &[u8]) -> wasmtime::Result<bool> {
    for payload in Parser::new(0).parse_all(file) {
        let Payload::CodeSectionEntry(body) = payload? else { continue };
        for operator in body.get_operators_reader()? {
            if matches!(operator?, Operator::RefAsNonNull | Operator::CallRef { .. }) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

struct Section<'a> {
    id: u8,
    content: &'a [u8],
}

fn sections(file: &[u8]) -> wasmtime::Result<Vec<Section<'_>>> {
    let mut input = BinaryReader::new(file, 0);
    input.read_bytes(PREAMBLE_BYTES)?;
    let mut found = Vec::new();
    while !input.eof() {
        let id = input.read_u8()?;
        let bytes = input.read_var_u32()?;
        found.push(Section { id, content: input.read_bytes(bytes as usize)? });
    }
    Ok(found)
}

/// Returns a core module with a counter. The counter is a further global, and types are only added,
/// so no index changes. The module is validated first: its own code cannot name the counter.
fn count_in_module(
    module: &[u8],
    limit: DepthLimit,
    is_charged: bool,
    found: &mut Counted,
) -> wasmtime::Result<Vec<u8>> {
    let mut validator = Validator::new();
    let mut functions = Vec::new();
    // The types as the file has them. Those of the validator have lost their indexes.
    let mut own_types = Vec::new();
    let mut counter =
        Counter { limit, is_charged, global: 0, types: 0, added_types: Vec::new(), found };
    for payload in Parser::new(0).parse_all(module) {
        let payload = payload?;
        let valid = validator.payload(&payload)?;
        if let Payload::TypeSection(groups) = payload {
            for group in groups {
                own_types.extend(group?.into_types().map(|own| own.composite_type.inner));
            }
        }
        match valid {
            ValidPayload::Func(function, body) => functions.push((function, body)),
            ValidPayload::End(types) => {
                counter.global = types.as_ref().global_count();
                counter.types = types.as_ref().core_type_count_in_module();
            }
            _ => {}
        }
    }
    let mut code = Vec::new();
    functions.len().encode(&mut code);
    let mut weights = Weights::new();
    for (function, body) in functions {
        let Some(CompositeInnerType::Func(own_type)) = own_types.get(function.ty as usize) else {
            wasmtime::bail!("a function has no type");
        };
        let (rewritten, weight) = counter.rewrite(function, &body, own_type)?;
        rewritten.as_slice().encode(&mut code);
        weights.push(weight);
    }
    counter.found.weights.push(weights);

    let mut global = Vec::new();
    let val_type = wasm_encoder::ValType::I64;
    GlobalType { val_type, mutable: true, shared: false }.encode(&mut global);
    ConstExpr::i64_const(0).encode(&mut global);
    let mut sections = sections(module)?;
    let id = u8::from(SectionId::Global);
    if sections.iter().all(|section| section.id != id) {
        let is_earlier =
            |it: &Section<'_>| (1..id).contains(&it.id) || it.id == u8::from(SectionId::Tag);
        let at = sections.iter().rposition(is_earlier).map_or(0, |last| last + 1);
        sections.insert(at, Section { id, content: &[0] });
    }
    let mut counted = module[..PREAMBLE_BYTES].to_vec();
    for Section { id, content } in sections {
        counted.push(id);
        let is = |kind: SectionId| id == u8::from(kind);
        if is(SectionId::Type) {
            extended(content, &counter.added_types)?.as_slice().encode(&mut counted);
        } else if is(SectionId::Global) {
            extended(content, std::slice::from_ref(&global))?.as_slice().encode(&mut counted);
        } else {
            if is(SectionId::Code) { code.as_slice() } else { content }.encode(&mut counted);
        }
    }
    Ok(counted)
}

/// Returns the content of a section with further items at its end.
fn extended(content: &[u8], items: &[Vec<u8>]) -> wasmtime::Result<Vec<u8>> {
    let mut input = BinaryReader::new(content, 0);
    let mut all = Vec::new();
    (input.read_var_u32()? as usize + items.len()).encode(&mut all);
    all.extend(&content[input.current_position()..]);
    all.extend(items.concat());
    Ok(all)
}

struct Counter<'a> {
    limit: DepthLimit,
    is_charged: bool,
    /// The index of the counter's global.
    global: u32,
    /// The number of the module's own types.
    types: u32,
    /// The types of the blocks that have several results.
    added_types: Vec<Vec<u8>>,
    found: &'a mut Counted,
}

impl Counter<'_> {
    /// Returns the new body of a function, and its weight.
    fn rewrite(
        &mut self,
        function: FuncToValidate<ValidatorResources>,
        body: &FunctionBody<'_>,
        own_type: &FuncType,
    ) -> wasmtime::Result<(Vec<u8>, Option<u32>)> {
        let measures = measure(function.into_validator(Default::default()), body, own_type)?;
        self.found.sinks_work |= measures.sinks_work;
        let mut charges = Charges::new(&measures.tail, measures.weight);
        let weight = measures.weight.map(i64::from);
        let bytes = |from: usize, to: usize| {
            &body.as_bytes()[from - body.range().start..to - body.range().start]
        };
        let mut operators = body.get_operators_reader()?;
        let mut out = bytes(body.range().start, operators.original_position()).to_vec();
        if let Some(weight) = weight {
            self.add(weight, &mut out);
            let block = self.block_type(own_type)?;
            let mut check = InstructionSink::new(&mut out);
            check.global_get(self.global).i64_const(self.limit.0.into()).i64_gt_u();
            check.if_(BlockType::Empty).ref_null(HeapType::FUNC);
            if self.found.counter_casts {
                check.ref_cast_non_null(HeapType::FUNC);
            } else {
                check.ref_as_non_null();
            }
            check.drop().end();
            // A branch to the function's own label ends this block, and so passes the subtraction.
            check.block(block);
        }
        while !operators.eof() {
            let (operator, start) = operators.read_with_offset()?;
            match (&operator, weight) {
                (Operator::Nop, _) => continue,
                (Operator::Return, Some(weight)) => self.add(-weight, &mut out),
                _ if is_free(&operator) => _ = InstructionSink::new(&mut out).nop(),
                _ => {}
            }
            out.extend(bytes(start, operators.original_position()));
            if let Some(charge) = charges.after(&operator) {
                self.found.needs_charges = true;
                if self.is_charged {
                    out.extend(charge);
                }
            }
        }
        if let Some(weight) = weight {
            self.add(-weight, &mut out);
            InstructionSink::new(&mut out).end();
        }
        Ok((out, measures.weight))
    }

    fn add(&self, weight: i64, out: &mut Vec<u8>) {
        let mut sink = InstructionSink::new(out);
        sink.global_get(self.global).i64_const(weight).i64_add().global_set(self.global);
    }

    /// Returns the type of a block with the results of a function.
    fn block_type(&mut self, function: &FuncType) -> wasmtime::Result<BlockType> {
        let results = function.results().iter().map(|result| encoded(*result));
        let results = results.collect::<wasmtime::Result<Vec<_>>>()?;
        if results.len() <= 1 {
            return Ok(results.first().map_or(BlockType::Empty, |one| BlockType::Result(*one)));
        }
        // A function type without parameters.
        let mut added = vec![0x60, 0];
        results.as_slice().encode(&mut added);
        let known = self.added_types.iter().position(|known| *known == added);
        let position = known.unwrap_or_else(|| {
            self.added_types.push(added);
            self.added_types.len() - 1
        });
        Ok(BlockType::FunctionType(self.types + position as u32))
    }
}

fn encoded(value: ValType) -> wasmtime::Result<wasm_encoder::ValType> {
    Ok(match value {
        ValType::I32 => wasm_encoder::ValType::I32,
        ValType::I64 => wasm_encoder::ValType::I64,
        ValType::F32 => wasm_encoder::ValType::F32,
        ValType::F64 => wasm_encoder::ValType::F64,
        ValType::V128 => wasm_encoder::ValType::V128,
        ValType::Ref(reference) => {
            let heap_type = match reference.heap_type() {
                wasmparser::HeapType::Abstract { shared: false, ty: AbstractHeapType::Func } => {
                    HeapType::FUNC
                }
                wasmparser::HeapType::Concrete(index)
                    if let Some(index) = index.as_module_index() =>
                {
                    HeapType::Concrete(index)
                }
                _ => wasmtime::bail!("a function returns a reference that is not to a function"),
            };
            let nullable = reference.is_nullable();
            wasm_encoder::ValType::Ref(wasm_encoder::RefType { nullable, heap_type })
        }
    })
}

/// The facts about one function.
struct Measures {
    /// Its parameters, the variables that it reads, and its most operands at a time. A function
    /// that calls no other has no weight, because it ends a chain.
    weight: Option<u32>,
    tail: Tail,
    sinks_work: bool,
}

fn measure(
    mut validator: FuncValidator<ValidatorResources>,
    body: &FunctionBody<'_>,
    own_type: &FuncType,
) -> wasmtime::Result<Measures> {
    validator.read_locals(&mut body.get_binary_reader())?;
    let mut operators = body.get_operators_reader()?;
    let mut variables: BTreeSet<u32> = (0..own_type.params().len() as u32).collect();
    let mut operands_max = 0;
    let mut has_call = false;
    let mut tail = Tail::new();
    let mut sinking = Sinking::new();
    while !operators.eof() {
        let (operator, offset) = operators.read_with_offset()?;
        let opcode = body.as_bytes()[offset - body.range().start];
        sinking.follow(&validator, &operator, opcode, offset);
        validator.op(offset, &operator)?;

        tail.follow(&operator, validator.control_stack_height())?;
        operands_max = operands_max.max(validator.operand_stack_height());
        has_call |= is_call(&operator);
        if let Operator::LocalGet { local_index } = operator {
            variables.insert(local_index);
        }
    }
    operators.finish()?;
    let weight = has_call.then(|| FRAME_WEIGHT + operands_max + variables.len() as u32);
    Ok(Measures { weight, tail, sinks_work: sinking.is_found })
}

#[cfg(test)]
mod tests;
