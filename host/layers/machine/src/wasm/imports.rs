//! The functions that a module can import: store, context of the entry, accounts, events, jobs and
//! a local trace.
//!
//! Arguments are read in the guest's memory and checked against the limits before the host copies
//! them. The engine does not charge fuel for data that passes between host and module, so the
//! imports charge it, at constant rates. If a call exceeds a limit or breaks a rule, it ends with
//! an error that [`CallError`](super::call_error::CallError) can tell from a fault.

pub(super) mod accounts;
pub(super) mod claims;
pub(super) mod cleanup;
pub(super) mod clock;
pub(super) mod folders;
pub(super) mod outbox;
pub(super) mod parts;
pub(super) mod requests;
pub(super) mod rules;
pub(super) mod space;
pub(super) mod turns;
pub(super) mod watch;

use bytes::Bytes;
use quorate_wire::{Writer, pack_pair, unpack_keys};
use wasmtime::StoreContextMut;
use wasmtime::component::{LinkerInstance, WasmList, WasmStr};

use super::abi::{Context, Deletion, Level, StorePage};
use super::call::{Call, Event, JobChange};
use super::call_error::{ImportError, panic_in};
use super::entry::REPLY_BYTES_MAX;
use super::overlay::successor;
use super::prices::Prices;
use super::tracer::{Data, Datum, SHOWN_PAIRS_MAX};
use crate::types::{Pairs, Range, Scan};

// All these limits change *outcomes* (see `engine`): a call that exceeds one ends as
// `Rejection::Limit`.

/// The maximum length of a key in the module's store, in bytes.
pub const KEY_BYTES_MAX: usize = 4 << 10;
/// The maximum length of a value in the module's store, in bytes.
const VALUE_BYTES_MAX: usize = 1 << 20;
/// The maximum number of rows that a scan may ask for.
pub const PAGE_ROWS_MAX: u32 = 1024;
/// The maximum bytes of keys and values in one page of a scan. A larger first pair is returned
/// alone.
const PAGE_BYTES: usize = 256 << 10;
/// The maximum bytes of the keys that `get-many` takes, and of the values that it returns.
const MANY_BYTES_MAX: usize = 4 << 20;
/// The maximum number of events of one command.
const EVENTS_MAX: usize = 1024;
/// The maximum bytes of all events of one command.
const EVENT_BYTES_MAX: usize = 1 << 20;
/// The maximum number of job changes in one command.
const JOB_CHANGES_MAX: usize = 1024;
/// The maximum length of the key by which a module identifies one of its jobs, in bytes.
const JOB_KEY_BYTES_MAX: usize = 1 << 10;
/// The maximum length of the data that `run-job` gets with a job, in bytes.
const JOB_PAYLOAD_BYTES_MAX: usize = 64 << 10;
/// The maximum bytes that one command or one step of a migration may write. The writes are held in
/// memory.
const WRITTEN_BYTES_MAX: u64 = 64 << 20;
/// The same in rows, from level 10 on. A small row takes ten times its size in memory. Only a
/// module with over four billion units of fuel can reach this limit.
pub const WRITTEN_ROWS_MAX: usize = 1_000_000;

/// The maximum number of lines that one call may trace, and the maximum bytes of each. The rest is
/// dropped. These limits change no outcome.
const TRACE_LINES_MAX: u32 = 64;
const TRACE_LINE_BYTES_MAX: usize = 1 << 10;
/// The memory that a trial is charged for a written row besides its key and value, in bytes.
const ROW_BYTES: usize = 192;

pub(super) type Cx<'a> = StoreContextMut<'a, Call>;
type List = WasmList<u8>;

/// Returns the size limits of a command as a sentence for its client.
pub fn command_limits() -> String {
    let [key, job_key, payload] =
        [KEY_BYTES_MAX, JOB_KEY_BYTES_MAX, JOB_PAYLOAD_BYTES_MAX].map(|bytes| bytes >> 10);
    let [value, reply, events] =
        [VALUE_BYTES_MAX, REPLY_BYTES_MAX, EVENT_BYTES_MAX].map(|bytes| bytes >> 20);
    format!(
        "A command may write {} MiB in {WRITTEN_ROWS_MAX} rows, with keys of {key} KiB and values \
         of {value} MiB; reply with {reply} MiB; publish {EVENTS_MAX} events with {events} MiB in \
         all; and change {JOB_CHANGES_MAX} jobs, with keys of {job_key} KiB and payloads of \
         {payload} KiB",
        WRITTEN_BYTES_MAX >> 20
    )
}

