//! The metrics of this frontend at `/metrics`, in Prometheus' text format.
//!
//! Metrics with the prefix `starrocks_fe_` have the same meaning as in StarRocks, as far as it
//! applies. Those with `process_` are Prometheus' standard ones, and all others begin with
//! `quorate_`. No value needs a call to another frontend. Metrics about all frontends are only
//! available on the leader. They are at most about five seconds old.

mod process;

mod backups;
mod modules;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Extension, State};
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use quorate_base::prometheus::MetricsText as Text;
use quorate_sql::SystemPrivilege;

use super::Services;
use crate::access::Login;
use crate::security::TlsStatus;
use crate::session::trace::{BOUNDS_US, Durations, Operation};
use crate::session::{
    Counted, DocumentCounts, FrontendServices, FrontendStatus, HealthReport, HttpCounted,
};
use crate::types::{LATENCY_BOUNDS_US, LatencyCounts, Rejection};

const CONTENT: &str = "text/plain; version=0.0.4; charset=utf-8";
const MICROS: f64 = 1e6;
/// The quantiles that StarRocks reports for latencies.
const QUANTILES: [f64; 5] = [0.75, 0.95, 0.98, 0.99, 0.999];

pub(super) async fn metrics(State(services): Services) -> Response {
    ([(CONTENT_TYPE, CONTENT)], all(&services).await).into_response()
}

/// Returns the metrics for the console. Labels can name modules, catalogs, rules and frontends, so
/// a user without `OPERATE` gets only the labels that pages need and that hide nothing.
pub(super) async fn of_user(
    State(services): Services,
    Extension(login): Extension<Login>,
) -> Response {
    let mut text = all(&services).await;
    let sessions = services.sessions();
    if !sessions.logins().accounts().may(&login.caller, SystemPrivilege::Operate) {
        let active = sessions.backend().active_modules(&login.caller);
        let usable = active.iter().filter(|module| module.refusal.is_none());
        let labels = usable.map(|module| format!("module=\"{}\"", module.description.name));
        let shown: Vec<String> = labels.chain(["stage=".to_owned()]).collect();
        let is_shown = |line: &&str| match line.split_once('{') {
            Some((_, labels)) => shown.iter().any(|first| labels.starts_with(first.as_str())),
            None => true,
        };
        text = text.split_inclusive('\n').filter(is_shown).collect();
    }
    ([(CONTENT_TYPE, CONTENT)], text).into_response()
}

async fn all(services: &Arc<dyn FrontendServices>) -> String {
    let frontend = Arc::clone(services);
    let read = move || frontend.added_metrics() + &process::measure(&frontend.config().meta_dir);
    let from_disk = tokio::task::spawn_blocking(read).await;

    let sessions = services.sessions();
    let facts = Facts {
        frontend: services.status(),
        is_ready: services.not_ready().is_none(),
        sessions: sessions.count(),
        statements: sessions.statements(),
        counted: sessions.counted(),
        latencies: sessions.latencies(QUANTILES),
        http: sessions.http().counted(),
        requests: sessions.requests().durations(),
        is_open: sessions.logins().accounts().is_open(),
        audit_dropped: sessions.audit().dropped(),
    };
    facts.render() + &sessions.visitors.metrics() + &from_disk.unwrap_or_default()
}

/// Returns the metrics of a frontend that still starts.
pub(super) fn starting(added: &str) -> Response {
    let mut text = Text::default();
    of_role(false, false, &mut text);
    ([(CONTENT_TYPE, CONTENT)], text.finish() + added).into_response()
}

fn of_role(is_ready: bool, leads: bool, text: &mut Text) {
    text.gauge("quorate_ready", "1 if clients should use this frontend.", u8::from(is_ready));
    text.gauge("quorate_is_leader", "1 if this frontend leads a majority.", u8::from(leads));
}

struct Facts {
    frontend: FrontendStatus,
    is_ready: bool,
    sessions: usize,
    statements: u64,
    counted: Counted,
    latencies: Option<[Duration; QUANTILES.len()]>,
    http: HttpCounted,
    requests: BTreeMap<Operation, Durations>,
    /// True if `root` has no password.
    is_open: bool,
    audit_dropped: u64,
}

fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}

