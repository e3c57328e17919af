//! Judges a cluster by the views of its frontends. Calls nobody and reads no clock.

use std::cmp::Reverse;
use std::net::IpAddr;

use quorate::types::{FrontendProblem, FrontendProblemKind as Kind, MAJORITY_CURE};
use serde::Serialize;

use super::split;

/// A frontend has caught up if it lacks no entry that is older than this, in milliseconds.
const LAG_MS_MAX: u64 = 2000;
/// The number of entries that it may lack. A new leader does not know the age of old entries.
const LAG_ENTRIES_MAX: u64 = 5000;

/// The answer of one endpoint to `SHOW FRONTENDS`.
#[derive(Clone, Default)]
pub struct View {
    pub endpoint: String,
    pub cluster: String,
    pub term: u64,
    pub level: Option<u64>,
    /// Set if no leader with a majority has confirmed this view.
    pub doubt: Option<Doubt>,
    /// A message for each frontend that was dropped and still votes. It has no row.
    pub dropped_voters: Vec<String>,
    pub notes: Vec<String>,
    pub frontends: Vec<Frontend>,
}

/// The cause for which a view is not confirmed.
#[derive(Clone)]
pub struct Doubt {
    /// False for a cause in the frontend itself, such as its lag.
    pub lacks_majority: bool,
    /// The cause, for people.
    pub reason: String,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    Leader,
    #[default]
    Follower,
    Observer,
}

/// A row of `SHOW FRONTENDS`.
#[derive(Clone, Default, Serialize)]
pub struct Frontend {
    pub name: String,
    #[serde(skip)]
    pub node: Option<u64>,
    /// The time at which its process has started, if it answers.
    #[serde(skip)]
    pub started: Option<String>,
    pub host: String,
    pub host_name: Option<String>,
    pub edit_log_port: u16,
    pub rpc_port: u16,
    pub query_port: u16,
    pub http_port: u16,
    pub role: Role,
    pub votes: bool,
    pub alive: bool,
    pub lag_entries: Option<u64>,
    pub lag_ms: Option<u64>,
    pub version: Option<String>,
    pub module: Option<String>,
    #[serde(skip)]
    pub reported: Vec<FrontendProblem>,
    /// The reason why the cluster cannot count on it. Only a [`Report`] has it.
    pub problem: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Healthy,
    Degraded,
    NoMajority,
}

/// The judgement. Its fields are those of `--json`.
#[derive(Serialize)]
pub struct Report {
    pub state: State,
    pub cluster_id: String,
    /// The endpoint whose view was judged.
    pub asked: String,
    pub leader: Option<String>,
    pub term: u64,
    pub voters: usize,
    pub healthy_voters: usize,
    pub majority: usize,
    pub level: Option<u64>,
    pub module: Option<String>,
    pub frontends: Vec<Frontend>,
    /// Problems that belong to no frontend.
    pub problems: Vec<String>,
    /// Remarks that do not change the state.
    pub notes: Vec<String>,
    pub can_stop: Option<Stop>,
}

/// The answer to `--can-stop`.
#[derive(Serialize)]
pub struct Stop {
    pub frontends: Vec<String>,
    pub allowed: bool,
    pub reason: String,
}

impl Frontend {
    /// Returns the address with which the frontend is registered.
    pub fn address(&self) -> String {
        self.at(self.edit_log_port)
    }

    fn at(&self, port: u16) -> String {
        match self.host.contains(':') {
            true => format!("[{}]:{port}", self.host),
            false => format!("{}:{port}", self.host),
        }
    }

    /// Returns whether the frontend is about to get or to lose its vote.
    fn is_changing(&self) -> bool {
        if self.role == Role::Observer { self.votes } else { self.alive && !self.votes }
    }

    /// Returns the reason why the cluster cannot count on this frontend.
    fn trouble(&self) -> Option<String> {
        self.trouble_of(|_| true)
    }

