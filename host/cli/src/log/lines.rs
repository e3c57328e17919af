//! Writes each event as one line, and limits the lines of each place in the code.
//!
//! Events contain texts of clients. A text with a line break must not look like another event, and
//! a client that repeats a mistake must not push everything else out of the log.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate::session::LineQueue;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

/// The maximum number of lines that one place in the code writes within [`WINDOW`]. Details (levels
/// `debug` and `trace`) are not limited, because only an operator can turn them on.
const LINES_MAX: u32 = 600;
const WINDOW: Duration = Duration::from_secs(60);

/// Writes events to a queue.
pub struct Lines {
    queue: LineQueue<Vec<u8>>,
    /// The current window of each place in the code, by the name of the event.
    windows: Mutex<BTreeMap<&'static str, Window>>,
}

struct Window {
    since: Instant,
    lines: u32,
}

/// Writes one event.
pub struct Line<'a> {
    /// `None` if the event is left out.
    queue: Option<&'a LineQueue<Vec<u8>>>,
    /// The number of similar events that were left out before this one.
    left_out: u32,
}

impl Lines {
    pub fn new(queue: LineQueue<Vec<u8>>) -> Self {
        Self { queue, windows: Mutex::default() }
    }

    /// Counts an event. Returns `None` if it must be left out. The first event of a window returns
    /// how many events from the same place in the code were left out in the previous window, and
    /// all others return 0.
    fn count(&self, event: &'static str, now: Instant) -> Option<u32> {
        let mut windows = self.windows.lock();
        let window = windows.entry(event).or_insert(Window { since: now, lines: 0 });
        let mut left_out = 0;
        if now.saturating_duration_since(window.since) >= WINDOW {
            left_out = window.lines.saturating_sub(LINES_MAX);
            *window = Window { since: now, lines: 0 };
        }
        window.lines = window.lines.saturating_add(1);
        (window.lines <= LINES_MAX).then_some(left_out)
    }
}

impl<'a> MakeWriter<'a> for Lines {
    type Writer = Line<'a>;

    fn make_writer(&'a self) -> Line<'a> {
        Line { queue: Some(&self.queue), left_out: 0 }
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> Line<'a> {
        if *event.level() > Level::INFO {
            return self.make_writer();
        }
        match self.count(event.name(), Instant::now()) {
            Some(left_out) => Line { left_out, ..self.make_writer() },
            None => Line { queue: None, left_out: 0 },
        }
    }
}

impl Write for Line<'_> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let Some(queue) = self.queue else { return Ok(event.len()) };
        let mut line = Vec::with_capacity(event.len());
        for byte in event.strip_suffix(b"\n").unwrap_or(event) {
            match byte {
                b'\n' => line.extend(b"\\n"),
                b'\r' => line.extend(b"\\r"),
                byte => line.push(*byte),
            }
        }
        if self.left_out > 0 {
            write!(line, " [{} more lines like this were left out]", self.left_out)?;
        }
        line.push(b'\n');
        let bytes = line.len();
        queue.push(line, bytes);
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::fs::{File, read_to_string};

    use super::super::write_to;
    use super::*;

    #[test]
    fn a_text_with_line_breaks_stays_one_line() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let lines = Lines::new(
            write_to(Box::new(File::create(&path).unwrap()), Default::default()).unwrap(),
        );
        lines.make_writer().write_all(b"WARN user=x\r\n2026-12-17 INFO forged\n").unwrap();
        let mut line = lines.make_writer();
        line.left_out = 3;
        line.write_all(b"next\n").unwrap();
        assert!(lines.queue.finish(Duration::from_secs(60)));
        assert_eq!(
            read_to_string(&path).unwrap(),
            "WARN user=x\\r\\n2026-12-17 INFO forged\nnext [3 more lines like this were left out]\n"
        );
    }

    #[test]
    fn one_place_cannot_fill_the_log() {
        let queue = write_to(Box::new(io::sink()), Default::default()).unwrap();
        let (lines, now) = (Lines::new(queue), Instant::now());
        let written = (0..LINES_MAX + 50).filter(|_| lines.count("one", now).is_some()).count();
        assert_eq!(written, LINES_MAX as usize);
        assert_eq!(lines.count("other", now), Some(0));
        assert_eq!(lines.count("one", now + WINDOW), Some(50));
        assert_eq!(lines.count("one", now + WINDOW), Some(0));
    }
}
