//! Tests of the rules for adding, dropping and moving frontends and for changing their role.

use crate::state_machine::may_be_repeated;
use crate::state_machine::tests::cluster::*;
use crate::state_machine::tests::support::*;
use crate::types::FrontendKind::{Follower, Observer};
use crate::types::MoveSource::Administrator;
use crate::types::{
    Address, EntryPayload, Frontend, FrontendKind, HostCommand, Lsn, MembershipChange, MoveSource,
    NodeId, Outcome, Ports,
};

impl Cluster {
    /// Returns a cluster with three voting followers, `h1` to `h3`. The leader is `h1`, with id 1.
    fn of_three() -> Self {
        let mut cluster = Self::founded();
        assert_eq!(affected(&cluster.add(Follower, &["h2", "h3"])), 2);
        cluster.announce_all();
        cluster.push(voters(&[1, cluster.id("h2").0, cluster.id("h3").0]));
        cluster
    }

    fn alter(&mut self, alteration: MembershipChange) -> Outcome {
        self.host(HostCommand::Alter(alteration))
    }

    fn add(&mut self, kind: FrontendKind, hosts: &[&str]) -> Outcome {
        let one = |host: &&str| Frontend::new(kind, *host, 9010);
        self.alter(MembershipChange::Add(hosts.iter().map(one).collect()))
    }

    fn drop(&mut self, kind: FrontendKind, hosts: &[&str], force: bool) -> Outcome {
        let addresses = hosts.iter().map(|host| address(host)).collect();
        let seen = self.seen();
        self.alter(MembershipChange::Drop { kind, addresses, seen, force })
    }

    fn turn(&mut self, host: &str, kind: FrontendKind, force: bool) -> Outcome {
        let seen = self.seen();
        self.alter(MembershipChange::ChangeRole { address: address(host), kind, seen, force })
    }

    fn enter(&mut self, node: NodeId, join_nonce: u64) -> Outcome {
        let ports = Ports { query: 9030, rpc: 9020, http: 8030 };
        self.alter(MembershipChange::Join { node, ports, version: "1".to_owned(), join_nonce })
    }

    fn move_to(&mut self, node: NodeId, host: &str, source: MoveSource) -> Outcome {
        let view = self.node.machine.view();
        let from = view.frontend(node).map_or_else(|| address("h0"), Address::of);
        self.alter(MembershipChange::Move { node, from, to: address(host), source })
    }

    /// Announces the ports of every frontend.
    fn announce_all(&mut self) {
        for (node, _) in self.node.machine.view().frontends() {
            let ports = Ports { query: 9030, rpc: 9020, http: 8030 };
            self.host(HostCommand::AnnounceFrontend { node, ports, version: "1".to_owned() });
        }
    }

    fn seen(&self) -> Lsn {
        Lsn(self.node.machine.view().membership().log_id().unwrap().index)
    }

    fn id(&self, host: &str) -> NodeId {
        self.find(host).unwrap_or_else(|| panic!("{host} is not registered"))
    }

    fn find(&self, host: &str) -> Option<NodeId> {
        let all = self.node.machine.view().frontends();
        all.into_iter().find(|(_, frontend)| frontend.host == host).map(|(node, _)| node)
    }
}

fn address(host: &str) -> Address {
    Address { host: host.to_owned(), port: 9010 }
}

#[test]
fn a_list_is_added_as_a_whole_or_not_at_all() {
    let mut cluster = Cluster::founded();
    let text = "FE with the same host: H2 already exists";
    assert_eq!(refusal(&cluster.add(Observer, &["h2", "H2"])), text);
    assert_eq!(refusal(&cluster.add(Observer, &["h2", "h1"])), text.replace("H2", "h1"));
    assert_eq!(refusal(&cluster.add(Observer, &["h2", ""])), "frontend host or port is wrong!");
    assert!(refusal(&cluster.add(Observer, &[])).contains("1 to 16"));
    assert_eq!(cluster.node.machine.view().frontends().len(), 1);
    assert_eq!(affected(&cluster.add(Observer, &["h2", "h3"])), 2);
    let lsn = cluster.log.lsn().0;
    assert_eq!((cluster.id("h2").0, cluster.id("h3").0), (lsn - 1, lsn));
    let view = cluster.node.machine.view();
    assert_eq!(view.frontend(NodeId(lsn)).unwrap().kind, Observer);
    assert_eq!(view.newest_node(), NodeId(lsn));
}