    fn trouble_of(&self, counts: fn(&FrontendProblem) -> bool) -> Option<String> {
        let lags = self.lag_ms > Some(LAG_MS_MAX) || self.lag_entries > Some(LAG_ENTRIES_MAX);
        let found = [
            (!self.alive, "it does not answer"),
            (lags, "it has not caught up"),
            (self.is_changing(), "its vote is being given or taken"),
        ];
        let found = found.into_iter().find(|(holds, _)| *holds);
        let problems: Vec<_> =
            self.reported.iter().filter(|it| !it.kind.is_note() && counts(it)).collect();
        let told = (!problems.is_empty()).then(|| FrontendProblem::joined(problems));
        told.or_else(|| found.map(|(_, text)| text.to_owned()))
    }

    fn is_healthy_voter(&self) -> bool {
        // The leader reports the cluster's time and jobs, which are no fault of its own. A slow
        // disk still votes, and stores entries unless it lags. A failed module stops neither, nor
        // does a mistake in a file that only the next start reads.
        use Kind::{CannotRestart, JobsLate, ModuleFailed, SlowDisk, TimeAhead};
        let is_own = |it: &FrontendProblem| {
            !matches!(it.kind, TimeAhead | JobsLate | SlowDisk | ModuleFailed | CannotRestart)
        };
        self.votes && self.trouble_of(is_own).is_none()
    }

    fn cannot_restart(&self) -> bool {
        self.reported.iter().any(|problem| problem.kind == Kind::CannotRestart)
    }

    /// Returns whether a text is the name, the host, or the host and a port of this frontend. The
    /// first label of a host name counts, because it is the name of a machine or a pod.
    fn is_called(&self, text: &str) -> bool {
        let ports = [self.edit_log_port, self.rpc_port, self.query_port, self.http_port];
        let port = ports.iter().find_map(|port| text.strip_suffix(format!(":{port}").as_str()));
        let host = port.filter(|_| text.parse::<IpAddr>().is_err()).unwrap_or(text);
        let host = host.trim_matches(['[', ']']);
        let is_host = |own: &str| match own.parse::<IpAddr>() {
            Ok(own) => host.parse::<IpAddr>() == Ok(own),
            Err(_) => {
                let label = own.split('.').next().unwrap_or(own);
                host.eq_ignore_ascii_case(own) || host.eq_ignore_ascii_case(label)
            }
        };
        text == self.name || is_host(&self.host) || self.host_name.as_deref().is_some_and(is_host)
    }
}

impl View {
    fn count(&self, counts: impl Fn(&Frontend) -> bool) -> usize {
        self.frontends.iter().filter(|one| counts(one)).count()
    }

    fn voters(&self) -> usize {
        self.count(|one| one.votes) + self.dropped_voters.len()
    }

    fn majority(&self) -> usize {
        self.voters() / 2 + 1
    }

    fn leader(&self) -> Option<&Frontend> {
        self.frontends.iter().find(|one| one.role == Role::Leader)
    }

    /// Returns whether the view is unconfirmed although enough voters answer to elect a leader.
    pub fn may_elect(&self) -> bool {
        self.doubt.is_some() && self.count(|one| one.votes && one.alive) >= self.majority()
    }

    /// Returns whether a leader has a majority. A frontend that lags or is quarantined gets no
    /// confirmation, but still sees the others.
    fn has_majority(&self) -> bool {
        self.doubt.as_ref().is_none_or(|doubt| {
            !doubt.lacks_majority
                && self.leader().is_some_and(|leader| leader.alive)
                && self.may_elect()
        })
    }

    /// Returns a key by which the most reliable view is the greatest: confirmed, of the latest
    /// term, from the leader itself, and else the most cautious one.
    fn rank(&self) -> (bool, bool, u64, bool, Reverse<usize>) {
        let endpoint = self.endpoint.trim_start_matches("https://");
        let leads = self.leader().is_some_and(|leader| leader.is_called(endpoint));
        let healthy = self.count(Frontend::is_healthy_voter);
        (self.doubt.is_none(), self.has_majority(), self.term, leads, Reverse(healthy))
    }

