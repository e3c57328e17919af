//! Builds the rows of `SHOW FRONTENDS`: the columns of StarRocks, then those of Quorate.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use quorate_wire::{Column, ColumnType, Rows, Value};

use crate::cluster::Health;
use crate::cluster::health::commits::CommitAges;
use crate::cluster::health::problems::{Progress, Rules, problems, with_causes};
use crate::cluster::health::status::Asked;
use crate::cluster::upgrade::{Waiting, compare_release};
use crate::proto::cluster::StatusResponse;
use crate::state_machine::MachineView;
use crate::types::{FrontendKind, FrontendProblem, NodeId, StateDigest, format_time};

/// The 16 columns of StarRocks in its order, two columns of its older layout, then Quorate's own.
/// Clients get all of them as text, as in StarRocks. Tools find them by name.
const COLUMNS: &str = "Name, IP, EditLogPort, HttpPort, QueryPort, RpcPort, Role, ClusterId, Join, \
                       Alive, ReplayedJournalId, LastHeartbeat, IsHelper, ErrMsg, StartTime, \
                       Version, HostName, IsMaster, Term, AppliedLsn, LagLsn, LagMs, StateDigest, \
                       Module, Upstream, NodeId, Level, NewestLevel, Upgrade, Problems";
/// The columns with points in time, here in UTC. The session converts them to its time zone.
const TIMES: [&str; 2] = ["LastHeartbeat", "StartTime"];

/// Values that all rows of one answer share.
struct ClusterReport<'a> {
    asked: &'a [Asked],
    leader: Option<NodeId>,
    rules: Rules,
    /// The latest LSN that any frontend knows to be committed.
    newest: u64,
    /// The ages of committed LSNs. The leader measured them, or this frontend if the leader did not
    /// answer.
    ages: CommitAges,
    /// Time since each frontend last answered this frontend or the leader.
    heard: BTreeMap<NodeId, Duration>,
    /// Voters of the replicated membership. All frontends have the same voters at the same LSN.
    voters: Vec<NodeId>,
    now_us: i64,
    /// The problems of outboxes, which the row of the leader shows.
    outbox_problems: Vec<FrontendProblem>,
}

impl Health {
    /// Asks all registered frontends for their status and returns one row for each.
    pub async fn frontends(&self) -> Rows {
        self.frontends_of(&self.ask_all().await).await
    }

    /// Returns one row for each frontend that was asked, in the same order.
    pub async fn frontends_of(&self, asked: &[Asked]) -> Rows {
        let outbox_problems = self.cluster().outbox_problems().await;
        let last_leader = leader(asked);
        let status = |one: &Asked| one.status.as_ref().ok().cloned();
        let leads = asked.iter().find(|one| Some(one.node) == last_leader).and_then(status);
        let newest = asked.iter().filter_map(|one| Some(one.status.as_ref().ok()?.committed_lsn));
        let report = ClusterReport {
            leader: last_leader.filter(|leader| has_majority(*leader, asked)),
            rules: self.rules(),
            newest: newest.max().unwrap_or_default(),
            ages: leads.as_ref().map_or_else(|| self.commit_ages(), ages),
            heard: self.last_answers(&leads.as_ref().map(heard).unwrap_or_default()),
            voters: self.cluster().machine().view().membership().membership().voter_ids().collect(),
            now_us: self.cluster().clock_us(),
            outbox_problems,
            asked,
        };
        let rows = asked.iter().map(|one| self.row(one, &report));
        let column = |name| {
            let is_time = TIMES.contains(&name);
            Column::new(name, if is_time { ColumnType::Timestamp } else { ColumnType::Text })
        };
        let columns = COLUMNS.split(", ").map(column).collect();
        Rows { columns, rows: rows.collect() }
    }

