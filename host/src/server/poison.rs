//! Notices a command that ends this process, or that never returns.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::cluster::Health;
use crate::cluster::aborts::Aborts;
use crate::state_machine::CrashMarker;
use crate::storage::{DataDirectory, Log};
use crate::types::Lsn;

/// Pause between two looks at the running command.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);
/// Time after which a command counts as hanging. Its fuel lasts for about ten seconds at most.
const HANG_TIME: Duration = Duration::from_secs(60);

/// Opens the crash marker. A frontend without one works too, but repeats a crash for ever.
pub(super) fn open_crash_marker(directory: &DataDirectory, log: &Log) -> Option<Arc<CrashMarker>> {
    let path = directory.path().join(CrashMarker::FILE_NAME);
    let last_logged = Lsn(log.positions().last.map_or(0, |last| last.index));
    let opened = CrashMarker::open(&path, last_logged);
    if let Err(error) = &opened {
        tracing::warn!("cannot write {}: {error}", path.display());
    }
    opened.ok().map(Arc::new)
}

/// Reports a command that does not return. Nothing can interrupt it, but the next start waits
/// before it. Never returns.
pub(super) async fn watch_hangs(health: Health, log: Log) {
    let (machine, aborts) = (health.cluster().machine().clone(), Aborts::new(health, log));
    let (mut watched, mut since) = (None, Instant::now());
    loop {
        sleep(LOOK_INTERVAL).await;

        // The first activation waits for the compiler, and a blocked command is tried again.
        let running = machine.running_command();
        if running != watched || machine.active().is_none() || machine.blocked().is_some() {
            (watched, since) = (running, Instant::now());
        }

        if let Some(command) = watched
            && since.elapsed() >= HANG_TIME
            && machine.hang().is_none()
            && let Ok(Some(entry)) = aborts.entry(command.lsn).await
        {
            let culprit = machine.view().culprit(&entry, command.index);
            let words = format!(
                "this frontend has run {}, for over {} s. If that does not end, restart the \
                 frontend, which then waits before the command. {}",
                culprit.description,
                HANG_TIME.as_secs(),
                culprit.way_out(command)
            );
            tracing::error!("{words}");
            machine.note_hang(command, words);
        }
    }
}
