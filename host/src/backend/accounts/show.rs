//! Answers `SHOW GRANTS`, `SHOW USERS`, `SHOW ROLES`, `SHOW AUTHENTICATION` and `SHOW TOKENS`, with
//! the columns of StarRocks.
//!
//! Everybody sees their own account, roles and tokens. Those of others need the privilege `GRANT`.
//! Lists leave out what the caller may not see, as in `SHOW TABLES`. A statement that names it
//! fails.

use quorate_sql::{Account, AccountList, Grantee, SystemPrivilege};
use quorate_wire::{Column, ColumnType, Failure, Reply, Value, errors};

use super::{grants, integrations};
use crate::backend::{Services, blocking};
use crate::session::{Answer, StatementContext};
use crate::state_machine::{Accounts, MachineView, PUBLIC};
use crate::types::{AccountName, Caller, Role, Token, User, Verifier, format_time};

/// Maximum number of rows of `SHOW GRANTS`. A creator has one for each of its tables.
const GRANTS_MAX: usize = 150_000;

type Row = Vec<Value>;

/// The accounts that a list may contain.
struct Viewer<'a> {
    accounts: &'a Accounts,
    caller: Caller,
    sees_all: bool,
}

impl Services {
    pub(super) async fn show_accounts(
        &self,
        context: &StatementContext,
        list: AccountList,
        of: Option<Grantee>,
    ) -> Result<Answer, Failure> {
        let view = self.cluster.machine().view();
        let lsn = view.lsn().0;
        let viewer = Viewer::new(view.accounts(), &context.caller)?;
        let of = match of {
            Some(grantee) => Some(viewer.find(grantee)?),
            None => None,
        };
        let (columns, rows) = match (list, of) {
            (AccountList::Grants, of) => {
                let of = of.unwrap_or(Found::User(viewer.caller.id));
                self.show_grants(context, &view, &viewer, of).await?
            }
            (AccountList::Users, _) => {
                let names = viewer.users().map(|(_, user)| vec![user.name.to_string().into()]);
                (vec![Column::text("User")], names.collect())
            }
            (AccountList::Roles, _) => viewer.roles(),
            (AccountList::Authentication, of) => {
                let of = of.unwrap_or(Found::User(viewer.caller.id));
                viewer.authentication(|id| of == Found::User(id))
            }
            (AccountList::AllAuthentication, _) => viewer.authentication(|_| true),
            (AccountList::Tokens, of) => {
                viewer.tokens(|token| of.as_ref().is_none_or(|of| *of == Found::User(token.user)))
            }
        };
        Ok(Answer::new(Reply::rows(columns, rows), lsn))
    }

    async fn show_grants(
        &self,
        context: &StatementContext,
        view: &MachineView,
        viewer: &Viewer<'_>,
        of: Found,
    ) -> Result<(Vec<Column>, Vec<Row>), Failure> {
        let deadline = self.evaluator.system_deadline(context.deadline);
        let (Found::User(id) | Found::Role(id)) = of;
        let (columns, mut rows) = viewer.grants(of, &grants::ObjectGrants::new());
        let (of_host, mut next) = (rows.len(), Some(grants::Position::default()));
        while let Some(from) = next {
            let (state, cancel) = (view.clone(), context.cancel.clone());
            let read = move || {
                grants::object_grants(&state, (Some(id), [None; 3]), from, deadline, &cancel)
            };
            let (objects, rest) = blocking(&self.cluster, read).await?;
            rows.extend(viewer.grants(of, &objects).1.into_iter().skip(of_host));
            if rows.len() > GRANTS_MAX {
                let message = format!(
                    "SHOW GRANTS lists at most {GRANTS_MAX} grants. Query sys.grants_to_users or \
                     sys.grants_to_roles with a filter"
                );
                return Err(Failure::of(errors::TOO_MANY_ROWS, message));
            }
            next = rest;
        }
        Ok((columns, rows))
    }
}

/// Returns the number of a user whom the caller may see, or else that of the caller.
///
/// # Errors
/// 5203 if the caller may not see the user, 1141 if there is none.
pub(super) fn visible_user(
    accounts: &Accounts,
    caller: &Caller,
    user: Option<Account>,
) -> Result<u64, Failure> {
    let viewer = Viewer::new(accounts, caller)?;
    let Some(user) = user else { return Ok(viewer.caller.id) };
    let (Found::User(id) | Found::Role(id)) = viewer.find(Grantee::User(user))?;
    Ok(id)
}

/// The number of an account that a statement names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Found {
    User(u64),
    Role(u64),
}

impl<'a> Viewer<'a> {
    fn new(accounts: &'a Accounts, caller: &Caller) -> Result<Self, Failure> {
        let caller = accounts.admit(caller)?;
        let sees_all = accounts.may(&caller, SystemPrivilege::Grant);
        Ok(Self { accounts, caller, sees_all })
    }