#[test]
fn a_list_for_which_too_few_ids_are_free_may_be_repeated_and_no_id_comes_twice() {
    let mut cluster = Cluster::founded();
    cluster.add(Observer, &["h2"]);
    let dropped = cluster.id("h2");
    cluster.drop(Observer, &["h2"], false);
    let mut attempts = 0;
    let outcome = loop {
        let outcome = cluster.add(Observer, &["h2", "h3", "h4", "h5"]);
        attempts += 1;
        match &outcome {
            Outcome::Refused(failure) if may_be_repeated(failure) => {
                assert!(failure.message.contains("frontend name already exists"));
                assert!(attempts < 4);
            }
            _ => break outcome,
        }
    };
    assert_eq!((affected(&outcome), attempts), (4, 3));
    assert!(cluster.id("h2") > dropped);
}

#[test]
fn two_frontends_never_give_the_same_ids_to_connections() {
    let mut cluster = Cluster::founded();
    // The next LSN has the same lowest bits as the id of the founder.
    while !(cluster.log.lsn().0).is_multiple_of(1024) {
        cluster.push(EntryPayload::Blank);
    }
    let Outcome::Refused(failure) = cluster.add(Observer, &["h2"]) else { panic!("not refused") };
    assert!(may_be_repeated(&failure), "{failure}");
    assert_eq!(affected(&cluster.add(Observer, &["h2"])), 1);
    let prefixes = [NodeId(1), cluster.id("h2")].map(NodeId::connection_prefix);
    assert_ne!(prefixes[0], prefixes[1]);
}

#[test]
fn an_id_stands_for_one_data_directory_so_one_that_enters_again_gets_a_new_one() {
    let mut cluster = Cluster::of_three();
    let voter = cluster.id("h2");
    assert!(refusal(&cluster.enter(voter, 1)).contains("is a voter"));
    assert_eq!(refusal(&cluster.enter(NodeId(9999), 1)), "frontend does not exist[9999]");
    cluster.add(Follower, &["h4"]);
    let first = cluster.id("h4");
    assert_eq!(affected(&cluster.enter(first, 1)), 1);
    assert_eq!(affected(&cluster.enter(first, 1)), 0, "the answer may have been lost");
    assert_eq!(cluster.id("h4"), first, "it has not entered before");
    cluster.push(EntryPayload::Blank);
    assert_eq!(affected(&cluster.enter(first, 2)), 1);
    let second = cluster.id("h4");
    assert_eq!(second.0, cluster.log.lsn().0);
    let view = cluster.node.machine.view();
    assert!(view.frontend(first).is_none());
    assert_eq!(view.newest_node(), second);
    let now = view.frontend(second).unwrap();
    assert_eq!((now.kind, now.ports.query, now.version.as_str()), (Follower, 9030, "1"));
    assert_eq!(affected(&cluster.enter(second, 2)), 0);
    assert_eq!(cluster.id("h4"), second);
    assert!(refusal(&cluster.enter(first, 1)).contains("does not exist"));
}

#[test]
fn an_eighth_follower_is_refused_and_an_observer_is_not() {
    let mut cluster = Cluster::founded();
    assert_eq!(affected(&cluster.add(Follower, &["h2", "h3", "h4", "h5", "h6", "h7"])), 6);
    assert!(refusal(&cluster.add(Follower, &["h8"])).contains("7 followers at most"));
    assert_eq!(affected(&cluster.add(Observer, &["h8"])), 1);
    assert!(refusal(&cluster.turn("h8", Follower, true)).contains("7 followers at most"));
}

#[test]
fn dropping_names_what_is_wrong_as_starrocks_does() {
    let mut cluster = Cluster::of_three();
    for force in [false, true] {
        let text = "frontend does not exist[h9:9010]";
        assert_eq!(refusal(&cluster.drop(Follower, &["h9"], force)), text);
        let text = "OBSERVER does not exist[h2:9010]";
        assert_eq!(refusal(&cluster.drop(Observer, &["h2"], force)), text);
    }
    let text = "can not drop current master node.";
    assert_eq!(refusal(&cluster.drop(Follower, &["h1"], false)), text);
    assert_eq!(refusal(&cluster.drop(Observer, &["h1"], false)), text);
    let twice = cluster.drop(Follower, &["h2", "H2"], false);
    assert_eq!(refusal(&twice), "frontend is named twice[H2:9010]");
    // The statement fails as a whole, so `h2` is still registered.
    refusal(&cluster.drop(Follower, &["h2", "h1"], false));
    cluster.id("h2");
    assert_eq!(affected(&cluster.drop(Follower, &["h2"], false)), 1);
    assert_eq!(cluster.find("h2"), None);
    let again = cluster.drop(Follower, &["h2"], false);
    assert_eq!(refusal(&again), "frontend does not exist[h2:9010]");
}

