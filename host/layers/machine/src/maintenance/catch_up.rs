//! Applies the committed entries that a state lacks.
//!
//! The state has no WAL, so it lacks the entries after its last flush if the process was killed.
//! The log has these entries, and the position up to which they are known to be committed.

use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::maintenance::error::MaintenanceError;
use crate::maintenance::thread::run_on_apply_thread;
use crate::state_machine::{CrashMarker, Machine, read_mark};
use crate::storage::{Log, StateStore};
use crate::types::Lsn;
use crate::wasm::Runtime;

/// Size of the entries that are applied together, in bytes. The time is checked after each run.
const RUN_BYTES: usize = 64 << 10;
/// Pause before an entry that failed is applied again.
const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// Applies the entries after the state that are known to be committed, and begins no further run
/// after `time`. If `runtime` compiles modules on other threads, an entry that fails is applied
/// again until then, because it may need such a module. Does nothing if the log does not continue
/// the state, or if the state is quarantined. Stops before an entry that, by `marker`, has ended
/// earlier processes. No Raft node may use the log. Blocks.
///
/// # Errors
/// If storage fails, or an entry cannot be applied. The entries before that one are applied then.
pub fn catch_up(
    log: &Log,
    state: Arc<dyn StateStore>,
    runtime: Runtime,
    time: Duration,
    marker: Option<&Arc<CrashMarker>>,
) -> Result<(), MaintenanceError> {
    let began = Instant::now();
    let applied = read_mark(&*state.view())?.last;
    let continues = log.positions().purged <= applied;
    let committed = log.last_committed()?.filter(|id| continues && Some(*id) > applied);
    let Some(committed) = committed else { return Ok(()) };
    let may_recover = runtime.compiles_aside();
    run_on_apply_thread(|| {
        let (machine, mut applier) = Machine::open(state, runtime)?;
        machine.close_gate(marker)?;
        let mut next = applied.map_or(0, |id| id.index + 1);
        let mut entries_max = usize::MAX;
        while next <= committed.index && machine.quarantine().is_none() {
            let mut run = log.read(next..committed.index + 1, RUN_BYTES)?;
            run.truncate(entries_max);
            match applier.apply_run(&run, &|_| Ok(())) {
                Ok(replies) => {
                    next += replies.len() as u64;
                    entries_max = usize::MAX;
                    if replies.is_empty() || began.elapsed() >= time {
                        break;
                    }
                }
                Err(fault) if applier.is_broken() => return Err(MaintenanceError::Apply(fault)),
                // The first half may not contain the entry that fails.
                Err(_) if run.len() > 1 => entries_max = run.len() / 2,
                Err(_) if may_recover && began.elapsed() < time => sleep(RETRY_PAUSE),
                Err(fault) => return Err(MaintenanceError::Apply(fault.at_entry(Lsn(next)))),
            }
        }
        Ok(())
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate_wire::Codec;

    use super::*;
    use crate::state_machine::tests::support::{self, Client, Guest, found, runtime, started};
    use crate::storage::LogOptions;
    use crate::storage::log::SimLogDevice;
    use crate::storage::state::MemoryState;
    use crate::types::ModuleDigest;

    /// Returns an empty state, and a log in which all entries of `history` are committed.
    fn killed(history: &support::Log) -> (Log, Arc<MemoryState>) {
        let log = Log::open(Arc::new(SimLogDevice::new()), LogOptions::default()).unwrap();
        log.append_durably(history.entries.clone()).unwrap();
        log.commit_durably(history.entries.last().unwrap().log_id).unwrap();
        (log, Arc::new(MemoryState::new()))
    }

    fn applied(state: &MemoryState) -> Option<u64> {
        read_mark(&*state.view()).unwrap().last.map(|id| id.index)
    }

    #[test]
    fn an_entry_that_cannot_be_applied_keeps_back_none_before_it() {
        let mut history = support::Log::default();
        history.push(support::voters(&[1]));
        history.commands(&[Client::new(1).host(found())]);
        let mut newer = Client::new(2).host(found()).pack();
        newer[0] = 9;
        history.packed(&[newer.into()]);
        let (log, state) = killed(&history);
        let runtime = Runtime::without_engine();
        let result = catch_up(&log, Arc::clone(&state) as _, runtime, Duration::MAX, None);
        assert!(matches!(result, Err(MaintenanceError::Apply(_))), "{result:?}");
        assert_eq!(applied(&state), Some(1));
    }

    #[test]
    fn it_waits_for_a_module_that_another_thread_compiles() {
        let (first, second) = (Guest::first(), Guest::written("m", "2.0.0", 1, &[]));
        let mut client = Client::new(1);
        let mut history = started(&first, &mut client);
        let switch = [second.acknowledge(1), second.activate(Some(&first))];
        for command in second.install().into_iter().chain(switch) {
            history.commands(&[client.host(command)]);
        }
        let (log, state) = killed(&history);
        let runtime = runtime().with_background_compiler().unwrap();
        catch_up(&log, Arc::clone(&state) as _, runtime, Duration::from_secs(120), None).unwrap();
        assert_eq!(applied(&state), Some(history.lsn().0));
    }

    #[test]
    fn it_looks_at_the_time_after_a_few_entries() {
        let mut history = support::Log::default();
        let mut client = Client::new(1);
        for _ in 0..8 {
            let payload = vec![0; RUN_BYTES / 2];
            history.commands(&[client.module(ModuleDigest::of(b"none"), payload)]);
        }
        let (log, state) = killed(&history);
        let run = |time| {
            catch_up(&log, Arc::clone(&state) as _, Runtime::without_engine(), time, None).unwrap();
            applied(&state).unwrap()
        };
        assert!(run(Duration::ZERO) < history.lsn().0);
        assert_eq!(run(Duration::MAX), history.lsn().0);
    }
}