impl Facts {
    fn render(&self) -> String {
        let mut text = Text::default();
        self.starrocks(&mut text);
        self.own(&mut text);
        if let Some(report) = &self.frontend.report {
            of_all(report, &mut text);
        }
        text.finish()
    }

    fn starrocks(&self, text: &mut Text) {
        let FrontendStatus { status, node, written, .. } = &self.frontend;
        let help = "LSN of the last entry in the log of this frontend.";
        text.gauge("starrocks_fe_max_journal_id", help, status.last_lsn);
        let kept = status.last_lsn.saturating_sub(status.snapshot_lsn);
        text.gauge("starrocks_fe_meta_log_count", "Log entries after the newest snapshot.", kept);
        let help = "Operations waiting to be written to the log.";
        text.gauge("starrocks_fe_editlog_stacked_num", help, written.queued);
        let help = "Log entries written since the start.";
        text.counter("starrocks_fe_edit_log_write", help, written.entries);
        let help = "Bytes of log entries written since the start.";
        text.counter("starrocks_fe_edit_log_size_bytes", help, written.bytes);
        let help = "Snapshots taken since the start.";
        text.counter("starrocks_fe_image_write", help, node.snapshots_made);
        let help = "Snapshots sent to other frontends since the start.";
        text.counter("starrocks_fe_image_push", help, node.snapshots_sent);
        text.gauge("starrocks_fe_connection_total", "Open client sessions.", self.sessions);
        text.counter("starrocks_fe_query_total", "Statements since the start.", self.statements);
        self.queries(text);
        // These summaries have no quantiles, because the log keeps no values of single groups.
        let name = "starrocks_fe_journal_write_latency_ms";
        let help = "Time to write and sync a group of log entries.";
        let groups = written.syncs.count();
        text.summary(name, help, millis(written.syncs.sum), groups);
        let (name, help) = ("starrocks_fe_journal_write_batch", "Log entries written per group.");
        text.summary(name, help, written.entries, groups);
        let (name, help) = ("starrocks_fe_journal_write_bytes", "Bytes written per group.");
        text.summary(name, help, written.bytes, groups);
    }

    fn queries(&self, text: &mut Text) {
        let Counted { ended, failed, time } = self.counted;
        let help = "Failed statements since the start, including those that could not be parsed.";
        text.counter("starrocks_fe_query_err", help, failed);
        let name = "starrocks_fe_query_latency_ms";
        let help = "Duration of statements; the quantiles cover the last one to two minutes.";
        text.summary(name, help, millis(time), ended);
        for (part, took) in QUANTILES.iter().zip(self.latencies.iter().flatten()) {
            text.value(name, &[("quantile", &part.to_string())], millis(*took));
        }
    }

