//! Runs `appends.py`, in which PyIceberg commits to some tables.

use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use super::fleet::Fleet;
use super::pulse::{PAUSE_MAX, Pulse};
use crate::lake::{self, Python};
use crate::prove::{Finding, Row};

/// The time in which the script reads all rows, each from a file of its own.
const READ_TIMEOUT: Duration = Duration::from_secs(900);

/// The running script. Killed when dropped.
pub(super) struct Appends {
    pub pulse: Pulse,
    script: Child,
    checks: Receiver<String>,
}

impl Appends {
    pub fn start(fleet: &Fleet) -> Result<Self> {
        let urls = fleet.client.ports.iter().map(|port| format!("http://127.0.0.1:{port}"));
        let mut python = Python::new().with(lake::tools(&fleet.cluster)).program("python");
        python.args(["-c", include_str!("appends.py"), &PAUSE_MAX.as_secs().to_string()]);
        python.env("QUORATE_CATALOGS", Vec::from_iter(urls).join(","));
        python.env("PYICEBERG_CATALOG__LAKE__TOKEN", &fleet.client.token);
        python.env("AWS_EC2_METADATA_DISABLED", "true");
        let mut script = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let output = BufReader::new(script.stdout.take().expect("the output is piped"));
        let pulse = Pulse::new("appends");
        let noted = pulse.clone();
        let (sender, checks) = channel();
        thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                if line.is_empty() {
                    noted.note();
                } else if sender.send(line).is_err() {
                    break;
                }
            }
        });
        Ok(Self { pulse, script, checks })
    }

    /// Fails if the script has ended, or gets nothing through.
    pub fn check(&mut self) -> Result<()> {
        ensure!(self.script.try_wait()?.is_none(), "PyIceberg has failed, see above");
        self.pulse.check()
    }

    pub fn finish(mut self) -> Result<[Row; 2]> {
        drop(self.script.stdin.take());
        let line = self.checks.recv_timeout(READ_TIMEOUT).context("PyIceberg has read no rows")?;
        let cells = Vec::from_iter(line.split('\t'));
        let [what, measured, violations] = cells[..] else {
            bail!("the script has printed an unknown line: {line}");
        };
        Ok([self.pulse.row(), Row::new(what, measured, Finding::Violations(violations.parse()?))])
    }
}

impl Drop for Appends {
    fn drop(&mut self) {
        let _ = self.script.kill();
        let _ = self.script.wait();
    }
}
