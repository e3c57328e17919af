//! Clients that write without a break.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// The pause after a failed write.
const FAILURE_PAUSE: Duration = Duration::from_millis(2);

/// Writes once, and returns whether that was acknowledged.
pub(super) type Writer = Arc<dyn Fn() -> bool + Send + Sync>;

/// The writes at one voter.
pub(super) struct Load {
    stop: Arc<AtomicBool>,
    driver: JoinHandle<Vec<Option<Instant>>>,
}

impl Load {
    /// Each write begins when the previous one is answered, or else after `patience`. So a write
    /// that a system has lost does not hide that the system serves again.
    pub fn start(writer: Writer, patience: Duration) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let is_stopped = Arc::clone(&stop);
        let driver = thread::spawn(move || {
            let (outcomes, all) = mpsc::channel();
            while !is_stopped.load(Ordering::Relaxed) {
                let (running, ended) = mpsc::channel::<()>();
                let writer = Arc::clone(&writer);
                let outcomes = outcomes.clone();
                thread::spawn(move || {
                    let acknowledged = writer().then(Instant::now);
                    outcomes.send(acknowledged).expect("the driver waits for all writes");
                    if acknowledged.is_none() {
                        thread::sleep(FAILURE_PAUSE);
                    }
                    drop(running);
                });
                let _ = ended.recv_timeout(patience);
            }
            drop(outcomes);
            all.into_iter().collect()
        });
        Self { stop, driver }
    }

    pub fn stop(&self) {
        self.stop.store(true, Ordering::Relaxed);
    }

    /// Returns the time of the acknowledgement of each write.
    pub fn join(self) -> Vec<Option<Instant>> {
        self.driver.join().expect("a client does not panic")
    }
}
