//! A switch in the place of the bridge between [`Namespaces`], which loses, delays and throttles
//! packets.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::Namespaces;

/// Packets that are lost without a notice to their sender. By default, all of them.
#[derive(Debug, Clone, Copy, Default)]
pub struct Loss {
    /// The position of their sender.
    pub from: Option<usize>,
    /// The position of their receiver.
    pub to: Option<usize>,
    /// Their destination port.
    pub port: Option<u16>,
    /// Only larger packets are lost.
    pub over_bytes: usize,
    /// True if only connections that are open already lose packets.
    pub only_old: bool,
    /// The share of them that passes all the same.
    pub passing: f64,
}

impl Loss {
    /// Returns the loss of all packets that a machine sends.
    pub fn from(at: usize) -> Self {
        Self { from: Some(at), ..Self::default() }
    }

    /// Returns the loss of all packets to a machine.
    pub fn to(at: usize) -> Self {
        Self { to: Some(at), ..Self::default() }
    }

    /// Returns the loss of all packets between two machines.
    pub fn between(one: usize, other: usize) -> [Self; 2] {
        [(one, other), (other, one)].map(|(from, to)| Self { from: Some(from), ..Self::to(to) })
    }
}

/// The process of `switch.py`. It ends when this is dropped.
pub struct Switch {
    process: Child,
    answers: BufReader<ChildStdout>,
}

impl Switch {
    /// Connects the first `size` machines, without faults.
    ///
    /// # Errors
    /// If Python is missing, or the links cannot be opened.
    pub fn start(namespaces: &Namespaces, size: usize) -> Result<Self> {
        (0..size).try_for_each(|at| namespaces.connect(at, false))?;
        let mut python = namespaces.command_at_bridge("python3");
        python.args(["-c", include_str!("switch.py"), &size.to_string()]);
        let mut process = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let answers = BufReader::new(process.stdout.take().context("the output is piped")?);
        let mut switch = Self { process, answers };
        switch.set(&[], 0)?;
        Ok(switch)
    }

    /// Replaces the faults. Each packet takes half of the round trip, and a tenth more or less.
    ///
    /// # Errors
    /// If the switch has ended.
    pub fn set(&mut self, losses: &[Loss], round_trip_ms: u64) -> Result<()> {
        let described = |&Loss { from, to, port, over_bytes, only_old, passing }: &Loss| {
            json!({ "from": from, "to": to, "port": port, "over_bytes": over_bytes,
                "only_old": only_old, "passing": passing })
        };
        let losses: Vec<_> = losses.iter().map(described).collect();
        self.send(&json!({ "losses": losses, "round_trip_ms": round_trip_ms, "rates": {} }))
    }

    /// Replaces the faults by a limit on what each of these machines receives.
    ///
    /// # Errors
    /// If the switch has ended.
    pub fn throttle(&mut self, machines: &[usize], mbit_per_second: u64) -> Result<()> {
        let rates = BTreeMap::from_iter(machines.iter().map(|at| (*at, mbit_per_second * 125_000)));
        self.send(&json!({ "losses": [], "round_trip_ms": 0, "rates": rates }))
    }

    fn send(&mut self, faults: &Value) -> Result<()> {
        let line = format!("{faults}\n");
        self.process.stdin.as_mut().context("the input is piped")?.write_all(line.as_bytes())?;
        ensure!(self.answers.read_line(&mut String::new())? > 0, "the switch has ended");
        Ok(())
    }
}

impl Drop for Switch {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        let _ = self.process.wait();
    }
}
