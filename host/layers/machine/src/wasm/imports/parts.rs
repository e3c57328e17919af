//! The interface `parts`: `evaluate` works on documents that stay with the host.
//!
//! `evaluate` uses no fuel. No function takes longer than a copy of one document, and the module
//! notices its deadline between two calls.

use bytes::Bytes;
use memchr::memmem;
use wasmtime::component::{LinkerInstance, WasmList, WasmStr};

use super::Cx;
use crate::documents::{DOCUMENT_BYTES_MAX, READS_MAX};
use crate::logging::cost;
use crate::wasm::abi::{DocumentRange, Part, Reading};
use crate::wasm::call::{Call, Named};
use crate::wasm::call_error::ImportError;
use crate::wasm::round::ReadAs;

/// The maximum length of a location, in bytes.
const LOCATION_BYTES_MAX: usize = 4 << 10;
/// The maximum number of locations that one call splices.
const LOCATIONS_MAX: usize = 1024;
/// The maximum number of locations for which one call says how to read them.
const READINGS_MAX: usize = READS_MAX + LOCATIONS_MAX;
/// The maximum number of parts in all splices of one call.
const PARTS_MAX: usize = 1 << 16;
/// The maximum bytes of all splices of one call.
const SPLICED_BYTES_MAX: usize = 2 * DOCUMENT_BYTES_MAX;

const OUTSIDE: &str = "only `evaluate` can use parts of documents";

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("read-as", read_as)?;
    to.func_wrap("size", size)?;
    to.func_wrap("slice", slice)?;
    to.func_wrap("find", find)?;
    to.func_wrap("splice", splice)
}

fn read_as(mut cx: Cx<'_>, (location, how): (WasmStr, Reading)) -> wasmtime::Result<()> {
    cost("host-call");
    let location = text(&cx, &location)?;
    let readings = &mut named_mut(cx.data_mut())?.asked.readings;
    let Reading { is_held, optional_bytes_max } = how;
    readings.insert(location, ReadAs { is_held, optional_bytes_max });
    if readings.len() > READINGS_MAX {
        return Err(ImportError::CountLimit("the number of documents to read", READINGS_MAX).into());
    }
    Ok(())
}

fn size(cx: Cx<'_>, (location,): (WasmStr,)) -> wasmtime::Result<(Option<u64>,)> {
    cost("host-call");
    let location = text(&cx, &location)?;
    Ok((named(cx.data())?.given.content(&location).map(|content| content.len() as u64),))
}

fn slice(cx: Cx<'_>, (range,): (DocumentRange,)) -> wasmtime::Result<(Vec<u8>,)> {
    cost("host-call");
    let (_, bytes) = content(&cx, &range)?;
    Ok((bytes.to_vec(),))
}

fn find(
    cx: Cx<'_>,
    (range, bytes): (DocumentRange, WasmList<u8>),
) -> wasmtime::Result<(Option<u64>,)> {
    cost("host-call");
    let (_, within) = content(&cx, &range)?;
    Ok((memmem::find(&within, bytes.as_le_slice(&cx)).map(|at| range.start + at as u64),))
}

fn splice(mut cx: Cx<'_>, (location, list): (WasmStr, WasmList<Part>)) -> wasmtime::Result<()> {
    cost("host-call");
    let location = text(&cx, &location)?;
    let splices = &mut named_mut(cx.data_mut())?.splices;
    splices.parts += list.len();
    if splices.parts > PARTS_MAX {
        return Err(ImportError::CountLimit("the number of spliced parts", PARTS_MAX).into());
    }
    if splices.documents.len() >= LOCATIONS_MAX {
        return Err(ImportError::CountLimit("the spliced documents", LOCATIONS_MAX).into());
    }
    let mut parts = Vec::with_capacity(list.len());
    while let Some(part) = list.get(&mut cx, parts.len()) {
        parts.push(match part? {
            Part::Bytes(bytes) => {
                count(cx.data_mut(), bytes.len())?;
                Bytes::copy_from_slice(bytes.as_le_slice(&cx))
            }
            Part::Copy(range) => {
                let (source, bytes) = content(&cx, &range)?;
                count(cx.data_mut(), bytes.len())?;
                named_mut(cx.data_mut())?.asked.sources.insert(source);
                bytes
            }
        });
    }
    named_mut(cx.data_mut())?.splices.documents.insert(location, parts);
    Ok(())
}

/// Counts the bytes of a part.
fn count(call: &mut Call, bytes: usize) -> Result<(), ImportError> {
    let splices = &mut named_mut(call)?.splices;
    splices.bytes += bytes;
    if splices.bytes > SPLICED_BYTES_MAX {
        return Err(ImportError::CountLimit("the bytes of spliced documents", SPLICED_BYTES_MAX));
    }
    Ok(())
}

/// Returns the location and the bytes of a range, which share the memory of their document.
fn content(cx: &Cx<'_>, range: &DocumentRange) -> wasmtime::Result<(String, Bytes)> {
    let location = text(cx, &range.location)?;
    let all = named(cx.data())?.given.content(&location);
    let Some(all) = all.filter(|all| range.start <= range.end && range.end <= all.len() as u64)
    else {
        return Err(ImportError::Breach("a range that is in no document of the request").into());
    };
    Ok((location, all.slice(range.start as usize..range.end as usize)))
}

/// Returns a location. Checks the kind of the call first, because a command pays no fuel here.
pub(super) fn text(cx: &Cx<'_>, location: &WasmStr) -> wasmtime::Result<String> {
    named(cx.data())?;
    let location = location.to_str(cx)?;
    if location.len() > LOCATION_BYTES_MAX {
        return Err(ImportError::ByteLimit("the location of a document", LOCATION_BYTES_MAX).into());
    }
    Ok(location.into_owned())
}

fn named(call: &Call) -> Result<&Named, ImportError> {
    call.named.as_ref().ok_or(ImportError::Breach(OUTSIDE))
}

fn named_mut(call: &mut Call) -> Result<&mut Named, ImportError> {
    call.named.as_mut().ok_or(ImportError::Breach(OUTSIDE))
}
