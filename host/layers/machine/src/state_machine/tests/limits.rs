//! Tests of the limits that come with level 5: on the connections of users, and on settings.

use super::cluster::*;
use super::support::*;
use crate::state_machine::{ROOT_USER, SETTINGS_MAX, keys};
use crate::types::{
    AccountCommand, AccountName, Caller, HostCommand, Level, Levels, NodeId, Outcome, Verifier,
};

fn name(user: &str) -> AccountName {
    AccountName { name: user.to_owned(), host: "%".to_owned() }
}

fn create(user: &str, roles: &[&str], connections: u32) -> AccountCommand {
    AccountCommand::CreateLimitedUser {
        if_not_exists: true,
        name: name(user),
        verifier: Verifier::default(),
        roles: roles.iter().map(|role| (*role).to_owned()).collect(),
        connections,
    }
}

fn limit(user: &str, connections: u32) -> AccountCommand {
    AccountCommand::LimitConnections { if_exists: false, name: name(user), connections }
}

fn raise(cluster: &mut Cluster) {
    cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
    cluster.host(HostCommand::ChangeEpoch { from: Level::FIRST, to: Level::FIFTH });
}

/// Returns the rows with limits.
fn stored(cluster: &Cluster) -> Vec<(Vec<u8>, Vec<u8>)> {
    let rows = cluster.node.dump().into_iter();
    let rows = rows.filter(|(key, _)| key.starts_with(keys::CONNECTION_LIMITS));
    rows.map(|(key, value)| (key.to_vec(), value.to_vec())).collect()
}

#[test]
fn a_limit_is_set_by_administrators_and_goes_with_its_user() {
    let (mut cluster, root) = (Cluster::founded(), Caller::root());
    for early in [create("jack", &[], 3), limit("root", 3)] {
        let outcome = cluster.account_as(&root, early);
        assert!(refusal(&outcome).starts_with("the command needs level 5"));
    }
    raise(&mut cluster);
    cluster.account_as(&root, create("jack", &[], 3));
    cluster.account_as(&root, create("jack", &[], 9));
    assert_eq!(stored(&cluster), [(b"\x0b\x07\0\0\0\0\0\0\0\x64".to_vec(), vec![3])]);

    cluster.account_as(&root, create("ada", &["user_admin"], 0));
    let [jack, ada] = [100, 101].map(|id| cluster.accounts().caller(id, None).unwrap());
    assert!(refusal(&cluster.account_as(&jack, limit("jack", 9))).contains("the GRANT privilege"));
    assert!(refusal(&cluster.account_as(&ada, limit("root", 1))).contains("except root itself"));
    assert!(refusal(&cluster.account_as(&ada, limit("jill", 1))).contains("user not exists"));
    cluster.account_as(&ada, limit("jack", 5));
    let limits = [ROOT_USER, 100, 101].map(|id| cluster.accounts().connection_limit(id));
    assert_eq!(limits, [None, Some(5), None]);

    cluster.account_as(&ada, AccountCommand::DropUser { if_exists: false, name: name("jack") });
    assert_eq!((stored(&cluster), cluster.accounts().connection_limit(100)), (Vec::new(), None));
}

#[test]
fn level_five_has_room_for_more_settings_and_longer_names() {
    let mut cluster = Cluster::founded();
    let many = |count: usize| {
        HostCommand::Set((0..count).map(|at| (format!("global_{at}"), String::new())).collect())
    };
    let long = || HostCommand::Set(vec![("x".repeat(65), String::new())]);
    assert_eq!(refusal(&cluster.host(many(257))), "a cluster can have at most 256 settings");
    assert!(refusal(&cluster.host(long())).starts_with("unknown setting"));
    raise(&mut cluster);
    for command in [many(257), long()] {
        assert!(matches!(cluster.host(command), Outcome::Applied(_)));
    }
    assert!(refusal(&cluster.host(many(SETTINGS_MAX))).contains("at most 2048 settings"));
}