    /// Finds an account that the statement names.
    ///
    /// # Errors
    /// 5203 if the caller may not see it, 1141 if there is none.
    fn find(&self, grantee: Grantee) -> Result<Found, Failure> {
        let (found, name, host) = match grantee {
            Grantee::User(user) => {
                let found = self.accounts.find_user(&AccountName::from(&user));
                (found.map(Found::User), user.name, user.host)
            }
            Grantee::Role(name) => {
                (self.accounts.find_role(&name).map(Found::Role), name, "%".to_owned())
            }
        };
        let is_own = match found {
            Some(Found::User(id)) => id == self.caller.id,
            Some(Found::Role(id)) => self.has(id),
            None => false,
        };
        if !self.sees_all && !is_own {
            return Err(self.accounts.denied(&self.caller, "GRANT", "SYSTEM"));
        }
        found.ok_or_else(|| {
            let message =
                format!("There is no such grant defined for user '{name}' on host '{host}'");
            Failure::of(errors::NO_SUCH_GRANT, message)
        })
    }

    /// Returns whether the caller has a role, active or not.
    fn has(&self, role: u64) -> bool {
        self.accounts.has_role(&self.caller, role)
    }

    fn users(&self) -> impl Iterator<Item = (&u64, &User)> {
        let is_seen = move |id: &u64| self.sees_all || *id == self.caller.id;
        self.accounts.users().iter().filter(move |(id, _)| is_seen(id))
    }

    fn grants(&self, of: Found, objects: &grants::ObjectGrants) -> (Vec<Column>, Vec<Row>) {
        let of_user = |user: &'a User| {
            let AccountName { name, host } = user.name.clone();
            (Grantee::User(Account { name, host }), user.name.to_string(), &user.granted)
        };
        let of_role =
            |role: &'a Role| (Grantee::Role(role.name.clone()), role.name.clone(), &role.granted);
        let (title, id, owner) = match of {
            Found::User(id) => ("UserIdentity", id, self.accounts.users().get(&id).map(of_user)),
            Found::Role(id) => ("RoleName", id, self.accounts.roles().get(&id).map(of_role)),
        };
        let rows = owner.map(|(grantee, name, granted)| {
            let statements =
                grants::statements(self.accounts, (id, &grantee), granted, objects.get(&id));
            let row = |(catalog, grant): (Option<String>, String)| {
                vec![name.as_str().into(), catalog.into(), grant.into()]
            };
            statements.into_iter().map(row).collect()
        });
        let columns = [title, "Catalog", "Grants"].map(Column::text).to_vec();
        // Only a user of an identity provider has no row. Its roles come from its groups.
        let of_groups = || {
            let own = AccountName { name: self.caller.name.clone(), host: "%".to_owned() };
            let row = |group| integrations::grant_row(self.accounts, &own.to_string(), group);
            self.accounts.groups_of(&self.caller).into_iter().map(row).collect()
        };
        (columns, rows.unwrap_or_else(of_groups))
    }

    fn roles(&self) -> (Vec<Column>, Vec<Row>) {
        let seen = self.accounts.roles().iter().filter(|(id, _)| self.sees_all || self.has(**id));
        let rows = seen.map(|(id, role)| {
            let is_builtin = if *id <= PUBLIC { "true" } else { "false" };
            vec![role.name.as_str().into(), is_builtin.into(), role.comment.as_str().into()]
        });
        let columns = ["Name", "Builtin", "Comment"].map(Column::text);
        (columns.to_vec(), rows.collect())
    }

    fn authentication(&self, is_wanted: impl Fn(u64) -> bool) -> (Vec<Column>, Vec<Row>) {
        let rows = self.users().filter(|(id, _)| is_wanted(**id)).map(|(_, user)| {
            let has_password = if user.verifier.is_empty() { "No" } else { "Yes" };
            vec![
                user.name.to_string().into(),
                has_password.into(),
                method(&user.verifier).into(),
                Value::Null,
            ]
        });
        let columns = ["UserIdentity", "Password", "AuthPlugin", "UserForAuthPlugin"];
        (columns.map(Column::text).to_vec(), rows.collect())
    }

    fn tokens(&self, is_wanted: impl Fn(&Token) -> bool) -> (Vec<Column>, Vec<Row>) {
        let time = |us: u64| Value::from(format_time(us.cast_signed()));
        let role = |id: &u64| self.accounts.roles().get(id).map(|role| role.name.as_str());
        let is_seen =
            |token: &&Token| is_wanted(token) && (self.sees_all || token.user == self.caller.id);
        let tokens = self.accounts.tokens().iter().filter(|(_, token)| is_seen(token));
        let rows = tokens.map(|(id, token)| {
            let roles = token.roles.as_ref().map(|roles| {
                let names: Vec<_> = roles.iter().filter_map(role).collect();
                names.join(", ")
            });
            vec![
                Value::from(*id),
                self.accounts.users().get(&token.user).map(|user| user.name.to_string()).into(),
                roles.into(),
                time(token.created_us),
                time(token.expires_us),
                token.comment.as_str().into(),
            ]
        });
        let columns = vec![
            Column::new("Id", ColumnType::UInt),
            Column::text("User"),
            Column::text("Roles"),
            Column::new("CreatedAt", ColumnType::Timestamp),
            Column::new("ExpiresAt", ColumnType::Timestamp),
            Column::text("Comment"),
        ];
        (columns, rows.collect())
    }
}

/// Returns StarRocks' name of the authentication method. Most accounts have both.
fn method(verifier: &Verifier) -> &'static str {
    match verifier.native.is_empty() && !verifier.sha2.is_empty() {
        true => "CACHING_SHA2_PASSWORD",
        false => "MYSQL_NATIVE_PASSWORD",
    }
}
