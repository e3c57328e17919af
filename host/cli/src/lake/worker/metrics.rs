//! The metrics of maintenance. They are those of the cluster, on every frontend.

use quorate::prometheus::MetricsText;
use quorate_lake::worker::Count;

/// The end of a name, the type, the help and the value of a metric.
type Metric = (&'static str, &'static str, &'static str, fn(&Count) -> u64);

const METRICS: [Metric; 7] = [
    ("tasks_due", "gauge", "Tasks that wait for a worker.", |count| count.due),
    ("tasks_running", "gauge", "Tasks that a worker has claimed.", |count| count.running),
    (
        "tasks_failing",
        "gauge",
        "Tasks that have failed or were declined three times in a row.",
        |it| it.failing,
    ),
    ("tasks_done_total", "counter", "Tasks that were done.", |count| count.done),
    ("tasks_failed_total", "counter", "Attempts that have failed.", |count| count.failed),
    ("files_total", "counter", "Files that tasks have deleted.", |count| count.amount.files),
    ("bytes_total", "counter", "Bytes that tasks have deleted.", |count| count.amount.bytes),
];

/// Returns the metrics in Prometheus' format.
pub fn render(counts: &[Count]) -> String {
    let mut text = MetricsText::default();
    for (name, kind, help, value) in METRICS {
        let name = format!("quorate_lake_{name}");
        text.metric(&name, kind, help);
        for count in counts {
            let labels = [("catalog", count.catalog.as_str()), ("kind", count.kind.name())];
            text.value(&name, &labels, value(count));
        }
    }
    text.finish()
}