    /// Decides whether frontends may stop together. `obstacle` forbids it in any case.
    fn stop(&self, names: &[String], obstacle: Option<&String>) -> Result<Stop, String> {
        let is_known = |name: &&String| self.count(|one| one.is_called(name.trim())) > 0;
        if let Some(name) = names.iter().find(|name| !is_known(name)) {
            if let Some(reason) = self.dropped_voters.first().cloned() {
                return Ok(Stop { frontends: names.to_vec(), allowed: false, reason });
            }
            let all: Vec<_> = self.frontends.iter().map(Frontend::address).collect();
            return Err(format!("no frontend is called '{name}'; there are {}", all.join(", ")));
        }
        let stops = |one: &Frontend| names.iter().any(|name| one.is_called(name.trim()));
        let left = self.count(|one| one.is_healthy_voter() && !stops(one));
        let needed = self.majority();
        let changing = self.frontends.iter().find(|one| one.is_changing());
        let stranded = self.frontends.iter().find(|one| stops(one) && one.cannot_restart());
        let stranded = stranded.map(|one| format!("{} could not start again", one.address()));
        let (allowed, reason) = match (obstacle.or(stranded.as_ref()), changing) {
            (Some(obstacle), _) => (false, obstacle.clone()),
            _ if self.count(|one| one.votes && stops(one)) == 0 && left >= needed => {
                (true, "no voter would stop".to_owned())
            }
            (_, Some(one)) => (false, format!("the vote of {} is changing", one.address())),
            _ => (left >= needed, format!("healthy voters left: {left}, needed: {needed}")),
        };
        let frontends = self.frontends.iter().filter(|one| stops(one)).map(Frontend::address);
        Ok(Stop { frontends: frontends.collect(), allowed, reason })
    }
}

impl Report {
    /// Adds the reasons of endpoints that have given no view. Such an endpoint may be an address
    /// that is no longer used, so it does not change the state.
    pub fn add_silent(&mut self, reasons: Vec<String>) {
        for reason in reasons {
            if self.state == State::Healthy {
                self.notes.push(format!(
                    "an endpoint was not checked, and may serve another cluster: {reason}. \
                     Correct it, or take it out of --endpoints"
                ));
            } else {
                self.notes.push(reason);
            }
        }
    }
}

