//! Writes metrics in Prometheus' text format.

use std::fmt::{Display, Write};
use std::time::Duration;

/// Names and values of the labels of a sample.
pub type Labels<'a> = [(&'a str, &'a str)];

/// A text in Prometheus' format.
#[derive(Debug, Default)]
pub struct MetricsText(String);

impl MetricsText {
    /// Writes the header of a metric. Its samples must follow before the next header.
    pub fn metric(&mut self, name: &str, kind: &str, help: &str) {
        // Writing to a string cannot fail.
        let _ = writeln!(self.0, "# HELP {name} {help}\n# TYPE {name} {kind}");
    }

    /// Writes one sample.
    pub fn value(&mut self, name: &str, labels: &Labels<'_>, value: impl Display) {
        self.0.push_str(name);
        if !labels.is_empty() {
            let pairs = labels.iter().map(|(label, text)| format!("{label}=\"{}\"", escaped(text)));
            let _ = write!(self.0, "{{{}}}", Vec::from_iter(pairs).join(","));
        }
        let _ = writeln!(self.0, " {value}");
    }

    /// Writes a gauge with one sample.
    pub fn gauge(&mut self, name: &str, help: &str, value: impl Display) {
        self.metric(name, "gauge", help);
        self.value(name, &[], value);
    }

    /// Writes a counter with one sample.
    pub fn counter(&mut self, name: &str, help: &str, value: impl Display) {
        self.metric(name, "counter", help);
        self.value(name, &[], value);
    }

    /// Writes a summary without labels and quantiles.
    pub fn summary(&mut self, name: &str, help: &str, sum: impl Display, count: u64) {
        self.metric(name, "summary", help);
        self.sum_and_count(name, &[], sum, count);
    }

    /// Writes the samples of a histogram. The last bucket has no bound.
    pub fn histogram(
        &mut self,
        name: &str,
        labels: &Labels<'_>,
        bounds_us: &[u64],
        buckets: &[u64],
        sum: Duration,
    ) {
        let bounds = bounds_us.iter().map(|micros| (*micros as f64 / 1e6).to_string());
        let mut count = 0;
        for (bound, found) in bounds.chain(["+Inf".to_owned()]).zip(buckets) {
            count += found;
            let labels = [labels, &[("le", bound.as_str())]].concat();
            self.value(&format!("{name}_bucket"), &labels, count);
        }
        self.sum_and_count(name, labels, sum.as_secs_f64(), count);
    }

    /// Writes the two samples that each summary and histogram has.
    pub fn sum_and_count(
        &mut self,
        name: &str,
        labels: &Labels<'_>,
        sum: impl Display,
        count: u64,
    ) {
        self.value(&format!("{name}_sum"), labels, sum);
        self.value(&format!("{name}_count"), labels, count);
    }

    /// Returns the text.
    pub fn finish(self) -> String {
        self.0
    }
}

fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}
