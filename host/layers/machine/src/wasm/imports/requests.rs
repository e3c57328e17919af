//! The interface `requests`: `evaluate` names a follow-up, and read-only calls ask for positions.

use wasmtime::component::{LinkerInstance, WasmStr};

use super::Cx;
use crate::wasm::call::Call;
use crate::wasm::call_error::ImportError;
use crate::wasm::history::History;

/// The maximum length of a follow-up, in bytes.
const FOLLOW_UP_BYTES_MAX: usize = 4 << 10;

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("continue-with", continue_with)?;
    to.func_wrap("generation", generation)?;
    to.func_wrap("lsn-of", lsn_of)
}

fn continue_with(mut cx: Cx<'_>, (statement,): (WasmStr,)) -> wasmtime::Result<()> {
    let statement = statement.to_str(&cx)?;
    if statement.len() > FOLLOW_UP_BYTES_MAX {
        return Err(ImportError::ByteLimit("the length of a follow-up", FOLLOW_UP_BYTES_MAX).into());
    }
    let statement = statement.into_owned();
    let Some(named) = &mut cx.data_mut().named else {
        return Err(ImportError::Breach("only `evaluate` can name a follow-up").into());
    };
    named.asked.follow_up = Some(statement);
    Ok(())
}

fn generation(cx: Cx<'_>, (): ()) -> wasmtime::Result<(u64,)> {
    Ok((history(cx.data())?.generation(),))
}

fn lsn_of(cx: Cx<'_>, (generation, lsn): (u64, u64)) -> wasmtime::Result<(Option<u64>,)> {
    let ends = history(cx.data())?.ends().map_err(ImportError::from)?;
    Ok((ends.get(&generation).is_some_and(|end| lsn <= *end).then_some(lsn),))
}

fn history(call: &Call) -> Result<&dyn History, ImportError> {
    let breach = ImportError::Breach("only `evaluate`, `relation` and `scan` know positions");
    call.note_read();
    call.context.history.as_deref().ok_or(breach)
}