pub(super) fn link_context(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("current", current)?;
    to.func_wrap("seed", seed)
}

pub(super) fn link_events(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("emit", emit)
}

pub(super) fn link_jobs(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("put", put_job)?;
    to.func_wrap("delete", delete_job)
}

pub(super) fn link_trace(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("line", line)
}

pub(super) fn link_store(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("get", get)?;
    to.func_wrap("get-many", get_many)?;
    to.func_wrap("put", put)?;
    to.func_wrap("delete", delete)?;
    to.func_wrap("delete-range", delete_range)?;
    to.func_wrap("scan", scan)
}

fn get(mut cx: Cx<'_>, (key,): (List,)) -> wasmtime::Result<(Option<Vec<u8>>,)> {
    asked(&cx, "get", |cx| vec![("key", shown(cx, &key))]);
    cx.data().may_read()?;
    let mut full = std::mem::take(&mut cx.data_mut().scratch);
    full.clear();
    full.extend_from_slice(&cx.data().prefix);
    full.extend_from_slice(bounded(&cx, &key, KEY_BYTES_MAX, "a key")?);
    let value = cx.data().space.get(&full).map_err(ImportError::from)?;
    cx.data_mut().scratch = full;
    charge(
        &mut cx,
        |price| price.call + price.seek,
        key.len() + value.as_ref().map_or(0, Bytes::len),
    )?;
    given(&cx, || vec![("value", Datum::optional(value.as_deref()))]);
    // Moves the bytes without a copy if nothing else refers to them, as is the case for bytes that
    // a read-only call gets from storage.
    Ok((value.map(Vec::from),))
}

fn get_many(mut cx: Cx<'_>, (keys,): (List,)) -> wasmtime::Result<(Vec<u8>,)> {
    asked(&cx, "get-many", |cx| vec![("keys", shown(cx, &keys))]);
    cx.data().may_read()?;
    let keys = bounded(&cx, &keys, MANY_BYTES_MAX, "the keys of a get-many")?.to_vec();
    let asked = unpack_keys(&keys)
        .map_err(|_| ImportError::Breach("the keys of a get-many are not packed"))?;
    // The fuel for the keys is charged before the work is done.
    charge(&mut cx, |price| price.call + asked.len() as u64 * price.seek, keys.len())?;
    let mut out = Writer::new();
    for key in &asked {
        if key.len() > KEY_BYTES_MAX {
            return Err(ImportError::ByteLimit("a key", KEY_BYTES_MAX).into());
        }
        let full = [&cx.data().prefix[..], key].concat();
        let value = cx.data().space.get(&full).map_err(ImportError::from)?;
        out.optional_bytes(value.as_deref());
        if out.len() > MANY_BYTES_MAX {
            return Err(ImportError::ByteLimit("the values of a get-many", MANY_BYTES_MAX).into());
        }
    }
    charge(&mut cx, |_| 0, out.len())?;
    let values = out.finish();
    given(&cx, || vec![("values", Datum::bytes(&values))]);
    Ok((values,))
}

fn put(mut cx: Cx<'_>, (key, value): (List, List)) -> wasmtime::Result<()> {
    asked(&cx, "put", |cx| vec![("key", shown(cx, &key)), ("value", shown(cx, &value))]);
    cx.data().may_write()?;
    let key = full_key(&cx, &key, KEY_BYTES_MAX)?;
    let value = Bytes::copy_from_slice(bounded(&cx, &value, VALUE_BYTES_MAX, "a value")?);
    charge(&mut cx, |price| price.call + price.write, key.len() + value.len())?;
    cx.data_mut().space.put(key, value);
    check_written(&mut cx)?;
    given(&cx, Vec::new);
    Ok(())
}

fn delete(mut cx: Cx<'_>, (key,): (List,)) -> wasmtime::Result<()> {
    asked(&cx, "delete", |cx| vec![("key", shown(cx, &key))]);
    cx.data().may_write()?;
    let key = full_key(&cx, &key, KEY_BYTES_MAX)?;
    charge(&mut cx, |price| price.call + price.write, key.len())?;
    cx.data_mut().space.delete(key);
    check_written(&mut cx)?;
    given(&cx, Vec::new);
    Ok(())
}

