//! Writes each event as one line, unless [`Repeats`] leaves it out.

use std::io::{self, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use quorate::session::LineQueue;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

use super::repeats::{LeftOut, Repeats};

/// Time between two looks for repetitions that have ended.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);

/// Writes events to a queue. Clones share the queue and the counts.
#[derive(Clone)]
pub struct Lines {
    queue: LineQueue<Vec<u8>>,
    is_json: bool,
    repeats: Arc<Mutex<Repeats>>,
}

/// Writes one event.
pub struct Line<'a> {
    lines: &'a Lines,
    /// The place in the code.
    place: &'static str,
    level: Level,
}

impl Lines {
    pub fn new(queue: LineQueue<Vec<u8>>, is_json: bool) -> Self {
        Self { queue, is_json, repeats: Arc::default() }
    }

    /// Tells how many lines were left out, whenever that is due. Never returns.
    pub async fn run(self) {
        loop {
            tokio::time::sleep(LOOK_INTERVAL).await;
            self.tell(self.repeats.lock().take_due(Instant::now()));
        }
    }

    /// Tells the remaining counts, and waits as [`LineQueue::finish`] does.
    pub fn finish(&self, timeout: Duration) -> bool {
        self.tell(self.repeats.lock().take_all());
        self.queue.finish(timeout)
    }

    /// Writes the last line of each series, with the number of those before it.
    fn tell(&self, due: Vec<LeftOut>) {
        for LeftOut { last, count } in due {
            let more = count - 1;
            self.push(match last.strip_suffix('}').filter(|_| self.is_json) {
                _ if more == 0 => last,
                Some(members) => format!("{members},\"left_out\":{more}}}"),
                None => format!("{last} [{more} more lines like this were left out]"),
            });
        }
    }

    fn push(&self, line: String) {
        let line = (line + "\n").into_bytes();
        let bytes = line.len();
        self.queue.push(line, bytes);
    }
}

impl<'a> MakeWriter<'a> for Lines {
    type Writer = Line<'a>;

    fn make_writer(&'a self) -> Line<'a> {
        Line { lines: self, place: "", level: Level::TRACE }
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> Line<'a> {
        Line { lines: self, place: event.name(), level: *event.level() }
    }
}

impl Write for Line<'_> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let line = String::from_utf8_lossy(event.strip_suffix(b"\n").unwrap_or(event)).into_owned();
        // Both forms begin with the time, which has neither a blank nor a comma.
        let timeless = line.trim_start_matches(|c| c != ' ' && c != ',');
        let warning = (self.level <= Level::WARN).then_some(timeless);
        // Details are not limited, because only an operator can turn them on.
        if self.level > Level::INFO
            || self.lines.repeats.lock().admits(self.place, &line, warning, Instant::now())
        {
            self.lines.push(line);
        }
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::fs::read_to_string;

    use serde_json::{Value, json};

    use super::super::{Form, write_to};
    use super::*;

    /// Returns the log of five equal warnings of a library, and of two equal notes.
    fn logged(is_json: bool) -> Vec<String> {
        log_of(is_json, || {
            (0..5).for_each(|_| tracing::warn!(target: "h2", to = 7, "a \"hunter2\"\r\nb"));
            (0..2).for_each(|_| tracing::info!("note"));
        })
    }

    fn log_of(is_json: bool, events: impl FnOnce()) -> Vec<String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut form = Form { is_json, ..Form::default() };
        form.secrets.add("hunter2");
        let queue = write_to(Box::new(file.reopen().unwrap()), form.clone()).unwrap();
        let lines = Lines::new(queue, is_json);
        let log = tracing_subscriber::fmt().with_ansi(false).event_format(form);
        tracing::subscriber::with_default(log.with_writer(lines.clone()).finish(), events);
        assert!(lines.finish(Duration::from_secs(60)));
        read_to_string(file.path()).unwrap().lines().map(str::to_owned).collect()
    }

    #[test]
    fn no_message_and_no_field_controls_the_terminal_of_a_reader() {
        let text = "a\0\u{1b}[2J\u{9b}\u{202e}\u{2066}\nb";
        for is_json in [false, true] {
            let lines = log_of(is_json, || tracing::warn!(field = %text, "{text}"));
            assert_eq!(lines.len(), 1, "{lines:?}");
            assert!(lines[0].bytes().all(|byte| matches!(byte, b' '..=b'~')), "{lines:?}");
            assert_eq!(lines[0].matches(r"\u202e\u2066\nb").count(), 2, "{lines:?}");
        }
    }

    #[test]
    fn a_repeated_text_with_line_breaks_is_one_line_and_a_count() {
        let lines = logged(false);
        let first = r#"Z  WARN h2: a "***"\r\nb to=7"#;
        assert_eq!(lines.len(), 4, "{lines:?}");
        assert!(lines[0].ends_with(first), "{lines:?}");
        assert!(lines[3].ends_with(&format!("{first} [3 more lines like this were left out]")));
    }

    #[test]
    fn each_line_of_json_is_an_object_without_secrets() {
        let parse = |line: &String| serde_json::from_str(line).unwrap();
        let lines: Vec<Value> = logged(true).iter().map(parse).collect();
        assert_eq!(lines.len(), 4, "{lines:?}");
        let last = json!({
            "timestamp": lines[3]["timestamp"], "level": "WARN", "target": "h2",
            "message": "a \"***\"\r\nb", "fields": {"to": 7}, "left_out": 3,
        });
        assert_eq!(lines[3], last);
    }
}
