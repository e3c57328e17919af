//! Writes the lines of a log on a thread of its own.
//!
//! The threads of consensus and of clients log too. If they waited for a slow disk, a leader would
//! send no heartbeats and lose its leadership.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;
use std::{io, iter, thread};

/// A queue of lines that a thread writes. Clones share the queue. The thread ends when the last
/// clone is dropped and all lines are written.
#[derive(Clone)]
pub struct LineQueue<T> {
    items: Sender<Item<T>>,
    counts: Arc<Counts>,
    bytes_max: usize,
}

enum Item<T> {
    /// A line and its size in bytes.
    Line(T, usize),
    /// Asks for a message as soon as all lines before this item are written.
    Finish(Sender<()>),
}

#[derive(Default)]
struct Counts {
    /// The size of the lines that wait or are being written, in bytes.
    waiting_bytes: AtomicUsize,
    lost: AtomicU64,
}

impl<T: Send + 'static> LineQueue<T> {
    /// Starts a thread with this name. It calls `write` with all lines that wait, and with the
    /// number of lines that were lost since the last call that succeeded. Lines are lost if `write`
    /// fails for them, and if more than `bytes_max` bytes would wait.
    ///
    /// After the first line, the thread waits for `pause`, so that one call can write more lines.
    ///
    /// # Errors
    /// If the system cannot create the thread.
    pub fn start(
        name: &str,
        bytes_max: usize,
        pause: Duration,
        write: impl FnMut(Vec<T>, u64) -> io::Result<()> + Send + 'static,
    ) -> io::Result<Self> {
        let (items, queued) = channel();
        let counts = Arc::new(Counts::default());
        let shared = Arc::clone(&counts);
        let run = move || shared.write(&queued, pause, write);
        thread::Builder::new().name(name.to_owned()).spawn(run)?;
        Ok(Self { items, counts, bytes_max })
    }

    /// Adds a line of so many bytes. Never waits for the disk.
    pub fn push(&self, line: T, bytes: usize) {
        let Counts { waiting_bytes, lost } = &*self.counts;
        let fits = waiting_bytes.fetch_add(bytes, Relaxed) + bytes <= self.bytes_max;
        if !fits || self.items.send(Item::Line(line, bytes)).is_err() {
            waiting_bytes.fetch_sub(bytes, Relaxed);
            lost.fetch_add(1, Relaxed);
        }
    }

    /// Returns the number of lines that were lost since the start.
    pub fn lost(&self) -> u64 {
        self.counts.lost.load(Relaxed)
    }

    /// Waits until the lines so far are written or lost. Returns false if that takes longer than
    /// `timeout`, because a failed disk may never answer.
    pub fn finish(&self, timeout: Duration) -> bool {
        let (done, finished) = channel();
        self.items.send(Item::Finish(done)).is_ok() && finished.recv_timeout(timeout).is_ok()
    }
}

impl Counts {
    /// Writes lines until all clones of the queue are dropped.
    fn write<T>(
        &self,
        queued: &Receiver<Item<T>>,
        pause: Duration,
        mut write: impl FnMut(Vec<T>, u64) -> io::Result<()>,
    ) {
        // The number of lost lines that `write` knows.
        let mut told = 0;
        while let Ok(first) = queued.recv() {
            thread::sleep(pause);
            let (mut lines, mut bytes, mut finishing) = (Vec::new(), 0, Vec::new());
            // The loop ends, because no more than `bytes_max` bytes can wait until `write` returns.
            for item in iter::once(first).chain(queued.try_iter()) {
                match item {
                    Item::Line(line, size) => {
                        lines.push(line);
                        bytes += size;
                    }
                    Item::Finish(done) => finishing.push(done),
                }
            }
            let (count, lost) = (lines.len() as u64, self.lost.load(Relaxed));
            match write(lines, lost - told) {
                Ok(()) => told = lost,
                Err(_) => {
                    self.lost.fetch_add(count, Relaxed);
                }
            }
            self.waiting_bytes.fetch_sub(bytes, Relaxed);
            for done in finishing {
                // The caller may have stopped waiting.
                let _ = done.send(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use parking_lot::Mutex;

    use super::*;

    const BYTES_MAX: usize = 10;
    const PATIENCE: Duration = Duration::from_secs(60);

    #[test]
    fn a_disk_that_hangs_costs_lines_and_no_waiting() {
        let (gate, (sender, written)) = (Arc::new(Mutex::new(())), channel());
        let opened = Arc::clone(&gate);
        let write = move |lines: Vec<usize>, lost: u64| {
            let _open = opened.lock();
            sender.send((lines, lost)).map_err(io::Error::other)
        };
        let queue = LineQueue::start("test", BYTES_MAX, Duration::ZERO, write).unwrap();
        let closed = gate.lock();
        for line in 0..BYTES_MAX + 5 {
            queue.push(line, 1);
        }
        assert_eq!(queue.lost(), 5);
        assert!(!queue.finish(Duration::from_millis(1)));
        drop(closed);
        assert!(queue.finish(PATIENCE));
        let (lines, lost): (Vec<_>, Vec<_>) = written.try_iter().unzip();
        assert_eq!(lines.concat(), (0..BYTES_MAX).collect::<Vec<_>>());
        assert_eq!(lost.iter().sum::<u64>(), 5, "the writer knows of the last lost lines too");
    }

    #[test]
    fn lines_that_cannot_be_written_are_reported_once_the_disk_works() {
        let (sender, reported) = channel();
        let write = move |lines: Vec<u8>, lost: u64| match lines.is_empty() {
            true => sender.send(lost).map_err(io::Error::other),
            false => Err(io::Error::other("the disk is full")),
        };
        let queue = LineQueue::start("test", BYTES_MAX, Duration::ZERO, write).unwrap();
        queue.push(0, 1);
        assert!(queue.finish(PATIENCE));
        assert_eq!(queue.lost(), 1);
        // The first call may have come together with the line.
        assert!(queue.finish(PATIENCE));
        assert_eq!(reported.try_iter().sum::<u64>(), 1);
    }
}
