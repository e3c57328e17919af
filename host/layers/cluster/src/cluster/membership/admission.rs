//! Checks a frontend before it may join. It must run on a machine of its own, use the same HTTP
//! port as the others, and have about the same clock.
//!
//! The machine and the port are not checked if the setting `allow_colocated` is true, or for
//! loopback addresses. The clock is checked so that people can compare times from different
//! frontends. No replicated outcome depends on the clock.

use crate::cluster::Health;
use crate::cluster::health::problems::Rules;
use crate::cluster::health::status::{Asked, Offset};
use crate::state_machine::ALLOW_COLOCATED;
use crate::types::{Frontend, MAJORITY_CURE, NodeId};

/// Statement that turns off the checks of machine and port.
const WAIVE: &str = "ADMIN SET FRONTEND CONFIG (\"allow_colocated\" = \"true\")";

/// A frontend that asks to join. Its machine and its clock are checked only if they are known.
pub(in crate::cluster) struct Newcomer {
    /// The id under which it was registered before it asked to join.
    pub node: NodeId,
    /// The address and the ports at which it can be reached.
    pub frontend: Frontend,
    /// The id of the machine on which it runs; empty if unknown.
    pub machine: String,
    /// The lead of its clock over this frontend's clock, if known.
    pub offset: Option<Offset>,
}

impl Health {
    /// Returns the rules for the machines, HTTP ports and clocks of all frontends.
    pub(in crate::cluster) fn rules(&self) -> Rules {
        let view = self.cluster().machine().view();
        let clock = self.cluster().node().clock();
        let lead = |agreed_us| {
            Offset::measure(agreed_us, clock.machine_us().cast_signed(), std::time::Duration::ZERO)
        };
        Rules {
            agreed: clock.checked_us().and_then(lead),
            colocation: view.setting(ALLOW_COLOCATED) == Some("true"),
            clock_delta: self.cluster().config().get().max_clock_delta,
        }
    }

    /// Returns the reason why a frontend may not join yet, which an operator must fix, or none.
    /// Asks the other frontends on which machines they run.
    pub(in crate::cluster) async fn objection(&self, newcomer: &Newcomer) -> Option<String> {
        let rules = self.rules();
        let asks = !newcomer.machine.is_empty() && !rules.colocation;
        let asked = if asks { self.ask_all().await } else { self.unasked() };
        objection(newcomer, &asked, &rules)
    }

    /// Checks that a new process may join as the registered frontend `node`. Returns the reason if
    /// it may not: the frontend votes, or it has joined before and still answers.
    ///
    /// A voter must not join again even if its data is lost. With an empty log it could vote twice
    /// in the same term, and entries that it had acknowledged could lose their majority.
    pub(in crate::cluster) async fn join_conflict(
        &self,
        node: NodeId,
        frontend: &Frontend,
    ) -> Option<String> {
        if self.votes(node) {
            let refusal =
                format!("frontend {node} already votes: start it with its own data directory");
            if !self.cluster().hears_leader() {
                return Some(format!("{refusal}. The helper has no leader. {MAJORITY_CURE}"));
            }
            return Some(format!("{refusal}, or drop it and add it again"));
        }
        if !frontend.has_joined() || self.ask(node, frontend).await.is_err() {
            return None;
        }
        Some(format!(
            "frontend {node} is already running at {}, so this frontend cannot join with the same \
             address: set frontend_address and edit_log_port to the address with which it was added",
            frontend.address()
        ))
    }

    pub(in crate::cluster) fn votes(&self, node: NodeId) -> bool {
        let view = self.cluster().machine().view();
        view.membership().membership().voter_ids().any(|voter| voter == node)
    }

    /// Returns the registered frontends without asking them for their status.
    fn unasked(&self) -> Vec<Asked> {
        let frontends = self.cluster().machine().view().frontends().into_iter();
        let unasked = |(node, frontend)| {
            let status = Err("not asked".to_owned());
            Asked { node, frontend, status, offset: None }
        };
        frontends.map(unasked).collect()
    }
}