    fn row(&self, one: &Asked, report: &ClusterReport<'_>) -> Vec<Value> {
        let (frontend, view) = (&one.frontend, self.cluster().machine().view());
        let leads = report.leader == Some(one.node);
        let role = if leads { "LEADER" } else { frontend.kind.name() };
        let flag = |value: bool| Value::from(if value { "true" } else { "false" });
        let text = |value: &dyn ToString| Value::from(value.to_string());
        let status = one.status.as_ref();
        let alive = |value: &dyn Fn(&StatusResponse) -> String| Value::from(status.ok().map(value));
        let joined = report.joined(one);
        let lag = status.map_or(Duration::ZERO, |status| report.lag(status));
        let progress = Progress { joined, newest: report.newest, lag };
        let found = problems(one, report.asked, report.leader, &progress, &report.rules);
        let causes = self.causes_of(one.node, report.asked);
        let mut problems = with_causes(one, &progress, causes, found);
        for full in
            problems.iter_mut().filter(|it| it.kind == crate::types::FrontendProblemKind::DiskFull)
        {
            full.text.extend(self.disk_remark(one.node));
        }
        problems.extend(one.pace().problems());
        if leads {
            problems.extend(self.cluster().time_problem());
            problems.extend(self.cluster().job_problems());
            problems.extend_from_slice(&report.outbox_problems);
        }
        vec![
            text(&frontend.name()),
            text(&frontend.host),
            text(&frontend.edit_log_port),
            text(&frontend.ports.http),
            text(&frontend.ports.query),
            text(&frontend.ports.rpc),
            role.into(),
            text(&self.cluster().identity().cluster),
            flag(joined),
            flag(status.is_ok()),
            alive(&|status| status.applied_lsn.to_string()),
            report.last_heartbeat(one).into(),
            // IsHelper: `--helper` may name any voter.
            flag(report.voters.contains(&one.node)),
            FrontendProblem::joined(&problems).into(),
            alive(&|status| format_time(status.started_us.cast_signed())),
            alive(&|status| status.version.clone()),
            host_name(one).into(),
            flag(leads),
            alive(&|status| status.term.to_string()),
            alive(&|status| status.applied_lsn.to_string()),
            alive(&|status| report.newest.saturating_sub(status.applied_lsn).to_string()),
            alive(&|status| report.lag(status).as_millis().to_string()),
            alive(&|status| digest(&status.state_digest)),
            alive(&|status| status.module.clone()),
            alive(&|status| status.upstream.clone()),
            text(&one.node),
            text(&view.level()),
            text(&view.levels_of(one.node).newest),
            upgrade(one, &view).into(),
            text(&serde_json::json!(problems)),
        ]
    }
}

impl ClusterReport<'_> {
    /// Returns whether a frontend has joined: a follower if it votes, an observer if it has
    /// announced its ports.
    fn joined(&self, one: &Asked) -> bool {
        match one.frontend.kind {
            FrontendKind::Follower => self.voters.contains(&one.node),
            FrontendKind::Observer => one.frontend.has_joined(),
        }
    }

    /// Returns the age of the first committed entry that the frontend has not applied, or 0 if it
    /// has applied all.
    fn lag(&self, status: &StatusResponse) -> Duration {
        if status.applied_lsn >= self.newest {
            return Duration::ZERO;
        }
        self.ages.first_after(status.applied_lsn).unwrap_or_default()
    }

    /// Returns the time of a frontend's last answer, which is now if it answered. Returns none if
    /// it never answered.
    fn last_heartbeat(&self, one: &Asked) -> Option<String> {
        let age = match one.status {
            Ok(_) => Duration::ZERO,
            Err(_) => *self.heard.get(&one.node)?,
        };
        let age_us = i64::try_from(age.as_micros()).unwrap_or(i64::MAX);
        Some(format_time(self.now_us.saturating_sub(age_us)))
    }
}

/// Returns what an upgrade to this program still needs, in the row of a frontend.
fn upgrade(one: &Asked, view: &MachineView) -> Option<String> {
    let waiting = Waiting::of(view);
    let Some(level) = waiting.level else { return waiting.text() };
    if !view.lacking(level).contains(&one.node) {
        return waiting.text();
    }

    // A frontend announces its levels only after it has compiled the active module for them.
    let release = one.status.as_ref().map_or(&one.frontend.version, |status| &status.version);
    let name = one.name();
    if compare_release(release).is_some_and(|order| order.is_ge()) {
        return Some(format!(
            "cluster version {level} waits until {name} has compiled the active module"
        ));
    }
    Some(format!("cluster version {level} waits for a newer release on {name}"))
}

/// Returns the leader of the highest term in the answers.
fn leader(asked: &[Asked]) -> Option<NodeId> {
    asked
        .iter()
        .filter_map(|one| one.status.as_ref().ok())
        .filter(|status| status.leader > 0)
        .max_by_key(|status| status.term)
        .map(|status| NodeId(status.leader))
}

