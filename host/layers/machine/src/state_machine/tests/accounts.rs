//! Tests of commands about accounts, and of the privileges that commands need.

use std::sync::Arc;

use bytes::Bytes;
use quorate_sql::SystemPrivilege;
use quorate_wire::errors;

use super::cluster::*;
use super::support::*;
use crate::state_machine::{
    Accounts, ChangeBody, ChangeCursor, DB_ADMIN, Observer, PUBLIC, ROOT_ROLE, ROOT_USER, Registry,
    TOKENS_PER_USER_MAX, system_bits,
};
use crate::types::{
    AccountCommand, AccountName, Action, Caller, Command, Frontend, FrontendKind, Generation,
    GranteeName, HostCommand, Level, Levels, NodeId, Outcome, RoleNames, Verifier,
};
use crate::wasm::EntryContext;

const DENIED: u16 = errors::DENIED.number;

impl Cluster {
    fn account(&mut self, command: AccountCommand) -> Outcome {
        self.host(HostCommand::Account(command))
    }

    pub(super) fn accounts(&self) -> Arc<Accounts> {
        Arc::clone(self.node.machine.view().accounts())
    }

    /// Returns a user as it is after a login.
    fn caller(&self, user: &str) -> Caller {
        let accounts = self.accounts();
        accounts.caller(accounts.find_user(&name(user)).unwrap(), None).unwrap()
    }

    /// Runs commands of several callers in one entry.
    fn run_as<const N: usize>(&mut self, commands: [(&Caller, Action); N]) -> [Outcome; N] {
        let commands = commands.map(|(caller, action)| Command {
            caller: caller.clone(),
            ..self.client.command(action)
        });
        let entry = self.log.commands(&commands);
        let outcomes = self.node.outcomes(entry).into_iter().map(|(_, outcome)| outcome);
        outcomes.collect::<Vec<_>>().try_into().unwrap()
    }

    pub(super) fn account_as(&mut self, caller: &Caller, command: AccountCommand) -> Outcome {
        let [outcome] = self.run_as([(caller, host(HostCommand::Account(command)))]);
        outcome
    }
}

fn name(user: &str) -> AccountName {
    AccountName { name: user.to_owned(), host: "%".to_owned() }
}

fn verifier(byte: u8) -> Verifier {
    Verifier { native: Bytes::from(vec![byte; 20]), sha2: Bytes::new() }
}

fn names(roles: &[&str]) -> Vec<String> {
    roles.iter().map(|role| (*role).to_owned()).collect()
}

fn create_user(user: &str, roles: &[&str]) -> AccountCommand {
    let (name, verifier, roles) = (name(user), verifier(7), names(roles));
    AccountCommand::CreateUser { if_not_exists: false, name, verifier, roles }
}

fn drop_user(user: &str) -> AccountCommand {
    AccountCommand::DropUser { if_exists: false, name: name(user) }
}

fn set_password(user: &str) -> AccountCommand {
    AccountCommand::SetVerifier { if_exists: false, name: name(user), verifier: verifier(8) }
}

fn create_roles(roles: &[&str]) -> AccountCommand {
    let (names, comment) = (names(roles), String::new());
    AccountCommand::CreateRoles { if_not_exists: false, names, comment }
}

fn drop_roles(roles: &[&str]) -> AccountCommand {
    AccountCommand::DropRoles { if_exists: false, names: names(roles) }
}

fn to_user(user: &str) -> GranteeName {
    GranteeName::User(name(user))
}

fn to_role(role: &str) -> GranteeName {
    GranteeName::Role(role.to_owned())
}

fn grant(roles: &[&str], grantee: GranteeName) -> AccountCommand {
    AccountCommand::GrantRoles { revoke: false, roles: names(roles), grantee }
}

fn revoke(roles: &[&str], grantee: GranteeName) -> AccountCommand {
    AccountCommand::GrantRoles { revoke: true, roles: names(roles), grantee }
}

