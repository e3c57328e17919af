//! The interface `rules`: a module runs commit rules, and keeps them installed.

use wasmtime::component::{LinkerInstance, WasmList, WasmStr};

use super::{Cx, asked, charge, given};
use crate::wasm::abi::Verdict;
use crate::wasm::call::{Call, Mode};
use crate::wasm::call_error::ImportError;
use crate::wasm::installed_rules::RuleChange;
use crate::wasm::module_log::ModuleLog;
use crate::wasm::tracer::Datum;

// These limits change *outcomes*: see `engine`.

/// The maximum bytes of a change and its settings together, and the maximum number of settings. A
/// rule fails for more.
const INPUT_BYTES_MAX: usize = 8 << 20;
const SETTINGS_MAX: usize = 4096;
/// The maximum number of calls of `retain` and `release` in one command.
const CHANGES_MAX: usize = 4096;

type Settings = WasmList<(WasmStr, WasmStr)>;

pub(in crate::wasm) fn link(to: &mut LinkerInstance<'_, Call>) -> wasmtime::Result<()> {
    to.func_wrap("judge", judge)?;
    to.func_wrap("retain", retain)?;
    to.func_wrap("release", release)
}

fn judge(
    mut cx: Cx<'_>,
    (rule, change, settings): (WasmStr, WasmStr, Settings),
) -> wasmtime::Result<(Verdict,)> {
    asked(&cx, "judge", |cx| vec![("rule", shown(cx, &rule)), ("change", shown(cx, &change))]);
    cx.data().may_read()?;
    super::watch::note_unwatched_read(cx.data());
    let mut bytes = rule.to_str(&cx)?.len() + change.to_str(&cx)?.len();
    let mut pairs = Vec::new();
    while pairs.len() < SETTINGS_MAX
        && bytes <= INPUT_BYTES_MAX
        && let Some(pair) = settings.get(&mut cx, pairs.len())
    {
        let (key, value) = pair?;
        let (key, value) = (key.to_str(&cx)?, value.to_str(&cx)?);
        bytes += key.len() + value.len();
        if bytes <= INPUT_BYTES_MAX {
            pairs.push((key.into_owned(), value.into_owned()));
        }
    }
    let rows = pairs.len() as u64;
    charge(&mut cx, |price| price.call + price.seek + rows * price.row, bytes)?;
    let (verdict, fuel) = if bytes > INPUT_BYTES_MAX || pairs.len() < settings.len() {
        let reason = format!(
            "the change is too large for a rule, which takes at most {INPUT_BYTES_MAX} bytes and \
             {SETTINGS_MAX} settings"
        );
        (Verdict::Failed(reason), 0)
    } else {
        let left = if cx.data().metered { cx.data().fuel.left() } else { u64::MAX };
        let Call { context, space, .. } = cx.data();
        let judged = context.judge(space, &rule.to_str(&cx)?, &change.to_str(&cx)?, &pairs, left);
        judged.map_err(ImportError::Fault)?
    };
    // Only a rule that is installed and has run costs fuel.
    if let (Verdict::Failed(reason), 1..) = (&verdict, fuel) {
        let name: &str = &rule.to_str(&cx)?;
        cx.data().log_line(&name.into(), ModuleLog::TRAP, reason);
    }
    charge(&mut cx, |_| fuel, 0)?;
    given(&cx, || match &verdict {
        Verdict::Accepted => vec![("accepted", Datum::Flag(true))],
        Verdict::Refused(reason) => vec![("refused", Datum::bytes(reason.as_bytes()))],
        Verdict::Failed(reason) => vec![("failed", Datum::bytes(reason.as_bytes()))],
    });
    Ok((verdict,))
}

fn retain(mut cx: Cx<'_>, (rule,): (WasmStr,)) -> wasmtime::Result<(Result<(), String>,)> {
    begin_change(&mut cx, "retain", &rule)?;
    let change: Result<RuleChange, String> = cx.data().context.retain(&rule.to_str(&cx)?);
    let retained = change.map(|change| cx.data_mut().effects.rules.push(change));
    given(&cx, || vec![("retained", Datum::Flag(retained.is_ok()))]);
    Ok((retained,))
}

fn release(mut cx: Cx<'_>, (rule,): (WasmStr,)) -> wasmtime::Result<()> {
    begin_change(&mut cx, "release", &rule)?;
    let change = cx.data().context.release(&rule.to_str(&cx)?);
    cx.data_mut().effects.rules.extend(change);
    given(&cx, Vec::new);
    Ok(())
}

/// Checks that the call may retain or release one more rule, and takes the fuel for that.
fn begin_change(cx: &mut Cx<'_>, name: &'static str, rule: &WasmStr) -> wasmtime::Result<()> {
    asked(cx, name, |cx| vec![("rule", shown(cx, rule))]);
    if !matches!(cx.data().mode, Mode::Apply | Mode::Job) {
        return Err(
            ImportError::Breach("only commands and jobs can retain or release rules").into()
        );
    }
    if cx.data().effects.rules.len() >= CHANGES_MAX {
        return Err(ImportError::Limit("a command's changes of retained rules").into());
    }
    let bytes = rule.to_str(&*cx)?.len();
    charge(cx, |price| price.call + price.seek + price.write, bytes)
}

fn shown(cx: &Cx<'_>, text: &WasmStr) -> Datum {
    text.to_str(cx).map_or(Datum::Absent, |text| Datum::bytes(text.as_bytes()))
}
