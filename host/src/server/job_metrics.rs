//! The metrics of the work that waits in modules: jobs, and requests to other services.

use quorate_base::prometheus::MetricsText;

use crate::cluster::Cluster;
use crate::state_machine::{JobBacklog, OutboxBacklog};

const DELAY: &str = "quorate_job_delay_seconds";
const FAILURES: &str = "quorate_job_failures";

/// Returns the metrics of all backlogs. Blocks.
pub(super) fn metrics(cluster: &Cluster) -> String {
    let view = cluster.machine().view();
    // If the state cannot be read, the other metrics are needed all the more.
    let outboxes = view.outbox_backlogs(cluster.now_us()).unwrap_or_default();
    of_jobs(&view.job_backlogs()) + &of_outboxes(&outboxes, view.are_outboxes_held())
}

fn of_jobs(backlogs: &[JobBacklog]) -> String {
    let mut text = MetricsText::default();
    text.metric(DELAY, "gauge", "Time for which the first waiting job has been due.");
    for backlog in backlogs {
        text.value(DELAY, &[("module", backlog.module.as_str())], backlog.delay.as_secs_f64());
    }
    text.metric(FAILURES, "gauge", "Failed runs in a row of a job that keeps failing; 0 below 3.");
    for backlog in backlogs {
        text.value(FAILURES, &[("module", backlog.module.as_str())], backlog.failures);
    }
    text.finish()
}

fn of_outboxes(backlogs: &[OutboxBacklog], is_held: bool) -> String {
    let mut text = MetricsText::default();
    let mut gauge = |name: &str, help: &str, value: &dyn Fn(&OutboxBacklog) -> f64| {
        text.metric(name, "gauge", help);
        for backlog in backlogs {
            let (module, receiver) = (backlog.module.as_str(), backlog.receiver.as_str());
            text.value(name, &[("module", module), ("receiver", receiver)], value(backlog));
        }
    };
    gauge("quorate_outbox_requests", "Requests without a final answer.", &|it| it.requests as f64);
    gauge("quorate_outbox_age_seconds", "Age of the oldest request.", &|it| it.age.as_secs_f64());
    gauge("quorate_outbox_held", "1 until an operator resumes sending.", &|_| f64::from(is_held));
    text.finish()
}
