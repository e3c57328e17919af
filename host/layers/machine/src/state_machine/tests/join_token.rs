//! Tests of the tokens with which frontends join once `root` has a password.

use crate::state_machine::tests::cluster::Cluster;
use crate::state_machine::tests::support::*;
use crate::types::{
    AccountCommand, AccountName, Frontend, FrontendKind, HostCommand, Level, Levels,
    MembershipChange, NodeId, Outcome, Ports, Verifier,
};

const TOKEN: [u8; 32] = [7; 32];
const HOUR_US: u64 = 3_600_000_000;

/// Gives `root` a password.
fn close(cluster: &mut Cluster) {
    let name = AccountName { name: "root".to_owned(), host: "%".to_owned() };
    let verifier = Verifier { native: vec![1; 20].into(), ..Verifier::default() };
    let command = AccountCommand::SetVerifier { if_exists: false, name, verifier };
    affected(&cluster.host(HostCommand::Account(command)));
    assert!(!cluster.node.machine.view().accounts().is_open());
}

/// Registers a frontend and returns its id.
fn add(cluster: &mut Cluster, host: &str) -> NodeId {
    let frontends = vec![Frontend::new(FrontendKind::Observer, host, 9010)];
    let change = MembershipChange::AddWithToken { frontends, sha256: TOKEN, valid_seconds: 3600 };
    assert_eq!(affected(&cluster.host(HostCommand::Alter(change))), 1);
    NodeId(cluster.log.lsn().0)
}

fn join(cluster: &mut Cluster, node: NodeId, nonce: u64, token: Option<[u8; 32]>) -> Outcome {
    let (ports, version) = (Ports { query: 9030, rpc: 9020, http: 8030 }, "1".to_owned());
    let join_nonce = nonce;
    cluster.host(HostCommand::Alter(match token {
        None => MembershipChange::Join { node, ports, version, join_nonce },
        Some(sha256) => {
            MembershipChange::JoinWithToken { node, ports, version, join_nonce, sha256 }
        }
    }))
}

#[test]
fn without_its_token_a_frontend_joins_only_while_root_has_no_password() {
    let mut cluster = Cluster::founded();
    let (early, late) = (add(&mut cluster, "h2"), add(&mut cluster, "h3"));
    assert_eq!(affected(&join(&mut cluster, early, 1, None)), 1);
    close(&mut cluster);
    for (token, reason) in [(None, "--join-token"), (Some([8; 32]), "wrong or has expired")] {
        let refused = join(&mut cluster, late, 2, token);
        assert!(refusal(&refused).contains(reason), "{}", refusal(&refused));
    }
    assert!(!cluster.node.machine.view().frontend(late).unwrap().has_joined());
}

#[test]
fn a_token_is_good_for_one_frontend_and_an_hour_and_a_lost_answer_does_no_harm() {
    let mut cluster = Cluster::founded();
    close(&mut cluster);
    let node = add(&mut cluster, "h2");
    assert_eq!(affected(&join(&mut cluster, node, 1, Some(TOKEN))), 1);
    // The frontend repeats its request, because it has not got the answer.
    assert_eq!(affected(&join(&mut cluster, node, 1, Some(TOKEN))), 0);
    // Another process takes the token from the first one.
    let refused = join(&mut cluster, node, 2, Some(TOKEN));
    assert!(refusal(&refused).contains("was used already"), "{}", refusal(&refused));

    let late = add(&mut cluster, "h3");
    cluster.log.time_us += HOUR_US;
    assert!(refusal(&join(&mut cluster, late, 3, Some(TOKEN))).contains("has expired"));
}

#[test]
fn one_command_gives_a_frontend_a_new_id_and_a_token_but_brings_no_dropped_one_back() {
    let replace = |node| {
        HostCommand::Alter(MembershipChange::Replace { node, sha256: [8; 32], valid_seconds: 60 })
    };
    let mut cluster = Cluster::founded();
    assert!(refusal(&cluster.host(replace(NodeId(1)))).contains("needs level 10"));
    cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
    let raise = HostCommand::ChangeEpoch { from: Level::FIRST, to: Level::TENTH };
    assert_eq!(affected(&cluster.host(raise)), 1);
    assert!(refusal(&cluster.host(replace(NodeId(1)))).contains("the last follower"));

    close(&mut cluster);
    let old = add(&mut cluster, "h2");
    assert_eq!(affected(&cluster.host(replace(old))), 1);
    let new = NodeId(cluster.log.lsn().0);
    let view = cluster.node.machine.view();
    assert!(view.frontend(old).is_none());
    let registered = view.frontend(new).unwrap();
    assert_eq!((registered.host.as_str(), registered.kind), ("h2", FrontendKind::Observer));
    assert!(refusal(&join(&mut cluster, new, 2, Some(TOKEN))).contains("wrong or has expired"));
    assert_eq!(affected(&join(&mut cluster, new, 2, Some([8; 32]))), 1);

    assert!(refusal(&cluster.host(replace(old))).contains("not found"));
}
