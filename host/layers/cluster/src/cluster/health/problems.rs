//! Finds the problems of a frontend for the columns `ErrMsg` and `Problems` of `SHOW FRONTENDS`.
//!
//! The problems follow from what the frontends report, so every frontend shows the same ones.

use std::net::IpAddr;
use std::time::Duration;

use crate::cluster::health::status::{Asked, Offset};
use crate::cluster::upgrade::{frontend_too_old, is_too_old};
use crate::types::{
    Frontend, FrontendKind, FrontendProblem, FrontendProblemKind as Kind, NodeId, wording,
};

/// An observer is reported as catching up if its lag reaches this time. A smaller lag is normal.
const FOLLOWS_WITHIN: Duration = Duration::from_secs(1);

/// The rules for the machines, HTTP ports and clocks of all frontends.
#[derive(Debug, Clone, Copy)]
pub(in crate::cluster) struct Rules {
    /// True if frontends may share a machine and use different values of `http_port`.
    pub colocation: bool,
    /// Maximum difference between two clocks.
    pub clock_delta: Duration,
    /// The lead of the agreed time over the clock of this frontend, if it is known.
    pub agreed: Option<Offset>,
}

/// The progress of a frontend that joins or catches up.
pub(in crate::cluster) struct Progress {
    /// True if the frontend votes, or is an observer that has announced its ports.
    pub joined: bool,
    /// The latest LSN that is known to be committed.
    pub newest: u64,
    /// Age of the first committed entry that the frontend has not applied.
    pub lag: Duration,
}

impl Rules {
    /// Returns whether two frontends may run on one machine and use different values of
    /// `http_port`. A loopback address is reachable only from its own machine, so frontends with
    /// such an address have to share it.
    pub fn may_share(&self, one: &Frontend, other: &Frontend) -> bool {
        self.colocation || is_loopback(&one.host) || is_loopback(&other.host)
    }

    /// Returns a message if a clock differs from another by more than the limit plus the
    /// measurement error. `whose` names the other clock.
    pub fn clock_problem(&self, offset: Offset, whose: &str) -> Option<String> {
        let apart = Duration::from_micros(offset.us.unsigned_abs());
        let doubt = Duration::from_micros(offset.doubt_us);
        (apart > self.clock_delta.saturating_add(doubt)).then(|| {
            let side = if offset.us > 0 { "ahead of" } else { "behind" };
            format!(
                "its clock is {:.1} s {side} {whose}; at most {:.1} s are allowed \
                 (max_bdbje_clock_delta_ms). Synchronise the clocks, for example with NTP",
                apart.as_secs_f64(),
                self.clock_delta.as_secs_f64()
            )
        })
    }
}

