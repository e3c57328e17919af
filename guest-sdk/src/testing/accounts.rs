//! Users, roles and privileges in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use quorate_wire::roles::{
    CLUSTER_ADMIN, DB_ADMIN, PUBLIC, ROOT_ROLE, ROOT_USER, SECURITY_ADMIN, USER_ADMIN,
};

use crate::machine::Caller;

/// The roles that exist on every cluster.
const BUILT_IN: [(u64, &str); 6] = [
    (ROOT_ROLE, "root"),
    (CLUSTER_ADMIN, "cluster_admin"),
    (DB_ADMIN, "db_admin"),
    (USER_ADMIN, "user_admin"),
    (SECURITY_ADMIN, "security_admin"),
    (PUBLIC, "public"),
];

/// The users and roles that a native module can ask for. [`Context`](crate::Context) has the same
/// functions.
pub trait Accounts: Send + Sync {
    /// Returns the number of the user `'name'@'host'`.
    fn find_user(&self, name: &str, host: &str) -> Option<u64>;

    /// Returns the number of a role.
    fn find_role(&self, name: &str) -> Option<u64>;

    /// Returns `'name'@'host'` of a user, or the name of a role.
    fn name_of(&self, id: u64) -> Option<String>;

    /// Returns whether the caller has a privilege on the cluster.
    fn may(&self, caller: &Caller, privilege: &str) -> bool;

    /// Returns the names of the roles that the caller has and that are not active.
    fn inactive_roles(&self, caller: &Caller) -> Vec<String>;

    /// Returns a claim of the caller's token. By default, no caller has one.
    fn claim(&self, _caller: &Caller, _name: &str) -> Option<String> {
        None
    }

    /// Implements [`Context::valid_until`](crate::Context::valid_until). The accounts are the only
    /// link from a native context to its host, and a new field would break the tests of modules.
    #[doc(hidden)]
    fn native_valid_until(&self, _time_us: u64) {}
}

/// The accounts in the context of a native module. The default has none.
#[doc(hidden)]
#[derive(Clone, Default)]
pub struct NativeAccounts(pub Option<Arc<dyn Accounts>>);

impl fmt::Debug for NativeAccounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NativeAccounts")
    }
}

/// Two contexts are equal if they describe the same call, whoever answers questions about accounts.
impl PartialEq for NativeAccounts {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for NativeAccounts {}

/// The users and roles of a test. At first there are the user `root` and the roles that exist on
/// every cluster. New users and roles should have numbers from 100 on, each a different one.
///
/// The host itself and the role `root` have every privilege, even one that no cluster knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemoryAccounts(Arc<Tables>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Tables {
    /// Names and hosts.
    users: BTreeMap<u64, (String, String)>,
    roles: BTreeMap<u64, String>,
    /// Users with roles that they may leave inactive.
    given: BTreeSet<(u64, u64)>,
    /// The privileges of users and roles on the cluster.
    granted: BTreeSet<(u64, String)>,
    /// The claims by their users and names.
    claims: BTreeMap<(u64, String), String>,
}

impl Default for MemoryAccounts {
    fn default() -> Self {
        let roles = BUILT_IN.map(|(id, name)| (id, name.to_owned()));
        Self(Arc::new(Tables {
            users: BTreeMap::from([(ROOT_USER, ("root".to_owned(), "%".to_owned()))]),
            roles: BTreeMap::from(roles),
            given: BTreeSet::new(),
            granted: BTreeSet::new(),
            claims: BTreeMap::new(),
        }))
    }
}

impl MemoryAccounts {
    /// Adds the user `'name'@'%'`.
    pub fn add_user(&mut self, id: u64, name: &str) {
        let name = (name.to_owned(), "%".to_owned());
        Arc::make_mut(&mut self.0).users.insert(id, name);
    }

    /// Adds a role.
    pub fn add_role(&mut self, id: u64, name: &str) {
        Arc::make_mut(&mut self.0).roles.insert(id, name.to_owned());
    }

    /// Gives a user a role that need not be active.
    pub fn give_role(&mut self, role: u64, user: u64) {
        Arc::make_mut(&mut self.0).given.insert((user, role));
    }

    /// Removes a user or role with its privileges.
    pub fn remove(&mut self, id: u64) {
        let tables = Arc::make_mut(&mut self.0);
        tables.users.remove(&id);
        tables.roles.remove(&id);
        tables.given.retain(|(user, role)| ![*user, *role].contains(&id));
        tables.granted.retain(|(owner, _)| *owner != id);
    }

    /// Grants a privilege on the cluster to a user or role.
    pub fn grant(&mut self, privilege: &str, id: u64) {
        Arc::make_mut(&mut self.0).granted.insert((id, privilege.to_ascii_uppercase()));
    }

    /// Puts a claim into the token of a user. A module sees only the claims that it names.
    pub fn set_claim(&mut self, user: u64, name: &str, value: &str) {
        Arc::make_mut(&mut self.0).claims.insert((user, name.to_owned()), value.to_owned());
    }

    pub(super) fn with_claims_among(mut self, names: &[String]) -> Self {
        if !self.0.claims.is_empty() {
            Arc::make_mut(&mut self.0).claims.retain(|(_, name), _| names.contains(name));
        }
        self
    }

