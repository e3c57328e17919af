//! A replayed entry as lines of text.

use quorate::maintenance::{ExplainedCommand, Explanation, is_secret_key, key_name};
use quorate::types::{Outcome, format_time};
use quorate::wasm::{Data, Datum, TracedCall, TracedImport};
use quorate_wire::{Body, Codec, Reply};

use crate::verify::base;

/// Maximum number of bytes of a key or value that are printed.
const SHOWN_BYTES_MAX: usize = 120;

pub fn explanation(explanation: &Explanation, trace: bool) -> Vec<String> {
    let Explanation { entry, stored, outcomes, committed, .. } = explanation;
    let id = entry.log_id;
    let mut lines = vec![base(&explanation.base)];
    let leader = id.leader_id;
    lines.push(format!("LSN {}, term {}, leader {}", id.index, leader.term, leader.node_id));
    if let Some(time_us) = entry.time_us {
        let seconds = format_time(time_us.cast_signed());
        lines.push(format!("time {seconds}.{:06}", time_us % 1_000_000));
    }
    if !committed {
        lines.push("this frontend does not know whether the entry was committed".to_owned());
    }
    match (&entry.membership, entry.commands.is_empty()) {
        (Some(membership), _) => lines.push(format!("membership {membership}")),
        (None, true) => lines.push("no commands".to_owned()),
        (None, false) => {}
    }
    for (command, stored) in entry.commands.iter().zip(outcomes) {
        describe(command, stored.as_ref(), trace, &mut lines);
    }
    lines.push(format!("writes of the entry: {}", entry.writes.len()));
    lines.extend(entry.writes.iter().map(|(key, value)| write(key, value.as_deref())));
    lines.push(format!("digest before    {}", entry.before));
    lines.push(format!("digest computed  {}", entry.digest));
    let kept = stored.map_or_else(|| "not kept".to_owned(), |digest| digest.to_string());
    lines.push(format!("digest stored    {kept}"));
    lines.push(match stored {
        Some(stored) if *stored == entry.digest => "the digests are equal".to_owned(),
        Some(_) => "THE DIGESTS DIFFER".to_owned(),
        None => "there is no stored digest to compare with".to_owned(),
    });
    lines
}

fn describe(
    command: &ExplainedCommand,
    stored: Option<&Outcome>,
    trace: bool,
    lines: &mut Vec<String>,
) {
    let ExplainedCommand { index, request, caller, kind, at, outcome, .. } = command;
    lines.push(match index {
        Some(index) => {
            let request = request.map_or("unreadable".to_owned(), |request| request.to_string());
            format!("command {index}: {kind}, request {request}, caller '{caller}'")
        }
        None => format!("activation that was scheduled by '{caller}'"),
    });
    if let Some((module, payload)) = &command.module {
        lines.push(format!("  module {module}"));
        lines.push(format!("  payload {}", shown(&Datum::bytes(payload))));
    }
    lines.extend(command.details.iter().map(|details| format!("  {details}")));
    if at.0 != 0 && command.runs.is_empty() && command.writes.is_empty() {
        lines.push(format!("  ran at LSN {at}"));
    }
    for ran in &command.runs {
        calls(ran, trace, lines);
    }
    lines.push(format!("  outcome {}", told(outcome)));
    if let Some(stored) = stored
        && stored.to_string() != outcome.to_string()
    {
        lines.push(format!("  OUTCOME STORED {}", told(stored)));
    }
    for event in &command.events {
        let (key, body) = (Datum::bytes(&event.key), Datum::bytes(&event.body));
        lines.push(format!("  event {} {} {}", event.topic, shown(&key), shown(&body)));
    }
    lines.extend(command.writes.iter().map(|(key, value)| write(key, value.as_deref())));
}

fn calls(ran: &TracedCall, trace: bool, lines: &mut Vec<String>) {
    let TracedCall { export, granted, used, imports, imports_omitted, ended } = ran;
    let count = imports.len() as u64 + imports_omitted;
    lines.push(format!("  {export}: fuel {used} of {granted}, {count} calls to the host"));
    if trace {
        lines.extend(imports.iter().map(call));
        if *imports_omitted > 0 {
            lines.push(format!("    and {imports_omitted} more"));
        }
    }
    lines.extend(ended.iter().map(|why| format!("  ended: {why}")));
}

fn call(TracedImport { name, asked, given, fuel_at, fuel }: &TracedImport) -> String {
    let given = match given {
        Some(given) if given.is_empty() => String::new(),
        Some(given) => format!(" -> {}", list(given)),
        None => " -> ended the call".to_owned(),
    };
    format!("    {fuel_at:>10} +{fuel:<7} {name}({}){given}", list(asked))
}

fn list(data: &Data) -> String {
    let each = data.iter().map(|(name, datum)| format!("{name} {}", shown(datum)));
    each.collect::<Vec<_>>().join(", ")
}

/// Formats a value. Long bytes are cut, and the number of bytes that are not printed is added.
pub fn shown(datum: &Datum) -> String {
    match datum {
        Datum::Bytes { head, length } => {
            let cut = &head[..head.len().min(SHOWN_BYTES_MAX)];
            let text = cut.escape_ascii();
            match length - cut.len() {
                0 => format!("\"{text}\""),
                more => format!("\"{text}\" and {more} more bytes"),
            }
        }
        Datum::Number(number) => number.to_string(),
        Datum::Flag(flag) => flag.to_string(),
        Datum::Absent => "-".to_owned(),
    }
}

fn write(key: &[u8], value: Option<&[u8]>) -> String {
    let name = key_name(key);
    match value {
        Some(value) => format!("  put {name} = {}", row(key, value)),
        None => format!("  delete {name}"),
    }
}

/// Formats the value of a row. Hides values by which passwords and tokens are checked.
pub fn row(key: &[u8], value: &[u8]) -> String {
    if is_secret_key(key) {
        return format!("{} hidden bytes", value.len());
    }
    shown(&Datum::bytes(value))
}

fn told(outcome: &Outcome) -> String {
    let Outcome::Applied(reply) = outcome else { return outcome.to_string() };
    match Reply::unpack(reply).map(|reply| reply.body) {
        Ok(Body::Done { affected }) => format!("applied, {affected} affected"),
        Ok(Body::Rows(rows)) => format!("applied, {} rows", rows.rows.len()),
        Ok(Body::Http(answer)) => format!("applied, HTTP status {}", answer.status),
        Ok(Body::Bytes(bytes)) => format!("applied, {}", shown(&Datum::bytes(&bytes))),
        Err(error) => format!("applied, but the reply cannot be read: {error}"),
    }
}
