//! The metrics of the jobs of modules.

use quorate_base::prometheus::MetricsText;

use crate::state_machine::JobBacklog;

const DELAY: &str = "quorate_job_delay_seconds";
const FAILURES: &str = "quorate_job_failures";

/// Returns the metrics of these backlogs.
pub(super) fn metrics(backlogs: &[JobBacklog]) -> String {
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
