//! The interface `space`: `evaluate` declares that its command may run on a full disk.

use wasmtime::component::{ComponentType, Lift, LinkerInstance};

use super::Cx;
use crate::types::Room;
use crate::wasm::call::Call;
use crate::wasm::call_error::ImportError;

/// The name of the interface, without its version.
pub(in crate::wasm) const SPACE: &str = "quorate:space/space@";

#[derive(Clone, Copy, ComponentType, Lift)]
#[component(enum)]
#[repr(u8)]
#[allow(dead_code, reason = "the engine makes the values")]
enum SpaceEffect {
    #[component(name = "removal")]
    Removal,
    #[component(name = "revocation")]
    Revocation,
}

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("declare", declare)
}

fn declare(mut cx: Cx<'_>, (effect,): (SpaceEffect,)) -> wasmtime::Result<()> {
    let Some(named) = &mut cx.data_mut().named else {
        return Err(ImportError::Breach("only `evaluate` can declare an effect on space").into());
    };
    named.room = Some(match effect {
        SpaceEffect::Removal => Room::Removes,
        SpaceEffect::Revocation => Room::Frees,
    });
    Ok(())
}
