//! The logs of a frontend: files of limited size, or standard output. Without either, the log of
//! the program goes to standard error, and there is no audit log. Other users of the machine cannot
//! read new files, because messages name users and addresses.

mod file;
mod form;
mod lines;
mod repeats;

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use file::Rolling;
pub use form::Form;
use lines::Lines;
use quorate::config::Config;
use quorate::server::SetLogLevel;
use quorate::session::{Audit, AuditFormat, LineQueue};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

/// The log folder of a background frontend if `sys_log_dir` is not set.
pub const FOLDER: &str = "log";
/// The names of the files.
const PROGRAM: &str = "fe.log";
const AUDIT: &str = "fe.audit.log";
const OUTPUT: &str = "fe.out";
/// The size of `fe.out` from which a start begins a new file. One old file is kept.
const OUTPUT_BYTES_MAX: u64 = 1 << 20;
/// Maximum size of the lines that wait for the program's log, in bytes. Further ones are left out.
const WAITING_BYTES_MAX: usize = 8 << 20;
/// Maximum time for which the end of the program waits for the last lines of its log.
pub const FINISH_TIMEOUT: Duration = Duration::from_secs(1);

type Output = Box<dyn Write + Send>;

/// Starts both logs according to the configuration. Returns a function that changes the log level,
/// the program's lines, and the audit log. The caller must [finish](Lines::finish) the lines before
/// the process ends. Needs a tokio runtime.
pub fn start(config: &Config) -> anyhow::Result<(SetLogLevel, Lines, Audit)> {
    let filter = filter(&config.sys_log_level)
        .with_context(|| format!("invalid sys_log_level '{}'", config.sys_log_level))?;
    let (file, audit_file) = outputs(config)?;
    let form = Form { is_json: config.is_log_json(), secrets: config.secrets() };
    let queue =
        write_to(file, form.clone()).context("cannot start the thread that writes the log")?;
    let lines = Lines::new(queue.clone(), form.is_json);
    tokio::spawn(lines.clone().run());
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(lines.clone())
        .with_ansi(false)
        .event_format(form)
        .with_filter_reloading();
    let handle = log.reload_handle();
    log.try_init().map_err(|error| anyhow!("cannot start the log: {error}"))?;
    // The process may end after a panic, and the lines before it can tell the reason.
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        queue.finish(FINISH_TIMEOUT);
    }));
    let set_level: SetLogLevel = Arc::new(move |level| {
        let filter = self::filter(level).map_err(|error| error.to_string())?;
        handle.reload(filter).map_err(|error| error.to_string())
    });
    let format = if config.audit_log_json { AuditFormat::Json } else { AuditFormat::Text };
    let audit = audit_file.map(|file| Audit::start(file, format, config.frontend_address.clone()));
    let audit = audit.transpose().context("cannot start the audit log")?;
    Ok((set_level, lines, audit.unwrap_or_else(Audit::off)))
}

/// Returns the output of the program's log, and that of the audit log.
fn outputs(config: &Config) -> anyhow::Result<(Output, Option<Output>)> {
    let (folder, settings) = (&config.sys_log_dir, config.logs);
    if settings.to_console {
        let console = file::console().context("cannot write the logs to standard output")?;
        return Ok((Box::new(console.clone()), Some(Box::new(console))));
    }
    if folder.as_os_str().is_empty() {
        return Ok((Box::new(io::stderr()), None));
    }
    let open = |name, file_bytes, kept| -> anyhow::Result<Output> {
        let file = Rolling::open(folder, name, file_bytes, kept);
        let file = file.context("cannot use sys_log_dir")?.reopened_at_hangup();
        Ok(Box::new(file.context("cannot handle the signal SIGHUP")?))
    };
    let program = open(PROGRAM, config.program_log_file_bytes(), settings.program_files)?;
    Ok((program, Some(open(AUDIT, settings.file_bytes, settings.audit_files)?)))
}

/// Parses a log filter, in which `quorate::cli` names this crate.
fn filter(text: &str) -> Result<EnvFilter, ParseError> {
    EnvFilter::try_new(text.replace("quorate::cli", env!("CARGO_CRATE_NAME")))
}

/// Starts the thread that writes the program's log to a file. The log has a notice in place of
/// lines that were lost.
fn write_to(mut file: Output, Form { is_json, secrets }: Form) -> io::Result<LineQueue<Vec<u8>>> {
    let write = move |mut lines: Vec<Vec<u8>>, lost: u64| {
        if lost > 0 {
            let notice = format!("{lost} lines are missing: the disk was slow or full");
            let notice = if is_json {
                let fields = [("message".to_owned(), notice.into())].into_iter().collect();
                form::line(tracing::Level::WARN, module_path!(), fields)
            } else {
                format!("[{notice}]\n")
            };
            lines.insert(0, notice.into_bytes());
        }
        // The values in a line of JSON have lost their secrets already.
        if !is_json && !secrets.is_empty() {
            let hidden = |line: &Vec<u8>| secrets.hide(&String::from_utf8_lossy(line)).into_bytes();
            lines = lines.iter().map(hidden).collect();
        }
        file.write_all(&lines.concat())
    };
    LineQueue::start("program-log", WAITING_BYTES_MAX, Duration::ZERO, write)
}

/// Opens the file for the standard output and error of a frontend in the background.
pub fn open_output(folder: &Path) -> anyhow::Result<File> {
    Rolling::open(folder, OUTPUT, OUTPUT_BYTES_MAX, 1).map(Rolling::into_file)
}

/// Opens a file in a folder for appending. Creates both if they are absent.
pub fn append(folder: &Path, name: &str) -> anyhow::Result<File> {
    Ok(quorate::server::open_log(folder, name)?)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_end_of_the_log_tells_how_many_lines_are_missing() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(PROGRAM);
        let queue = write_to(Box::new(File::create(&path).unwrap()), Form::default()).unwrap();
        queue.push(b"first\n".to_vec(), 6);
        queue.push(Vec::new(), WAITING_BYTES_MAX + 1);
        assert!(queue.finish(Duration::from_secs(60)));
        let text = std::fs::read_to_string(path).unwrap();
        assert!(text.contains("first\n") && text.contains("[1 lines are missing"), "{text}");
    }
}
