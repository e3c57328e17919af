//! The interface `cleanup`: `evaluate` names documents that the host deletes after its command.

use wasmtime::component::{LinkerInstance, WasmStr};

use super::Cx;
use crate::wasm::call::Call;
use crate::wasm::call_error::ImportError;

/// The maximum number of documents that one call may name.
const DELETIONS_MAX: usize = 256;
/// The maximum length of a location, in bytes.
const LOCATION_BYTES_MAX: usize = 4 << 10;

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("delete-after-command", delete_after_command)
}

fn delete_after_command(mut cx: Cx<'_>, (location,): (WasmStr,)) -> wasmtime::Result<()> {
    let Some(named) = &cx.data().named else {
        return Err(ImportError::Breach("only `evaluate` can name documents to delete").into());
    };
    if named.deletions.len() >= DELETIONS_MAX {
        return Err(
            ImportError::CountLimit("the number of documents to delete", DELETIONS_MAX).into()
        );
    }
    let location = location.to_str(&cx)?;
    if location.len() > LOCATION_BYTES_MAX {
        return Err(ImportError::ByteLimit(
            "the location of a document to delete",
            LOCATION_BYTES_MAX,
        )
        .into());
    }
    let location = location.into_owned();
    cx.data_mut().named.get_or_insert_default().deletions.push(location);
    Ok(())
}
