//! Prints statements about accounts, with `***` for each password and hash.

use std::fmt::{self, Display, Formatter};

use crate::ast::{
    Account, AccountList, AccountStatement, AuthMethod, GrantObject, GrantTarget, Grantee,
    NewPassword, ObjectPrivilege, PlaceGrant, PlacePrivileges, RoleChoice, SystemPrivilege,
};
use crate::display::{clause, if_exists, if_not_exists, joined, word, write_properties};
use crate::quote::{plain_or_quoted, quote_double, quote_string};

impl Display for AccountStatement {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::CreateUser {
                if_not_exists: is_optional,
                user,
                password,
                default_roles,
                properties,
            } => {
                write!(f, "CREATE USER {}{user}", if_not_exists(*is_optional))?;
                f.write_str(&clause(" IDENTIFIED ", password.as_ref()))?;
                f.write_str(&roles(" DEFAULT ROLE ", default_roles))?;
                write_properties(f, properties)
            }
            Self::AlterProperties { if_exists: is_optional, user, properties } => {
                let (optional, properties) = (if_exists(*is_optional), joined(properties));
                write!(f, "ALTER USER {optional}{user} SET PROPERTIES ({properties})")
            }
            Self::SetProperties { user, properties } => {
                write!(f, "SET PROPERTY{} {}", clause(" FOR ", user.as_ref()), joined(properties))
            }
            Self::ShowProperties { user, filter } => {
                write!(f, "SHOW PROPERTY{}", clause(" FOR ", user.as_ref()))?;
                f.write_str(&clause(" ", filter.as_ref()))
            }
            Self::AlterUser { if_exists: is_optional, user, password } => {
                write!(f, "ALTER USER {}{user} IDENTIFIED {password}", if_exists(*is_optional))
            }
            Self::DropUser { if_exists: is_optional, user } => {
                write!(f, "DROP USER {}{user}", if_exists(*is_optional))
            }
            Self::CreateRoles { if_not_exists: is_optional, roles: created, comment } => {
                let created = roles(if_not_exists(*is_optional), created);
                write!(f, "CREATE ROLE {created}{}", comment_clause(comment))
            }
            Self::AlterRoles { if_exists: is_optional, roles: altered, comment } => {
                let altered = roles(if_exists(*is_optional), altered);
                write!(f, "ALTER ROLE {altered} SET COMMENT = {}", quote_double(comment))
            }
            Self::DropRoles { if_exists: is_optional, roles: dropped } => {
                write!(f, "DROP ROLE {}", roles(if_exists(*is_optional), dropped))
            }
            Self::GrantRoles { revoke, roles: granted, grantee } => {
                write!(f, "{} {}", verb(*revoke), roles("", granted))?;
                write_receiver(f, *revoke, grantee, false)
            }
            Self::GrantSystem { revoke, privileges, grantee, grantable } => {
                let privileges = list_or_all(privileges, SystemPrivilege::keyword);
                write!(f, "{} {privileges} ON SYSTEM", verb(*revoke))?;
                write_receiver(f, *revoke, grantee, *grantable)
            }
            Self::GrantModule { revoke, module, grantee, grantable } => {
                write!(f, "{} USE MODULE ON MODULE {}", verb(*revoke), plain_or_quoted(module))?;
                write_receiver(f, *revoke, grantee, *grantable)
            }
            Self::GrantImpersonate { revoke, users, grantee, grantable } => {
                let users = match &users[..] {
                    [] => "ALL USERS".to_owned(),
                    users => format!("USER {}", joined(users)),
                };
                write!(f, "{} IMPERSONATE ON {users}", verb(*revoke))?;
                write_receiver(f, *revoke, grantee, *grantable)
            }
            Self::SetPassword { user, password } => write_set_password(f, user, password),
            Self::SetDefaultRoles { roles, user } => {
                write!(f, "SET DEFAULT ROLE {roles} TO {user}")
            }
            Self::SetRoles(roles) => write!(f, "SET ROLE {roles}"),
            Self::ExecuteAs(user) => write!(f, "EXECUTE AS {user} WITH NO REVERT"),
            Self::CreateToken { user, roles: active, expires_seconds, comment } => {
                write!(f, "CREATE TOKEN{}", clause(" FOR ", user.as_ref()))?;
                f.write_str(&roles(" ROLE ", active))?;
                if let Some(seconds) = expires_seconds {
                    write!(f, " EXPIRES IN {} MINUTE", seconds / 60)?;
                }
                f.write_str(&comment_clause(comment))
            }
            Self::Integration(statement) => statement.fmt(f),
            Self::DropToken(id) => write!(f, "DROP TOKEN {id}"),
            Self::Show { list, of } => {
                write!(f, "SHOW {}{}", list.keyword(), clause(" FOR ", of.as_ref()))
            }
        }
    }
}