#[test]
fn the_leader_goes_by_force_but_never_the_last_that_votes() {
    let mut cluster = Cluster::of_three();
    let all = cluster.drop(Follower, &["h1", "h2", "h3"], true);
    assert!(refusal(&all).contains("last follower"), "{all:?}");
    assert_eq!(affected(&cluster.drop(Follower, &["h1"], true)), 1);
    let mut alone = Cluster::founded();
    for outcome in [alone.drop(Follower, &["h1"], true), alone.turn("h1", Observer, true)] {
        assert!(refusal(&outcome).contains("last follower"));
    }
    // A registered follower that does not vote yet does not count.
    alone.add(Follower, &["h2"]);
    assert!(refusal(&alone.drop(Follower, &["h1"], true)).contains("last follower"));
}

#[test]
fn votes_are_taken_away_one_change_after_the_other() {
    let mut cluster = Cluster::of_three();
    let (h2, h3) = (cluster.id("h2").0, cluster.id("h3").0);
    assert_eq!(affected(&cluster.drop(Follower, &["h2"], false)), 1);
    for outcome in [cluster.drop(Follower, &["h3"], false), cluster.turn("h3", Observer, false)] {
        assert!(refusal(&outcome).contains("leaving the followers"), "{outcome:?}");
    }
    // The membership is joint first, then final.
    cluster.push(membership(&[&[1, h2, h3], &[1, h3]]));
    assert!(refusal(&cluster.drop(Follower, &["h3"], false)).contains("leaving"));
    cluster.push(voters(&[1, h3]));
    assert_eq!(affected(&cluster.drop(Follower, &["h3"], false)), 1);
}

#[test]
fn a_follower_that_just_starts_keeps_others_from_going_but_not_itself() {
    let mut cluster = Cluster::of_three();
    cluster.add(Follower, &["h4"]);
    // `h4` was registered but never started, so it blocks no other change.
    assert_eq!(affected(&cluster.turn("h2", Observer, false)), 1);
    cluster.push(voters(&[1, cluster.id("h3").0]));
    cluster.announce_all();
    let text = refusal(&cluster.drop(Follower, &["h3"], false)).to_owned();
    assert!(text.contains("h4:9010 is still becoming a follower"), "{text}");
    assert_eq!(affected(&cluster.drop(Follower, &["h4"], false)), 1);
    assert_eq!(affected(&cluster.drop(Follower, &["h3"], false)), 1);
    // Dropping an observer needs no check, because it does not vote.
    assert_eq!(affected(&cluster.drop(Observer, &["h2"], false)), 1);
}

#[test]
fn force_does_not_wait_for_another_change() {
    let mut cluster = Cluster::of_three();
    cluster.drop(Follower, &["h2"], false);
    assert_eq!(affected(&cluster.drop(Follower, &["h3"], true)), 1);
}

#[test]
fn what_was_judged_by_an_older_membership_is_judged_again() {
    let mut cluster = Cluster::of_three();
    let old = cluster.seen();
    cluster.push(voters(&[1, cluster.id("h2").0, cluster.id("h3").0]));
    let outcome = cluster.alter(MembershipChange::Drop {
        kind: Follower,
        addresses: vec![address("h2")],
        seen: old,
        force: false,
    });
    let is_transient = |outcome: &Outcome| match outcome {
        Outcome::Refused(failure) => may_be_repeated(failure),
        other => panic!("{other:?}"),
    };
    assert!(is_transient(&outcome));
    assert!(!is_transient(&cluster.drop(Follower, &["h9"], false)));
    cluster.id("h2");
}

#[test]
fn a_frontend_becomes_the_other_kind_and_keeps_its_id() {
    let mut cluster = Cluster::of_three();
    let (h2, h3) = (cluster.id("h2"), cluster.id("h3"));
    let text = "can not modify current master node.";
    assert_eq!(refusal(&cluster.turn("h1", Observer, false)), text);
    let text = "frontend does not exist[h9:9010]";
    assert_eq!(refusal(&cluster.turn("h9", Observer, true)), text);
    assert_eq!(affected(&cluster.turn("h2", Follower, false)), 0);
    assert_eq!(affected(&cluster.turn("h2", Observer, false)), 1);
    assert_eq!(cluster.id("h2"), h2);
    // `h2` still votes. Only the return of `h2` is allowed until its vote is removed.
    assert!(refusal(&cluster.turn("h3", Observer, false)).contains("leaving"));
    assert_eq!(affected(&cluster.turn("h2", Follower, false)), 1);
    assert_eq!(affected(&cluster.turn("h3", Observer, false)), 1);
    cluster.push(voters(&[1, h2.0]));
    assert_eq!(affected(&cluster.turn("h3", Follower, false)), 1);
    assert_eq!(cluster.id("h3"), h3);
}

