//! The relations about roles and privileges, with the columns of StarRocks: `sys.role_edges`,
//! `sys.grants_to_roles`, `sys.grants_to_users`, and four of MySQL's tables in
//! `information_schema`. `sys.default_roles` is Quorate's own.
//!
//! With the privilege `GRANT`, a caller sees the rows of all users and roles. Others see those of
//! their own user and roles.

use std::collections::BTreeMap;

use quorate_sql::SystemPrivilege;
use quorate_wire::{Column, Failure, Rows, Value};

use super::grants::{Object, ObjectGrants, impersonated, on_system};
use crate::state_machine::{Accounts, MachineView, PUBLIC};
use crate::types::{Caller, Granted, Role, User};

/// MySQL's name of the only catalog.
const MYSQL_CATALOG: &str = "def";

/// Schema, name and content of a relation.
pub type AccountRelation = (&'static str, &'static str, fn(&Reader<'_>) -> Rows);

/// All relations about accounts.
pub const RELATIONS: [AccountRelation; 8] = [
    ("sys", "role_edges", |it| it.role_edges()),
    ("sys", "default_roles", |it| it.default_roles()),
    ("sys", "grants_to_roles", |it| it.grants_to_roles()),
    ("sys", "grants_to_users", |it| it.grants_to_users()),
    ("information_schema", "applicable_roles", |it| it.applicable_roles()),
    ("information_schema", "user_privileges", |it| it.user_privileges()),
    ("information_schema", "schema_privileges", |it| it.schema_privileges()),
    ("information_schema", "table_privileges", |it| it.table_privileges()),
];

/// Reads the relations from one state, for one caller.
pub struct Reader<'a> {
    accounts: &'a Accounts,
    caller: Caller,
    sees_all: bool,
    objects: ObjectGrants,
    /// True after the first page, which has the privileges that the host knows itself.
    only_objects: bool,
}

/// A user or role with its number and its name in the relations.
struct Owner<'a> {
    id: u64,
    name: String,
    granted: &'a Granted,
}

impl<'a> Reader<'a> {
    /// Creates a reader that knows no privileges on objects.
    ///
    /// # Errors
    /// 1045 if the user was dropped.
    pub fn new(view: &'a MachineView, caller: &Caller) -> Result<Self, Failure> {
        let accounts = &**view.accounts();
        let caller = accounts.admit(caller)?;
        let sees_all = accounts.may(&caller, SystemPrivilege::Grant);
        Ok(Self { accounts, caller, sees_all, objects: ObjectGrants::new(), only_objects: false })
    }

    /// Returns the reader for a page with these privileges on objects.
    pub fn of_page(self, objects: ObjectGrants, is_first: bool) -> Self {
        Self { objects, only_objects: !is_first, ..self }
    }

    /// Returns the users and roles whose privileges the caller sees. `None` stands for all.
    pub fn grantees(&self) -> Vec<Option<u64>> {
        match self.sees_all {
            true => vec![None],
            false => self.users().iter().chain(&self.roles()).map(|it| Some(it.id)).collect(),
        }
    }

