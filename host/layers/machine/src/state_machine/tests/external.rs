//! Tests of commands about security integrations and external groups, and of external callers.

use super::cluster::*;
use super::support::*;
use crate::state_machine::{Accounts, DB_ADMIN, PUBLIC, USER_ADMIN};
use crate::types::{
    AccountCommand, Caller, CallerClaims, ExternalCommand, ExternalUser, HostCommand, Level,
    Levels, NodeId, Outcome, Properties, PublicKey, Published,
};

const NAME: &str = "company";

fn command(command: ExternalCommand) -> HostCommand {
    HostCommand::Account(AccountCommand::External(command))
}

fn properties(key: &str, value: &str) -> Properties {
    Properties([(key.to_owned(), value.to_owned())].into())
}

fn create(name: &str) -> ExternalCommand {
    let properties = properties("required_issuer", "one");
    ExternalCommand::Create { if_not_exists: false, name: name.to_owned(), properties }
}

fn grant(revoke: bool, role: &str) -> ExternalCommand {
    ExternalCommand::GrantRoles { revoke, roles: vec![role.to_owned()], group: "team".to_owned() }
}

fn create_role(name: &str) -> AccountCommand {
    let (names, comment) = (vec![name.to_owned()], String::new());
    AccountCommand::CreateRoles { if_not_exists: false, names, comment }
}

impl Cluster {
    /// Runs a command that must be applied. The rows must then give the same accounts.
    #[track_caller]
    fn external(&mut self, external: ExternalCommand) {
        let outcome = self.host(command(external));
        assert!(matches!(outcome, Outcome::Applied(_)), "{outcome:?}");
        let rows = self.node.machine.shared.state.view();
        assert_eq!(Accounts::load(&*rows).unwrap(), *self.accounts());
    }

    /// Returns the caller of a user in the group `team`, as it is after a login.
    fn member(&self) -> Caller {
        let accounts = self.accounts();
        let (integration, _) = accounts.find_integration(NAME).unwrap();
        let (subject, name) = ("root".to_owned(), format!("{NAME}:root"));
        let (groups, claims) = (vec!["team".to_owned()], CallerClaims::None);
        let user = ExternalUser { integration, subject, name, groups, claims };
        accounts.external_caller(&user, None).unwrap()
    }
}

/// Returns a cluster at level 5 with an integration.
fn trusting() -> Cluster {
    let mut cluster = Cluster::founded();
    assert!(refusal(&cluster.host(command(create(NAME)))).starts_with("the command needs level 5"));
    cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
    cluster.host(HostCommand::ChangeEpoch { from: Level::FIRST, to: Level::FIFTH });
    cluster.external(create(NAME));
    cluster
}

#[test]
fn a_command_has_the_roles_that_the_groups_of_its_caller_have_at_its_lsn() {
    let mut cluster = trusting();
    cluster.external(grant(false, "user_admin"));
    cluster.external(grant(false, "db_admin"));
    let member = cluster.member();
    assert_eq!(member.roles, [DB_ADMIN, USER_ADMIN, PUBLIC, 100, 101]);
    // Modules store this number.
    assert_eq!(member.id, 7_334_803_921_219_477_310);
    assert!(matches!(cluster.account_as(&member, create_role("a")), Outcome::Applied(_)));

    cluster.external(grant(true, "user_admin"));
    assert!(refusal(&cluster.account_as(&member, create_role("b"))).contains("[db_admin]"));
    cluster.external(grant(false, "a"));
    cluster.external(grant(true, "db_admin"));
    let dropped = AccountCommand::DropRoles { if_exists: false, names: vec!["a".to_owned()] };
    cluster.host(HostCommand::Account(dropped));
    assert!(cluster.accounts().groups().is_empty());
    assert_eq!(cluster.accounts().current(&member).unwrap().roles, [PUBLIC, 100]);

    cluster.external(ExternalCommand::Drop { if_exists: false, name: NAME.to_owned() });
    cluster.external(create(NAME));
    assert_eq!(cluster.accounts().current(&member), None);
    assert_ne!(cluster.member().id, member.id);
}

#[test]
fn the_roles_of_single_users_go_with_their_integration() {
    let mut cluster = trusting();
    for group in ["company:etl", "company", "other:etl"] {
        let (roles, group) = (vec!["db_admin".to_owned()], group.to_owned());
        cluster.external(ExternalCommand::GrantRoles { revoke: false, roles, group });
    }
    cluster.external(ExternalCommand::Drop { if_exists: false, name: NAME.to_owned() });
    let accounts = cluster.accounts();
    let kept: Vec<_> = accounts.groups().values().map(|group| &group.name).collect();
    assert_eq!(kept, ["company", "other:etl"]);
}

