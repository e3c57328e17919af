//! Overwrites a large property again and again, which fills log and change feed, but not the
//! catalog.
//!
//! An overwrite would hide the loss of the one before. So each also sets a *mark*: it writes its
//! number into one of a ring of small properties, which are read before they are used again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::Result;
use rand::distr::{Alphanumeric, SampleString};
use serde_json::{Value, json};

use super::fleet::{Client, FRONTENDS};
use super::pulse::Pulse;
use crate::prove::network::site::PROPERTIES;
use crate::prove::{Finding, Row};

const VALUE_BYTES: usize = 20_000;
/// The pause after each request.
const PAUSE: Duration = Duration::from_millis(200);
const MARKS: usize = 128;
/// The number of writes after which the next frontend is asked for the marks, and gets the writes.
const TURN: usize = 32;

/// The running client. It ends when this is dropped.
pub(super) struct Overwrites {
    pub pulse: Pulse,
    stop: Sender<()>,
    thread: JoinHandle<Result<Row>>,
}

impl Overwrites {
    pub fn start(client: Client) -> Self {
        let pulse = Pulse::new("overwrites");
        let noted = pulse.clone();
        let (stop, stopped) = channel();
        Self { pulse, stop, thread: thread::spawn(move || write(&client, &noted, &stopped)) }
    }

    pub fn finish(self) -> Result<[Row; 2]> {
        drop(self.stop);
        let marks = self.thread.join().expect("the client does not panic")?;
        Ok([self.pulse.row(), marks])
    }
}

/// The outcomes of the writes, by their numbers.
#[derive(Default)]
struct Ledger {
    /// For each mark, the last acknowledged write.
    acknowledged: BTreeMap<String, usize>,
    /// These writes may have taken effect, also after later ones.
    unacknowledged: BTreeSet<usize>,
    lost: BTreeSet<usize>,
}

impl Ledger {
    fn audit(&mut self, client: &Client, at: usize) -> Result<()> {
        let answer = client.call(at, "GET /v1/lake/namespaces/shop", "")?;
        let database: Value = serde_json::from_str(&answer)?;
        self.compare(&database["properties"]);
        Ok(())
    }

    fn compare(&mut self, properties: &Value) {
        for (mark, number) in &self.acknowledged {
            let found = properties[mark].as_str().and_then(|text| text.parse::<usize>().ok());
            let is_kept =
                found.is_some_and(|it| it == *number || self.unacknowledged.contains(&it));
            if !is_kept && self.lost.insert(*number) {
                eprintln!("overwrite {number} is LOST: {mark} is {found:?}");
            }
        }
    }
}

fn write(client: &Client, pulse: &Pulse, stopped: &Receiver<()>) -> Result<Row> {
    let mut ledger = Ledger::default();
    let mut at = 0;
    let mut number = 0;
    let mut audited = 0;
    while stopped.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
        if number == audited + TURN {
            at = (at + 1) % FRONTENDS;
            match ledger.audit(client, at) {
                Ok(()) => audited = number,
                Err(error) => eprintln!("  reading the marks: {error:#}"),
            }
            continue;
        }
        number += 1;
        let mark = format!("mark-{}", number % MARKS);
        let large = Alphanumeric.sample_string(&mut rand::rng(), VALUE_BYTES);
        let mut body = json!({ "updates": { "large": large } });
        body["updates"][&mark] = number.to_string().into();
        match client.call(at, &format!("POST {PROPERTIES}"), &body.to_string()) {
            Ok(_) => {
                ledger.acknowledged.insert(mark, number);
                pulse.note();
            }
            Err(error) => {
                eprintln!("  overwrite {number}: {error:#}");
                ledger.unacknowledged.insert(number);
                at = (at + 1) % FRONTENDS;
            }
        }
    }
    (0..FRONTENDS).try_for_each(|at| ledger.audit(client, at))?;
    let lost = ledger.lost.len();
    let measured = format!("{lost} LOST; {} were not acknowledged", ledger.unacknowledged.len());
    Ok(Row::new("overwrites", measured, Finding::Violations(lost)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_that_is_old_or_missing_shows_a_lost_overwrite() {
        let mut ledger = Ledger::default();
        let marks = ["kept", "replaced", "old", "missing"].map(str::to_owned);
        ledger.acknowledged.extend(marks.into_iter().zip(5..));
        ledger.unacknowledged.insert(10);
        ledger.compare(&json!({ "kept": "5", "replaced": "10", "old": "3" }));
        assert_eq!(ledger.lost, BTreeSet::from([7, 8]));
    }
}
