//! The receivers of the shop: a payment provider and a mail service. They refuse connections, fail,
//! are slow, and act without answering.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use quorate::receivers::{Answer, Attempt, Receiver, SendOutcome, Transport};
use tokio::time::sleep;

use super::context::Context;

/// The file of receivers. Nothing connects to its addresses.
pub(super) const RECEIVERS: &str = "\
    [payments]\nurl = http://127.0.0.1:1\nmodules = shop\ntimeout = 1s\nmax_requests = 8\n\
    [mail]\nurl = http://127.0.0.1:2\nmodules = shop\ntimeout = 1s\nmax_requests = 8\n";

pub(super) const REFUSALS: &str = "receivers: connections refused";
pub(super) const FAILURES: &str = "receivers: requests failed";
pub(super) const SILENCES: &str = "receivers: acted without an answer";
pub(super) const DELAYS: &str = "receivers: answered slowly";

/// The time for the way to a receiver, for a usual answer and for a slow one, in milliseconds.
const WAY_MS: RangeInclusive<u64> = 0..=20;
const USUAL_MS: RangeInclusive<u64> = 0..=60;
const SLOW_MS: RangeInclusive<u64> = 200..=900;

/// The requests that have arrived. No fault of the cluster takes them back.
#[derive(Default)]
pub(super) struct Provider {
    /// True if each further request succeeds at once.
    pub is_well: bool,
    /// True from a restore until the operator tries to resume the outboxes.
    pub is_held: bool,
    /// The arrivals, by name of the receiver and order.
    pub arrivals: BTreeMap<(String, u64), Vec<Arrival>>,
    /// This set has the name and the order of each request on which a receiver has acted.
    pub effects: BTreeSet<(String, u64)>,
}

/// A request that has reached its receiver.
#[derive(Debug)]
pub(super) struct Arrival {
    /// The header `Idempotency-Key`.
    pub key: String,
    /// The time on a correct wall clock, in milliseconds.
    pub wall_ms: u64,
}

/// The network from one frontend to the receivers.
pub(super) struct ProviderLink(pub Arc<Context>);

impl Transport for ProviderLink {
    fn exchange<'a>(
        &'a self,
        receiver: &'a Receiver,
        attempt: Attempt,
    ) -> BoxFuture<'a, SendOutcome> {
        self.serve(receiver, attempt).boxed()
    }
}

impl ProviderLink {
    async fn serve(&self, receiver: &Receiver, attempt: Attempt) -> SendOutcome {
        let (context, dice) = (&self.0, &self.0.dice);
        let way = Duration::from_millis(dice.within(&WAY_MS));
        sleep(way).await;

        let is_well = context.provider.lock().is_well;
        let trouble = match dice.below(16) {
            _ if is_well => None,
            0 => Some(REFUSALS),
            1 => Some(FAILURES),
            2 => Some(SILENCES),
            3 => Some(DELAYS),
            _ => None,
        };
        if let Some(event) = trouble {
            context.count(event);
        }
        if trouble == Some(REFUSALS) {
            return SendOutcome::NotSent { reason: REFUSALS.to_owned(), is_invalid: false };
        }

        self.record(receiver, &attempt, trouble != Some(FAILURES));
        if trouble == Some(SILENCES) {
            sleep(receiver.timeout.saturating_sub(way)).await;
            return SendOutcome::Unknown { reason: SILENCES.to_owned() };
        }
        let time_ms = if trouble == Some(DELAYS) { SLOW_MS } else { USUAL_MS };
        sleep(Duration::from_millis(dice.within(&time_ms))).await;
        let status = if trouble == Some(FAILURES) { 503 } else { 200 };
        SendOutcome::Answered(Answer { status, body: Some(Vec::new()), ..Answer::default() })
    }

    fn record(&self, receiver: &Receiver, attempt: &Attempt, acts: bool) {
        let body: serde_json::Value =
            serde_json::from_slice(&attempt.body).expect("the shop sends JSON");
        let effect = (receiver.name.clone(), body["order"].as_u64().expect("it names an order"));
        let key = attempt.headers["idempotency-key"].to_str().expect("a key is text");

        let mut provider = self.0.provider.lock();
        if provider.is_held {
            self.0.violate(format!("{effect:?} arrives before the operator resumes the outboxes"));
        }
        let arrival = Arrival { key: key.to_owned(), wall_ms: self.0.wall_ms() };
        provider.arrivals.entry(effect.clone()).or_default().push(arrival);
        if acts {
            provider.effects.insert(effect);
        }
    }
}
