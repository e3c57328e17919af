//! The interface `clock`: the pause of deletion, and the last reset of the time.

use quorate_wire::Codec;
use wasmtime::component::{ComponentType, LinkerInstance, Lower};

use super::{Cx, asked, charge, given};
use crate::types::ViewError;
use crate::types::timekeeping::Timekeeping;
use crate::wasm::call::Call;
use crate::wasm::call_error::ImportError;
use crate::wasm::overlay::Overlay;
use crate::wasm::tracer::Datum;

#[derive(ComponentType, Lower)]
#[component(record)]
struct Reset {
    lsn: u64,
    #[component(name = "from-us")]
    from_us: u64,
    #[component(name = "to-us")]
    to_us: u64,
}

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("paused-at", paused_at)?;
    to.func_wrap("last-reset", last_reset)
}

fn paused_at(mut cx: Cx<'_>, (): ()) -> wasmtime::Result<(Option<u64>,)> {
    let age_us = ask(&mut cx, "paused-at")?.pause.map(|pause| pause.age_us);
    given(&cx, || vec![("time-us", age_us.map_or(Datum::Absent, Datum::Number))]);
    Ok((age_us,))
}

fn last_reset(mut cx: Cx<'_>, (): ()) -> wasmtime::Result<(Option<Reset>,)> {
    let last = ask(&mut cx, "last-reset")?.last_reset;
    given(&cx, || vec![("lsn", last.map_or(Datum::Absent, |it| Datum::Number(it.lsn.0)))]);
    Ok((last.map(|it| Reset { lsn: it.lsn.0, from_us: it.from_us, to_us: it.to_us }),))
}

fn ask(cx: &mut Cx<'_>, function: &'static str) -> wasmtime::Result<Timekeeping> {
    asked(cx, function, |_| Vec::new());
    cx.data().may_read()?;
    charge(cx, |price| price.call + price.seek, 0)?;
    Ok(read(&cx.data().space).map_err(ImportError::from)?)
}

/// Reads the host's row from the state that a call sees.
pub(in crate::wasm) fn read(state: &Overlay) -> Result<Timekeeping, ViewError> {
    let Some(row) = state.get(&Timekeeping::KEY)? else { return Ok(Timekeeping::default()) };
    Timekeeping::unpack(&row).map_err(|why| ViewError(format!("the timekeeping is damaged: {why}")))
}
