//! Compares the frames of compiled functions with the weights that the counter of depth gives them.
//!
//! A weight comes from the file, and the compiler can need more: it keeps a value that is computed
//! twice across a call. Also, each core instance has a counter of its own. So only the machine code
//! shows whether the counters end a recursion before the native stack does.
//!
//! wasmtime does not tell the size of a frame. It is read from the first instructions of each
//! function, which compare it with the rest of the stack. A test compares it with real overflows.

use pulley_interpreter::Opcode;
use wasmparser::{
    ComponentAlias, ComponentExternalKind, ComponentOuterAliasKind, Instance, Parser, Payload,
};
use wasmtime::component::Component;

use super::depth::{DepthLimit, Weights};

/// The stack for what lies between the frames of a module: trampolines, and an import of the host
/// that calls `realloc`.
const HOST_BYTES: u64 = 256 << 10;
/// The frame pointer and the return address, which the interpreter adds to each frame.
const INTERPRETER_LINK_BYTES: u32 = 16;
/// The number of instructions within which a function for ARM has checked the stack.
const ARM_PROLOGUE_MAX: usize = 12;
/// The same for x86, in bytes.
const X86_PROLOGUE_BYTES_MAX: usize = 32;

/// Returns the most native stack that the code of `file` can use before a counter ends it, or
/// `None` if a frame cannot be read. `weights` has the functions of each core module.
pub(super) fn stack_needed(
    component: &Component,
    file: &[u8],
    weights: &[Weights],
    limit: DepthLimit,
) -> Option<u64> {
    let mut frames = sizes(component);
    let mut largest_frame = 0;
    let mut chains = Vec::new();
    for functions in weights {
        // The worst chain of calls repeats the function with the most bytes for its weight.
        let mut worst_chain = 0;
        for weight in functions {
            let frame = u64::from(frames.next().flatten()?);
            largest_frame = largest_frame.max(frame);
            if let Some(weight) = weight {
                worst_chain = worst_chain.max(frame * u64::from(limit.calls_of(*weight) + 1));
            }
        }
        chains.push(worst_chain);
    }

    let worst = chains.iter().copied().max().unwrap_or_default();
    let of_instance =
        |module: Option<usize>| *module.and_then(|it| chains.get(it)).unwrap_or(&worst);
    let counted: u64 = instantiated(file).ok()?.into_iter().map(of_instance).sum();
    // The last frame of a chain is not counted: it calls nothing, or its counter traps.
    Some(counted + largest_frame + HOST_BYTES)
}

/// Returns the size of each function's frame in bytes, in the order of the file. It is 0 for a
/// function that does not check the stack, because it calls nothing and keeps all values in
/// registers. It is `None` if the check has an unknown form.
fn sizes(component: &Component) -> impl Iterator<Item = Option<u32>> {
    let read = if component.engine().is_pulley() {
        interpreter_frame
    } else if cfg!(target_arch = "x86_64") {
        x86_frame
    } else {
        arm_frame
    };
    let text = component.text();
    component.functions().map(move |function| read(&text[function.offset..][..function.len]))
}

/// Returns the position of each core instance's module in the file. It is `None` once a module has
/// a second index, which no toolchain gives it.
fn instantiated(file: &[u8]) -> wasmparser::Result<Vec<Option<usize>>> {
    let mut modules = Vec::new();
    let mut has_alias = false;
    for payload in Parser::new(0).parse_all(file) {
        match payload? {
            Payload::InstanceSection(instances) => {
                for instance in instances {
                    if let Instance::Instantiate { module_index, .. } = instance? {
                        modules.push((!has_alias).then_some(module_index as usize));
                    }
                }
            }
            Payload::ComponentExportSection(exports) => {
                for export in exports {
                    has_alias |= export?.kind == ComponentExternalKind::Module;
                }
            }
            Payload::ComponentAliasSection(aliases) => {
                for alias in aliases {
                    has_alias |= matches!(
                        alias?,
                        ComponentAlias::InstanceExport { kind: ComponentExternalKind::Module, .. }
                            | ComponentAlias::Outer {
                                kind: ComponentOuterAliasKind::CoreModule,
                                ..
                            }
                    );
                }
            }
            _ => {}
        }
    }
    Ok(modules)
}

fn interpreter_frame(code: &[u8]) -> Option<u32> {
    const PUSH_FRAME: u8 = Opcode::PushFrame as u8;
    const PUSH_FRAME_SAVE: u8 = Opcode::PushFrameSave as u8;
    const STACK_ALLOC: u8 = Opcode::StackAlloc32 as u8;
    let bytes = match code {
        [PUSH_FRAME_SAVE, size @ ..] => u16::from_le_bytes(*size.first_chunk()?).into(),
        [PUSH_FRAME, STACK_ALLOC, size @ ..] => u32::from_le_bytes(*size.first_chunk()?),
        [PUSH_FRAME, ..] => 0,
        _ => return Some(0),
    };
    Some(bytes + INTERPRETER_LINK_BYTES)
}

fn x86_frame(code: &[u8]) -> Option<u32> {
    // cmp r10, rsp
    let mut prologue = code.windows(3).take(X86_PROLOGUE_BYTES_MAX);
    if !prologue.any(|bytes| bytes == [0x4c, 0x3b, 0xd4]) {
        return Some(0);
    }

    // push rbp; mov rbp, rsp; mov r10, [rdi + _]; mov r10, [r10 + _]
    let [0x55, 0x48, 0x89, 0xe5, 0x4c, 0x8b, 0x57, _, 0x4d, 0x8b, 0x52, _, rest @ ..] = code else {
        return None;
    };
    // A large frame has a further check: cmp r10, rsp; ja _
    let rest = match rest {
        [0x4c, 0x3b, 0xd4, 0x0f, 0x87, _, _, _, _, rest @ ..] => rest,
        _ => rest,
    };
    // add r10, SIZE
    match rest {
        [0x49, 0x83, 0xc2, size, ..] => Some((*size).into()),
        [0x49, 0x81, 0xc2, size @ ..] => Some(u32::from_le_bytes(*size.first_chunk()?)),
        _ => None,
    }
}

/// The limit of the stack is in x16. A size that fits into no `add` is put into x17 first.
fn arm_frame(code: &[u8]) -> Option<u32> {
    let mut x17 = 0_u64;
    let mut has_check = false;
    for word in code.as_chunks().0.iter().take(ARM_PROLOGUE_MAX) {
        let word = u32::from_le_bytes(*word);
        let field = |lowest: u32, bits: u32| (word >> lowest) & ((1 << bits) - 1);
        if word & 0xff80_03ff == 0x9100_0210 {
            // add x16, x16, SIZE
            return Some(field(10, 12) << (12 * field(22, 1)));
        } else if word == 0x8b31_6210 {
            // add x16, x16, x17
            return u32::try_from(x17).ok().filter(|bytes| *bytes > 0);
        } else if word == 0xeb30_63ff {
            // cmp sp, x16
            has_check = true;
        } else if word & 0x5f80_001f == 0x5280_0011 {
            // movz or movk: 16 bits of x17
            x17 |= u64::from(field(5, 16)) << (16 * field(21, 2));
        } else if word & 0xffc0_03ff == 0xb240_03f1 {
            // orr x17, xzr, a rotated row of ones
            x17 = (u64::MAX >> (63 - field(10, 6))).rotate_right(field(16, 6));
        }
    }
    if has_check { None } else { Some(0) }
}

#[cfg(test)]
mod tests;