    fn users(&self) -> Vec<Owner<'a>> {
        let users = self.accounts.users().iter();
        let seen = users.filter(|(id, _)| self.sees_all || **id == self.caller.id);
        let owner = |(id, user): (&u64, &'a User)| Owner {
            id: *id,
            name: user.name.to_string(),
            granted: &user.granted,
        };
        seen.map(owner).collect()
    }

    fn roles(&self) -> Vec<Owner<'a>> {
        let roles = self.accounts.roles().iter();
        let seen = roles.filter(|(id, _)| self.sees_all || self.caller.roles.contains(id));
        let owner = |(id, role): (&u64, &'a Role)| Owner {
            id: *id,
            name: role.name.clone(),
            granted: &role.granted,
        };
        seen.map(owner).collect()
    }

    fn role_name(&self, role: u64) -> Option<&'a str> {
        self.accounts.roles().get(&role).map(|role| role.name.as_str())
    }

    /// The roles that were granted to roles and users.
    fn role_edges(&self) -> Rows {
        let mut rows = Vec::new();
        for (owners, are_users) in [(self.roles(), false), (self.users(), true)] {
            for Owner { name, granted, .. } in owners {
                for role in granted.roles.iter().filter_map(|role| self.role_name(*role)) {
                    let (owner, none) = (Value::from(name.as_str()), Value::Null);
                    let (role_to, user_to) = if are_users { (none, owner) } else { (owner, none) };
                    rows.push(vec![role.into(), role_to, user_to]);
                }
            }
        }
        table(&["FROM_ROLE", "TO_ROLE", "TO_USER"], rows)
    }

    /// The users for whom `DEFAULT ROLE` has chosen the roles that are active after a login.
    fn default_roles(&self) -> Rows {
        let mut rows = Vec::new();
        for Owner { id, name, .. } in self.users() {
            let Some(chosen) = &self.accounts.users()[&id].default_roles else { continue };
            let roles: Vec<_> = chosen.iter().filter_map(|role| self.role_name(*role)).collect();
            rows.push(vec![Value::from(name), Value::from(roles.join(", "))]);
        }
        table(&["USER", "ROLES"], rows)
    }

    fn grants_to_roles(&self) -> Rows {
        self.grants(self.roles())
    }

    fn grants_to_users(&self) -> Rows {
        self.grants(self.users())
    }

    /// The privileges on the cluster, on users and on objects. Those on one object are in one row.
    fn grants(&self, owners: Vec<Owner<'_>>) -> Rows {
        let mut rows = Vec::new();
        for Owner { id, name, granted } in owners {
            let mut add = |object: [Option<&str>; 3], kind: &str, privileges: String, grantable| {
                let mut row = vec![Value::from(name.as_str())];
                row.extend(object.map(Value::from));
                row.extend([kind.into(), privileges.into(), yes(grantable)]);
                rows.push(row);
            };
            if !self.only_objects {
                for (privileges, grantable) in on_system(granted) {
                    let names: Vec<_> = privileges.iter().map(|it| it.keyword()).collect();
                    add([None; 3], "SYSTEM", names.join(", "), grantable);
                }
                for (module, grantable) in self.accounts.modules_of(id) {
                    let privilege = SystemPrivilege::UseModule.keyword().to_owned();
                    add([None, None, Some(module.as_str())], "MODULE", privilege, grantable);
                }
                for user in impersonated(self.accounts, granted) {
                    let user = user.map_or("ALL USERS".to_owned(), |user| user.to_string());
                    add([None, None, Some(&user)], "USER", "IMPERSONATE".to_owned(), false);
                }
            }
            for ((object, grantable), privileges) in self.objects.get(&id).into_iter().flatten() {
                let Object { kind, catalog, database, name } = object;
                let object = [catalog, database, name].map(Option::as_deref);
                add(object, kind, privileges.join(", "), *grantable);
            }
        }
        let columns = [
            "GRANTEE",
            "OBJECT_CATALOG",
            "OBJECT_DATABASE",
            "OBJECT_NAME",
            "OBJECT_TYPE",
            "PRIVILEGE_TYPE",
            "IS_GRANTABLE",
        ];
        table(&columns, rows)
    }

    /// The roles that the caller can activate, and those that they inherit.
    fn applicable_roles(&self) -> Rows {
        let user = self.accounts.users().get(&self.caller.id);
        // All roles of an external user are active after its login.
        let default = self.accounts.caller(self.caller.id, None).map(|caller| caller.roles);
        // The roles that are left to visit, each with the name and host of the role or user that
        // has it.
        let mut left = Vec::new();
        let mut rows = BTreeMap::new();
        if let Some(user) = user {
            let own = user.granted.roles.iter();
            left.extend(own.map(|role| (*role, user.name.name.as_str(), user.name.host.as_str())));
        }
        for group in self.accounts.groups_of(&self.caller) {
            left.extend(group.roles.iter().map(|role| (*role, group.name.as_str(), "%")));
        }
        while let Some((role, grantee, host)) = left.pop() {
            let Some(found) = self.accounts.roles().get(&role) else { continue };
            if rows.contains_key(&(role, grantee)) {
                continue;
            }
            let row = vec![
                self.caller.name.as_str().into(),
                user.map_or("%", |user| user.name.host.as_str()).into(),
                grantee.into(),
                host.into(),
                found.name.as_str().into(),
                "%".into(),
                yes(self.sees_all),
                yes(default.as_ref().is_none_or(|roles| roles.contains(&role))),
                yes(role == PUBLIC),
            ];
            rows.insert((role, grantee), row);
            left.extend(found.granted.roles.iter().map(|role| (*role, found.name.as_str(), "%")));
        }
        let columns = [
            "USER",
            "HOST",
            "GRANTEE",
            "GRANTEE_HOST",
            "ROLE_NAME",
            "ROLE_HOST",
            "IS_GRANTABLE",
            "IS_DEFAULT",
            "IS_MANDATORY",
        ];
        table(&columns, rows.into_values().collect())
    }

    /// The privileges on the cluster that users have after a login, also by their roles.
    fn user_privileges(&self) -> Rows {
        let mut rows = Vec::new();
        for Owner { id, name, .. } in self.users() {
            let Some(caller) = self.accounts.caller(id, None) else { continue };
            for privilege in SystemPrivilege::ALL {
                if self.accounts.may(&caller, privilege) {
                    let grantable = self.accounts.may_grant(&caller, privilege);
                    let keyword = privilege.keyword().into();
                    rows.push(vec![
                        name.as_str().into(),
                        MYSQL_CATALOG.into(),
                        keyword,
                        yes(grantable),
                    ]);
                }
            }
        }
        table(&["GRANTEE", "TABLE_CATALOG", "PRIVILEGE_TYPE", "IS_GRANTABLE"], rows)
    }

    fn schema_privileges(&self) -> Rows {
        let columns =
            ["GRANTEE", "TABLE_CATALOG", "TABLE_SCHEMA", "PRIVILEGE_TYPE", "IS_GRANTABLE"];
        table(&columns, self.object_rows(&["DATABASE"], |object| vec![object.database.clone()]))
    }

    fn table_privileges(&self) -> Rows {
        let columns = [
            "GRANTEE",
            "TABLE_CATALOG",
            "TABLE_SCHEMA",
            "TABLE_NAME",
            "PRIVILEGE_TYPE",
            "IS_GRANTABLE",
        ];
        let names = |object: &Object| vec![object.database.clone(), object.name.clone()];
        table(&columns, self.object_rows(&["TABLE", "VIEW", "MATERIALIZED VIEW"], names))
    }

    /// Returns a row for each privilege on objects of some types. A name is `%` if the privilege
    /// holds for all, as in MySQL's `GRANT`.
    fn object_rows(
        &self,
        kinds: &[&str],
        names: impl Fn(&Object) -> Vec<Option<String>>,
    ) -> Vec<Vec<Value>> {
        let mut rows = Vec::new();
        for Owner { id, name, .. } in self.users().into_iter().chain(self.roles()) {
            for ((object, grantable), privileges) in self.objects.get(&id).into_iter().flatten() {
                if !kinds.contains(&object.kind.as_str()) {
                    continue;
                }
                for privilege in privileges {
                    let all = || "%".to_owned();
                    let catalog = object.catalog.clone().unwrap_or_else(all);
                    let mut row = vec![Value::from(name.as_str()), catalog.into()];
                    row.extend(
                        names(object).into_iter().map(|name| name.unwrap_or_else(all).into()),
                    );
                    row.extend([privilege.as_str().into(), yes(*grantable)]);
                    rows.push(row);
                }
            }
        }
        rows
    }
}

