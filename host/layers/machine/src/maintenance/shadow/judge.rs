//! Comparison of the outcomes of commands with both modules.

use std::collections::BTreeMap;

use quorate_wire::{Body, Codec, Reply};

use crate::maintenance::shadow::report::{RemarkLevel, Report};
use crate::state_machine::ComparedOutcome;
use crate::types::{Lsn, Outcome};

/// Number of different outcomes that are reported in detail.
const OUTCOMES_MAX: u64 = 100;
/// Number of different replies that are reported in detail.
const REPLIES_MAX: u64 = 20;
/// Number of bytes of a command that are shown.
const PAYLOAD_BYTES_MAX: usize = 200;

/// The comparison of all commands so far.
#[derive(Default)]
pub struct OutcomeChecks {
    commands: u64,
    outcomes: u64,
    replies: u64,
    told: Vec<(RemarkLevel, String, String)>,
}

impl OutcomeChecks {
    /// Compares the outcomes of commands with the active module and with the tested one. `ended`
    /// has the reasons why the tested module was aborted.
    pub fn add(&mut self, tried: &[ComparedOutcome], ended: &BTreeMap<(Lsn, u32), String>) {
        for ComparedOutcome { lsn, index, payload, active, tried } in tried {
            self.commands += 1;
            let subject = || format!("LSN {lsn}, command {index}");
            if !end_alike(active, tried) {
                self.outcomes += 1;
                if self.outcomes <= OUTCOMES_MAX {
                    let why = ended.get(&(*lsn, *index));
                    let why = why.map_or_else(String::new, |why| format!(" ({why})"));
                    let finding =
                        format!("was {active}; now {tried}{why}; its payload: {}", shown(payload));
                    self.told.push((RemarkLevel::Error, subject(), finding));
                }
            } else if active != tried {
                self.replies += 1;
                if self.replies <= REPLIES_MAX {
                    let (old, new) = (answer(active), answer(tried));
                    let finding =
                        format!("answered {old}; now {new}; its payload: {}", shown(payload));
                    self.told.push((RemarkLevel::Notice, subject(), finding));
                }
            }
        }
    }

    /// Adds the results to a report.
    pub fn tell(self, report: &mut Report) {
        let Self { commands, outcomes, replies, told } = self;
        let weigh = |count: u64, weight| if count == 0 { RemarkLevel::Info } else { weight };
        report.add(
            weigh(outcomes, RemarkLevel::Error),
            "outcomes",
            format!("{outcomes} of {commands} commands end differently"),
        );
        report.add(
            weigh(replies, RemarkLevel::Notice),
            "replies",
            format!("{replies} of {commands} replies differ"),
        );
        for (weight, subject, finding) in told {
            report.add(weight, &subject, finding);
        }
    }
}

/// Formats a payload. The log has only what modules made of a statement, not its text.
fn shown(payload: &[u8]) -> String {
    let told = &payload[..payload.len().min(PAYLOAD_BYTES_MAX)];
    let escaped = told.escape_ascii();
    match payload.len() - told.len() {
        0 => format!("'{escaped}'"),
        more => format!("'{escaped}' and {more} more bytes"),
    }
}

/// Returns whether two outcomes are the same, apart from the reply.
fn end_alike(one: &Outcome, other: &Outcome) -> bool {
    match (one, other) {
        (Outcome::Applied(_), Outcome::Applied(_)) => true,
        (Outcome::Refused(one), Outcome::Refused(other)) => {
            (one.code, &one.sqlstate) == (other.code, &other.sqlstate)
        }
        (Outcome::Rejected(one), Outcome::Rejected(other)) => one == other,
        _ => false,
    }
}

/// Summarises a reply.
fn answer(outcome: &Outcome) -> String {
    let Outcome::Applied(packed) = outcome else { return outcome.to_string() };
    let Ok(reply) = Reply::unpack(packed) else {
        return format!("{} bytes that are not a valid reply", packed.len());
    };
    let warnings = match reply.warnings.len() {
        0 => String::new(),
        some => format!(", {some} warnings"),
    };
    let body = match &reply.body {
        Body::Done { affected } => format!("{affected} affected"),
        Body::Rows(rows) => format!("{} rows", rows.rows.len()),
        Body::Bytes(bytes) => format!("{} bytes", bytes.len()),
        Body::Http(answer) => format!("HTTP status {}", answer.status),
    };
    let hash = blake3::hash(packed).to_hex();
    format!("{body}{warnings} (hash {})", &hash[..8])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_payload_is_escaped_and_cut() {
        assert_eq!(shown(b"PUT 'a'\n\xff"), r"'PUT \'a\'\n\xff'");
        let whole = [b'x'; PAYLOAD_BYTES_MAX];
        assert_eq!(shown(&whole), format!("'{}'", "x".repeat(PAYLOAD_BYTES_MAX)));
        let longer = [&whole[..], b"yz"].concat();
        assert_eq!(shown(&longer), format!("{} and 2 more bytes", shown(&whole)));
    }
}