pub(super) fn delete_range(
    mut cx: Cx<'_>,
    (low, high, max_rows): (List, List, u32),
) -> wasmtime::Result<(Deletion,)> {
    asked(&cx, "delete-range", |cx| {
        let rows = Datum::Number(max_rows.into());
        vec![("low", shown(cx, &low)), ("high", shown(cx, &high)), ("max-rows", rows)]
    });
    cx.data().may_write()?;
    let (low, high) = bounds(&cx, &low, &high)?;
    charge(&mut cx, |price| price.call, low.len() + high.len())?;
    let (mut rows, mut next) = (0, Some(low));
    while let Some(low) = next.take_if(|_| rows < u64::from(max_rows)) {
        let left = usize::try_from(u64::from(max_rows) - rows).unwrap_or(usize::MAX);
        let step = cx.data_mut().space.delete_step(&low, &high, left).map_err(ImportError::from)?;
        (rows, next) = (rows + step.rows, step.next);
        charge(&mut cx, |price| price.seek + step.rows * (price.row + price.write), step.bytes)?;
        check_written(&mut cx)?;
    }
    let own = cx.data().prefix.len();
    let next = next.map(|next| next[own..].to_vec());
    given(&cx, || vec![("rows", Datum::Number(rows)), ("next", Datum::optional(next.as_deref()))]);
    Ok((Deletion { rows, next },))
}

fn scan(
    mut cx: Cx<'_>,
    (low, high, reverse, max_rows): (List, List, bool, u32),
) -> wasmtime::Result<(StorePage,)> {
    asked(&cx, "scan", |cx| {
        let (low, high) = (shown(cx, &low), shown(cx, &high));
        let (reverse, rows) = (Datum::Flag(reverse), Datum::Number(max_rows.into()));
        vec![("low", low), ("high", high), ("reverse", reverse), ("max-rows", rows)]
    });
    cx.data().may_read()?;
    if !(1..=PAGE_ROWS_MAX).contains(&max_rows) {
        return Err(ImportError::CountLimit("the rows of a page", PAGE_ROWS_MAX as usize).into());
    }
    let (low, high) = bounds(&cx, &low, &high)?;
    let range = Range { low: &low, high: &high, reverse };
    let Call { space, prefix, .. } = cx.data();
    let read = space.read(range, max_rows as usize, PAGE_BYTES);
    let (Scan { pairs, done }, bytes) = read.map_err(ImportError::from)?;

    let own = prefix.len();
    let size = pairs.iter().map(|(key, value)| key.len() + value.len() + 6).sum();
    let mut out = Writer::with_capacity(size);
    for (key, value) in &pairs {
        pack_pair(&mut out, &key[own..], value);
    }
    let last = pairs.last().filter(|_| !done).map(|(key, _)| &key[own..]);
    let next = last.map(|key| if reverse { key.to_vec() } else { successor(key).into() });
    let rows = pairs.len() as u64;
    charge(
        &mut cx,
        |price| price.call + price.seek + rows * price.row,
        low.len() + high.len() + bytes,
    )?;
    given(&cx, || page(&pairs, own, next.as_deref()));
    Ok((StorePage { pairs: out.finish(), next },))
}

pub(super) fn current(mut cx: Cx<'_>, (): ()) -> wasmtime::Result<(Context,)> {
    asked(&cx, "current", |_| Vec::new());
    cx.data().note_caller();
    cx.data().recorder.iter().for_each(|recorder| recorder.note_clock());
    let context = Context::from(&cx.data().context);
    let caller = &context.caller;
    let caller_bytes = caller.name.len() + size_of_val(&caller.roles[..]);
    charge(&mut cx, |price| price.call, caller_bytes)?;
    given(&cx, || vec![("lsn", Datum::Number(context.lsn))]);
    Ok((context,))
}

fn seed(mut cx: Cx<'_>, (): ()) -> wasmtime::Result<(Vec<u8>,)> {
    asked(&cx, "seed", |_| Vec::new());
    let seed = cx.data().context.seed.to_vec();
    charge(&mut cx, |price| price.call, seed.len())?;
    given(&cx, || vec![("seed", Datum::bytes(&seed))]);
    Ok((seed,))
}