/// Returns whether a leader has a majority: as it says itself, or else as a frontend says that
/// follows it.
fn has_majority(leader: NodeId, asked: &[Asked]) -> bool {
    let answers = || asked.iter().filter_map(|one| Some((one.node, one.status.as_ref().ok()?)));
    let has_contact = |status: &StatusResponse| status.contact_problem.is_empty();
    match answers().find(|(node, _)| *node == leader) {
        Some((_, own)) => has_contact(own),
        None => answers().any(|(_, status)| status.leader == leader.0 && has_contact(status)),
    }
}

fn ages(leader: &StatusResponse) -> CommitAges {
    let StatusResponse { committed_lsns, committed_ages_us, .. } = leader;
    CommitAges { lsns: committed_lsns.clone(), ages_us: committed_ages_us.clone() }
}

fn heard(leader: &StatusResponse) -> BTreeMap<NodeId, Duration> {
    let ages = leader.heard_ages_us.iter().map(|age| Duration::from_micros(*age));
    leader.heard_nodes.iter().map(|node| NodeId(*node)).zip(ages).collect()
}

/// Returns the host name that the frontend reports. If there is none, returns its registered host,
/// unless that is an IP address.
fn host_name(one: &Asked) -> Option<String> {
    let told = one.status.as_ref().ok().map(|status| status.host_name.clone());
    told.filter(|name| !name.is_empty()).or_else(|| {
        let host = &one.frontend.host;
        host.parse::<IpAddr>().is_err().then(|| host.clone())
    })
}

fn digest(bytes: &[u8]) -> String {
    bytes.try_into().map(|raw| StateDigest(raw).short()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Frontend;

    fn asked(node: u64, kind: FrontendKind, status: Result<StatusResponse, String>) -> Asked {
        let frontend = Frontend::new(kind, format!("10.0.0.{node}"), 9010);
        Asked { node: NodeId(node), frontend, status, offset: None }
    }

    fn report(asked: &[Asked]) -> ClusterReport<'_> {
        ClusterReport {
            asked,
            leader: Some(NodeId(1)),
            rules: Rules { colocation: false, clock_delta: Duration::from_secs(5), agreed: None },
            newest: 100,
            ages: CommitAges { lsns: vec![90, 100], ages_us: vec![9_000_000, 1_500_000] },
            heard: BTreeMap::from([(NodeId(2), Duration::from_secs(60))]),
            voters: vec![NodeId(1), NodeId(2)],
            now_us: 3_600_000_000,
            outbox_problems: Vec::new(),
        }
    }

    fn at(applied_lsn: u64) -> StatusResponse {
        StatusResponse { applied_lsn, ..StatusResponse::default() }
    }

    #[test]
    fn a_frontend_lags_since_the_first_entry_that_it_lacks_and_not_at_all_without_one() {
        let report = report(&[]);
        assert_eq!(report.lag(&at(100)), Duration::ZERO);
        assert_eq!(report.lag(&at(99)), Duration::from_millis(1500));
        assert_eq!(report.lag(&at(90)), Duration::from_millis(1500));
        assert_eq!(report.lag(&at(89)), Duration::from_secs(9));
    }

    #[test]
    fn the_last_heartbeat_of_a_dead_frontend_is_when_it_last_answered() {
        let gone = || Err("not reachable".to_owned());
        let all = [
            asked(1, FrontendKind::Follower, Ok(at(100))),
            asked(2, FrontendKind::Follower, gone()),
            asked(3, FrontendKind::Follower, gone()),
        ];
        let report = report(&all);
        assert_eq!(report.last_heartbeat(&all[0]).as_deref(), Some("1970-01-01 01:00:00"));
        assert_eq!(report.last_heartbeat(&all[1]).as_deref(), Some("1970-01-01 00:59:00"));
        assert_eq!(report.last_heartbeat(&all[2]), None);
    }

    #[test]
    fn a_learner_has_not_joined_and_an_observer_has_once_it_announced_itself() {
        let learner = asked(3, FrontendKind::Follower, Ok(at(1)));
        let mut observer = asked(4, FrontendKind::Observer, Ok(at(1)));
        let report = report(&[]);
        assert!(!report.joined(&learner));
        assert!(!report.joined(&observer));
        observer.frontend.ports.http = 8030;
        assert!(report.joined(&observer));
        assert!(report.joined(&asked(2, FrontendKind::Follower, Err(String::new()))));
    }
}
