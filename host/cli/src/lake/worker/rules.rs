//! The metrics of commit rules. They are those of the cluster, on every frontend.

use std::time::Duration;

use quorate::prometheus::MetricsText;
use quorate_lake::statements::{Reading, is_transient};
use quorate_lake::worker::Cluster;
use quorate_wire::Value;
use tokio::time::sleep;

/// Time between two looks at the counts.
const PAUSE: Duration = Duration::from_secs(5);
const COUNTS: &str = "SELECT Catalog, Name, Refusals, Warnings, Failures FROM quorate.commit_rules";
/// The part of the name and the help of the metric for each count.
const METRICS: [(&str, &str); 3] = [
    ("refusals", "Requests that a commit rule has refused."),
    ("warnings", "Changes that have passed with the warning of a commit rule."),
    ("failures", "Changes on which a commit rule gave no result."),
];

/// Passes the metrics to `show` after the state has changed. Never returns.
pub async fn watch(cluster: &dyn Cluster, show: impl Fn(String)) {
    let mut shown = None;
    loop {
        let position = cluster.position();
        if position != shown {
            match cluster.run(COUNTS, Reading::Local).await {
                Ok(found) => {
                    show(render(&found.rows));
                    shown = position;
                }
                Err(error) if is_transient(&error) => {}
                // The active module has no such counts.
                Err(_) => shown = position,
            }
        }
        sleep(PAUSE).await;
    }
}

/// Returns the rows of [`COUNTS`] in Prometheus' format.
pub fn render(rows: &[Vec<Value>]) -> String {
    let mut text = MetricsText::default();
    for (at, (name, help)) in METRICS.into_iter().enumerate() {
        let name = format!("quorate_lake_rule_{name}_total");
        text.metric(&name, "counter", help);
        for row in rows {
            if let [Value::Text(catalog), Value::Text(rule), counts @ ..] = &row[..]
                && let Some(Value::Int(count)) = counts.get(at)
            {
                text.value(&name, &[("catalog", catalog), ("rule", rule)], count);
            }
        }
    }
    text.finish()
}
