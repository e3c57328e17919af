//! The results for people and as JSON.

use std::io;
use std::path::Path;

use anyhow::Context;
use serde::Serialize;

use super::call::CallOptions;
use super::{Arguments, Kind, kv};
use crate::load::{Bucket, Progress, Report};
use crate::table;

/// Number of characters of the longest bar.
const BAR: u64 = 50;

/// The results with the settings that decide about them.
#[derive(Serialize)]
struct Results<'a> {
    /// The version of this program.
    version: &'a str,
    workload: Kind,
    endpoints: Vec<&'a str>,
    writes_percent: u8,
    warm_up_seconds: u32,
    /// The settings of the workload `kv`.
    #[serde(skip_serializing_if = "Option::is_none")]
    kv: Option<GrpcSettings<'a, kv::Options>>,
    /// The settings of the workload `call`.
    #[serde(skip_serializing_if = "Option::is_none")]
    call: Option<GrpcSettings<'a, CallOptions>>,
    /// The rate of the calls in batches. The report counts a batch as one request.
    #[serde(skip_serializing_if = "Option::is_none")]
    calls_per_second: Option<f64>,
    #[serde(flatten)]
    report: &'a Report,
}

/// The settings of a workload whose clients can share streams.
#[derive(Serialize)]
struct GrpcSettings<'a, T> {
    #[serde(flatten)]
    options: &'a T,
    stream: bool,
}

/// Returns the last second in one line.
pub fn line(progress: &Progress) -> String {
    let Progress { done, failed, latency, is_warm_up, .. } = *progress;
    let [p50, p99] = [latency.p50, latency.p99].map(ms);
    let phase = if is_warm_up { "warm-up: " } else { "" };
    format!("{phase}{done} requests/s, p50 {p50} ms, p99 {p99} ms, {failed} failed")
}

/// Prints the results, or writes them into a file.
pub fn tell(arguments: &Arguments, report: &Report) -> anyhow::Result<()> {
    let (is_call, stream) = (matches!(arguments.workload, Kind::Call), arguments.stream);
    // Only the workload call sends batches.
    let batch = if is_call { arguments.call.batch } else { None };
    let results = Results {
        version: env!("CARGO_PKG_VERSION"),
        workload: arguments.workload,
        endpoints: arguments.endpoints.addresses().collect(),
        writes_percent: arguments.writes,
        warm_up_seconds: arguments.warm_up,
        kv: matches!(arguments.workload, Kind::Kv)
            .then_some(GrpcSettings { options: &arguments.kv, stream }),
        call: is_call.then_some(GrpcSettings { options: &arguments.call, stream }),
        calls_per_second: batch.map(|calls| report.per_second * f64::from(calls)),
        report,
    };
    let json = serde_json::to_string_pretty(&results)?;
    let file = arguments.json.as_deref();
    if file == Some(Path::new("-")) {
        table::print(&json)?;
    } else {
        print(report)?;
        if let Some(rate) = results.calls_per_second {
            table::print(&format!("The batches carried {rate:.0} calls/s."))?;
        }
    }
    if let Some(error) = &report.first_error {
        table::print_error(&format!("{} requests failed, for example: {error}", report.failed));
    }
    if report.unsent > 0 {
        table::print_error(&format!(
            "{} requests were due but not sent, because all clients were busy until the end: with \
             them, the latencies would be higher",
            report.unsent
        ));
    }
    if let Some(file) = file.filter(|file| *file != Path::new("-")) {
        let wrong = || format!("cannot write {}", file.display());
        std::fs::write(file, json + "\n").with_context(wrong)?;
    }
    Ok(())
}

fn print(report: &Report) -> io::Result<()> {
    let latency = report.latency;
    let header = [
        "Clients",
        "Requests/s",
        "Failed",
        "Mean ms",
        "p50 ms",
        "p90 ms",
        "p99 ms",
        "p99.9 ms",
        "Max ms",
    ];
    let [mean, p50, p90, p99, p999, max] =
        [latency.mean, latency.p50, latency.p90, latency.p99, latency.p999, latency.max].map(ms);
    let (clients, failed) = (report.clients.to_string(), report.failed.to_string());
    let rate = format!("{:.0}", report.per_second);
    table::print_table(header, [[clients, rate, failed, mean, p50, p90, p99, p999, max]])?;
    for line in histogram(&report.histogram) {
        table::print(&line)?;
    }
    Ok(())
}

fn ms(us: f64) -> String {
    format!("{:.2}", us / 1e3)
}

/// Returns a line with a bar for each range of latencies.
fn histogram(buckets: &[Bucket]) -> Vec<String> {
    let (mut ranges, mut rest) = (Vec::new(), buckets);
    let limits = (0..).flat_map(|power| [1, 2, 5].map(|digit| digit * 10_u64.pow(power)));
    for limit in limits {
        let (within, above) = rest.split_at(rest.partition_point(|one| one.up_to_us <= limit));
        let count: u64 = within.iter().map(|bucket| bucket.count).sum();
        if count > 0 || !ranges.is_empty() {
            ranges.push((limit, count));
        }
        rest = above;
        if rest.is_empty() {
            break;
        }
    }
    let all: u64 = ranges.iter().map(|(_, count)| count).sum();
    let longest = ranges.iter().map(|(_, count)| *count).max().unwrap_or_default();
    let line = |(limit, count): &(u64, u64)| {
        let percent = 100.0 * *count as f64 / all as f64;
        let bar = "#".repeat((count * BAR).div_ceil(longest) as usize);
        format!("<= {:>8} ms {percent:>6.2} % {bar}", *limit as f64 / 1e3)
    };
    ranges.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_histogram_has_a_line_for_each_range_between_the_lowest_and_the_highest_latency() {
        assert!(histogram(&[]).is_empty());
        let bucket = |(up_to_us, count)| Bucket { up_to_us, count };
        let lines = histogram(&[(1_500, 1), (1_900, 98), (9_000, 1)].map(bucket));
        assert_eq!(lines.len(), 3, "{lines:?}");
        assert_eq!(lines[0], format!("<=        2 ms  99.00 % {}", "#".repeat(50)));
        assert_eq!(lines[1], "<=        5 ms   0.00 % ");
        assert_eq!(lines[2], "<=       10 ms   1.00 % #");
    }
}
