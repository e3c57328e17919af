//! Generates statements about accounts, and `GRANT`.

use quorate_sql::{
    Account, AccountList, AccountStatement, AuthMethod, CatalogStatement, GrantObject, GrantTarget,
    Grantee, NewPassword, RoleChoice, SystemPrivilege,
};

use super::Generator;

/// Printed statements have this text instead of a password.
const PRINTED: &str = "***";

impl Generator {
    /// Returns a statement of the host about accounts.
    pub fn account_statement(&mut self) -> AccountStatement {
        let (user, is_optional, revoke) = (self.account(), self.flag(), self.flag());
        match self.below(17) {
            0 => AccountStatement::CreateUser {
                if_not_exists: is_optional,
                user,
                password: self.maybe(Self::password),
                default_roles: self.many(0, Self::name),
                properties: self.properties(0),
            },
            1 => AccountStatement::AlterUser {
                if_exists: is_optional,
                user,
                password: self.password(),
            },
            2 => AccountStatement::DropUser { if_exists: is_optional, user },
            3 => AccountStatement::CreateRoles {
                if_not_exists: is_optional,
                roles: self.names(),
                comment: self.text(),
            },
            4 => AccountStatement::AlterRoles {
                if_exists: is_optional,
                roles: self.names(),
                comment: self.text(),
            },
            5 => AccountStatement::DropRoles { if_exists: is_optional, roles: self.names() },
            6 => {
                let (roles, grantee) = (self.names(), self.grantee());
                AccountStatement::GrantRoles { revoke, roles, grantee }
            }
            7 => AccountStatement::GrantSystem {
                revoke,
                privileges: self.many(0, |g| g.pick(&SystemPrivilege::ALL)),
                grantee: self.grantee(),
                grantable: !revoke && self.flag(),
            },
            8 => AccountStatement::GrantImpersonate {
                revoke,
                users: self.many(0, Self::account),
                grantee: self.grantee(),
                grantable: !revoke && self.flag(),
            },
            9 => self.set_password(user),
            10 => AccountStatement::SetDefaultRoles { roles: self.role_choice(3), user },
            11 => AccountStatement::SetRoles(self.role_choice(4)),
            12 => AccountStatement::CreateToken {
                user: self.maybe(Self::account),
                roles: self.many(0, Self::name),
                expires_seconds: self.maybe(|g| 60 + 60 * g.below(10_000)),
                comment: self.text(),
            },
            13 => AccountStatement::AlterProperties {
                if_exists: is_optional,
                user,
                properties: self.properties(1),
            },
            14 => AccountStatement::SetProperties {
                user: self.maybe(Self::account),
                properties: self.properties(1),
            },
            15 => AccountStatement::ShowProperties {
                user: self.maybe(Self::account),
                filter: self.show_filter(),
            },
            _ => self.show_accounts(),
        }
    }

    /// Returns a `GRANT` or `REVOKE` of privileges on objects of the catalog.
    pub(super) fn grant_statement(&mut self) -> CatalogStatement {
        let (revoke, views) = (self.flag(), self.flag());
        let objects = match self.below(8) {
            0 => GrantTarget::Catalogs(self.names()),
            1 => GrantTarget::AllCatalogs,
            2 => GrantTarget::Databases(self.many(1, Self::database)),
            3 => GrantTarget::AllDatabases,
            4 => GrantTarget::Tables { views, names: self.many(1, Self::object) },
            5 => GrantTarget::Materialized(self.many(1, Self::object)),
            6 => GrantTarget::AllMaterialized(self.maybe(Self::database)),
            _ => GrantTarget::AllTables { views, database: self.maybe(Self::database) },
        };
        CatalogStatement::Grant(Box::new(GrantObject {
            revoke,
            privileges: self.many(0, |g| g.pick(objects.privileges())),
            objects,
            grantee: self.grantee(),
            grantable: !revoke && self.flag(),
        }))
    }

    fn account(&mut self) -> Account {
        Account { name: self.name(), host: self.name() }
    }

    fn grantee(&mut self) -> Grantee {
        match self.flag() {
            true => Grantee::User(self.account()),
            false => Grantee::Role(self.name()),
        }
    }

    fn password(&mut self) -> NewPassword {
        match self.flag() {
            true => NewPassword::Clear {
                method: self.maybe(|g| g.pick(&AuthMethod::ALL)),
                password: PRINTED.into(),
            },
            false => {
                NewPassword::Hash { method: self.pick(&AuthMethod::ALL), hash: PRINTED.into() }
            }
        }
    }

    /// Returns a `SET PASSWORD`. Only that of the session's own user can have any method, because
    /// it is then printed as `ALTER USER`.
    fn set_password(&mut self, user: Account) -> AccountStatement {
        match self.below(3) {
            0 => AccountStatement::SetPassword { user: None, password: self.password() },
            1 => AccountStatement::SetPassword {
                user: Some(user),
                password: NewPassword::Clear { method: None, password: PRINTED.into() },
            },
            _ => AccountStatement::SetPassword {
                user: Some(user),
                password: NewPassword::Hash {
                    method: AuthMethod::MysqlNativePassword,
                    hash: PRINTED.into(),
                },
            },
        }
    }

    /// Returns a choice of one of the first `kinds` kinds.
    fn role_choice(&mut self, kinds: u64) -> RoleChoice {
        match self.below(kinds) {
            0 => RoleChoice::All { except: self.many(0, Self::name) },
            1 => RoleChoice::None,
            2 => RoleChoice::Some(self.names()),
            _ => RoleChoice::Default,
        }
    }

    fn show_accounts(&mut self) -> AccountStatement {
        let user = self.maybe(Self::account).map(Grantee::User);
        let (list, of) = match self.below(6) {
            0 => (AccountList::Grants, self.maybe(Self::grantee)),
            1 => (AccountList::Users, None),
            2 => (AccountList::Roles, None),
            3 => (AccountList::Authentication, user),
            4 => (AccountList::AllAuthentication, None),
            _ => (AccountList::Tokens, user),
        };
        AccountStatement::Show { list, of }
    }
}
