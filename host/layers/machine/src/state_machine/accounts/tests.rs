//! Tests of the tables of accounts, without commands.
#![allow(clippy::unwrap_used)]

use super::*;
use crate::types::{Level, Verifier};

fn name(name: &str, host: &str) -> AccountName {
    AccountName { name: name.to_owned(), host: host.to_owned() }
}

fn user(host: &str, roles: &[u64]) -> User {
    User {
        name: name("jack", host),
        verifier: Verifier::default(),
        granted: Granted { roles: roles.to_vec(), ..Granted::default() },
        default_roles: None,
    }
}

fn role(name: &str, inherited: &[u64]) -> Role {
    let granted = Granted { roles: inherited.to_vec(), ..Granted::default() };
    Role { name: name.to_owned(), comment: String::new(), granted }
}

/// Returns accounts with the user 100, who has the roles 110 and 112. Role 110 inherits 111.
fn accounts() -> Accounts {
    let mut accounts = Accounts::default();
    accounts.put_role(110, role("analyst", &[111]));
    accounts.put_role(111, role("reader", &[]));
    accounts.put_role(112, role("writer", &[]));
    accounts.put_user(100, user("%", &[110, 112]));
    accounts
}

#[test]
fn the_most_specific_host_decides_who_logs_in() {
    let mut accounts = Accounts::default();
    for (id, host) in (100..).zip(["%", "10.1.%", "10.1.0.0/16", "10.1.3.7", "localhost"]) {
        accounts.put_user(id, user(host, &[]));
    }
    let found = |name, address: &str| accounts.match_user(name, address.parse().unwrap());
    assert_eq!(found("Jack", "10.1.3.7"), None);
    assert_eq!(found("jac", "10.1.3.7"), None);
    assert_eq!(found("jack", "10.1.3.7"), Some(103));
    assert_eq!(found("jack", "::ffff:10.1.3.8"), Some(102));
    assert_eq!(found("jack", "10.2.3.7"), Some(100));
    assert_eq!(found("jack", "127.0.0.1"), Some(104));
    accounts.remove_user(100);
    let found = |address: &str| accounts.match_user("jack", address.parse().unwrap());
    assert_eq!(found("10.2.3.7"), None);
}

#[test]
fn a_caller_has_the_roles_that_it_chose_with_what_they_inherit() {
    let accounts = accounts();
    assert_eq!(accounts.caller(99, None), None);
    let roles = |active: Option<&[u64]>| accounts.caller(100, active).unwrap().roles;
    assert_eq!(roles(None), [PUBLIC, 110, 111, 112]);
    assert_eq!(roles(Some(&[110])), [PUBLIC, 110, 111]);
    assert_eq!(roles(Some(&[])), [PUBLIC]);
    assert_eq!(roles(Some(&[111, ROOT_ROLE])), [PUBLIC], "these were not granted");
}

#[test]
fn a_role_that_was_revoked_and_a_user_that_was_dropped_no_longer_count() {
    let mut accounts = accounts();
    let caller = accounts.caller(100, None).unwrap();
    accounts.put_user(100, user("%", &[112]));
    assert_eq!(accounts.current(&caller).unwrap().roles, [PUBLIC, 112]);
    accounts.put_user(100, user("%", &[112, DB_ADMIN]));
    assert_eq!(accounts.current(&caller).unwrap().roles, [PUBLIC, 112], "it is not active");
    assert!(!accounts.may(&caller, SystemPrivilege::Plugin));
    accounts.remove_user(100);
    assert_eq!(accounts.current(&caller), None);
    assert!(!accounts.is_root(&caller) && !accounts.may_impersonate(&caller, 100));
    assert_eq!(accounts.current(&Caller::HOST), Some(Caller::HOST));
    assert_eq!(accounts.current(&Caller::root()), Some(Caller::root()));
}

#[test]
fn the_built_in_roles_have_the_privileges_of_starrocks() {
    use SystemPrivilege::{Grant, Node, Operate, Plugin, Security, UseModule};
    let mut accounts = Accounts::default();
    let cases: [(u64, &[SystemPrivilege], &[SystemPrivilege]); 6] = [
        (CLUSTER_ADMIN, &[Node], &[Operate, Grant]),
        (DB_ADMIN, &[Plugin, Operate, Security, UseModule], &[Node, Grant]),
        (USER_ADMIN, &[Grant], &[Node, Operate, Plugin, UseModule]),
        (SECURITY_ADMIN, &[Security, Operate], &[Grant, Node, Plugin]),
        (PUBLIC, &[], &SystemPrivilege::ALL),
        (ROOT_ROLE, &SystemPrivilege::ALL, &[]),
    ];
    for (role, has, lacks) in cases {
        accounts.put_user(100, user("%", &[role]));
        let caller = accounts.caller(100, None).unwrap();
        assert!(lacks.iter().all(|one| !accounts.may(&caller, *one)), "{role}");
        assert!(has.iter().all(|one| accounts.may(&caller, *one)), "{role}");
    }
}