fn emit(mut cx: Cx<'_>, (topic, key, body): (WasmStr, List, List)) -> wasmtime::Result<()> {
    asked(&cx, "emit", |cx| {
        let topic = topic.to_str(cx).map_or(Datum::Absent, |text| Datum::bytes(text.as_bytes()));
        vec![("topic", topic), ("key", shown(cx, &key)), ("body", shown(cx, &body))]
    });
    cx.data().may_have_effects()?;
    let topic = topic.to_str(&cx)?;
    let bytes = topic.len() + key.len() + body.len();
    let call = cx.data();
    if call.effects.events.len() >= EVENTS_MAX || call.event_bytes + bytes > EVENT_BYTES_MAX {
        return Err(ImportError::Limit("a command's events").into());
    }
    let event = Event {
        topic: topic.into_owned(),
        key: Bytes::copy_from_slice(key.as_le_slice(&cx)),
        body: Bytes::copy_from_slice(body.as_le_slice(&cx)),
    };
    charge(&mut cx, |price| price.call + price.write, bytes)?;
    let call = cx.data_mut();
    call.event_bytes += bytes;
    call.effects.events.push(event);
    given(&cx, Vec::new);
    Ok(())
}

fn put_job(mut cx: Cx<'_>, (key, due_us, payload): (List, u64, List)) -> wasmtime::Result<()> {
    asked(&cx, "put-job", |cx| {
        let (key, payload) = (shown(cx, &key), shown(cx, &payload));
        vec![("key", key), ("due-us", Datum::Number(due_us)), ("payload", payload)]
    });
    let payload = bounded(&cx, &payload, JOB_PAYLOAD_BYTES_MAX, "the payload of a job")?;
    let payload = Bytes::copy_from_slice(payload);
    change_job(&mut cx, &key, |key| JobChange::Put { key, due_us, payload })
}

fn delete_job(mut cx: Cx<'_>, (key,): (List,)) -> wasmtime::Result<()> {
    asked(&cx, "delete-job", |cx| vec![("key", shown(cx, &key))]);
    change_job(&mut cx, &key, JobChange::Delete)
}

fn change_job(
    cx: &mut Cx<'_>,
    key: &List,
    change: impl FnOnce(Bytes) -> JobChange,
) -> wasmtime::Result<()> {
    cx.data().may_have_effects()?;
    if cx.data().effects.jobs.len() >= JOB_CHANGES_MAX {
        return Err(ImportError::Limit("a command's changes of jobs").into());
    }
    let key = Bytes::copy_from_slice(bounded(cx, key, JOB_KEY_BYTES_MAX, "the key of a job")?);
    let change = change(key);
    let bytes = match &change {
        JobChange::Put { key, payload, .. } => key.len() + payload.len(),
        JobChange::Delete(key) => key.len(),
    };
    charge(cx, |price| price.call + price.job, bytes)?;
    cx.data_mut().effects.jobs.push(change);
    given(cx, Vec::new);
    Ok(())
}

fn line(mut cx: Cx<'_>, (level, text): (Level, WasmStr)) -> wasmtime::Result<()> {
    macro_rules! log {
        ($level:ident, $text:expr) => {{
            let Call { module, context, .. } = cx.data();
            crate::logging::$level!(target: "quorate::module", %module, lsn = context.lsn.0, "{}", $text)
        }};
    }
    asked(&cx, "line", |cx| {
        let text = text.to_str(cx).map_or(Datum::Absent, |text| Datum::bytes(text.as_bytes()));
        vec![("text", text)]
    });
    charge(&mut cx, |price| price.call, TRACE_LINE_BYTES_MAX)?;
    given(&cx, Vec::new);
    let call = cx.data_mut();
    call.trace_lines = call.trace_lines.saturating_add(1);
    let is_dropped = call.trace_lines > TRACE_LINES_MAX;
    // A panic is the last line, so errors have a limit of their own.
    let may_be_panic = matches!(level, Level::Error) && call.error_lines < TRACE_LINES_MAX;
    call.error_lines += u32::from(may_be_panic);
    if is_dropped && !may_be_panic {
        return Ok(());
    }
    // The engine checks the whole text, which can be the whole memory.
    let pays_whole_lines = call.pays_whole_lines;
    let text = match text.to_str(&cx) {
        Err(_) if is_dropped && !pays_whole_lines => return Ok(()),
        text => text?,
    };
    let unpaid_bytes = text.len().saturating_sub(TRACE_LINE_BYTES_MAX);
    let text = text[..text.floor_char_boundary(TRACE_LINE_BYTES_MAX)].to_owned();
    if pays_whole_lines {
        charge(&mut cx, |_| 0, unpaid_bytes)?;
    }
    // The line of the trap that follows a panic has its text.
    if !(is_dropped || may_be_panic && panic_in(&text).is_some()) {
        let level = match level {
            Level::Debug => "DEBUG",
            Level::Info => "INFO",
            Level::Warn => "WARN",
            Level::Error => "ERROR",
        };
        cx.data().log_line(&cx.data().module, level, &text);
    }
    match level {
        Level::Debug => log!(debug, text),
        Level::Info => log!(info, text),
        Level::Warn => log!(warn, text),
        Level::Error => {
            if !is_dropped {
                log!(error, text);
            }
            cx.data_mut().note_error(&text)?;
        }
    }
    Ok(())
}

