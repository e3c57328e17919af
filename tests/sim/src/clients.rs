//! Clients: each sends one request at a time, through changing frontends, and records the answers.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use kv::Response;
use parking_lot::Mutex;
use quorate::types::Lsn;
use quorate::wasm::Request;
use quorate_wire::{Body, Failure, Reply};
use tokio::time::{sleep, timeout};

use super::context::Context;
use super::frontend::{Connection, Running};
use super::history::{Answer, History, Operation, Question};
use super::level::ReadLevel;

/// Range of the statement timeout, in seconds.
pub(super) const QUERY_TIMEOUT_S: RangeInclusive<u64> = 1..=4;
/// The generation of a simulated cluster. It is never restored or recovered.
const GENERATION: u64 = 1;
/// A client closes its connection after this time without an answer.
pub(super) const PATIENCE: Duration = Duration::from_secs(6);

/// By host, the frontend that clients can connect to.
pub(super) type ReachableFrontends = Arc<Mutex<Vec<Option<Running>>>>;

/// A client.
pub(super) struct Client {
    pub id: u64,
    pub context: Arc<Context>,
    pub reachable: ReachableFrontends,
    pub history: Arc<Mutex<History>>,
    /// True if the client uses all consistency levels, and often tells the next frontend the
    /// highest LSN that it has seen, its token (`SET wait_lsn`).
    pub carries_token: bool,
    /// Number of keys.
    pub keys: u64,
    /// Pause between two requests, in milliseconds.
    pub think_ms: RangeInclusive<u64>,
}

impl Client {
    /// Sends requests until `stop` is set.
    pub async fn run(self, stop: Arc<AtomicBool>) {
        let dice = &self.context.dice;
        let mut written = 0;
        let mut known: Option<Bytes> = None;
        let mut newest = 0;
        while !stop.load(Ordering::Relaxed) {
            let carried = if self.carries_token && dice.chance(600_000) { newest } else { 0 };
            let Some((host, connection, level)) = self.connect(carried).await else {
                sleep(Duration::from_millis(20)).await;
                continue;
            };
            // The lowest LSN that the session may read from: a token from another frontend, or 0.
            let mut token = carried;
            for _ in 0..dice.within(&(1..=30)) {
                if stop.load(Ordering::Relaxed) {
                    break;
                }
                sleep(Duration::from_millis(dice.within(&self.think_ms))).await;
                let key = Bytes::from(format!("k{}", dice.below(self.keys)));
                written += 1;
                let value = Bytes::from(format!("{}-{written}", self.id));
                let question = match dice.below(10) {
                    0..=3 => Question::Put { key, value },
                    4..=5 => Question::Swap { key, old: known.clone(), new: value },
                    6 => Question::Delete { key },
                    _ => Question::Get { key, level },
                };
                let sender = (self.id, host);
                let operation = ask(&self.context, sender, &connection, question, token).await;
                if let Answer::Read { value: Some((value, _)), .. } = &operation.answer {
                    known = Some(value.clone());
                }
                if let Some(lsn) = operation.answer.lsn() {
                    token = token.max(lsn.0);
                    newest = newest.max(lsn.0);
                }
                let is_lost = operation.answer == Answer::Lost;
                self.history.lock().operations.push(operation);
                if is_lost {
                    break;
                }
            }
        }
    }

    async fn connect(&self, carried: u64) -> Option<(usize, Connection, ReadLevel)> {
        let dice = &self.context.dice;
        let open: Vec<_> = {
            let reachable = self.reachable.lock();
            let hosts = reachable.iter().enumerate();
            hosts.filter_map(|(host, running)| Some((host, running.clone()?))).collect()
        };
        if open.is_empty() {
            return None;
        }
        let (host, running) = dice.pick(&open);
        let connection = running.connect()?;
        let level = ReadLevel::choose(dice, self.carries_token);
        let timeout_s = dice.within(&QUERY_TIMEOUT_S);
        let mut settings = level.settings();
        settings.push(format!("SET query_timeout = {timeout_s}"));
        if carried > 0 {
            settings.push(format!("SET wait_lsn = '{GENERATION}:{carried}'"));
        }
        for sql in settings {
            let (result, _) =
                timeout(PATIENCE, connection.ask(Request::Text(sql))).await.ok()??;
            if let Err(failure) = result {
                self.context.violate(format!("a session refuses its settings: {failure}"));
            }
        }
        Some((*host, connection, level))
    }
}

/// Sends a request to the module and waits for the answer. `sender` is the number of the client and
/// the host that it is connected to. `token` is the lowest LSN that the answer may be read from.
pub(super) async fn ask(
    context: &Context,
    sender: (u64, usize),
    connection: &Connection,
    question: Question,
    token: u64,
) -> Operation {
    ask_within(PATIENCE, context, sender, connection, question, token).await
}

/// Works as [`ask`], with another time limit.
pub(super) async fn ask_within(
    patience: Duration,
    context: &Context,
    sender: (u64, usize),
    connection: &Connection,
    question: Question,
    token: u64,
) -> Operation {
    let request = Request::Bytes(question.request().pack());
    let (began, began_ms) = (context.moment(), context.now_ms());
    let answered = timeout(patience, connection.ask(request)).await;
    let ended = context.moment();
    let answer = match answered.ok().flatten() {
        None => Answer::Lost,
        Some((Ok(reply), lsn)) => answer(&reply, Lsn(lsn)).unwrap_or_else(|| {
            context.violate(format!("the module sent an unexpected reply: {reply:?}"));
            Answer::Lost
        }),
        Some((Err(failure), _)) if is_unknown(&failure) => Answer::Unknown,
        Some((Err(failure), _)) => Answer::Refused(failure.to_string()),
    };
    let at_ms = context.now_ms();
    Operation { sender, question, began, began_ms, ended, at_ms, token, answer }
}

/// Returns the answer in a reply of the module, if it belongs to a [`Question`].
fn answer(reply: &Reply, lsn: Lsn) -> Option<Answer> {
    let Body::Bytes(bytes) = &reply.body else { return None };
    match Response::unpack(bytes).ok()? {
        Response::Put { version } => Some(Answer::Done { lsn: Lsn(version), changed: true }),
        Response::Swap(changed) | Response::Delete(changed) => Some(Answer::Done { lsn, changed }),
        Response::Get(found) => {
            let value = found.map(|(value, version)| (Bytes::copy_from_slice(value), Lsn(version)));
            Some(Answer::Read { lsn, value })
        }
        Response::Range { .. } | Response::Expire(_) => None,
    }
}

/// Returns whether a failure leaves the outcome of a statement unknown: "transaction resolution
/// unknown", or a timeout or interruption while the statement waited.
pub(super) fn is_unknown(failure: &Failure) -> bool {
    failure.sqlstate == "08007" || failure.code == 3024 || failure.code == 1317
}