#[test]
fn an_administrator_of_users_cannot_become_root_through_a_provider() {
    let mut cluster = trusting();
    cluster.external(grant(false, "user_admin"));
    let (member, published) = (cluster.member(), Published::default());
    for refused in [
        create("own"),
        ExternalCommand::Alter { name: NAME.to_owned(), changes: properties("jwks", "own") },
        ExternalCommand::Drop { if_exists: true, name: NAME.to_owned() },
        ExternalCommand::Publish { id: 100, version: 0, published },
        grant(false, "root"),
    ] {
        let outcome = cluster.account_as(&member, AccountCommand::External(refused));
        assert!(refusal(&outcome).contains(" root "), "{outcome:?}");
    }
    assert!(refusal(&cluster.host(command(create("a:b")))).contains("only letters"));
    assert!(refusal(&cluster.host(command(create(NAME)))).contains("already exists"));
}

#[test]
fn keys_count_only_for_the_properties_by_which_they_were_read() {
    let mut cluster = trusting();
    let publish = |version| {
        let keys = vec![PublicKey { id: "k".into(), jwk: "{}".into() }];
        let published = Published { keys, ..Published::default() };
        ExternalCommand::Publish { id: 100, version, published }
    };
    let alter = |key| ExternalCommand::Alter { name: NAME.into(), changes: properties(key, "two") };
    for (change, keys) in [
        (publish(0), 1),
        (alter("comment"), 1),
        (alter("required_issuer"), 0),
        (publish(2), 0),
        (publish(3), 1),
    ] {
        cluster.external(change.clone());
        assert_eq!(
            cluster.accounts().integrations()[&100].published.keys.len(),
            keys,
            "{change:?}"
        );
    }
}

fn create_partner(name: &str) -> ExternalCommand {
    let properties = properties("required_issuer", "two");
    ExternalCommand::Create { if_not_exists: false, name: name.to_owned(), properties }
}

fn map(group: &str) -> ExternalCommand {
    let (roles, group) = (vec!["db_admin".to_owned()], group.to_owned());
    ExternalCommand::GrantRoles { revoke: false, roles, group }
}

fn drop_integration(name: &str) -> ExternalCommand {
    ExternalCommand::Drop { if_exists: false, name: name.to_owned() }
}

/// Returns the caller whose token of an integration names a group.
fn caller_in(cluster: &Cluster, integration: &str, group: &str) -> Caller {
    let accounts = cluster.accounts();
    let (integration, _) = accounts.find_integration(integration).unwrap();
    let (subject, name, groups) = ("ada".to_owned(), "ada".to_owned(), vec![group.to_owned()]);
    let user = ExternalUser { integration, subject, name, groups, claims: CallerClaims::None };
    accounts.external_caller(&user, None).unwrap()
}

fn counts(cluster: &Cluster, integration: &str, group: &str) -> bool {
    caller_in(cluster, integration, group).roles.contains(&DB_ADMIN)
}

#[test]
fn a_group_counts_only_for_the_provider_that_it_was_mapped_for() {
    let mut cluster = trusting();
    cluster.external(map("team"));
    cluster.external(create_partner("partner"));
    let early = caller_in(&cluster, "partner", "team");
    assert!(early.roles.contains(&DB_ADMIN));

    cluster.host(HostCommand::ChangeEpoch { from: Level::FIFTH, to: Level::TENTH });
    cluster.external(create("portal"));
    let all = [NAME, "portal", "partner"];
    assert_eq!(all.map(|integration| counts(&cluster, integration, "team")), [true, true, false]);
    assert!(!cluster.accounts().current(&early).unwrap().roles.contains(&DB_ADMIN));

    let unclear = cluster.host(command(map("guests")));
    assert!(refusal(&unclear).contains("of 'company' or of 'partner'"), "{unclear:?}");
    let prefix = |text| ExternalCommand::Alter {
        name: "partner".to_owned(),
        changes: properties("group_prefix", text),
    };
    cluster.external(prefix("p/"));
    cluster.external(map("p/team"));
    assert_eq!(all.map(|it| counts(&cluster, it, "p/team")), [false, false, true]);
    cluster.external(prefix("te"));
    assert!(refusal(&cluster.host(command(map("team")))).contains("was mapped for 'company'"));

    cluster.external(drop_integration(NAME));
    assert!(counts(&cluster, "portal", "team"));
    cluster.external(drop_integration("portal"));
    cluster.external(create_partner(NAME));
    assert!(!counts(&cluster, NAME, "team"));
}

#[test]
fn a_first_provider_gets_the_groups_that_wait_for_it_but_none_of_a_dropped_one() {
    let mut cluster = trusting();
    cluster.external(map("left"));
    cluster.external(drop_integration(NAME));
    cluster.host(HostCommand::ChangeEpoch { from: Level::FIFTH, to: Level::TENTH });

    cluster.external(map("waiting"));
    cluster.external(create_partner("partner"));
    assert_eq!(["left", "waiting"].map(|group| counts(&cluster, "partner", group)), [false, true]);
}
