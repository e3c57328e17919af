//! The interface `claims`: a module reads a claim of its caller's token.

use wasmtime::component::{LinkerInstance, WasmStr};

use super::accounts::text;
use super::{Cx, asked, charge, given};
use crate::wasm::call::Call;
use crate::wasm::tracer::Datum;

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("get", get)
}

fn get(mut cx: Cx<'_>, (name,): (WasmStr,)) -> wasmtime::Result<(Option<String>,)> {
    asked(&cx, "claim", |cx| vec![("name", text(cx, &name))]);
    cx.data().note_caller();

    let (value, name_bytes) = {
        let (Call { api, context, .. }, name) = (cx.data(), name.to_str(&cx)?);
        // A read-only call has the whole token, but must see the same as a command.
        let is_named = api.as_ref().is_some_and(|api| api.claims.iter().any(|it| *it == *name));
        let value = if is_named { context.caller.claims.get(&name) } else { None };
        (value.map(str::to_owned), name.len())
    };
    charge(&mut cx, |price| price.call, name_bytes + value.as_ref().map_or(0, String::len))?;
    given(&cx, || vec![("value", Datum::optional(value.as_deref().map(str::as_bytes)))]);
    Ok((value,))
}
