//! The interface `folders`: `evaluate` asks whether a folder is empty.

use wasmtime::component::{LinkerInstance, WasmStr};

use super::{Cx, parts};
use crate::contract::PrefixedCall;
use crate::wasm::call::Call;
use crate::wasm::call_error::ImportError;

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("survey", survey)
}

fn survey(cx: Cx<'_>, (folder,): (WasmStr,)) -> wasmtime::Result<(String,)> {
    if cx.data().named.is_none() {
        return Err(ImportError::Breach("only `evaluate` can survey a folder").into());
    }
    Ok((format!("{}{}", PrefixedCall::SurveyFolder.prefix(), parts::text(&cx, &folder)?),))
}
