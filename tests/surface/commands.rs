//! Lists the subcommands and flags of a program, from its help.

use std::path::Path;
use std::process::{Command, Output};

use crate::Lines;

/// Subcommands that scripts use and that the help does not show.
const HIDDEN: [&str; 1] = ["quorate manual"];
/// The help indents the continuation of an entry at least so far.
const CONTINUATION: &str = "       ";

pub fn list(program: &Path) -> Lines {
    let mut lines = Lines::new();
    let mut waiting: Vec<_> = HIDDEN.into_iter().chain(["quorate"]).map(str::to_owned).collect();
    while let Some(command) = waiting.pop() {
        let ended = help(program, &command);
        assert!(ended.status.success(), "`{command} -h` fails: {ended:?}");
        let mut arguments = 0;
        for (heading, entry) in entries(&String::from_utf8_lossy(&ended.stdout)) {
            let name = entry.split(' ').next().unwrap_or_default();
            match heading.as_str() {
                "Commands:" if name == "help" => {}
                "Commands:" => waiting.push(format!("{command} {name}")),
                _ if name.starts_with('-') => {
                    lines.extend(flags(&entry).iter().map(|flag| format!("flag {command} {flag}")));
                }
                "Arguments:" => {
                    arguments += 1;
                    lines.insert(format!("command {command}: argument {arguments}"));
                }
                _ => {}
            }
        }
        lines.insert(format!("command {command}"));
    }
    lines
}

/// Parses a command line and asks for help, so that the command does not run.
fn help(program: &Path, call: &str) -> Output {
    let ended = Command::new(program).args(call.split(' ').skip(1)).arg("-h").env_clear().output();
    ended.unwrap_or_else(|error| panic!("{}: {error}; run `make build`", program.display()))
}

/// Returns the entries of a help text, each as one line and with the heading above it.
fn entries(help: &str) -> Vec<(String, String)> {
    let (mut heading, mut found) = ("", Vec::<(String, String)>::new());
    for line in help.lines().filter(|line| !line.trim().is_empty()) {
        if !line.starts_with(' ') {
            heading = line;
        } else if !line.starts_with("  ") {
            // The title of a group of commands.
            continue;
        } else if !line.starts_with(CONTINUATION) {
            found.push((heading.to_owned(), line.trim().to_owned()));
        } else if let Some((_, entry)) = found.last_mut() {
            *entry += &format!(" {}", line.trim());
        }
    }
    found
}

/// Returns the ways to write the flag of an entry.
fn flags(entry: &str) -> Vec<String> {
    let names: Vec<_> = entry.split(' ').take_while(|word| word.starts_with('-')).collect();
    let next = entry.split(' ').nth(names.len()).unwrap_or_default();
    let choices = entry.split_once("[possible values: ").and_then(|(_, rest)| rest.split_once(']'));
    let values = match choices {
        Some((choices, _)) => choices.split(", ").map(|choice| format!("={choice}")).collect(),
        None if next.starts_with('<') || next.starts_with("[<") => vec!["=VALUE".to_owned()],
        None => vec![String::new()],
    };
    let names = names.iter().map(|name| name.trim_end_matches([',', '.']));
    let names = names.filter(|name| !["-h", "--help"].contains(name));
    names.flat_map(|name| values.iter().map(move |value| format!("{name}{value}"))).collect()
}