/// Judges the most reliable view. `stopping` names frontends that are to stop together.
///
/// # Errors
/// If there is no view, or a name fits no frontend.
pub fn judge(views: &[View], stopping: &[String]) -> Result<Report, String> {
    let view = views.iter().max_by_key(|view| view.rank()).ok_or("no frontend has answered")?;
    let mut problems = view.dropped_voters.clone();
    problems.extend(view.doubt.iter().map(|doubt| format!("{}: {}", view.endpoint, doubt.reason)));
    problems.extend(views.iter().filter_map(|other| split::between(view, other)));

    // If all frontends are well, an endpoint that no leader serves is none of them.
    let is_troubled = view.count(|one| one.trouble().is_some()) > 0;
    if problems.is_empty() && !is_troubled {
        for other in views {
            let doubt = other.doubt.iter();
            problems.extend(doubt.map(|doubt| format!("{}: {}", other.endpoint, doubt.reason)));
        }
    }
    let can_stop = (!stopping.is_empty()).then(|| view.stop(stopping, problems.first()));
    let state = if !view.has_majority() {
        problems.push(MAJORITY_CURE.to_owned());
        State::NoMajority
    } else if problems.is_empty() && !is_troubled {
        State::Healthy
    } else {
        State::Degraded
    };
    let leader = view.leader().filter(|_| state != State::NoMajority);
    let judged = |one: &Frontend| Frontend {
        // A frontend that leads no majority is no leader, whatever it believes.
        role: if one.role == Role::Leader && leader.is_none() { Role::Follower } else { one.role },
        problem: one.trouble(),
        ..one.clone()
    };
    let mut notes = view.notes.clone();
    for one in &view.frontends {
        let own = one.reported.iter().filter(|it| it.kind.is_note());
        notes.extend(own.map(|note| format!("{}: {}", one.address(), note.text)));
    }
    Ok(Report {
        state,
        cluster_id: view.cluster.clone(),
        asked: view.endpoint.clone(),
        leader: leader.map(Frontend::address),
        term: view.term,
        voters: view.voters(),
        healthy_voters: view.count(Frontend::is_healthy_voter),
        majority: view.majority(),
        level: view.level,
        module: leader.into_iter().chain(&view.frontends).find_map(|one| one.module.clone()),
        frontends: view.frontends.iter().map(judged).collect(),
        problems,
        notes,
        can_stop: can_stop.transpose()?,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use quorate::types::FrontendProblemKind::{DiskFull, HttpPortDiffers, SharedMachine, Stalled};

    use super::*;

    /// Returns a healthy cluster of `fe0`, which leads, and further voters.
    fn cluster(size: usize) -> View {
        let frontend = |at: usize| Frontend {
            name: format!("name{at}"),
            host: format!("fe{at}.test"),
            edit_log_port: 9010,
            rpc_port: 9020,
            role: if at == 0 { Role::Leader } else { Role::Follower },
            votes: true,
            alive: true,
            ..Frontend::default()
        };
        View { frontends: (0..size).map(frontend).collect(), ..View::default() }
    }

    fn report(views: &[View], names: &[&str]) -> Result<Report, String> {
        judge(views, &names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>())
    }

    fn state(view: &View) -> State {
        report(std::slice::from_ref(view), &[]).unwrap().state
    }

    fn may_stop(view: &View, names: &[&str]) -> bool {
        report(std::slice::from_ref(view), names).unwrap().can_stop.unwrap().allowed
    }

    #[test]
    fn a_minority_of_healthy_voters_may_stop() {
        assert_eq!(state(&cluster(3)), State::Healthy);
        for (size, spare) in [(1, 0), (2, 0), (3, 1), (4, 1), (5, 2)] {
            for count in 1..=size.min(3) {
                let names = &["fe0", "fe1", "fe2"][..count];
                assert_eq!(may_stop(&cluster(size), names), count <= spare, "{count} of {size}");
            }
        }
        assert!(may_stop(&cluster(3), &["fe1", "name1", "FE1.test:9010", " fe1:9020"]));
    }

    #[test]
    fn a_voter_that_is_dead_behind_or_ill_does_not_count() {
        let harms: [fn(&mut Frontend); 4] = [
            |one| one.alive = false,
            |one| one.lag_ms = Some(LAG_MS_MAX + 1),
            |one| one.lag_entries = Some(LAG_ENTRIES_MAX + 1),
            |one| one.reported = vec![DiskFull.of("disk nearly full")],
        ];
        for harm in harms {
            let mut view = cluster(3);
            harm(&mut view.frontends[2]);
            assert_eq!(state(&view), State::Degraded);
            assert!(!may_stop(&view, &["fe1"]) && may_stop(&view, &["fe2"]));
        }
    }

    #[test]
    fn a_voter_that_could_not_start_again_counts_but_may_not_stop() {
        let mut view = cluster(3);
        view.frontends[2].reported = vec![Kind::CannotRestart.of("fe.conf:3: a wrong line")];
        assert_eq!(state(&view), State::Degraded);
        assert!(may_stop(&view, &["fe1"]) && !may_stop(&view, &["fe2"]));
    }

    #[test]
    fn late_jobs_degrade_the_cluster_but_hold_up_no_restart() {
        let mut view = cluster(3);
        view.frontends[0].reported = vec![Kind::JobsLate.of("the jobs are 70 s late")];
        assert_eq!(state(&view), State::Degraded);
        assert!(may_stop(&view, &["fe0"]) && may_stop(&view, &["fe1"]));
    }

    #[test]
    fn a_shared_machine_is_a_note_and_hides_no_problem() {
        let shared = "on the same machine as fe0.test:9010";
        let mut view = cluster(3);
        view.frontends[2].reported = vec![HttpPortDiffers.of("a port"), SharedMachine.of(shared)];
        let found = report(std::slice::from_ref(&view), &[]).unwrap();
        assert_eq!((found.state, found.healthy_voters), (State::Healthy, 3));
        assert_eq!(found.notes[1], format!("fe2.test:9010: {shared}"));
        assert!(may_stop(&view, &["fe1"]));

        view.frontends[2].reported = vec![Stalled.of("ill; see the log"), SharedMachine.of(shared)];
        let found = report(std::slice::from_ref(&view), &[]).unwrap();
        assert_eq!(found.frontends[2].problem.as_deref(), Some("ill; see the log"));
        assert!(!may_stop(&view, &["fe1"]));
    }

    #[test]
    fn no_voter_stops_while_a_vote_is_given_or_taken() {
        let mut view = cluster(4);
        view.frontends[3].votes = false;
        assert!(!may_stop(&view, &["fe1"]) && may_stop(&view, &["fe3"]));
        view.frontends[3].role = Role::Observer;
        assert!(may_stop(&view, &["fe1", "fe3"]));
        view.frontends[3].votes = true;
        assert!(!may_stop(&view, &["fe1"]));
    }

    #[test]
    fn a_confirmed_view_wins_over_a_lonely_leader() {
        let mut lonely = cluster(3);
        let doubt = Doubt { lacks_majority: true, reason: "nobody answers".to_owned() };
        (lonely.doubt, lonely.term) = (Some(doubt), 9);
        let alone = report(std::slice::from_ref(&lonely), &["fe1"]).unwrap();
        assert_eq!((alone.state, alone.leader), (State::NoMajority, None));
        assert!(!alone.can_stop.unwrap().allowed);

        let mut others = cluster(3);
        others.frontends[0] = Frontend { alive: false, ..others.frontends[2].clone() };
        others.frontends[1].role = Role::Leader;
        for views in [[lonely.clone(), others.clone()], [others, lonely]] {
            let found = report(&views, &[]).unwrap();
            assert_eq!(found.state, State::Degraded);
            assert_eq!(found.leader.as_deref(), Some("fe1.test:9010"));
        }
    }

    #[test]
    fn the_leader_is_believed_before_a_follower() {
        let leader = View { endpoint: "https://fe0.test:9020".to_owned(), ..cluster(3) };
        let mut follower = cluster(3);
        follower.frontends[2].alive = false;
        assert_eq!(report(&[leader, follower], &[]).unwrap().state, State::Healthy);
    }

    #[test]
    fn a_view_that_lags_and_a_second_cluster_allow_no_stop() {
        let doubt = Doubt { lacks_majority: false, reason: "this frontend lags".to_owned() };
        let behind = View { doubt: Some(doubt), ..cluster(3) };
        let other = View { cluster: "7".to_owned(), ..cluster(3) };
        for views in [vec![behind], vec![cluster(3), other]] {
            let found = report(&views, &["fe1"]).unwrap();
            assert_eq!((found.state, found.can_stop.unwrap().allowed), (State::Degraded, false));
        }
    }

    #[test]
    fn beside_healthy_frontends_a_silent_endpoint_is_noted_and_an_unconfirmed_one_is_a_problem() {
        let mut found = report(&[cluster(3)], &[]).unwrap();
        found.add_silent(vec!["fe9 did not answer".to_owned()]);
        assert_eq!((found.state, found.problems.len()), (State::Healthy, 0));
        assert!(found.notes.concat().contains("not checked"), "{:?}", found.notes);

        let doubt = Doubt { lacks_majority: true, reason: "alone".to_owned() };
        let outsider = View { endpoint: "fe9".to_owned(), doubt: Some(doubt), ..cluster(3) };
        let found = report(&[cluster(3), outsider], &[]).unwrap();
        assert_eq!((found.state, found.problems), (State::Degraded, vec!["fe9: alone".to_owned()]));
    }

    #[test]
    fn a_host_names_all_its_frontends_and_an_unknown_name_is_an_error() {
        let mut view = cluster(3);
        for (one, port) in view.frontends[1..].iter_mut().zip([9011, 9012]) {
            (one.host, one.edit_log_port) = ("fd00::1".to_owned(), port);
        }
        assert!(may_stop(&view, &["[fd00::1]:9011"]) && !may_stop(&view, &["fd00:0::1"]));
        for name in ["fe", "fe0:1", "fe0.other", ""] {
            assert!(report(std::slice::from_ref(&view), &[name]).is_err(), "{name}");
        }
    }
}