#[test]
fn a_privilege_is_passed_on_only_with_the_right_to_do_so() {
    let mut accounts = Accounts::default();
    let (plugin, file) = (SystemPrivilege::Plugin, SystemPrivilege::File);
    let mut jack = user("%", &[]);
    jack.granted.system = system_bits(&[plugin, file]);
    jack.granted.system_grantable = system_bits(&[file]);
    accounts.put_user(100, jack);
    let caller = accounts.caller(100, None).unwrap();
    assert!(!accounts.may_grant(&caller, plugin) && accounts.may_grant(&caller, file));
    assert!(!accounts.may_grant_all(&caller, system_bits(&[plugin, file])));
    let from_later = 1 << 63;
    assert!(!accounts.may_grant_all(&caller, from_later));
    assert!(accounts.may_grant_all(&Caller::root(), from_later));
}

#[test]
fn the_right_to_continue_as_all_users_does_not_cover_administrators() {
    let mut accounts = Accounts::default();
    let mut jack = user("%", &[]);
    jack.granted.impersonates = vec![ALL_USERS];
    accounts.put_user(100, jack.clone());
    accounts.put_user(101, user("10.1.3.7", &[]));
    accounts.put_user(102, user("10.1.3.8", &[CLUSTER_ADMIN]));
    let caller = accounts.caller(100, None).unwrap();
    let allowed = |accounts: &Accounts, user| accounts.may_impersonate(&caller, user);
    assert_eq!([ROOT_USER, 102, 99].map(|user| allowed(&accounts, user)), [false; 3]);
    assert!(allowed(&accounts, 101));
    jack.granted.impersonates = vec![102];
    accounts.put_user(100, jack);
    assert!(!allowed(&accounts, 101) && allowed(&accounts, 102));
}

#[test]
fn impersonation_is_no_way_to_greater_privileges() {
    let mut accounts = Accounts::default();
    let impersonating = |host, other| {
        let mut user = user(host, &[]);
        user.granted.impersonates = vec![other];
        user
    };
    accounts.put_user(100, impersonating("%", ALL_USERS));
    accounts.put_user(101, user("10.1.3.1", &[]));
    accounts.put_user(102, user("10.1.3.2", &[USER_ADMIN]));
    accounts.put_user(103, impersonating("10.1.3.3", ROOT_USER));
    accounts.put_user(104, impersonating("10.1.3.4", 103));
    let (caller, others) = (accounts.caller(100, None).unwrap(), [101, 102, 103, 104]);

    accounts.set_level(Level::NINTH);
    assert_eq!(others.map(|user| accounts.may_impersonate(&caller, user)), [true; 4]);
    assert_eq!(others.map(|user| accounts.is_protected(user)), [false; 4]);
    accounts.set_level(Level::TENTH);
    let allowed = others.map(|user| accounts.may_impersonate(&caller, user));
    assert_eq!(allowed, [true, false, false, false]);
    assert_eq!(others.map(|user| accounts.is_protected(user)), [false, false, true, true]);
}

#[test]
fn a_module_learns_of_a_new_privilege_only_at_its_level() {
    use crate::wasm::AccountLookup;
    let mut accounts = Accounts::default();
    for (level, is_known) in [(Level::NINTH, false), (Level::TENTH, true)] {
        accounts.set_level(level);
        assert_eq!(AccountLookup::may(&accounts, &Caller::root(), "MAINTAIN"), is_known);
    }
}

#[test]
fn a_refusal_tells_which_roles_are_active() {
    let accounts = accounts();
    let caller = accounts.caller(100, Some(&[110])).unwrap();
    let refused = accounts.check(&caller, SystemPrivilege::Node).unwrap_err();
    assert!(errors::DENIED.is(&refused));
    assert_eq!(
        refused.message,
        "Access denied; you need (at least one of) the NODE privilege(s) on SYSTEM for this \
         operation. Please ask the admin to grant permission(s) or try activating existing roles \
         using <set [default] role>. Current role(s): [analyst]. Inactivated role(s): [writer]."
    );
}