/// Counts an import, and records its arguments if the call has a tracer.
fn asked(cx: &Cx<'_>, name: &'static str, data: impl FnOnce(&Cx<'_>) -> Data) {
    crate::logging::cost("host-call");
    if let Some(tracer) = &cx.data().tracer {
        tracer.asked(name, cx.data().fuel.left(), data(cx));
    }
}

/// Records the result of an import, if the call has a tracer.
fn given(cx: &Cx<'_>, data: impl FnOnce() -> Data) {
    if let Some(tracer) = &cx.data().tracer {
        tracer.given(cx.data().fuel.left(), data());
    }
}

fn shown(cx: &Cx<'_>, list: &List) -> Datum {
    Datum::bytes(list.as_le_slice(cx))
}

/// Returns the part of a page that is recorded: its first pairs, without the module's prefix.
fn page(pairs: &Pairs, own: usize, next: Option<&[u8]>) -> Data {
    let mut data = vec![("pairs", Datum::Number(pairs.len() as u64))];
    for (key, value) in pairs.iter().take(SHOWN_PAIRS_MAX) {
        data.extend([("key", Datum::bytes(&key[own..])), ("value", Datum::bytes(value))]);
    }
    data.push(("next", Datum::optional(next)));
    data
}

/// Returns the bytes of a list in the guest's memory, or an error if there are more than
/// `bytes_max`.
fn bounded<'a>(
    cx: &'a Cx<'_>,
    list: &'a List,
    bytes_max: usize,
    what: &'static str,
) -> Result<&'a [u8], ImportError> {
    if list.len() > bytes_max {
        return Err(ImportError::ByteLimit(what, bytes_max));
    }
    Ok(list.as_le_slice(cx))
}

/// Returns a key of the module with its prefix, as the store has it.
fn full_key(cx: &Cx<'_>, key: &List, bytes_max: usize) -> Result<Bytes, ImportError> {
    let key = bounded(cx, key, bytes_max, "a key")?;
    Ok([&cx.data().prefix, key].concat().into())
}

/// Returns the ends of a range with the module's prefix. An end may be one byte longer than a key,
/// because it may be the successor of the longest key.
fn bounds(cx: &Cx<'_>, low: &List, high: &List) -> Result<(Bytes, Bytes), ImportError> {
    Ok((full_key(cx, low, KEY_BYTES_MAX + 1)?, full_key(cx, high, KEY_BYTES_MAX + 1)?))
}

fn check_written(cx: &mut Cx<'_>) -> wasmtime::Result<()> {
    let Call { space, written_rows_max, memory, .. } = cx.data_mut();
    if space.written_bytes() > WRITTEN_BYTES_MAX || space.top().len() > *written_rows_max {
        return Err(ImportError::Limit("a command's writes").into());
    }
    if let Some(meter) = &mut memory.meter {
        memory.written_bytes = space.written_bytes() as usize + space.top().len() * ROW_BYTES;
        meter(memory.held_bytes + memory.written_bytes)?;
    }
    Ok(())
}

/// Takes the fuel for `work` of the host, and the price of each byte that it read
/// or wrote. Ends the call if too little fuel is left. Does nothing on the read engine.
fn charge(
    cx: &mut Cx<'_>,
    work: impl FnOnce(&Prices) -> u64,
    bytes: usize,
) -> wasmtime::Result<()> {
    if !cx.data().metered {
        return Ok(());
    }
    let prices = &cx.data().prices;
    let units = work(prices) + bytes as u64 * prices.byte;
    Ok(cx.data_mut().fuel.pay(units)?)
}
