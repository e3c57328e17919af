//! The interface `turns`: `evaluate` asks for the turn of a key, and serves waiting requests.

use bytes::Bytes;
use wasmtime::component::{LinkerInstance, WasmList};

use super::Cx;
use crate::wasm::abi::Request;
use crate::wasm::call::{Call, Named};
use crate::wasm::call_error::ImportError;

/// The maximum length of a key, in bytes.
const KEY_BYTES_MAX: usize = 256;

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("take", take)?;
    to.func_wrap("waiting", waiting)?;
    to.func_wrap("serve", serve)
}

fn take(mut cx: Cx<'_>, (key,): (WasmList<u8>,)) -> wasmtime::Result<(bool,)> {
    named(cx.data_mut())?;
    if key.len() > KEY_BYTES_MAX {
        return Err(ImportError::ByteLimit("the key of a turn", KEY_BYTES_MAX).into());
    }
    let key = Bytes::copy_from_slice(key.as_le_slice(&cx));
    let named = named(cx.data_mut())?;
    if *named.key.get_or_insert_with(|| key.clone()) != key {
        return Err(ImportError::Breach("a request takes only one turn").into());
    }
    // The request may have the turn of another key, if its object was replaced while it waited.
    let has_turn = named.given.turn.as_ref() == Some(&key);
    named.asked.turn = (!has_turn).then_some(key);
    Ok((has_turn,))
}

fn waiting(mut cx: Cx<'_>, (): ()) -> wasmtime::Result<(Vec<Vec<u8>>,)> {
    let packed = named(cx.data_mut())?.given.waiting.iter().map(|request| match &**request {
        Request::Text(text) => text.as_bytes().to_vec(),
        Request::Bytes(bytes) | Request::Http(bytes) => bytes.clone(),
    });
    Ok((packed.collect(),))
}

fn serve(mut cx: Cx<'_>, (index,): (u32,)) -> wasmtime::Result<()> {
    let named = named(cx.data_mut())?;
    if index as usize >= named.given.waiting.len() {
        return Err(ImportError::Breach("no request waits at this index").into());
    }
    named.asked.served.insert(index as usize);
    Ok(())
}

fn named(call: &mut Call) -> Result<&mut Named, ImportError> {
    call.named.as_mut().ok_or(ImportError::Breach("only `evaluate` can take turns"))
}