    fn own(&self, text: &mut Text) {
        let FrontendStatus { status, node, lag, rejected, .. } = &self.frontend;
        let has_contact = status.contact_problem.is_empty();
        text.metric("quorate_info", "gauge", "Versions in use; always 1.");
        let module = status.module.as_str();
        text.value("quorate_info", &[("version", &status.version), ("module", module)], 1);
        let started = status.started_us as f64 / MICROS;
        text.gauge("process_start_time_seconds", "Start time, in s since 1970.", started);
        of_role(self.is_ready, node.is_leader && has_contact, text);
        let help = "Time since the last contact with a leader that had a majority, or the start.";
        text.gauge("quorate_leader_silence_seconds", help, self.frontend.silence.as_secs_f64());
        let voter = node.voters.contains(&node.id);
        text.gauge("quorate_is_voter", "1 if this frontend is a voter.", u8::from(voter));
        let help = "Id of the leader, or 0 without recent contact with one that has a majority.";
        text.gauge("quorate_leader_node", help, if has_contact { status.leader } else { 0 });
        text.gauge("quorate_term", "Current Raft term.", status.term);
        text.gauge("quorate_last_lsn", "LSN of the last log entry.", status.last_lsn);
        let help = "LSN of the last entry known to be committed.";
        text.gauge("quorate_committed_lsn", help, status.committed_lsn);
        text.gauge("quorate_applied_lsn", "LSN of the last applied entry.", status.applied_lsn);
        let help = "Number of entries known to be committed and not yet applied.";
        let behind = status.committed_lsn.saturating_sub(status.applied_lsn);
        text.gauge("quorate_lag_lsn", help, behind);
        let help = "Time since the first entry not yet applied was known to be committed, or 0.";
        text.gauge("quorate_lag_seconds", help, lag.as_secs_f64());
        let help = "LSN of the newest snapshot, or 0.";
        text.gauge("quorate_snapshot_lsn", help, status.snapshot_lsn);
        let help = "LSN of the last entry purged from the log, or 0.";
        text.gauge("quorate_purged_lsn", help, status.purged_lsn);
        let help = "Bytes of snapshots received since the start.";
        text.counter("quorate_snapshot_received_bytes", help, node.snapshot_bytes_received);
        let help = "Refused calls at edit_log_port since the start: the caller is unknown or meant \
                    another cluster, epoch or frontend.";
        text.counter("quorate_refused_calls_total", help, node.refused_calls);
        let stalled = u8::from(!status.stalled.is_empty());
        text.gauge("quorate_stalled", "1 if this frontend cannot apply entries.", stalled);
        let name = "quorate_module_rejected_total";
        let help = "Commands rejected since the start because of a defect of the module.";
        text.metric(name, "counter", help);
        for why in Rejection::DEFECTS {
            let count = rejected.get(&why).copied().unwrap_or_default();
            text.value(name, &[("reason", why.name())], count);
        }
        let name = "quorate_rest_requests_total";
        text.metric(name, "counter", "Requests answered at rest_port since the start, by status.");
        for (status, count) in &self.http.by_status {
            text.value(name, &[("status", &status.to_string())], count);
        }
        let help = "Time until an answer at rest_port began, in s.";
        let answered = self.http.by_status.values().sum();
        text.summary("quorate_rest_request_seconds", help, self.http.time.as_secs_f64(), answered);
        let help = "1 if root has no password.";
        text.gauge("quorate_root_without_password", help, u8::from(self.is_open));
        let help = "Events since the start that are missing in the audit log.";
        text.counter("quorate_audit_dropped_total", help, self.audit_dropped);
        let low = u8::from(status.low_on_disk);
        text.gauge("quorate_low_on_disk", "1 if the disk is almost full.", low);
        text.gauge("quorate_level", "The cluster version in force.", self.frontend.level);
        let (name, waiting) = ("quorate_upgrade_waiting", self.frontend.waiting);
        text.metric(name, "gauge", "1 if this part of the program waits for `quorate upgrade`.");
        text.value(name, &[("part", "level")], u8::from(waiting.level.is_some()));
        text.value(name, &[("part", "catalog")], u8::from(waiting.module));
        modules::of_modules(&self.frontend.modules, text);
        of_requests(&self.requests, text);
        of_stages(&self.frontend.stages, text);
        of_documents(&self.frontend.documents, text);
        of_turns(&self.frontend, text);
        backups::of_backups(&self.frontend.backups, text);
        of_tls(&self.frontend.tls, text);
    }
}

/// Writes a histogram for each stage of a write.
fn of_stages(stages: &[(&str, LatencyCounts)], text: &mut Text) {
    let name = "quorate_write_stage_seconds";
    text.metric(name, "histogram", "Time that writes spent in each stage, in s.");
    for (stage, times) in stages {
        text.histogram(name, &[("stage", stage)], &LATENCY_BOUNDS_US, &times.buckets, times.sum);
    }
}

/// Writes a histogram for each operation that a client has asked for.
fn of_requests(requests: &BTreeMap<Operation, Durations>, text: &mut Text) {
    let name = "quorate_request_duration_seconds";
    text.metric(name, "histogram", "Time until an answer began or the client left, in s.");
    for (operation, times) in requests {
        let labels = [("protocol", operation.protocol.name()), ("operation", operation.name)];
        text.histogram(name, &labels, &BOUNDS_US, &times.buckets, times.sum);
    }
}

/// Writes the metrics about certificates, and about clients that do not use TLS yet.
fn of_tls(status: &TlsStatus, text: &mut Text) {
    let name = "quorate_certificate_expiry_seconds";
    let help = "Time at which the first certificate of this frontend expires, in s since 1970.";
    text.metric(name, "gauge", help);
    if let Some(expires) = status.expires {
        text.value(name, &[], expires);
    }
    let help = "1 if changed files in tls_dir cannot be used.";
    text.gauge("quorate_tls_reload_failed", help, u8::from(status.problem.is_some()));
    let name = "quorate_plain_connections_total";
    text.metric(name, "counter", "Connections without TLS at ports that also accept TLS.");
    for (port, count) in &status.plain {
        text.value(name, &[("port", port.key())], count);
    }
}

