//! Decides whether the use of the machines has levelled off.
//!
//! Snapshots and swaps make the use rise and fall. So the mean of the last quarter of a run is
//! compared with that of the quarter before, for each frontend.

use super::fleet::{FRONTENDS, name};
use super::samples::{Resource, Sample};
use crate::prove::{Finding, Row};

const GROWTH_PERCENT_MAX: u64 = 10;
/// This much growth is noise, however low the level is.
const DISK_NOISE_MIB: u64 = 32;
const MEMORY_NOISE_MIB: u64 = 16;
const DESCRIPTORS_NOISE: u64 = 8;

/// The means of one frontend in the last two quarters.
struct Level {
    at: usize,
    before: u64,
    last: u64,
}

/// Returns a check for each resource.
pub(super) fn growth(samples: &[Sample]) -> Vec<Row> {
    Resource::ALL.map(|resource| growth_of(resource, samples)).into()
}

fn growth_of(resource: Resource, samples: &[Sample]) -> Row {
    let noise = match resource {
        Resource::Disk => DISK_NOISE_MIB,
        Resource::Memory => MEMORY_NOISE_MIB,
        Resource::Descriptors => DESCRIPTORS_NOISE,
    };
    let mean = |at: usize, quarter: usize| {
        let part = &samples[samples.len() * (quarter - 1) / 4..samples.len() * quarter / 4];
        let sum: u64 = part.iter().map(|sample| resource.of(&sample.machines[at])).sum();
        sum / part.len().max(1) as u64
    };
    let level = |at| Level { at, before: mean(at, 3), last: mean(at, 4) };
    let levels = Vec::from_iter((0..FRONTENDS).map(level));
    let grows = |it: &&Level| it.last > it.before + noise.max(it.before * GROWTH_PERCENT_MAX / 100);
    let shown = levels.iter().map(|it| format!("{} {} to {}", name(it.at), it.before, it.last));
    Row::new(
        format!("{}, third to last quarter", resource.label()),
        Vec::from_iter(shown).join(", "),
        Finding::Violations(levels.iter().filter(grows).count()),
    )
}

/// Returns the highest use on any machine, for each resource.
pub(super) fn figures(samples: &[Sample]) -> Vec<Row> {
    let figure = |resource: Resource| {
        let first = resource.peak(samples.first());
        let last = resource.peak(samples.last());
        let peak = resource.peak(samples);
        Row::figure(
            resource.label(),
            format!("{first} at first, at most {peak}, {last} at the end"),
        )
    };
    Resource::ALL.map(figure).into()
}

#[cfg(test)]
mod tests {
    use super::super::samples::Used;
    use super::*;

    fn fails(descriptors: impl Fn(u64) -> u64) -> bool {
        let sample = |seconds: u64| {
            let mut machines = vec![Used::default(); FRONTENDS];
            machines[FRONTENDS - 1].descriptors = descriptors(seconds);
            Sample { seconds, machines }
        };
        growth(&Vec::from_iter((0..400).map(sample))).iter().any(Row::fails)
    }

    #[test]
    fn a_leak_of_one_frontend_fails_but_early_growth_and_waves_do_not() {
        assert!(fails(|seconds| 100 + seconds / 4));
        assert!(!fails(|seconds| seconds.min(200)));
        assert!(!fails(|seconds| 100 + seconds % 30 * 3));
    }
}