/// Prints `SET PASSWORD`, or `ALTER USER` if the method of the password is not the usual one.
fn write_set_password(
    f: &mut Formatter<'_>,
    user: &Option<Account>,
    password: &NewPassword,
) -> fmt::Result {
    let value = match password {
        NewPassword::Clear { method: None, .. } => "PASSWORD('***')",
        NewPassword::Hash { method: AuthMethod::MysqlNativePassword, .. } => "'***'",
        _ => {
            let user = user.as_ref().map_or("CURRENT_USER()".to_owned(), Account::to_string);
            return write!(f, "ALTER USER {user} IDENTIFIED {password}");
        }
    };
    write!(f, "SET PASSWORD{} = {value}", clause(" FOR ", user.as_ref()))
}

impl AccountList {
    fn keyword(self) -> &'static str {
        match self {
            Self::Grants => "GRANTS",
            Self::Users => "USERS",
            Self::Roles => "ROLES",
            Self::Authentication => "AUTHENTICATION",
            Self::AllAuthentication => "ALL AUTHENTICATION",
            Self::Tokens => "TOKENS",
        }
    }
}

/// Prints the part after `IDENTIFIED`, without the password.
impl Display for NewPassword {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Clear { method: None, .. } => f.write_str("BY '***'"),
            Self::Clear { method: Some(method), .. } => {
                write!(f, "WITH {} BY '***'", method.keyword())
            }
            Self::Hash { method, .. } => write!(f, "WITH {} AS '***'", method.keyword()),
        }
    }
}

impl Display for Account {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", quote_string(&self.name), quote_string(&self.host))
    }
}

impl Display for Grantee {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(user) => write!(f, "USER {user}"),
            Self::Role(role) => write!(f, "ROLE {}", quote_string(role)),
        }
    }
}

impl Display for RoleChoice {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::All { except } => write!(f, "ALL{}", roles(" EXCEPT ", except)),
            Self::None => f.write_str("NONE"),
            Self::Default => f.write_str("DEFAULT"),
            Self::Some(chosen) => f.write_str(&roles("", chosen)),
        }
    }
}

impl Display for GrantObject {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let privileges = list_or_all(&self.privileges, ObjectPrivilege::keyword);
        write!(f, "{} {privileges} ON {}", verb(self.revoke), self.objects)?;
        write_receiver(f, self.revoke, &self.grantee, self.grantable)
    }
}

impl Display for PlaceGrant {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} ", verb(self.revoke))?;
        match &self.privileges {
            PlacePrivileges::Bundle { writes, places } => {
                write!(f, "{} ON {places}", if *writes { "WRITER" } else { "READER" })?;
            }
            PlacePrivileges::InCatalog { privileges, objects, catalog } => {
                let privileges = list_or_all(privileges, ObjectPrivilege::keyword);
                write!(f, "{privileges} ON {objects} IN CATALOG {}", plain_or_quoted(catalog))?;
            }
        }
        write_receiver(f, self.revoke, &self.grantee, self.grantable)
    }
}

impl Display for GrantTarget {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let object_type = self.keyword();
        match self {
            Self::Catalogs(catalogs) => {
                let names: Vec<_> = catalogs.iter().map(|name| plain_or_quoted(name)).collect();
                write!(f, "{object_type} {}", names.join(", "))
            }
            Self::Databases(databases) => write!(f, "{object_type} {}", joined(databases)),
            Self::Tables { names, .. } | Self::Materialized(names) => {
                write!(f, "{object_type} {}", joined(names))
            }
            Self::AllCatalogs | Self::AllDatabases => write!(f, "ALL {object_type}S"),
            Self::AllTables { database: Some(database), .. }
            | Self::AllMaterialized(Some(database)) => {
                write!(f, "ALL {object_type}S IN DATABASE {database}")
            }
            Self::AllTables { database: None, .. } | Self::AllMaterialized(None) => {
                write!(f, "ALL {object_type}S IN ALL DATABASES")
            }
        }
    }
}

fn verb(revoke: bool) -> &'static str {
    if revoke { "REVOKE" } else { "GRANT" }
}

fn write_receiver(
    f: &mut Formatter<'_>,
    revoke: bool,
    grantee: &Grantee,
    grantable: bool,
) -> fmt::Result {
    let preposition = if revoke { "FROM" } else { "TO" };
    write!(f, " {preposition} {grantee}{}", word(grantable, " WITH GRANT OPTION"))
}

fn list_or_all<T: Copy>(privileges: &[T], keyword: impl Fn(T) -> &'static str) -> String {
    match privileges {
        [] => "ALL".to_owned(),
        _ => privileges.iter().copied().map(keyword).collect::<Vec<_>>().join(", "),
    }
}

/// Returns `before` and the roles in quotes, separated by commas, or nothing if there are none.
fn roles(before: &str, roles: &[String]) -> String {
    let roles: Vec<_> = roles.iter().map(|role| quote_string(role)).collect();
    clause(before, Some(roles.join(", ")).filter(|roles| !roles.is_empty()))
}

fn comment_clause(comment: &str) -> String {
    clause(" COMMENT ", Some(comment).filter(|comment| !comment.is_empty()).map(quote_double))
}