fn grant_system(privilege: SystemPrivilege, grantee: GranteeName) -> AccountCommand {
    let privileges = system_bits(&[privilege]);
    AccountCommand::GrantSystem { revoke: false, privileges, grantable: false, grantee }
}

/// Returns the command for a token that is valid for a second. Each entry takes a millisecond.
fn create_token(user: &str, secret: u8, roles: Option<&[&str]>) -> AccountCommand {
    let (roles, comment) = (roles.map(names), String::new());
    let sha256 = [secret; 32];
    AccountCommand::CreateToken { user: name(user), sha256, roles, valid_seconds: 1, comment }
}

/// Returns code and message of a refusal.
fn refused(outcome: &Outcome) -> (u16, &str) {
    let Outcome::Refused(failure) = outcome else { panic!("not refused: {outcome:?}") };
    (failure.code, &failure.message)
}

#[test]
fn what_cannot_be_is_refused_as_starrocks_does() {
    let mut cluster = Cluster::founded();
    cluster.account(create_user("jack", &[]));
    cluster.account(create_roles(&["r", "s"]));
    let long = "r".repeat(65);
    let hosted = |host: &str| AccountCommand::CreateUser {
        if_not_exists: false,
        name: AccountName { name: "u".into(), host: host.into() },
        verifier: Verifier::default(),
        roles: Vec::new(),
    };
    for (command, code, text) in [
        (create_user("jack", &[]), 1396, "CREATE USER failed for 'jack'@'%' : user already exists"),
        (create_user("a b", &[]), 1396, "invalid user name: a b"),
        (create_user("", &[]), 1396, "invalid user name: "),
        (create_user(&long, &[]), 1059, "a name can have at most 64 bytes"),
        (create_user("u", &["x"]), 3523, "Valid role name fail: cannot find role x!"),
        (hosted("db.example.com"), 1396, "names of machines are not resolved"),
        (set_password("x"), 1396, "Operation ALTER USER failed for 'x'@'%' : user not exists"),
        (drop_user("x"), 1396, "Operation DROP USER failed for 'x'@'%' : user not exists"),
        (drop_user("root"), 1396, "cannot drop user 'root'@'%'"),
        (create_roles(&["t", "r"]), 1396, "CREATE ROLE failed for r : role already exists"),
        (create_roles(&["t", "t"]), 1396, "CREATE ROLE failed for t : role already exists"),
        (create_roles(&["1r"]), 1396, "invalid role format: 1r"),
        (create_roles(&[&long]), 1059, "a name can have at most 64 bytes"),
        (drop_roles(&["r", "x"]), 1396, "DROP ROLE failed for x : role not exists"),
        (drop_roles(&["public"]), 1396, "role public cannot be dropped!"),
        (grant(&["r"], to_user("x")), 3523, "cannot find user 'x'@'%'!"),
        (grant(&["r"], to_role("x")), 3523, "cannot find role x!"),
        (grant(&["r"], to_role("db_admin")), 1396, "role db_admin is not mutable!"),
        (grant(&["public"], to_user("jack")), 1396, "Granting role PUBLIC has no effect."),
        (revoke(&["root"], to_user("root")), DENIED, "Can not revoke root role from root user"),
        (grant_system(SystemPrivilege::Node, to_user("jack")), DENIED, "use built-in role instead"),
        (create_token("jack", 1, Some(&["r"])), 3530, "Role r is not granted to 'jack'@'%'"),
        (AccountCommand::DropToken { id: 7 }, 3523, "cannot find token 7!"),
    ] {
        let before = cluster.accounts();
        let outcome = cluster.account(command.clone());
        let (found, message) = refused(&outcome);
        assert!(found == code && message.contains(text), "{command:?}: {outcome:?}");
        assert_eq!(cluster.accounts(), before, "{command:?}");
    }
}

