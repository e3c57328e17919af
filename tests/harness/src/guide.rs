//! Reads the guides in `docs`, whose code blocks are run as tests.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

/// A code block of a guide.
#[derive(Debug)]
pub struct Block {
    /// The title of the section.
    pub section: String,
    /// The language, as written after the opening backticks.
    pub kind: String,
    /// The lines of the block.
    pub text: String,
}

/// Returns the code blocks of a guide.
///
/// # Panics
/// If a block is not closed.
pub fn blocks(guide: &str) -> Vec<Block> {
    let mut found: Vec<Block> = Vec::new();
    let (mut section, mut is_inside) = ("", false);
    // A block in a list is indented.
    let mut indentation = "";
    for line in guide.lines() {
        if !is_inside && line.trim_start().starts_with("```") {
            indentation = &line[..line.len() - line.trim_start().len()];
        }
        let line = line.strip_prefix(indentation).unwrap_or(line);
        if let Some(kind) = line.strip_prefix("```") {
            is_inside = !is_inside;
            if is_inside {
                let (section, kind) = (section.to_owned(), kind.to_owned());
                found.push(Block { section, kind, text: String::new() });
            }
        } else if is_inside {
            let block = found.last_mut().expect("this line belongs to a block");
            block.text += line;
            block.text.push('\n');
        } else if let Some(heading) = line.strip_prefix("## ") {
            section = heading;
        }
    }
    assert!(!is_inside, "a block is not closed");
    found
}

/// A cluster that runs in another terminal than the guide's commands. Stopped when dropped.
pub struct SecondTerminal(Child);

impl SecondTerminal {
    /// Runs a command that starts `quorate dev`, and waits until it has printed its addresses.
    /// Returns the printed lines.
    ///
    /// # Panics
    /// If the cluster does not start.
    pub fn start(command: &mut Command) -> (Self, String) {
        let mut child = command.stdout(Stdio::piped()).spawn().expect("the program starts");
        let stdout = BufReader::new(child.stdout.take().expect("the output is piped"));
        let (started, mut printed) = (Self(child), String::new());
        for line in stdout.lines() {
            printed += &line.expect("the output is text");
            printed.push('\n');
            if printed.contains("Ctrl-C") {
                return (started, printed);
            }
        }
        panic!("the cluster did not start: {printed}");
    }
}

impl Drop for SecondTerminal {
    fn drop(&mut self) {
        let _ = kill_process(Pid::from_child(&self.0), Signal::INT);
        let _ = self.0.wait();
    }
}

/// Returns whether a line matches the expected one, in which `…` stands for any text.
pub fn like(expected: &str, shown: &str) -> bool {
    let mut parts = expected.split('…').map(str::trim);
    let first = parts.next().unwrap_or_default();
    let Some(mut rest) = shown.strip_prefix(first) else { return false };
    let mut parts: Vec<_> = parts.collect();
    let Some(last) = parts.pop() else { return rest.is_empty() };
    for part in parts {
        let Some(at) = rest.find(part) else { return false };
        rest = &rest[at + part.len()..];
    }
    rest.ends_with(last)
}
