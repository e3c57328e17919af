//! Writes the status for people and for programs.

use std::time::Duration;

use comfy_table::{Table, presets};
use serde_json::json;

use super::ask::Backup;
use super::judge::{Frontend, Report, Role, State};

/// The number of columns of a terminal at which lines are wrapped.
const WIDTH: usize = 100;
/// The width of the labels, with the space after them.
const LABEL_WIDTH: usize = 10;

pub fn json(report: &Report, backup: &Backup) -> String {
    let mut all = json!(report);
    all["backup"] = json!(backup);
    all.to_string()
}

/// Returns the JSON for a cluster of which no frontend answers.
pub fn unreachable(reason: &str) -> String {
    json!({ "state": "unreachable", "problems": [reason] }).to_string()
}

pub fn text(report: &Report, backup: &Backup) -> String {
    let Report { cluster_id, asked, term, voters, healthy_voters, majority, .. } = report;
    let state = match report.state {
        State::Healthy => "healthy",
        State::Degraded => "degraded",
        State::NoMajority => "NO MAJORITY",
    };
    let leader = report.leader.as_ref().map(|leader| format!("{leader}, term {term}"));
    let level = report.level.map(|level| level.to_string());
    let mut lines = vec![
        labelled("state", &format!("{state}, as {asked} sees cluster {cluster_id}")),
        labelled("leader", leader.as_deref().unwrap_or("none")),
        labelled(
            "majority",
            &format!("{healthy_voters} of {voters} voters healthy, {majority} needed"),
        ),
        labelled("level", level.as_deref().unwrap_or("unknown")),
        labelled("module", report.module.as_deref().unwrap_or("none")),
        labelled("backup", &last_backup(backup)),
        String::new(),
    ];
    let mut frontends = Table::new();
    frontends
        .load_style(presets::NOTHING)
        .set_header(["FRONTEND", "ROLE", "STATE", "LAG", "VERSION"]);
    frontends.add_rows(report.frontends.iter().map(row));
    frontends.column_iter_mut().for_each(|column| {
        column.set_padding((0, 2));
    });
    lines.extend([frontends.trim_fmt(), String::new()]);
    for one in &report.frontends {
        let problem = one.problem.as_ref().map(|problem| format!("{}: {problem}", one.address()));
        lines.extend(problem.map(|problem| labelled("problem", &problem)));
    }
    lines.extend(report.problems.iter().map(|problem| labelled("problem", problem)));
    lines.extend(report.notes.iter().map(|note| labelled("note", note)));
    if let Some(stop) = &report.can_stop {
        let (answer, names) = (if stop.allowed { "yes" } else { "NO" }, stop.frontends.join(", "));
        lines.push(labelled("can stop", &format!("{answer}: {names} ({})", stop.reason)));
    }
    lines.join("\n").trim_end().to_owned()
}

fn row(one: &Frontend) -> [String; 5] {
    let role = match one.role {
        Role::Leader => "leader",
        Role::Follower if one.votes => "follower",
        Role::Follower => "learner",
        Role::Observer => "observer",
    };
    let state = match (one.alive, &one.problem) {
        (false, _) => "down",
        (true, Some(_)) => "problem",
        (true, None) => "ok",
    };
    let lag = match (one.lag_entries, one.lag_ms) {
        (None, _) => "-".to_owned(),
        (Some(entries), None | Some(0)) => entries.to_string(),
        (Some(entries), Some(ms)) => format!("{entries} ({ms} ms)"),
    };
    let version = one.version.as_deref().unwrap_or("-");
    [one.address(), role.to_owned(), state.to_owned(), lag, version.to_owned()]
}

fn last_backup(backup: &Backup) -> String {
    let last = match backup.age_seconds.map(Duration::from_secs) {
        Some(age) => format!("{} ago", humantime::format_duration(age)),
        None if backup.known => "none known".to_owned(),
        None => "unknown".to_owned(),
    };
    let error = backup.error.as_ref().map(|error| format!("the last attempt failed: {error}"));
    [Some(last), backup.warning.clone(), error].into_iter().flatten().collect::<Vec<_>>().join("; ")
}

/// Returns a text behind a label, wrapped between words.
fn labelled(label: &str, text: &str) -> String {
    let (mut out, mut length) = (format!("{label:<0$}", LABEL_WIDTH - 1), LABEL_WIDTH - 1);
    for word in text.split_whitespace() {
        let more = 1 + word.chars().count();
        if length + more > WIDTH && length >= LABEL_WIDTH {
            length = LABEL_WIDTH - 1;
            out.push('\n');
            out.push_str(&" ".repeat(length));
        }
        out.push(' ');
        out.push_str(word);
        length += more;
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_problem_is_wrapped_and_loses_no_word() {
        let shown = labelled("problem", &"word ".repeat(50));
        assert!(shown.starts_with("problem   word word"), "{shown}");
        assert!(shown.lines().all(|line| line.len() <= WIDTH), "{shown}");
        assert_eq!(shown.matches("word").count(), 50);
    }

    #[test]
    fn a_failed_backup_does_not_hide_the_last_good_one() {
        assert_eq!(last_backup(&Backup::default()), "unknown");
        let (age_seconds, error) = (Some(3660), Some("no space".to_owned()));
        let backup = Backup { known: true, age_seconds, error, ..Backup::default() };
        assert_eq!(last_backup(&backup), "1h 1m ago; the last attempt failed: no space");
    }
}
