//! The metrics of each call of the active modules.

use quorate_base::prometheus::MetricsText;

use crate::state_machine::CallFigures;
use crate::types::LATENCY_BOUNDS_US;

/// Returns the metrics as text.
pub(super) fn metrics(calls: &[CallFigures]) -> String {
    let mut text = MetricsText::default();
    let requested = || calls.iter().filter(|call| call.durations.count() > 0);

    let name = "quorate_module_calls_total";
    text.metric(name, "counter", "Requests for a call that this frontend has got.");
    requested().for_each(|call| text.value(name, &labels(call), call.durations.count()));

    let name = "quorate_module_call_errors_total";
    text.metric(name, "counter", "Those requests that ended with an error, also the module's own.");
    requested().for_each(|call| text.value(name, &labels(call), call.errors));

    let name = "quorate_module_call_duration_seconds";
    text.metric(name, "histogram", "Time from such a request to its answer, without the login.");
    for call in requested() {
        let durations = &call.durations;
        text.histogram(name, &labels(call), &LATENCY_BOUNDS_US, &durations.buckets, durations.sum);
    }

    // Each frontend applies all commands, so these figures are those of the whole cluster.
    let name = "quorate_module_call_fuel";
    text.metric(name, "summary", "Fuel of the applied commands, whichever frontend got them.");
    for call in calls.iter().filter(|call| call.applied_commands > 0) {
        text.sum_and_count(name, &labels(call), call.fuel, call.applied_commands);
    }
    text.finish()
}

fn labels(call: &CallFigures) -> [(&str, &str); 2] {
    [("module", &call.module), ("call", &call.call)]
}
