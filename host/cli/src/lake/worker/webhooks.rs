//! Gives the sender of webhooks the operator's receivers, and renders the metrics of webhooks.

mod file;
mod receiver;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, ensure};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use quorate::prometheus::MetricsText;
use quorate_lake::webhooks::{Receivers, Sender, Webhook};
use quorate_lake::worker::Cluster;
use receiver::Receiver;

use super::reread::Reread;

/// The end of a name, the type, the help and the value of a metric.
type Metric = (&'static str, &'static str, &'static str, fn(&Webhook) -> u64);

const METRICS: [Metric; 5] = [
    ("pending", "gauge", "Events that wait, among the next 1,000 changes.", |it| it.pending),
    ("lag_seconds", "gauge", "Age of the oldest event that waits.", |it| it.lag.as_secs()),
    ("failures", "gauge", "Failed attempts since the last success.", |it| it.failures),
    ("events_total", "counter", "Events that the receiver has accepted.", |it| it.delivered),
    ("gaps_total", "counter", "Accepted events that tell of a gap.", |it| it.gaps),
];

type Sections = BTreeMap<String, Arc<Receiver>>;

/// The file with the receivers.
pub struct File(Reread<Sections>);

impl File {
    /// Reads the file, if there is one. An error contains no secret and no URL.
    pub fn open(path: Option<PathBuf>) -> anyhow::Result<Self> {
        Reread::open(path, "receivers", file::parse).map(Self)
    }

    /// Returns the warnings about the file.
    pub fn warnings(&self) -> Vec<String> {
        self.0.warnings()
    }

    /// Delivers events, and passes the metrics to `show`. Never returns.
    pub async fn serve(&self, cluster: &dyn Cluster, worker: &str, show: impl Fn(String)) {
        let complain = |webhook: &str, error: &anyhow::Error| {
            tracing::warn!(webhook, "the delivery of a webhook has failed: {error:#}");
        };
        Sender::new(cluster, self, worker).run(|all| show(render(all)), complain).await;
    }

    fn receiver(&self, name: &str) -> anyhow::Result<Arc<Receiver>> {
        self.0.fresh().get(name).cloned().context("lake_webhooks_file no longer has the receiver")
    }
}

impl Receivers for File {
    fn names(&self) -> Vec<String> {
        self.0.fresh().keys().cloned().collect()
    }

    fn admit(&self, receiver: &str, user: &str) -> anyhow::Result<()> {
        ensure!(
            user == "root" || self.receiver(receiver)?.owners.iter().any(|owner| owner == user),
            "the owner may not use the receiver; add owner = {user} to [{receiver}] in \
             lake_webhooks_file"
        );
        Ok(())
    }

    fn post<'a>(
        &'a self,
        receiver: &'a str,
        id: &'a str,
        event: &'a str,
    ) -> BoxFuture<'a, anyhow::Result<()>> {
        async move { self.receiver(receiver)?.post(id, event).await }.boxed()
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