fn yes(flag: bool) -> Value {
    (if flag { "YES" } else { "NO" }).into()
}

fn table(columns: &[&str], rows: Vec<Vec<Value>>) -> Rows {
    Rows { columns: columns.iter().map(|name| Column::text(*name)).collect(), rows }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reader(accounts: &Accounts, caller: Caller) -> Reader<'_> {
        let sees_all = accounts.may(&caller, SystemPrivilege::Grant);
        Reader { accounts, caller, sees_all, objects: ObjectGrants::new(), only_objects: false }
    }

    #[test]
    fn every_row_of_every_relation_fills_its_columns() {
        let accounts = Accounts::default();
        let reader = reader(&accounts, Caller::root());
        for (schema, name, read) in RELATIONS {
            let Rows { columns, rows } = read(&reader);
            assert!(rows.iter().all(|row| row.len() == columns.len()), "{schema}.{name}");
        }
        let edges = reader.role_edges().rows;
        assert_eq!(edges, [[Value::from("root"), Value::Null, "'root'@'%'".into()]]);
        assert_eq!(reader.user_privileges().rows.len(), SystemPrivilege::ALL.len());
    }

    #[test]
    fn a_caller_without_the_privilege_grant_sees_only_itself() {
        let accounts = Accounts::default();
        let stranger =
            Caller { id: 100, name: "jack".into(), roles: vec![PUBLIC], ..Caller::NOBODY };
        let reader = reader(&accounts, stranger);
        for (schema, name, read) in RELATIONS {
            assert!(read(&reader).rows.is_empty(), "{schema}.{name}");
        }
    }
}