fn objection(newcomer: &Newcomer, asked: &[Asked], rules: &Rules) -> Option<String> {
    if let Some(offset) = newcomer.offset
        && let Some(problem) = rules.clock_problem(offset, "the helper's clock")
    {
        return Some(problem);
    }
    let others = || {
        let unlike = |other: &&Asked| {
            other.node != newcomer.node && !rules.may_share(&newcomer.frontend, &other.frontend)
        };
        asked.iter().filter(unlike)
    };
    let own = newcomer.frontend.ports.http;
    let entered = |other: &&Asked| other.frontend.has_joined();
    if let Some(other) = others().filter(entered).find(|other| other.frontend.ports.http != own) {
        let used = other.frontend.ports.http;
        return Some(format!(
            "its http_port is {own}, but {} uses {used}: all frontends must use the same one; set \
             http_port = {used}, or run {WAIVE} if they may differ",
            other.frontend.address()
        ));
    }
    let same = |other: &&Asked| {
        let status = other.status.as_ref();
        status.is_ok_and(|status| !status.machine.is_empty() && status.machine == newcomer.machine)
    };
    others().find(same).map(|other| {
        format!(
            "its machine already runs frontend {}, and both would fail with the machine: use \
             another machine, or run {WAIVE} to allow this",
            other.frontend.address()
        )
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::config;
    use crate::proto::cluster::StatusResponse;
    use crate::types::{FrontendKind, Ports};

    const RULES: Rules =
        Rules { colocation: false, clock_delta: Duration::from_secs(5), agreed: None };

    fn frontend(host: &str, http: u16) -> Frontend {
        let mut frontend = Frontend::new(FrontendKind::Follower, host, 9010);
        frontend.ports = Ports { query: 9030, rpc: 9020, http };
        frontend
    }

    fn newcomer(machine: &str, http: u16) -> Newcomer {
        let (node, machine) = (NodeId(9), machine.to_owned());
        Newcomer { node, frontend: frontend("10.0.0.9", http), machine, offset: None }
    }

    fn asked() -> Vec<Asked> {
        let one = |node: u64, host: &str, machine: &str| {
            let status =
                StatusResponse { machine: machine.to_owned(), ..StatusResponse::default() };
            let frontend = frontend(host, 8030);
            Asked { node: NodeId(node), frontend, status: Ok(status), offset: None }
        };
        let mut asked =
            vec![one(1, "10.0.0.1", "a"), one(2, "10.0.0.2", "b"), one(3, "10.0.0.3", "")];
        // The registry contains the newcomer too. Its own entry must not cause an objection.
        asked.push(one(9, "10.0.0.9", "c"));
        asked
    }

    #[test]
    fn another_http_port_is_refused_with_the_one_to_use() {
        let reason = objection(&newcomer("c", 8031), &asked(), &RULES).unwrap_or_default();
        assert!(reason.contains("8031") && reason.contains("http_port = 8030"), "{reason}");
        assert!(reason.contains("allow_colocated"), "{reason}");
    }

    #[test]
    fn a_machine_that_has_a_frontend_is_refused_with_its_address() {
        let reason = objection(&newcomer("b", 8030), &asked(), &RULES).unwrap_or_default();
        assert!(reason.contains("10.0.0.2:9010"), "{reason}");
    }

    #[test]
    fn a_clock_that_is_off_is_refused_whatever_else_is_allowed() {
        let offset = Some(Offset { us: -6_000_000, doubt_us: 0 });
        let late = Newcomer { offset, ..newcomer("c", 8030) };
        let allowed = Rules { colocation: true, ..RULES };
        let reason = objection(&late, &asked(), &allowed).unwrap_or_default();
        assert!(reason.contains("6.0 s behind") && reason.contains("NTP"), "{reason}");
    }

    #[test]
    fn what_is_wanted_or_not_known_is_no_objection() {
        let allowed = Rules { colocation: true, ..RULES };
        assert_eq!(objection(&newcomer("b", 8031), &asked(), &allowed), None);
        let mut local = newcomer("b", 8031);
        local.frontend.host = "127.0.0.1".to_owned();
        assert_eq!(objection(&local, &asked(), &RULES), None);
        assert_eq!(objection(&newcomer("", 8030), &asked(), &RULES), None);
        assert_eq!(objection(&newcomer("c", 8030), &asked(), &RULES), None);
    }

    #[test]
    fn the_key_of_the_configuration_is_the_setting_of_the_state() {
        let key = config::KEYS.iter().find(|key| key.name == ALLOW_COLOCATED);
        assert!(key.is_some_and(|key| key.scope == config::Scope::Cluster));
    }
}
