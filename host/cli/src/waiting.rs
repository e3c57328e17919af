//! Waits for frontends, and shows that the wait goes on. A large module compiles for minutes on a
//! busy machine, so the time of a compilation counts against no shorter limit.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use quorate::compile_cache::{COMPILE_TIMEOUT, is_compiling};

use crate::table;

/// The pause between two questions to the cluster.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);
/// The time between two lines about the same wait.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(15);

/// Prints a line with the elapsed time at intervals.
struct Progress {
    began: Instant,
    lines: u32,
}

impl Progress {
    fn new() -> Self {
        Self { began: Instant::now(), lines: 0 }
    }

    fn tell(&mut self, what: &str) {
        let elapsed = self.began.elapsed();
        if elapsed >= PROGRESS_INTERVAL * (self.lines + 1) {
            self.lines = elapsed.div_duration_f32(PROGRESS_INTERVAL) as u32;
            table::print_error(&format!("{what} ({} s)", elapsed.as_secs()));
        }
    }
}

/// Awaits `work`, and prints `what` at intervals meanwhile.
pub async fn with_progress<T>(what: &str, work: impl Future<Output = T>) -> T {
    let (mut work, mut progress) = (std::pin::pin!(work), Progress::new());
    loop {
        match tokio::time::timeout(LOOK_INTERVAL, &mut work).await {
            Ok(result) => return result,
            Err(_) => progress.tell(what),
        }
    }
}

/// Waits until `missing` names no frontend any more. `task` is what these frontends must do.
pub async fn for_frontends(
    task: &str,
    limit: Duration,
    mut missing: impl AsyncFnMut() -> anyhow::Result<String>,
) -> anyhow::Result<()> {
    let (mut progress, mut shown) = (Progress::new(), String::new());
    loop {
        let names = missing().await?;
        if names.is_empty() {
            return Ok(());
        }
        anyhow::ensure!(
            progress.began.elapsed() < limit,
            "{names} did not {task} within {} s; see ErrMsg in SHOW FRONTENDS",
            limit.as_secs()
        );
        let line = format!("waiting for {names} to {task}");
        if names != shown {
            table::print_error(&line);
            shown = names;
        }
        progress.tell(&line);
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}

/// The time limit for the start of frontends on this machine. It begins anew after a compilation.
pub struct StartLimit {
    limit: Duration,
    /// The folder for which the frontends compile.
    modules: PathBuf,
    since: Instant,
    progress: Progress,
}

impl StartLimit {
    pub fn new(limit: Duration, modules: PathBuf) -> Self {
        Self { limit, modules, since: Instant::now(), progress: Progress::new() }
    }

    /// Returns whether the time is over. During a compilation, prints a line at intervals.
    pub fn is_over(&mut self) -> bool {
        if self.progress.began.elapsed() < COMPILE_TIMEOUT && is_compiling(&self.modules) {
            self.since = Instant::now();
            self.progress.tell("compiling a module to machine code");
        }
        self.since.elapsed() >= self.limit
    }
}
