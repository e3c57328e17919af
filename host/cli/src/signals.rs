//! The signals that would end a command.

use tokio::signal::unix::{Signal, SignalKind, signal};

/// Receives SIGTERM and SIGINT, so that they do not end the process.
pub struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

impl StopSignals {
    pub fn new() -> std::io::Result<Self> {
        let (terminate, interrupt) = (SignalKind::terminate(), SignalKind::interrupt());
        Ok(Self { terminate: signal(terminate)?, interrupt: signal(interrupt)? })
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}

/// Lets a write beyond the limit of a file's size fail with an error. By default, its signal ends
/// the process without a word.
pub fn log_file_limit() -> std::io::Result<()> {
    let mut signals = signal(SignalKind::from_raw(signal_hook::consts::SIGXFSZ))?;
    tokio::spawn(async move {
        while signals.recv().await.is_some() {
            tracing::error!(
                "a file has reached the limit of its size; remove LimitFSIZE or ulimit -f"
            );
        }
    });
    Ok(())
}

/// Waits for the end of standard input, and discards what comes before.
pub async fn stdin_closed() {
    // Use a thread, because a read from standard input cannot be cancelled.
    let (closed, wait) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || {
        let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
        let _ = closed.send(());
    });
    let _ = wait.await;
}