/// Returns whether a host is `localhost` or a loopback address.
pub fn is_loopback(host: &str) -> bool {
    host.eq_ignore_ascii_case("localhost")
        || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// Returns the frontend with which the others are compared: the leader or, if the leader did not
/// answer, the frontend that runs `SHOW FRONTENDS`.
fn reference(asked: &[Asked], leader: Option<NodeId>) -> Option<&Asked> {
    let alive = |one: &&Asked| one.status.is_ok();
    let leads = asked.iter().filter(alive).find(|one| Some(one.node) == leader);
    leads.or_else(|| asked.iter().filter(alive).find(|one| one.offset == Some(Offset::default())))
}

/// Returns the problems of `one`, which is one of the frontends in `asked`.
pub(in crate::cluster) fn problems(
    one: &Asked,
    asked: &[Asked],
    leader: Option<NodeId>,
    progress: &Progress,
    rules: &Rules,
) -> Vec<FrontendProblem> {
    let status = match &one.status {
        Ok(status) => status,
        Err(error) if !one.frontend.has_joined() => {
            let problem = format!(
                "it has not joined the cluster yet: start it with --helper HOST:PORT, the address \
                 of a running frontend ({error})"
            );
            return vec![Kind::NotJoined.of(problem)];
        }
        Err(problem) => return vec![Kind::Unreachable.of(problem)],
    };
    let mut found = Vec::new();
    // A member that starts without a helper does not ask to join, so nobody has refused it.
    if is_too_old(&status.version) {
        found.push(Kind::Unknown.of(frontend_too_old("it")));
    }
    if status.is_leaving {
        found.push(Kind::ShuttingDown.of("shutting down"));
    }
    if !status.stalled.is_empty() {
        found.push(wording::kind_of_stall(&status.stalled).of(&status.stalled));
    }
    if !status.contact_problem.is_empty() {
        found.push(Kind::NoMajority.of(&status.contact_problem));
    }
    if !status.moved_to.is_empty() {
        let to = &status.moved_to;
        let text = format!("it was moved to {to} and does not run there: restart it at {to}");
        found.push(Kind::Moved.of(text));
    }
    let receives = status.snapshot_bytes_total > 0;
    let catches_up = match one.frontend.kind {
        FrontendKind::Follower => !progress.joined || receives,
        FrontendKind::Observer => receives || progress.lag >= FOLLOWS_WITHIN,
    };
    if catches_up {
        let mut progress =
            format!("catching up: LSN {} of {}", status.applied_lsn, progress.newest);
        if receives {
            progress.push_str(&format!(
                ", snapshot {} of {} bytes",
                status.snapshot_bytes_held, status.snapshot_bytes_total
            ));
        }
        found.push(Kind::CatchingUp.of(progress));
    }
    if status.low_on_disk {
        found.push(Kind::DiskFull.of("disk nearly full: writes are refused while it leads"));
    }
    if !status.document_problem.is_empty() {
        found.push(Kind::FolderUnseen.of(&status.document_problem));
    }
    let reference = reference(asked, leader).filter(|reference| reference.node != one.node);
    if let Some(reference) = reference {
        let (own, other) = (one.frontend.ports.http, reference.frontend.ports.http);
        if own != other && other != 0 && !rules.may_share(&one.frontend, &reference.frontend) {
            let text = format!("http_port is {own}, but {} uses {other}", reference.name());
            found.push(Kind::HttpPortDiffers.of(text));
        }
    }
    found.extend(clock_problem(one, asked, leader, rules).map(|text| Kind::ClockDiffers.of(text)));
    let beside: Vec<_> = asked
        .iter()
        .filter(|other| other.node != one.node && same_machine(one, other))
        .filter(|other| !rules.may_share(&one.frontend, &other.frontend))
        .map(|other| other.frontend.address())
        .collect();
    if !beside.is_empty() {
        found.push(Kind::SharedMachine.of(format!("on the same machine as {}", beside.join(", "))));
    }
    found
}

/// Puts the causes that frontends know about `one` before the problems that were found. A cause
/// replaces a problem that only guesses or repeats it.
pub(in crate::cluster) fn with_causes(
    one: &Asked,
    progress: &Progress,
    mut causes: Vec<FrontendProblem>,
    mut found: Vec<FrontendProblem>,
) -> Vec<FrontendProblem> {
    let Ok(status) = &one.status else {
        let first_of = |kind| causes.iter().find(|cause| cause.kind == kind).cloned();
        if !one.frontend.has_joined()
            && let Some(refusal) = first_of(Kind::NotJoined)
        {
            return vec![refusal];
        }
        return first_of(Kind::Moved).into_iter().chain(found).collect();
    };

    // An attempt that has failed is no problem unless the frontend lacks something. The first
    // report is the frontend's own, and those of others only echo it.
    let is_behind =
        !progress.joined || progress.lag >= FOLLOWS_WITHIN || !status.contact_problem.is_empty();
    let mut needs_explanation = is_behind && status.stalled.is_empty();
    causes.retain(|cause| match cause.kind {
        Kind::ReplicationFailed => std::mem::take(&mut needs_explanation),
        Kind::NotJoined | Kind::Moved => false,
        _ => true,
    });

    // The status of a frontend that refuses the caller is empty, and shows nothing.
    if causes.iter().any(|cause| cause.kind == Kind::Unreachable) {
        return causes;
    }
    for problem in &mut found {
        if problem.kind == Kind::NoMajority && causes.iter().any(|it| it.text == problem.text) {
            "the log does not arrive".clone_into(&mut problem.text);
        }
    }
    causes.append(&mut found);
    causes
}

/// Compares a clock with that of the [`reference`], or with the agreed time if that clock is wrong.
fn clock_problem(
    one: &Asked,
    asked: &[Asked],
    leader: Option<NodeId>,
    rules: &Rules,
) -> Option<String> {
    let reference = reference(asked, leader)?;
    let (own, base) = (one.offset?, reference.offset?);
    let is_wrong = |agreed: &Offset| rules.clock_problem(base.from(*agreed), "").is_some();
    let (base, whose) = match rules.agreed.filter(is_wrong) {
        Some(agreed) => (agreed, "the cluster's time"),
        None if Some(reference.node) == leader => (base, "the leader's clock"),
        None => (base, "the clock of the frontend that was asked"),
    };
    rules.clock_problem(own.from(base), whose)
}

fn same_machine(one: &Asked, other: &Asked) -> bool {
    let machine = |asked: &Asked| {
        let status = asked.status.as_ref().ok();
        status.map(|status| status.machine.clone()).filter(|machine| !machine.is_empty())
    };
    machine(one).is_some_and(|known| machine(other) == Some(known))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::cluster::StatusResponse;
    use crate::state_machine::LoadError;
    use crate::types::{ModuleDigest, Ports};

    const RULES: Rules =
        Rules { colocation: false, clock_delta: Duration::from_secs(5), agreed: None };
    const LEADER: Option<NodeId> = Some(NodeId(1));

    /// Returns three frontends without problems. Frontend 1 leads, frontend 2 asks the others.
    fn cluster() -> Vec<Asked> {
        let asked = |node: u64| {
            let mut frontend =
                Frontend::new(FrontendKind::Follower, format!("10.0.0.{node}"), 9010);
            frontend.ports = Ports { query: 9030, rpc: 9020, http: 8030 };
            let machine = format!("machine-{node}");
            let status = StatusResponse { machine, applied_lsn: 7, ..StatusResponse::default() };
            let offset = Some(Offset { us: 0, doubt_us: if node == 2 { 0 } else { 1000 } });
            Asked { node: NodeId(node), frontend, status: Ok(status), offset }
        };
        (1..=3).map(asked).collect()
    }

    fn status(asked: &mut [Asked], at: usize) -> &mut StatusResponse {
        asked[at].status.as_mut().expect("it is alive")
    }

    fn told(asked: &[Asked], at: usize, rules: &Rules) -> String {
        let progress = Progress { joined: true, newest: 9, lag: Duration::ZERO };
        FrontendProblem::joined(&problems(&asked[at], asked, LEADER, &progress, rules))
    }

    #[test]
    fn a_frontend_of_which_nothing_is_wrong_has_no_message() {
        let asked = cluster();
        for at in 0..3 {
            assert_eq!(told(&asked, at, &RULES), "");
        }
    }

    #[test]
    fn a_frontend_that_stops_says_so_while_it_still_answers() {
        let mut asked = cluster();
        status(&mut asked, 2).is_leaving = true;
        assert_eq!(told(&asked, 2, &RULES), "shutting down");
    }

    #[test]
    fn a_frontend_that_is_too_old_has_a_problem() {
        let mut asked = cluster();
        status(&mut asked, 2).version = "0.5.0".to_owned();
        assert_eq!(told(&asked, 2, &RULES), frontend_too_old("it"));
    }

    #[test]
    fn one_that_does_not_answer_tells_why_and_one_that_never_started_what_to_do() {
        let mut asked = cluster();
        asked[2].status = Err("not reachable".to_owned());
        assert_eq!(told(&asked, 2, &RULES), "not reachable");
        asked[2].frontend.ports = Ports::default();
        assert!(told(&asked, 2, &RULES).contains("--helper"));
    }

    #[test]
    fn several_things_that_are_wrong_are_all_told() {
        let mut asked = cluster();
        status(&mut asked, 1).stalled = "module trapped".to_owned();
        status(&mut asked, 1).low_on_disk = true;
        asked[1].frontend.ports.http = 8031;
        let told = told(&asked, 1, &RULES);
        for part in ["module trapped", "disk nearly full", "http_port is 8031, but "] {
            assert!(told.contains(part), "{told}");
        }
    }

    #[test]
    fn each_problem_has_its_kind_whatever_paths_it_names() {
        let mut asked = cluster();
        asked[2].frontend.ports.http = 8031;
        asked[2].offset = Some(Offset { us: 9_000_000, doubt_us: 0 });
        *status(&mut asked, 2) = StatusResponse {
            is_leaving: true,
            stalled: LoadError::NotReady(ModuleDigest::of(b"a")).to_string(),
            contact_problem: "alone".to_owned(),
            moved_to: "quarantine:9010".to_owned(),
            low_on_disk: true,
            document_problem: "file:///disk/modules".to_owned(),
            machine: "machine-1".to_owned(),
            ..StatusResponse::default()
        };
        let progress = Progress { joined: false, newest: 9, lag: Duration::ZERO };
        let found = problems(&asked[2], &asked, LEADER, &progress, &RULES);
        let kinds: Vec<_> = found.iter().map(|one| serde_json::json!(one.kind)).collect();
        let names = "shutting_down module_not_loaded no_majority moved catching_up disk_full \
                     folder_unseen http_port_differs clock_differs shared_machine";
        assert_eq!(kinds, names.split(' ').collect::<Vec<_>>());
    }

    #[test]
    fn the_first_failure_of_replication_is_told_and_only_of_a_frontend_that_is_behind() {
        let mut asked = cluster();
        let told = |one: &Asked, lag_ms| {
            let progress = Progress { joined: true, newest: 9, lag: Duration::from_millis(lag_ms) };
            let causes = ["own", "echo"].map(|text| Kind::ReplicationFailed.of(text));
            let found = vec![Kind::DiskFull.of("full")];
            FrontendProblem::joined(&with_causes(one, &progress, causes.into(), found))
        };
        assert_eq!(told(&asked[2], 999), "full");
        assert_eq!(told(&asked[2], 1000), "own; full");
        status(&mut asked, 2).stalled = "module trapped".to_owned();
        assert_eq!(told(&asked[2], 1000), "full");
        asked[2].status = Err("not reachable".to_owned());
        assert_eq!(told(&asked[2], 1000), "full");
    }

    #[test]
    fn a_learner_tells_how_far_it_is() {
        let mut asked = cluster();
        let progress = Progress { joined: false, newest: 900, lag: Duration::ZERO };
        let problems = |asked: &[Asked]| {
            FrontendProblem::joined(&problems(&asked[2], asked, LEADER, &progress, &RULES))
        };
        assert_eq!(problems(&asked), "catching up: LSN 7 of 900");
        status(&mut asked, 2).snapshot_bytes_total = 1000;
        status(&mut asked, 2).snapshot_bytes_held = 10;
        assert_eq!(problems(&asked), "catching up: LSN 7 of 900, snapshot 10 of 1000 bytes");
    }

    #[test]
    fn an_observer_that_does_not_follow_tells_how_far_it_is_and_one_that_follows_nothing() {
        let mut asked = cluster();
        asked[2].frontend.kind = FrontendKind::Observer;
        let problems = |asked: &[Asked], lag_ms: u64| {
            let lag = Duration::from_millis(lag_ms);
            let progress = Progress { joined: true, newest: 900, lag };
            FrontendProblem::joined(&problems(&asked[2], asked, LEADER, &progress, &RULES))
        };
        assert_eq!(problems(&asked, 999), "");
        assert_eq!(problems(&asked, 1000), "catching up: LSN 7 of 900");
        status(&mut asked, 2).snapshot_bytes_total = 1000;
        status(&mut asked, 2).snapshot_bytes_held = 10;
        assert_eq!(problems(&asked, 0), "catching up: LSN 7 of 900, snapshot 10 of 1000 bytes");
    }

    #[test]
    fn one_that_was_moved_while_it_runs_says_where_it_should_run() {
        let mut asked = cluster();
        status(&mut asked, 1).moved_to = "10.0.0.9:9010".to_owned();
        let message = told(&asked, 1, &RULES);
        assert!(message.contains("moved to 10.0.0.9:9010 and does not run there"), "{message}");
    }

    #[test]
    fn clocks_are_compared_with_the_leaders_whoever_asks() {
        let mut asked = cluster();
        // The clock of frontend 2, which asks, is 6 s behind the others.
        (asked[0].offset, asked[2].offset) = (
            Some(Offset { us: 6_000_000, doubt_us: 0 }),
            Some(Offset { us: 6_100_000, doubt_us: 0 }),
        );
        assert_eq!(told(&asked, 0, &RULES), "");
        assert_eq!(told(&asked, 2, &RULES), "");
        let message = told(&asked, 1, &RULES);
        assert!(message.contains("6.0 s behind the leader's"), "{message}");
    }

    #[test]
    fn a_clock_is_not_blamed_for_a_slow_answer() {
        let offset = Offset { us: 5_400_000, doubt_us: 500_000 };
        assert_eq!(RULES.clock_problem(offset, "the leader's"), None);
        let sure = Offset { us: 5_400_000, doubt_us: 300_000 };
        assert!(RULES.clock_problem(sure, "the leader's").is_some());
    }

    #[test]
    fn frontends_on_one_machine_name_each_other_unless_that_is_wanted() {
        let mut asked = cluster();
        status(&mut asked, 2).machine = "machine-2".to_owned();
        assert_eq!(told(&asked, 0, &RULES), "");
        assert_eq!(told(&asked, 1, &RULES), "on the same machine as 10.0.0.3:9010");
        assert_eq!(told(&asked, 2, &RULES), "on the same machine as 10.0.0.2:9010");
        assert_eq!(told(&asked, 2, &Rules { colocation: true, ..RULES }), "");
        asked[1].frontend.host = "127.0.0.1".to_owned();
        assert_eq!(told(&asked, 2, &RULES), "");
    }

    #[test]
    fn machines_that_are_not_known_are_not_the_same() {
        let mut asked = cluster();
        for at in 0..3 {
            status(&mut asked, at).machine.clear();
        }
        assert_eq!(told(&asked, 2, &RULES), "");
    }

    #[test]
    fn a_leader_whose_clock_is_wrong_is_blamed_and_not_the_others() {
        let mut asked = cluster();
        asked[0].offset = Some(Offset { us: -60_000_000, doubt_us: 0 });
        let rules = Rules { agreed: Some(Offset::default()), ..RULES };
        assert!(told(&asked, 0, &rules).starts_with("its clock is 60.0 s behind the cluster's"));
        assert_eq!(told(&asked, 2, &rules), "");
    }
}
