//! The interface `outbox`: a command or job stores a request to another service.

use quorate_wire::Codec;
use quorate_wire::outbound::{Admission, OutboxEntry};
use wasmtime::component::{ComponentType, LinkerInstance, Lower};

use super::{Cx, List, asked, charge, check_written, given, shown};
use crate::wasm::call::Call;
use crate::wasm::call_error::ImportError;
use crate::wasm::outbox::{OutboxRows, RequestOrigin};
use crate::wasm::tracer::Datum;

#[derive(Clone, Copy, ComponentType, Lower)]
#[component(enum)]
#[repr(u8)]
enum LoweredAdmission {
    #[component(name = "stored")]
    Stored,
    #[component(name = "key-in-use")]
    KeyInUse,
    #[component(name = "full")]
    Full,
}

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("send", send)
}

fn send(mut cx: Cx<'_>, (packed,): (List,)) -> wasmtime::Result<(LoweredAdmission,)> {
    /// No valid request is larger. This limit keeps the host from decoding a whole memory.
    const PACKED_BYTES_MAX: usize = 512 << 10;

    asked(&cx, "send", |cx| vec![("request", shown(cx, &packed))]);
    cx.data().may_have_effects()?;
    if packed.len() > PACKED_BYTES_MAX {
        return Err(ImportError::ByteLimit("a request", PACKED_BYTES_MAX).into());
    }
    charge(&mut cx, |price| price.call + price.request, packed.len())?;
    let entry = OutboxEntry::unpack(packed.as_le_slice(&cx))
        .map_err(|_| ImportError::Breach("a malformed request"))?;
    if let Some((part, bytes_max)) = entry.oversized_part() {
        return Err(ImportError::ByteLimit(part, bytes_max).into());
    }

    // The plan of a swap shows the declared receivers, so a module may use no others.
    let Call { api, prefix, space, context, .. } = cx.data_mut();
    if !api.as_ref().is_some_and(|api| api.outboxes.contains(&entry.outbox)) {
        return Err(ImportError::Breach("a request in an outbox that is not declared").into());
    }
    let origin = RequestOrigin::from(&*context);
    let admission = OutboxRows::new(prefix).add(space, entry, origin).map_err(ImportError::from)?;
    check_written(&mut cx)?;

    given(&cx, || vec![("stored", Datum::Flag(admission == Admission::Stored))]);
    Ok((match admission {
        Admission::Stored => LoweredAdmission::Stored,
        Admission::KeyInUse => LoweredAdmission::KeyInUse,
        Admission::Full => LoweredAdmission::Full,
    },))
}