    /// Returns the caller for a user with these active roles and `public`, for
    /// [`Harness::caller`](super::Harness::caller).
    ///
    /// # Panics
    /// Panics if there is no such user.
    pub fn caller(&self, user: u64, roles: &[u64]) -> Caller {
        let Some((name, _)) = self.0.users.get(&user) else { panic!("there is no user {user}") };
        let roles: BTreeSet<u64> = roles.iter().copied().chain([PUBLIC]).collect();
        Caller { id: user, name: name.clone(), roles: roles.into_iter().collect() }
    }

    /// Returns these accounts for a context.
    pub(super) fn native(&self) -> NativeAccounts {
        NativeAccounts(Some(Arc::new(self.clone())))
    }
}

impl Accounts for MemoryAccounts {
    fn find_user(&self, name: &str, host: &str) -> Option<u64> {
        let is_wanted = |user: &(String, String)| user.0 == name && user.1 == host;
        self.0.users.iter().find(|(_, user)| is_wanted(user)).map(|(id, _)| *id)
    }

    fn find_role(&self, name: &str) -> Option<u64> {
        self.0.roles.iter().find(|(_, role)| *role == name).map(|(id, _)| *id)
    }

    fn name_of(&self, id: u64) -> Option<String> {
        let user = self.0.users.get(&id).map(|(name, host)| format!("'{name}'@'{host}'"));
        user.or_else(|| self.0.roles.get(&id).cloned())
    }

    fn may(&self, caller: &Caller, privilege: &str) -> bool {
        let privilege = privilege.to_ascii_uppercase();
        let has = |id: u64| self.0.granted.contains(&(id, privilege.clone()));
        let is_host = caller.id == Caller::HOST.id;
        is_host
            || caller.roles.contains(&ROOT_ROLE)
            || [caller.id].iter().chain(&caller.roles).any(|id| has(*id))
    }

    fn inactive_roles(&self, caller: &Caller) -> Vec<String> {
        let own = self.0.given.iter().filter(|(user, _)| *user == caller.id);
        let inactive = own.filter(|(_, role)| !caller.roles.contains(role));
        inactive.filter_map(|(_, role)| self.0.roles.get(role).cloned()).collect()
    }

    fn claim(&self, caller: &Caller, name: &str) -> Option<String> {
        self.0.claims.get(&(caller.id, name.to_owned())).cloned()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use crate::testing::Harness;
    use crate::*;

    /// The numbers of the users for whom a privilege was used.
    const USED: Table<String, u64> = Table::new(1);

    /// A machine that lets only users with the privilege `SECURITY` use a name.
    struct Guarded;

    impl Machine for Guarded {
        type Command = String;

        fn describe() -> Description {
            Description { guarded: true, ..Description::new("guarded", "1.0.0", 1) }
        }

        fn evaluate(
            _: &Session,
            context: &Context,
            _: &dyn ReadStore,
            request: Request<'_>,
            _: &[Document],
        ) -> Result<Evaluation<String>, Failure> {
            match request {
                Request::Text(name) if context.may("SECURITY") => {
                    Ok(Evaluation::Command(name.into()))
                }
                _ => Err(Failure::of(errors::OTHER, "evaluate refuses")),
            }
        }

        fn apply(
            context: &Context,
            store: &mut dyn WriteStore,
            name: String,
        ) -> Result<Reply, Failure> {
            let user = context.find_user(&name, "%").filter(|_| context.may("security"));
            let user = user.ok_or_else(|| Failure::of(errors::OTHER, "apply refuses"))?;
            USED.put(store, &name, &user);
            Ok(Reply::done())
        }
    }

    #[test]
    fn a_machine_sees_the_accounts_of_its_harness() {
        let mut harness = Harness::<Guarded>::new();
        harness.accounts.add_user(100, "jack");
        harness.accounts.add_role(101, "guard");
        harness.caller = harness.accounts.caller(100, &[101]);
        assert_eq!(harness.caller.roles, [6, 101]);
        assert_eq!(harness.text("jack").unwrap_err().message, "evaluate refuses");
        harness.accounts.grant("SECURITY", 101);
        assert_eq!(harness.text("jill").unwrap_err().message, "apply refuses");
        harness.text("jack").unwrap();
        assert_eq!(USED.get(&harness.store, &"jack".into()), Some(100));
        // A privilege can be lost between the evaluation and its place in the log.
        harness.accounts.remove(101);
        assert_eq!(harness.apply(&"jack".into()).unwrap_err().message, "apply refuses");
        harness.assert_replays();
    }

    #[test]
    fn names_and_numbers_of_accounts_belong_together() {
        let mut accounts = super::MemoryAccounts::default();
        accounts.add_user(100, "jack");
        accounts.add_role(101, "guard");
        let mut context = Context { native_accounts: accounts.native(), ..Context::default() };
        assert_eq!(context.find_user("jack", "localhost"), None);
        assert_eq!(
            (context.find_user("jack", "%"), context.find_role("guard")),
            (Some(100), Some(101))
        );
        assert_eq!(context.name_of(100).as_deref(), Some("'jack'@'%'"));
        assert_eq!(context.name_of(101).as_deref(), Some("guard"));
        assert_eq!(context.name_of(102), None);
        assert!(!context.may("NODE"), "a context without a caller has no privilege");
        context.caller = Caller::HOST;
        assert!(context.may("NODE"), "the host itself has every privilege");
    }
}
