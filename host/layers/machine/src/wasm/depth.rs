//! Puts a counter of the stack's depth into a component, so no native stack decides an outcome.
//!
//! ```text
//! depth += weight; if depth > limit { trap }; block  BODY  end; depth -= weight
//! ```
//!
//! Each function that calls another gets this frame. Its weight is the number of values that its
//! frame can hold, which the file alone determines. So each engine on each architecture ends a
//! recursion at the same call. The native stack is large enough never to end first.
//!
//! The counter costs no fuel. Its instructions are free, and a `nop` pays for each use of them in
//! the module's own code. So a command needs the same fuel to the unit as without the counter.
//!
//! The limits and weights change *outcomes*, and belong to level 8.

use std::collections::BTreeSet;

use wasm_encoder::{
    BlockType, ConstExpr, Encode, GlobalType, HeapType, InstructionSink, SectionId,
};
use wasmparser::{
    BinaryReader, FuncToValidate, FuncType, FuncValidator, FunctionBody, Operator, Parser, ValType,
    ValidPayload, Validator, ValidatorResources, WasmModuleResources,
};
use wasmtime::{OperatorCost, Trap};

/// The trap at the limit. No toolchain for modules writes code that causes it otherwise.
pub(super) const EXHAUSTED: Trap = Trap::NullReference;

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

/// Returns a component with a counter in each of its core modules.
pub(super) fn count_in_component(component: &[u8], limit: DepthLimit) -> wasmtime::Result<Vec<u8>> {
    let mut counted = component.get(..PREAMBLE_BYTES).unwrap_or_default().to_vec();
    for Section { id, content } in sections(component)? {
        counted.push(id);
        match id {
            CORE_MODULE => count_in_module(content, limit)?.as_slice().encode(&mut counted),
            _ => content.encode(&mut counted),
        }
    }
    Ok(counted)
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
pub(super) fn count_in_module(module: &[u8], limit: DepthLimit) -> wasmtime::Result<Vec<u8>> {
    let mut validator = Validator::new();
    let mut functions = Vec::new();
    let mut counter = Counter { limit, global: 0, types: 0, added_types: Vec::new() };
    for payload in Parser::new(0).parse_all(module) {
        match validator.payload(&payload?)? {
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
    for (function, body) in functions {
        counter.rewrite(function, &body)?.as_slice().encode(&mut code);
    }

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

struct Counter {
    limit: DepthLimit,
    /// The index of the counter's global.
    global: u32,
    /// The number of the module's own types.
    types: u32,
    /// The types of the blocks that have several results.
    added_types: Vec<Vec<u8>>,
}

impl Counter {
    /// Returns the new body of a function.
    fn rewrite(
        &mut self,
        function: FuncToValidate<ValidatorResources>,
        body: &FunctionBody<'_>,
    ) -> wasmtime::Result<Vec<u8>> {
        let own_type =
            function.resources.sub_type_at(function.ty).map(|it| it.unwrap_func().clone());
        let own_type = own_type.ok_or_else(|| wasmtime::Error::msg("a function has no type"))?;
        let weight = weigh(function.into_validator(Default::default()), body, &own_type)?;
        let bytes = |from: usize, to: usize| {
            &body.as_bytes()[from - body.range().start..to - body.range().start]
        };
        let mut operators = body.get_operators_reader()?;
        let mut out = bytes(body.range().start, operators.original_position()).to_vec();
        if let Some(weight) = weight {
            self.add(weight, &mut out);
            let block = self.block_type(&own_type)?;
            let mut check = InstructionSink::new(&mut out);
            check.global_get(self.global).i64_const(self.limit.0.into()).i64_gt_u();
            check.if_(BlockType::Empty).ref_null(HeapType::FUNC).ref_as_non_null().drop().end();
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
        }
        if let Some(weight) = weight {
            self.add(-weight, &mut out);
            InstructionSink::new(&mut out).end();
        }
        Ok(out)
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
        ValType::FUNCREF => wasm_encoder::ValType::FUNCREF,
        ValType::Ref(_) => wasmtime::bail!("a function returns a typed reference"),
    })
}

/// Returns the weight of a function's frame: its parameters, the variables that it reads, and its
/// most operands at a time. A function that calls no other has none, because it ends a chain.
fn weigh(
    mut validator: FuncValidator<ValidatorResources>,
    body: &FunctionBody<'_>,
    own_type: &FuncType,
) -> wasmtime::Result<Option<i64>> {
    validator.read_locals(&mut body.get_binary_reader())?;
    let mut operators = body.get_operators_reader()?;
    let mut variables: BTreeSet<u32> = (0..own_type.params().len() as u32).collect();
    let mut operands_max = 0;
    let mut has_call = false;
    while !operators.eof() {
        let (operator, offset) = operators.read_with_offset()?;
        validator.op(offset, &operator)?;
        operands_max = operands_max.max(validator.operand_stack_height());
        match operator {
            Operator::LocalGet { local_index } => _ = variables.insert(local_index),
            Operator::Call { .. } | Operator::CallIndirect { .. } | Operator::CallRef { .. } => {
                has_call = true;
            }
            _ => {}
        }
    }
    operators.finish()?;
    Ok(has_call.then(|| i64::from(FRAME_WEIGHT + operands_max) + variables.len() as i64))
}

#[cfg(test)]
mod tests;