#[test]
fn a_user_without_privileges_changes_itself_only() {
    let mut cluster = Cluster::founded();
    cluster.account(create_user("jack", &[]));
    cluster.account(create_user("jill", &[]));
    let jack = cluster.caller("jack");
    for command in [
        create_user("x", &[]),
        set_password("jill"),
        set_password("nobody"),
        drop_user("jill"),
        create_roles(&["r"]),
        grant(&["db_admin"], to_user("jack")),
        grant_system(SystemPrivilege::Plugin, to_user("jack")),
        create_token("jill", 1, None),
        create_token("nobody", 1, None),
        AccountCommand::SetDefaultRoles { name: name("jill"), roles: RoleNames::Some(Vec::new()) },
    ] {
        let outcome = cluster.account_as(&jack, command.clone());
        let (code, message) = refused(&outcome);
        assert!(code == DENIED && message.contains("the GRANT privilege(s)"), "{command:?}");
    }
    for command in [
        set_password("jack"),
        create_token("jack", 1, None),
        AccountCommand::SetDefaultRoles { name: name("jack"), roles: RoleNames::Some(Vec::new()) },
    ] {
        assert!(affected(&cluster.account_as(&jack, command)) > 0);
    }
}

#[test]
fn each_command_of_the_host_needs_its_privilege() {
    let mut cluster = Cluster::founded();
    cluster.account(create_user("jack", &[]));
    let guest = Guest::described(Bytes::from_static(b"x"), Bytes::new());
    for (role, needed, command) in [
        ("cluster_admin", "NODE", add_frontend(2)),
        ("db_admin", "OPERATE", set("a", "1")),
        ("security_admin", "SECURITY", set("require_module_signatures", "false")),
        ("db_admin", "PLUGIN", guest.install().remove(0)),
    ] {
        let jack = cluster.caller("jack");
        let [outcome] = cluster.run_as([(&jack, host(command.clone()))]);
        let (code, message) = refused(&outcome);
        assert!(
            code == DENIED && message.contains(&format!("the {needed} privilege")),
            "{message}"
        );
        cluster.account(grant(&[role], to_user("jack")));
        let jack = cluster.caller("jack");
        let [outcome] = cluster.run_as([(&jack, host(command))]);
        assert_eq!(affected(&outcome), 1, "{role}");
        cluster.account(revoke(&[role], to_user("jack")));
    }
    // No role but `root` allows what only frontends do.
    cluster.account(grant(&["db_admin", "cluster_admin"], to_user("jack")));
    let jack = cluster.caller("jack");
    let [announced, by_host] =
        cluster.run_as([(&jack, host(guest.acknowledge(1))), (&Caller::HOST, host(set("b", "1")))]);
    assert_eq!(refused(&announced).0, DENIED);
    assert_eq!(affected(&by_host), 1);
}

#[test]
fn what_a_command_before_it_in_the_log_took_away_is_refused() {
    let mut cluster = Cluster::started();
    cluster.account(create_user("jack", &["db_admin"]));
    let (root, jack) = (Caller::root(), cluster.caller("jack"));
    let account = |command| host(HostCommand::Account(command));
    let module = || module(&Guest::first(), put('a', "1"));
    let [before, used, _, after, unused] = cluster.run_as([
        (&jack, host(set("a", "1"))),
        (&jack, module()),
        (&root, account(revoke(&["db_admin"], to_user("jack")))),
        (&jack, host(set("a", "2"))),
        (&jack, module()),
    ]);
    assert_eq!((affected(&before), refused(&after).0), (1, DENIED));
    assert!(matches!(used, Outcome::Applied(_)), "{used:?}");
    assert!(refused(&unused).1.contains("the USE MODULE privilege"), "{unused:?}");
    cluster.account(grant(&["db_admin"], to_user("jack")));
    let [before, _, after] =
        cluster.run_as([(&jack, module()), (&root, account(drop_user("jack"))), (&jack, module())]);
    assert!(matches!(before, Outcome::Applied(_)), "{before:?}");
    assert_eq!(refused(&after), (1045, "Access denied for user 'jack': the user was dropped"));

    // Another user of the same name gets another number.
    cluster.account(create_user("jack", &["db_admin"]));
    assert_ne!(cluster.caller("jack").id, jack.id);
    let [old] = cluster.run_as([(&jack, module())]);
    assert_eq!(refused(&old).0, 1045);
}

