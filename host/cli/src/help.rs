//! The first page of the help, and hints for commands that people guess.

use clap::error::{ContextKind, ContextValue};
use clap::{ArgMatches, Command, CommandFactory, FromArgMatches};

use super::Arguments;
use super::edition::HAS_LAKE;

/// The commands in the order of the help. clap has no groups of commands.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Build on the host", &["module", "dev", "sql", "token", "subscribe"]),
    ("Run a lake", &["lake", "branch", "diff", "merge", "tag", "restore"]),
    ("Operate", &["start", "stop", "status", "doctor", "cert", "upgrade", "bench"]),
    ("Back up and repair", &["snapshot", "recover", "cluster", "verify", "replay", "convert"]),
    ("Learn", &["help"]),
];

/// Parses the command line. Ends the process after a wrong one, or after printing help.
pub(super) fn parse() -> (Arguments, ArgMatches) {
    let program = Arguments::command();
    let template = template(&program);
    let matches = program.help_template(template).try_get_matches();
    let parsed = matches.and_then(|matches| Ok((Arguments::from_arg_matches(&matches)?, matches)));
    parsed.unwrap_or_else(|error| with_hints(error).exit())
}

fn template(program: &Command) -> String {
    let (header, literal) = (program.get_styles().get_header(), program.get_styles().get_literal());
    let mut list = String::new();
    for (title, names) in GROUPS {
        // The host alone hides the commands of the lake.
        let is_hidden =
            |name: &str| program.find_subcommand(name).is_some_and(Command::is_hide_set);
        let names: Vec<_> = names.iter().filter(|name| !is_hidden(name)).collect();
        if names.is_empty() {
            continue;
        }

        list += &format!(" {header}{title}{header:#}\n");
        for name in names {
            list += &format!("  {literal}{name:<10}{literal:#} {}\n", summary(program, name));
        }
    }
    format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{header}Commands:{header:#}\n{list}\n\
         {header}Options:{header:#}\n{{options}}{{after-help}}"
    )
}

fn summary(program: &Command, name: &str) -> String {
    // clap adds the command `help` only when it parses.
    let Some(command) = program.find_subcommand(name) else {
        return "Print this page, or the help of a command".to_owned();
    };
    let aliases = command.get_visible_aliases().map(|alias| format!(" [alias: {alias}]"));
    command.get_about().map(ToString::to_string).into_iter().chain(aliases).collect()
}

/// Replaces clap's suggestion, which goes by spelling and would offer `recover`.
fn with_hints(mut error: clap::Error) -> clap::Error {
    let first = std::env::args_os().nth(1).unwrap_or_default();
    let hints: &[&str] = match first.to_str() {
        Some("serve" | "server" | "run" | "up") => &[
            "to try Quorate on this machine: quorate dev",
            "to run one server of a cluster: quorate start",
        ],
        Some("rollback" | "undo") if !HAS_LAKE => &[
            "to activate the previous module again: quorate module rollback",
            "to restore a cluster from a backup: quorate backup restore",
        ],
        Some("restore" | "rollback" | "undo") => &[
            "to undo changes of a table: quorate restore TIME --table shop.orders",
            "to restore a cluster from a backup: quorate backup restore",
        ],
        _ => return error,
    };
    error.remove(ContextKind::SuggestedSubcommand);
    let hints = hints.iter().map(|hint| (*hint).into()).collect();
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(hints));
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_visible_command_is_in_one_group() {
        let program = Arguments::command();
        let visible = program.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<_> = visible.map(Command::get_name).chain(["help"]).collect();
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        if !HAS_LAKE {
            grouped.retain(|name| visible.contains(name));
        }
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }
}