#[test]
fn a_frontend_moves_but_not_onto_another_and_by_hand_not_the_leader() {
    let mut cluster = Cluster::of_three();
    let (h2, leader) = (cluster.id("h2"), NodeId(1));
    let text = "can not modify current master node.";
    assert_eq!(refusal(&cluster.move_to(leader, "h9", Administrator)), text);
    assert_eq!(
        refusal(&cluster.move_to(NodeId(999), "h9", Administrator)),
        "frontend [999] not found"
    );
    let text = "frontend with host [H3] already exists ";
    assert_eq!(refusal(&cluster.move_to(h2, "H3", Administrator)), text);
    assert_eq!(
        refusal(&cluster.move_to(h2, "h 3", Administrator)),
        "frontend host or port is wrong!"
    );
    assert_eq!(affected(&cluster.move_to(h2, "h2", Administrator)), 0);
    assert_eq!(affected(&cluster.move_to(h2, "10.0.0.2", Administrator)), 1);
    // StarRocks cannot replace one address with another. This system can.
    assert_eq!(affected(&cluster.move_to(h2, "10.0.0.9", Administrator)), 1);
    assert_eq!(affected(&cluster.move_to(leader, "h9", MoveSource::Frontend)), 1);
    assert_eq!((cluster.id("10.0.0.9"), cluster.id("h9")), (h2, leader));
}

#[test]
fn frontends_that_have_swapped_their_addresses_are_registered_where_they_were_reached() {
    let mut cluster = Cluster::of_three();
    let [h2, h3] = ["h2", "h3"].map(|host| cluster.id(host));
    let text = "frontend with host [h3] already exists ";
    assert_eq!(refusal(&cluster.move_to(h2, "h3", MoveSource::Frontend)), text);
    assert_eq!(affected(&cluster.move_to(h2, "h3", MoveSource::Witness)), 1);
    assert_eq!([cluster.id("h2"), cluster.id("h3")], [h3, h2]);
    // The other one reports its new address too.
    assert_eq!(affected(&cluster.move_to(h3, "h2", MoveSource::Witness)), 0);
    // Three that have changed places in a circle end at their places too: `h1` is at `h2`, the
    // frontend of `h2` at `h3`, and that of `h3` at `h1`.
    let h1 = cluster.id("h1");
    for (node, host) in [(h1, "h2"), (h3, "h3"), (h2, "h1")] {
        cluster.move_to(node, host, MoveSource::Witness);
    }
    assert_eq!([cluster.id("h1"), cluster.id("h2"), cluster.id("h3")], [h2, h1, h3]);
}

#[test]
fn a_late_report_does_not_undo_a_newer_move() {
    let mut cluster = Cluster::of_three();
    let node = cluster.id("h2");
    assert_eq!(affected(&cluster.move_to(node, "h8", MoveSource::Witness)), 1);
    let (from, to) = (address("h2"), address("h7"));
    let late = MembershipChange::Move { node, from, to, source: MoveSource::Witness };
    assert!(refusal(&cluster.alter(late)).contains("has moved to h8:9010 meanwhile"));
    assert_eq!(cluster.id("h8"), node);
}

#[test]
fn alterations_survive_a_restart() {
    let disk = Disk::memory();
    let mut cluster = Cluster::founded();
    cluster.add(Observer, &["h2", "h3"]);
    cluster.turn("h2", Follower, false);
    cluster.move_to(cluster.id("h3"), "h4", Administrator);
    cluster.drop(Observer, &["h4"], false);
    let mut node = Node::open(disk.open(), &runtime());
    node.apply(&cluster.log.entries);
    let expected = cluster.node.machine.view();
    let reopened = Node::open(disk.open(), &runtime()).machine.view();
    assert_eq!(reopened.frontends(), expected.frontends());
    assert_eq!(reopened.newest_node(), expected.newest_node());
    assert_eq!(reopened.digest(), expected.digest());
}
