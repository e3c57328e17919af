//! Gives the sender of webhooks the operator's receivers, and renders the metrics of webhooks.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use quorate::prometheus::MetricsText;
use quorate::receivers::{self, ANSWER_BODY_BYTES_MAX, HttpTransport, Request, SendOutcome};
use quorate::types::wall_clock_us;
use quorate_lake::webhooks::{Receivers, Sender, Webhook};
use quorate_lake::worker::Cluster;
use tokio::time::timeout;

/// Time limit for a post, whatever the receiver's own is. A delivery must end within its lease.
const POST_TIMEOUT: Duration = Duration::from_secs(10);

/// The end of a name, the type, the help and the value of a metric.
type Metric = (&'static str, &'static str, &'static str, fn(&Webhook) -> u64);

const METRICS: [Metric; 5] = [
    ("pending", "gauge", "Events that wait, among the next 1,000 changes.", |it| it.pending),
    ("lag_seconds", "gauge", "Age of the oldest event that waits.", |it| it.lag.as_secs()),
    ("failures", "gauge", "Failed attempts since the last success.", |it| it.failures),
    ("events_total", "counter", "Events that the receiver has accepted.", |it| it.delivered),
    ("gaps_total", "counter", "Accepted events that tell of a gap.", |it| it.gaps),
];

/// Delivers events, and passes the metrics to `show`. Never returns.
pub async fn serve(
    receivers: Arc<receivers::Receivers>,
    cluster: &dyn Cluster,
    worker: &str,
    show: impl Fn(String),
) {
    let poster = Poster { receivers, transport: HttpTransport::default() };
    let complain = |webhook: &str, error: &anyhow::Error| {
        tracing::warn!(webhook, "the delivery of a webhook has failed: {error:#}");
    };
    Sender::new(cluster, &poster, worker).run(|all| show(render(all)), complain).await;
}

/// The frontend's receivers, with connections on the worker's runtime.
struct Poster {
    receivers: Arc<receivers::Receivers>,
    transport: HttpTransport,
}

impl Poster {
    async fn post_event(&self, receiver: &str, id: &str, event: &str) -> anyhow::Result<()> {
        let request = Request {
            method: "POST".to_owned(),
            path: String::new(),
            headers: vec![("content-type".to_owned(), "application/cloudevents+json".to_owned())],
            body: event.as_bytes().to_vec(),
            idempotency_key: id.to_owned(),
        };
        let receiver = self.receivers.named(receiver)?;
        let sending = receiver.send(&self.transport, request, wall_clock_us());
        let late = || format!("the receiver does not answer; the time limit is {POST_TIMEOUT:?}");
        let answer = match timeout(POST_TIMEOUT, sending).await.ok().with_context(late)? {
            SendOutcome::Answered(answer) => answer,
            SendOutcome::NotSent { reason, .. } | SendOutcome::Unknown { reason } => bail!(reason),
        };

        // The owner reads the error, so the error has nothing of the answer's body.
        let status = answer.status;
        ensure!(
            !(300..400).contains(&status),
            "the receiver redirects with {status}; put its final url into receivers_file"
        );
        ensure!((200..300).contains(&status), "the receiver answers {status}; see its log");
        ensure!(
            answer.body.is_some(),
            "the answer breaks off, or has more than {ANSWER_BODY_BYTES_MAX} bytes; shorten it"
        );
        Ok(())
    }
}

impl Receivers for Poster {
    fn names(&self) -> Vec<String> {
        self.receivers.all().keys().cloned().collect()
    }

    fn admit(&self, receiver: &str, user: &str) -> anyhow::Result<()> {
        self.receivers.named(receiver)?.admit_owner(user)
    }

    fn post<'a>(
        &'a self,
        receiver: &'a str,
        id: &'a str,
        event: &'a str,
    ) -> BoxFuture<'a, anyhow::Result<()>> {
        self.post_event(receiver, id, event).boxed()
    }
}

/// Returns the metrics in Prometheus' format.
pub fn render(all: &[Webhook]) -> String {
    let mut text = MetricsText::default();
    for (name, kind, help, value) in METRICS {
        let name = format!("quorate_lake_webhook_{name}");
        text.metric(&name, kind, help);
        for one in all {
            text.value(&name, &[("webhook", &one.name)], value(one));
        }
    }
    text.finish()
}