/// Writes the metrics about documents in folders and object stores.
fn of_documents(counts: &DocumentCounts, text: &mut Text) {
    let name = "quorate_documents_total";
    text.metric(name, "counter", "External files of modules since the start, by what was done.");
    for (done, count) in [
        ("read", counts.read),
        ("cached", counts.cached),
        ("written", counts.written),
        ("discarded", counts.discarded),
        ("failed", counts.failed),
    ] {
        text.value(name, &[("done", done)], count);
    }
    let help = "Bytes of external files in memory.";
    text.gauge("quorate_document_cache_bytes", help, counts.cached_bytes);
}

/// Writes the metric about requests that take turns at an object.
fn of_turns(frontend: &FrontendStatus, text: &mut Text) {
    let (name, counts) = ("quorate_turns_total", frontend.node.turns);
    text.metric(
        name,
        "counter",
        "Requests that have waited for an advisory lock, by the end of the wait.",
    );
    for (end, count) in
        [("granted", counts.granted), ("ungranted", counts.ungranted), ("served", counts.served)]
    {
        text.value(name, &[("end", end)], count);
    }
}

/// Writes the metrics about all frontends, from the leader's latest report.
fn of_all(report: &HealthReport, text: &mut Text) {
    let numbers = [("alive", report.alive), ("dead", report.dead)];
    text.metric("quorate_frontends", "gauge", "Registered frontends, by state.");
    for (state, number) in numbers {
        text.value("quorate_frontends", &[("state", state)], number);
    }
    let name = "starrocks_fe_node_info";
    text.metric(name, "gauge", "Registered frontends, by state.");
    for (state, number) in numbers {
        text.value(name, &[("type", "fe_node_num"), ("state", state)], number);
    }
    let name = "starrocks_fe_max_journal_replay_lag";
    text.metric(name, "gauge", "Committed entries that the slowest live frontend has not applied.");
    text.value(name, &[("is_leader", "true")], report.lag_lsn_max);
    let name = "quorate_clock_offset_seconds";
    text.metric(name, "gauge", "Time by which a frontend's clock is ahead of the leader's.");
    for (frontend, offset_us) in &report.clock_offsets_us {
        text.value(name, &[("frontend", frontend)], *offset_us as f64 / MICROS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Latency;

    #[test]
    fn a_label_cannot_break_out_of_its_quotes() {
        let mut text = Text::default();
        text.value("m", &[("l", "a\"b\\c\nd")], 1);
        assert_eq!(text.finish(), "m{l=\"a\\\"b\\\\c\\nd\"} 1\n");
    }

    #[test]
    fn a_stage_counts_each_duration_in_its_bucket_and_in_all_longer_ones() {
        let latency = Latency::default();
        for micros in [70, 300, 2_000_000] {
            latency.record(Duration::from_micros(micros));
        }
        let mut text = Text::default();
        of_stages(&[("queue", latency.counts())], &mut text);
        let text = text.finish();
        for (bound, count) in [("0.00005", 0), ("0.0001", 1), ("0.0005", 2), ("1", 2), ("+Inf", 3)]
        {
            let sample = format!("_bucket{{stage=\"queue\",le=\"{bound}\"}} {count}\n");
            assert!(text.contains(&sample), "{sample}{text}");
        }
        assert!(text.contains("_sum{stage=\"queue\"} 2.00037\n"), "{text}");
        assert!(text.contains("_count{stage=\"queue\"} 3\n"), "{text}");
    }

    #[test]
    fn every_sample_of_all_frontends_belongs_to_a_metric_with_a_type() {
        let mut text = Text::default();
        let clock_offsets_us = vec![("10.0.0.1:9010".to_owned(), -1_500_000)];
        of_all(&HealthReport { alive: 2, dead: 1, lag_lsn_max: 7, clock_offsets_us }, &mut text);
        let text = text.finish();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let name = line.split(['{', ' ']).next().unwrap_or_default();
            assert!(text.contains(&format!("# TYPE {name} gauge\n")), "{line}");
        }
        assert!(text.contains("quorate_frontends{state=\"dead\"} 1\n"));
        assert!(text.contains("{frontend=\"10.0.0.1:9010\"} -1.5\n"));
    }
}
