//! Tests of the cluster of frontends and of the settings.

use super::cluster::*;
use super::support::*;
use crate::types::{
    ClusterId, Frontend, FrontendKind, Generation, HostCommand, Lsn, MembershipChange, NodeId,
    Outcome, Ports,
};

impl Cluster {
    fn add_observer(&mut self, host: &str, port: u16) -> Outcome {
        let frontend = Frontend::new(FrontendKind::Observer, host, port);
        self.host(HostCommand::Alter(MembershipChange::Add(vec![frontend])))
    }
}

#[test]
fn a_second_frontend_of_a_host_is_refused_unless_it_is_wanted() {
    let mut cluster = Cluster::founded();
    let text = "FE with the same host: H1 already exists";
    assert_eq!(refusal(&cluster.add_observer("H1", 9011)), text);
    cluster.host(set("allow_colocated", "true"));
    assert_eq!(refusal(&cluster.add_observer("H1", 9010)), text);
    assert_eq!(affected(&cluster.add_observer("H1", 9011)), 1);
}

#[test]
fn loopback_frontends_may_share_their_host_but_not_their_port() {
    let mut cluster = Cluster::founded();
    for host in ["127.0.0.1", "localhost", "::1"] {
        assert_eq!(affected(&cluster.add_observer(host, 9010)), 1);
        assert_eq!(affected(&cluster.add_observer(host, 9011)), 1);
        assert!(refusal(&cluster.add_observer(host, 9011)).contains(host));
    }
}

#[test]
fn an_address_that_cannot_be_is_refused() {
    let mut cluster = Cluster::founded();
    for (host, port) in [("", 9010), ("h 2", 9010), ("h2", 0), (&"h".repeat(254), 9010)] {
        assert_eq!(refusal(&cluster.add_observer(host, port)), "frontend host or port is wrong!");
    }
}

#[test]
fn an_id_is_the_lsn_and_is_never_given_twice() {
    let mut cluster = Cluster::founded();
    let lsn = Lsn(cluster.log.lsn().0 + 1);
    let [added, dropped, again] =
        cluster.run([add_frontend(2), drop_frontend(2), add_frontend(3)].map(host));
    assert_eq!((affected(&added), affected(&dropped)), (1, 1));
    assert!(refusal(&again).contains("Try again"));
    assert_eq!(affected(&cluster.add_observer("h3", 9010)), 1);
    let ids: Vec<_> = cluster.node.machine.view().frontends().iter().map(|(id, _)| id.0).collect();
    assert_eq!(ids, [1, lsn.0 + 1]);
}

#[test]
fn a_frontend_tells_its_ports_and_is_dropped() {
    let mut cluster = Cluster::founded();
    cluster.host(add_frontend(2));
    let node = NodeId(cluster.log.lsn().0);
    let ports = Ports { query: 9030, rpc: 9020, http: 8030 };
    let announce =
        |node| HostCommand::AnnounceFrontend { node, ports, version: "0.1.0".to_owned() };
    let [first, second, unknown] =
        cluster.run([announce(node), announce(node), announce(NodeId(99))].map(host));
    assert_eq!((affected(&first), affected(&second)), (1, 0));
    assert_eq!(refusal(&unknown), "frontend does not exist[99]");
    let view = cluster.node.machine.view();
    assert_eq!(view.frontend(node).unwrap().ports, ports);
    assert_eq!(view.frontend(node).unwrap().registered_us, 2000);

    let [first, second] = cluster.run([drop_frontend(2), drop_frontend(2)].map(host));
    assert_eq!(affected(&first), 1);
    assert_eq!(refusal(&second), "frontend does not exist[h2:9010]");
    assert!(view.frontend(node).is_some(), "an old view does not change");
    assert!(cluster.node.machine.view().frontend(node).is_none());
}

#[test]
fn settings_are_checked() {
    let mut cluster = Cluster::founded();
    let commands =
        [set("Bad name", "1"), set("allow_colocated", "1"), set("a", "1"), set("a", "1")];
    let [name, value, first, same] = cluster.run(commands.map(host));
    assert_eq!(refusal(&name), "unknown setting 'Bad name'");
    assert!(refusal(&value).contains("allow_colocated"));
    assert_eq!((affected(&first), affected(&same)), (1, 0));
    assert_eq!(cluster.node.machine.view().setting("a"), Some("1"));
}

#[test]
fn several_settings_are_set_at_once_or_none_of_them() {
    let mut cluster = Cluster::founded();
    let all = |pairs: &[(&str, &str)]| {
        let pairs = pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        HostCommand::Set(pairs.collect())
    };
    let many: Vec<_> = (0..257).map(|number| (format!("m{number}"), "1".to_owned())).collect();
    let commands = [
        all(&[("a", "1"), ("Bad name", "1")]),
        HostCommand::Set(many),
        all(&[("b", "1"), ("c", "2"), ("c", "3")]),
        all(&[("b", "1"), ("c", "3")]),
    ];
    let [second, too_many, good, same] = cluster.run(commands.map(host));
    assert_eq!(refusal(&second), "unknown setting 'Bad name'");
    assert!(refusal(&too_many).contains("256 settings"));
    assert_eq!((affected(&good), affected(&same)), (3, 0));
    let view = cluster.node.machine.view();
    let set = ["a", "m0", "b", "c"].map(|name| view.setting(name).map(str::to_owned));
    assert_eq!(set, [None, None, Some("1".to_owned()), Some("3".to_owned())]);
}

fn recover(cluster: u64, generation: u64, host: &str) -> HostCommand {
    HostCommand::Recover {
        cluster: ClusterId(cluster),
        generation: Generation(generation),
        frontend: Frontend::new(FrontendKind::Follower, host, 9010),
        note: "lost two".into(),
    }
}

#[test]
fn a_generation_that_does_not_grow_or_is_of_another_cluster_does_not_begin() {
    let mut cluster = Cluster::founded();
    let (id, generation) = cluster.node.machine.view().cluster().unwrap();
    for command in [
        recover(id.0, generation.0, "h9"),
        recover(id.0 + 1, generation.0 + 1, "h9"),
        recover(id.0, generation.0 + 1, ""),
    ] {
        refusal(&cluster.host(command));
    }
    let view = cluster.node.machine.view();
    assert_eq!(view.cluster(), Some((id, generation)));
    assert!(view.recoveries().unwrap().is_empty());
    assert!(view.frontend(NodeId(1)).is_some());
}

#[test]
fn a_new_generation_has_one_frontend_with_an_id_of_its_own_and_says_how_it_began() {
    let mut cluster = Cluster::founded();
    cluster.add_observer("h2", 9010);
    let (id, generation) = cluster.node.machine.view().cluster().unwrap();
    assert_eq!(affected(&cluster.host(recover(id.0, generation.0 + 1, "h9"))), 1);
    let view = cluster.node.machine.view();
    let node = NodeId(cluster.log.lsn().0);
    assert_eq!(view.cluster(), Some((id, Generation(generation.0 + 1))));
    let hosts: Vec<_> = view.frontends().into_iter().map(|(node, f)| (node, f.host)).collect();
    assert_eq!(hosts, [(node, "h9".to_owned())]);
    let recoveries = view.recoveries().unwrap();
    let [recovery] = recoveries.as_slice() else { panic!("{recoveries:?}") };
    assert_eq!((recovery.lsn, recovery.node), (cluster.log.lsn(), node));
    assert_eq!((recovery.note.as_str(), recovery.address.as_str()), ("lost two", "h9:9010"));
}