/// Records the callers that commands run for.
#[derive(Default)]
struct Callers(Vec<Caller>);

impl Observer for Callers {
    fn begin_command(&mut self, context: &EntryContext, _: &Action, _: &Registry) {
        self.0.push(context.caller.clone());
    }
}

#[test]
fn a_module_sees_the_roles_that_its_caller_still_has() {
    let mut cluster = Cluster::started();
    cluster.account(create_roles(&["r", "s"]));
    cluster.account(grant_system(SystemPrivilege::UseModule, to_role("s")));
    cluster.account(create_user("jack", &["r", "s"]));
    let jack = cluster.caller("jack");
    cluster.account(revoke(&["r"], to_user("jack")));
    let action = module(&Guest::first(), put('a', "1"));
    let command = Command { caller: jack.clone(), ..cluster.client.command(action) };
    let entry = cluster.log.commands(&[command]).clone();
    let mut callers = Callers::default();
    cluster.node.applier.apply_observed(&[entry], &mut callers).unwrap();
    let s = cluster.accounts().find_role("s").unwrap();
    assert_eq!(callers.0, [Caller { roles: vec![PUBLIC, s], ..jack }]);
}

#[test]
fn roles_inherit_no_cycle_and_no_endless_chain() {
    let mut cluster = Cluster::founded();
    let all: Vec<_> = (0..17).map(|number| format!("r{number}")).collect();
    let all: Vec<_> = all.iter().map(String::as_str).collect();
    cluster.account(create_roles(&all));
    for pair in all[..16].windows(2) {
        assert_eq!(affected(&cluster.account(grant(&pair[1..], to_role(pair[0])))), 1);
    }
    for (command, text) in [
        (grant(&["r0"], to_role("r0")), "already a predecessor role"),
        (grant(&["r0"], to_role("r15")), "already a predecessor role"),
        (grant(&["r16"], to_role("r15")), "is 17 > 16"),
        (grant(&["r0"], to_role("r16")), "is 17 > 16"),
    ] {
        let outcome = cluster.account(command);
        assert!(refusal(&outcome).contains(text), "{outcome:?}");
    }
    cluster.account(create_user("jack", &["r0"]));
    assert_eq!(cluster.caller("jack").roles.len(), 17, "sixteen roles and public");
    assert_eq!(affected(&cluster.account(drop_roles(&["r1"]))), 1);
    assert_eq!(cluster.caller("jack").roles.len(), 2);
}

#[test]
fn an_administrator_of_users_does_not_become_root() {
    let mut cluster = Cluster::founded();
    cluster.account(create_roles(&["boss"]));
    cluster.account(grant(&["cluster_admin"], to_role("boss")));
    cluster.account(create_user("ops", &["boss"]));
    cluster.account(create_user("jack", &["user_admin"]));
    let jack = cluster.caller("jack");
    let impersonate =
        |users| AccountCommand::GrantImpersonate { revoke: false, users, grantee: to_user("jack") };
    for command in [
        grant(&["root"], to_user("jack")),
        grant(&["boss"], to_user("jack")),
        create_user("x", &["root"]),
        set_password("root"),
        set_password("ops"),
        drop_user("ops"),
        create_token("ops", 1, None),
        impersonate(vec![name("root")]),
        grant_system(SystemPrivilege::Grant, to_user("jack")),
    ] {
        let outcome = cluster.account_as(&jack, command.clone());
        assert_eq!(refused(&outcome).0, DENIED, "{command:?}: {outcome:?}");
    }
    assert_eq!(affected(&cluster.account_as(&jack, impersonate(Vec::new()))), 1);
    let accounts = cluster.accounts();
    assert!(!accounts.may_impersonate(&jack, ROOT_USER));
    assert_eq!(affected(&cluster.account_as(&jack, create_user("x", &["db_admin"]))), 1);
}

