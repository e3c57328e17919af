//! The job that appends to a table during all stories: `tests/it/team/scripts/writer.py`.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::time::Duration;

use quorate_tests::eventually_within;

use super::machines::{JOBS, Machines};
use super::setting::script;

/// The number of further appends that show that the writer goes on.
const PROGRESS: usize = 3;
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(120);

pub struct Writer {
    /// It ends when its standard input is closed, and so also with this process.
    process: Child,
    /// A line for each append: `acknowledged NUMBER`, or `failed` with number and reason.
    report: PathBuf,
    /// The number of failures that a story has caused on purpose.
    excused: usize,
}

impl Writer {
    pub fn start(machines: &Machines) -> Self {
        let report = machines.home(JOBS).join("writer.out");
        let mut command = machines.command(JOBS, &format!("exec python {}", script("writer.py")));
        command
            .stdin(Stdio::piped())
            .stdout(File::create(&report).expect("a test may write files"));
        Self { process: command.spawn().expect("there is a shell"), report, excused: 0 }
    }

    /// Returns the rest of each line of the report that begins with a word.
    fn lines(&self, word: &str) -> Vec<String> {
        let report = fs::read_to_string(&self.report).expect("the report can be read");
        report.lines().filter_map(|line| Some(line.strip_prefix(word)?.trim().to_owned())).collect()
    }

    pub fn wait_for_appends(&self) {
        let wanted = self.lines("acknowledged").len() + PROGRESS;
        eventually_within(PROGRESS_TIMEOUT, "the writer goes on", || {
            (self.lines("acknowledged").len() >= wanted).then_some(())
        });
    }

    pub fn failures(&self) -> Vec<String> {
        self.lines("failed").split_off(self.excused)
    }

    pub fn excuse_failures(&mut self) {
        let failures = self.failures();
        failures.iter().for_each(|failure| eprintln!("    append {failure}"));
        self.excused += failures.len();
    }

    /// Checks with DuckDB that the table has no row twice, and each acknowledged one.
    pub fn stop_and_check(&mut self, machines: &Machines) {
        drop(self.process.stdin.take());
        assert!(self.process.wait().expect("the writer ends").success());
        let read = machines.shell(JOBS, "python duck.py 'FROM lake.shop.events ORDER BY 1'");
        let failed = self.lines("failed");
        let has_failed = |row: &str| failed.iter().any(|it| it.split(' ').next() == Some(row));
        let mut rows: Vec<_> = read.lines().collect();
        assert!(rows.windows(2).all(|pair| pair[0] != pair[1]), "a row is there twice: {rows:?}");
        rows.retain(|row| !has_failed(row));
        assert_eq!(rows, self.lines("acknowledged"));
        eprintln!("    {} appends are there once; {} have failed", rows.len(), failed.len());
    }
}
