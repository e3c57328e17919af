//! A file that the threads of the logs write: a log file, or standard output.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::signal::unix::{SignalKind, signal};

use super::append;

/// A writer whose clones never write into each other's lines.
pub struct Shared<W>(Arc<Mutex<W>>);

impl<W> Clone for Shared<W> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<W: Write> Write for Shared<W> {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        self.0.lock().write_all(lines).map(|()| lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.lock().flush()
    }
}

/// Returns standard output. It has a lock of its own, because the end of the program takes that of
/// [`io::stdout`], and must not wait for a pipe that nobody reads.
pub fn console() -> io::Result<Shared<File>> {
    let file = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    Ok(Shared(Arc::new(Mutex::new(file))))
}

/// Writes a log file, and begins a new one when it reaches `bytes_max`.
pub struct Rolling {
    folder: PathBuf,
    name: &'static str,
    file: File,
    /// The number of bytes after which the size of the file is checked again.
    room: u64,
    bytes_max: u64,
    /// The number of renamed files that are kept.
    kept: u16,
}

impl Rolling {
    pub fn open(
        folder: &Path,
        name: &'static str,
        bytes_max: u64,
        kept: u16,
    ) -> anyhow::Result<Self> {
        let file = append(folder, name)?;
        Ok(Self { folder: folder.to_owned(), name, file, room: 0, bytes_max, kept })
    }

    /// Returns a writer whose file is opened again at each SIGHUP. That happens between two writes,
    /// so each line is in the old file or in the new one. Needs a tokio runtime.
    pub fn reopened_at_hangup(self) -> io::Result<Shared<Self>> {
        let mut hangups = signal(SignalKind::hangup())?;
        let shared = Shared(Arc::new(Mutex::new(self)));
        let log = shared.clone();
        tokio::spawn(async move {
            while hangups.recv().await.is_some() {
                let log = log.clone();
                let opened = tokio::task::spawn_blocking(move || log.0.lock().reopen()).await;
                if let Ok(Err(error)) = opened {
                    tracing::error!("a log continues in its old file: {error:#}");
                }
            }
        });
        Ok(shared)
    }

    /// Returns the file for another process to write. Begins a new one if it is full.
    pub fn into_file(mut self) -> File {
        self.make_room();
        self.file
    }

    fn make_room(&mut self) {
        if self.room == 0 {
            // Another program may have shortened the file.
            let bytes = self.file.metadata().map_or(0, |found| found.len());
            self.room = self.bytes_max.saturating_sub(bytes);
        }
        if self.room == 0 {
            // If the rotation fails, the file keeps growing. The next attempt follows after another
            // `bytes_max`.
            let _ = self.put_aside();
            self.room = self.bytes_max;
        }
    }

    fn reopen(&mut self) -> anyhow::Result<()> {
        (self.file, self.room) = (append(&self.folder, self.name)?, 0);
        Ok(())
    }

    /// Renames `fe.log` to `fe.log.1`, `fe.log.1` to `fe.log.2` and so on, and opens a new
    /// `fe.log`.
    fn put_aside(&mut self) -> anyhow::Result<()> {
        let path = |number: u16| match number {
            0 => self.folder.join(self.name),
            _ => self.folder.join(format!("{}.{number}", self.name)),
        };
        for number in (0..self.kept).rev() {
            match fs::rename(path(number), path(number + 1)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
                _ => {}
            }
        }
        self.reopen()
    }
}

impl Write for Rolling {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        self.make_room();

        // The lines of one write can fill several files. A file ends with the line that fills it.
        let last = usize::try_from(self.room.saturating_sub(1)).unwrap_or(usize::MAX);
        let rest = lines.get(last..).unwrap_or_default();
        let lines = match rest.iter().position(|byte| *byte == b'\n') {
            Some(end) => &lines[..=last + end],
            None => lines,
        };
        self.file.write_all(lines)?;
        self.room = self.room.saturating_sub(lines.len() as u64);
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_log_is_put_aside_when_it_is_large_and_the_oldest_goes() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join("log");
        let mut log = Rolling::open(&folder, "fe.log", 10, 3).unwrap();
        for number in 0..=5 {
            log.write_all(format!("line {number:05}").as_bytes()).unwrap();
        }
        let text = |name: &str| fs::read_to_string(folder.join(name)).unwrap();
        assert_eq!(text("fe.log"), "line 00005");
        assert_eq!(text("fe.log.1"), "line 00004");
        assert_eq!(text("fe.log.3"), "line 00002");
        assert!(!folder.join("fe.log.4").exists());
        let mut log = Rolling::open(&folder, "fe.log", 10, 3).unwrap();
        log.write_all(b"after a restart").unwrap();
        assert_eq!(text("fe.log"), "after a restart", "what was there counts");
        File::create(folder.join("fe.log")).unwrap();
        log.write_all(b"truncated").unwrap();
        assert_eq!(text("fe.log.1"), "line 00005", "an emptied file is not put aside");
    }

    #[test]
    fn many_lines_in_one_write_make_no_file_larger_than_single_ones() {
        let dir = tempfile::tempdir().unwrap();
        let mut log = Rolling::open(dir.path(), "fe.log", 10, 2).unwrap();
        log.write_all(b"line 1\nline 2\nline 3\nline 4\nline 5\n").unwrap();
        let texts = ["fe.log.2", "fe.log.1", "fe.log"]
            .map(|name| fs::read_to_string(dir.path().join(name)).unwrap());
        assert_eq!(texts, ["line 1\nline 2\n", "line 3\nline 4\n", "line 5\n"]);
    }
}