#[test]
fn a_token_has_no_more_roles_than_the_one_that_makes_it() {
    let mut cluster = Cluster::founded();
    cluster.account(create_roles(&["r", "s"]));
    cluster.account(create_user("jack", &["r", "s"]));
    let accounts = cluster.accounts();
    let (id, r) = (cluster.caller("jack").id, accounts.find_role("r").unwrap());
    let narrow = accounts.caller(id, Some(&[r])).unwrap();
    for roles in [None, Some(&["s"][..])] {
        let outcome = cluster.account_as(&narrow, create_token("jack", 1, roles));
        assert!(refusal(&outcome).contains("the role s, which is not active"), "{outcome:?}");
    }
    let token = affected(&cluster.account_as(&narrow, create_token("jack", 1, Some(&["r"]))));
    let accounts = cluster.accounts();
    let (found, made) = accounts.token(&[1; 32]).unwrap();
    assert_eq!((found, made.user, made.roles.as_deref()), (token, id, Some(&[r][..])));
    assert_eq!(accounts.token(&[2; 32]), None);
}

#[test]
fn tokens_end_with_their_user_and_expired_ones_make_room() {
    let mut cluster = Cluster::founded();
    cluster.account(create_user("jack", &[]));
    cluster.account(create_user("jill", &[]));
    let count = u8::try_from(TOKENS_PER_USER_MAX).unwrap();
    for secret in 0..count {
        cluster.account(create_token("jack", secret, None));
    }
    let full = cluster.account(create_token("jack", count, None));
    assert!(refusal(&full).contains("DROP TOKEN"), "{full:?}");
    let jill = cluster.caller("jill");
    let (first, _) = cluster.accounts().token(&[0; 32]).unwrap();
    let foreign = cluster.account_as(&jill, AccountCommand::DropToken { id: first });
    assert_eq!(refused(&foreign).0, 3523, "others do not learn that the token exists");

    cluster.log.time_us += 1_000_000;
    cluster.account(create_token("jill", count, None));
    assert_eq!(cluster.accounts().tokens().len(), TOKENS_PER_USER_MAX - 16 + 1);
    cluster.account(drop_user("jack"));
    let accounts = cluster.accounts();
    assert!(accounts.tokens().values().all(|token| token.user == jill.id));
    assert_eq!(accounts.tokens().len(), 1);
}

#[test]
fn a_new_generation_begins_without_tokens() {
    let mut cluster = Cluster::founded();
    cluster.account(create_user("jack", &[]));
    cluster.account(create_token("jack", 1, None));
    let (id, generation) = cluster.node.machine.view().cluster().unwrap();
    let recover = HostCommand::Recover {
        cluster: id,
        generation: Generation(generation.0 + 1),
        frontend: Frontend::new(FrontendKind::Follower, "h9", 9010),
        note: String::new(),
    };
    assert_eq!(affected(&cluster.host(recover)), 1);
    let accounts = cluster.accounts();
    assert!(accounts.tokens().is_empty() && accounts.token(&[1; 32]).is_none());
    assert!(accounts.find_user(&name("jack")).is_some());
}

#[test]
fn the_cluster_is_open_until_root_has_a_password() {
    let mut cluster = Cluster::founded();
    let accounts = cluster.accounts();
    assert!(accounts.is_open());
    assert_eq!(accounts.caller(ROOT_USER, None).unwrap().roles, [ROOT_ROLE, PUBLIC]);
    let anonymous = Caller { is_anonymous: true, ..Caller::root() };
    let close = || host(HostCommand::Account(set_password("root")));
    let [before, closed, after, known] = cluster.run_as([
        (&anonymous, host(set("a", "1"))),
        (&anonymous, close()),
        (&anonymous, host(set("a", "2"))),
        (&Caller::root(), close()),
    ]);
    assert_eq!((affected(&before), affected(&closed)), (1, 1));
    let (code, message) = refused(&after);
    assert!(code == 1045 && message.contains("root has a password now"), "{message}");
    assert_eq!(affected(&known), 0, "it is the same password");
    assert!(!cluster.accounts().is_open());
}

