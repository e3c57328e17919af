//! The logs of a frontend: standard error, or files of limited size. The audit log is always a
//! file. Other users of the machine cannot read new files, because messages name users and
//! addresses.

mod lines;

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use quorate::config::Config;
use quorate::server::SetLogLevel;
use quorate::session::{Audit, AuditFormat, LineQueue};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

use lines::Lines;

/// The log folder of a background frontend if `sys_log_dir` is not set.
pub const FOLDER: &str = "log";
/// The names of the files.
const PROGRAM: &str = "fe.log";
const AUDIT: &str = "fe.audit.log";
/// Size in bytes at which `fe.log` is renamed to `fe.log.1` and a new file begins.
const FILE_BYTES_MAX: u64 = 256 << 20;
/// Number of renamed files that are kept of each log. `fe.log.1` is the newest.
const FILES_KEPT: u32 = 8;
/// The rights of a new file. Statements can contain data that not everybody may read.
const FILE_MODE: u32 = 0o640;
/// Maximum size of the lines that wait for the program's log, in bytes. Further ones are left out.
const WAITING_BYTES_MAX: usize = 8 << 20;
/// Maximum time for which the end of the program waits for the last lines of its log.
pub const FINISH_TIMEOUT: Duration = Duration::from_secs(1);

/// Starts the log according to the configuration. Returns a function that changes the log level,
/// and the queue of the lines. The caller must [finish](LineQueue::finish) it before the process
/// ends.
pub fn start(config: &Config) -> anyhow::Result<(SetLogLevel, LineQueue<Vec<u8>>)> {
    let filter = filter(&config.sys_log_level)
        .with_context(|| format!("invalid sys_log_level '{}'", config.sys_log_level))?;
    let has_file = !config.sys_log_dir.as_os_str().is_empty();
    let file: Box<dyn Write + Send> = if has_file {
        let file = Rolling::open(&config.sys_log_dir, PROGRAM, FILE_BYTES_MAX);
        Box::new(file.context("cannot use sys_log_dir")?)
    } else {
        Box::new(io::stderr())
    };
    let queue = write_to(file).context("cannot start the thread that writes the log")?;
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(Lines::new(queue.clone()))
        .with_ansi(!has_file && io::IsTerminal::is_terminal(&io::stderr()))
        .with_filter_reloading();
    let handle = log.reload_handle();
    log.try_init().map_err(|error| anyhow!("cannot start the log: {error}"))?;
    // The process may end after a panic, and the lines before it can tell the reason.
    let (print, before) = (std::panic::take_hook(), queue.clone());
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        before.finish(FINISH_TIMEOUT);
    }));
    let set_level: SetLogLevel = Arc::new(move |level| {
        let filter = self::filter(level).map_err(|error| error.to_string())?;
        handle.reload(filter).map_err(|error| error.to_string())
    });
    Ok((set_level, queue))
}

/// Parses a log filter, in which `quorate::cli` names this crate.
fn filter(text: &str) -> Result<EnvFilter, ParseError> {
    EnvFilter::try_new(text.replace("quorate::cli", env!("CARGO_CRATE_NAME")))
}

/// Starts the thread that writes the program's log to a file. The log has a notice in place of
/// lines that were lost.
fn write_to(mut file: Box<dyn Write + Send>) -> io::Result<LineQueue<Vec<u8>>> {
    let write = move |mut lines: Vec<Vec<u8>>, lost: u64| {
        if lost > 0 {
            let notice = format!("[{lost} lines are missing: the disk was slow or full]\n");
            lines.insert(0, notice.into_bytes());
        }
        file.write_all(&lines.concat())
    };
    LineQueue::start("program-log", WAITING_BYTES_MAX, Duration::ZERO, write)
}

/// Starts the audit log. It is off if there is no folder for logs.
pub fn audit(config: &Config) -> anyhow::Result<Audit> {
    if config.sys_log_dir.as_os_str().is_empty() {
        return Ok(Audit::off());
    }
    let file = Rolling::open(&config.sys_log_dir, AUDIT, FILE_BYTES_MAX);
    let file = file.context("cannot use sys_log_dir for the audit log")?;
    let format = if config.audit_log_json { AuditFormat::Json } else { AuditFormat::Text };
    let audit = Audit::start(Box::new(file), format, config.frontend_address.clone());
    audit.context("cannot start the audit log")
}

/// Opens a file in a folder for appending. Creates both if they are absent.
pub fn append(folder: &Path, name: &str) -> anyhow::Result<File> {
    let path = folder.join(name);
    let created = DirBuilder::new().recursive(true).mode(0o700).create(folder);
    created.and_then(|()| open(&path)).with_context(|| format!("cannot write {}", path.display()))
}

fn open(path: &Path) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).mode(FILE_MODE).open(path)
}

/// Writes a log file, and begins a new one when it reaches `bytes_max`.
struct Rolling {
    folder: PathBuf,
    name: &'static str,
    file: File,
    bytes: u64,
    bytes_max: u64,
}

impl Rolling {
    fn open(folder: &Path, name: &'static str, bytes_max: u64) -> anyhow::Result<Self> {
        let file = append(folder, name)?;
        let bytes = file.metadata().map_or(0, |found| found.len());
        Ok(Self { folder: folder.to_owned(), name, file, bytes, bytes_max })
    }

    /// Renames `fe.log` to `fe.log.1`, `fe.log.1` to `fe.log.2` and so on, and opens a new
    /// `fe.log`.
    fn put_aside(&mut self) -> io::Result<()> {
        let path = |number: u32| self.folder.join(format!("{}.{number}", self.name));
        for number in (1..FILES_KEPT).rev() {
            match std::fs::rename(path(number), path(number + 1)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        let current = self.folder.join(self.name);
        std::fs::rename(&current, path(1))?;
        self.file = open(&current)?;
        self.bytes = 0;
        Ok(())
    }
}

impl Write for Rolling {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        // If the rotation fails, the file keeps growing. The next attempt follows after another
        // `bytes_max`.
        if self.bytes >= self.bytes_max && self.put_aside().is_err() {
            self.bytes = 0;
        }
        let written = self.file.write(line)?;
        self.bytes += written as u64;
        Ok(written)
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
        let mut log = Rolling::open(&folder, PROGRAM, 10).unwrap();
        for number in 0..=FILES_KEPT + 2 {
            log.write_all(format!("line {number:05}").as_bytes()).unwrap();
        }
        let text = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();
        assert_eq!(text("fe.log"), format!("line {:05}", FILES_KEPT + 2));
        assert_eq!(text("fe.log.1"), format!("line {:05}", FILES_KEPT + 1));
        assert_eq!(text(&format!("fe.log.{FILES_KEPT}")), "line 00002");
        assert!(!folder.join(format!("fe.log.{}", FILES_KEPT + 1)).exists());
        let mut log = Rolling::open(&folder, PROGRAM, 10).unwrap();
        log.write_all(b"after a restart").unwrap();
        assert_eq!(text("fe.log"), "after a restart", "what was there counts");
    }

    #[test]
    fn the_end_of_the_log_tells_how_many_lines_are_missing() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(PROGRAM);
        let queue = write_to(Box::new(File::create(&path).unwrap())).unwrap();
        queue.push(b"first\n".to_vec(), 6);
        queue.push(Vec::new(), WAITING_BYTES_MAX + 1);
        assert!(queue.finish(Duration::from_secs(60)));
        let text = std::fs::read_to_string(path).unwrap();
        assert!(text.contains("first\n") && text.contains("[1 lines are missing"), "{text}");
    }
}