/// Returns commands that change all kinds of accounts.
fn all_kinds() -> Vec<AccountCommand> {
    vec![
        set_password("root"),
        create_roles(&["r", "s", "t"]),
        grant(&["r"], to_role("s")),
        grant(&["r"], to_role("public")),
        create_user("jack", &["s", "db_admin"]),
        create_user("jill", &[]),
        grant_system(SystemPrivilege::Operate, to_user("jill")),
        create_token("jack", 1, Some(&["s"])),
        create_token("jill", 2, None),
        drop_roles(&["t", "r"]),
        drop_user("jill"),
    ]
}

#[test]
fn a_restart_and_a_snapshot_keep_accounts_and_digests() {
    let runtime = runtime();
    for disk in Disk::kinds() {
        let mut cluster = Cluster::on(&disk, &runtime, &Guest::first());
        for command in all_kinds() {
            assert!(affected(&cluster.account(command)) > 0);
        }
        let accounts = cluster.accounts();
        assert_eq!(accounts.roles().len(), 7, "six are built in");
        let mut cluster = cluster.restart(&disk, &runtime);
        assert_eq!(cluster.accounts(), accounts);

        // A frontend that is behind installs a snapshot and then applies the same entries.
        let state = Disk::memory().open();
        let mut behind = Node::open(Arc::clone(&state), &runtime);
        behind.apply(&cluster.log.entries[..3]);
        let old = behind.dump().into_iter().map(|(key, _)| (key, None));
        state.commit(old.collect()).unwrap();
        let snapshot = cluster.node.dump().into_iter().map(|(key, value)| (key, Some(value)));
        state.commit(snapshot.collect()).unwrap();
        behind.applier.reload().unwrap();
        assert_eq!(*behind.machine.view().accounts(), accounts);
        let jack = cluster.caller("jack");
        assert!(jack.roles.contains(&DB_ADMIN));
        cluster.account_as(&jack, create_user("x", &[]));
        cluster.account(create_user("x", &[]));
        behind.apply(&cluster.log.entries);
        assert_eq!(behind.machine.applied(), cluster.node.machine.applied());
        assert_eq!(*behind.machine.view().accounts(), cluster.accounts());
    }
}

#[test]
fn subscribers_learn_of_changes_and_of_no_secret() {
    let mut cluster = Cluster::started();
    let from = cluster.log.lsn();
    for command in all_kinds() {
        cluster.account(command);
    }
    let (mut cursor, mut told) = (ChangeCursor::at(from), Vec::new());
    let view = cluster.node.machine.view();
    for entry in view.changes(&mut cursor, 100, 1 << 20).unwrap() {
        for change in entry.changes {
            let ChangeBody::Cluster { command, details, .. } = change.what else { continue };
            told.push(format!("{command} {details}"));
        }
    }
    assert!(told.contains(&r#"drop_user {"user":"'jill'@'%'"}"#.to_owned()), "{told:?}");
    let hidden = ["native", "sha", "7, 7", "BwcH", "0707"];
    assert!(!told.iter().any(|text| hidden.iter().any(|it| text.contains(it))), "{told:?}");
}

#[test]
fn a_password_keeps_its_fast_hash_beside_the_slow_one_only_below_level_ten() {
    let mut cluster = Cluster::founded();
    let both = Verifier { sha2: Bytes::from_static(b"slow"), ..verifier(7) };
    let set_both = |user| AccountCommand::SetVerifier {
        if_exists: false,
        name: name(user),
        verifier: both.clone(),
    };
    let has_fast_hash = |cluster: &Cluster| {
        [100, 101].map(|user| !cluster.accounts().users()[&user].verifier.native.is_empty())
    };
    cluster.account(create_user("jack", &[]));
    cluster.account(create_user("jill", &[]));
    cluster.account(set_both("jack"));
    assert_eq!(has_fast_hash(&cluster), [true, true]);

    cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
    cluster.host(HostCommand::ChangeEpoch { from: Level::FIRST, to: Level::TENTH });
    assert_eq!(has_fast_hash(&cluster), [false, true]);
    cluster.account(set_both("jill"));
    assert_eq!(has_fast_hash(&cluster), [false, false]);
}
