//! The accounts that every cluster has.
//!
//! Names, comments and privileges of the roles are those of StarRocks. Privileges that StarRocks
//! does not have follow the purpose of the role.

use quorate_sql::SystemPrivilege::{
    self, CreateExternalCatalog, File, Grant, Node, Operate, Plugin, Repository, Security,
    UseModule,
};
pub use quorate_wire::roles::{
    CLUSTER_ADMIN, DB_ADMIN, PUBLIC, ROOT_ROLE, ROOT_USER, SECURITY_ADMIN, USER_ADMIN,
};

use super::system_bits;
use crate::types::{AccountName, Granted, Role, User, Verifier};

/// Returns the user `root` of a new cluster.
pub fn root() -> User {
    User {
        name: AccountName { name: "root".to_owned(), host: "%".to_owned() },
        verifier: Verifier::default(),
        granted: Granted { roles: vec![ROOT_ROLE], ..Granted::default() },
        default_roles: None,
    }
}

/// Returns the built-in roles, by number.
pub fn roles() -> [(u64, Role); 6] {
    let database = [Plugin, File, Operate, Security, Repository, CreateExternalCatalog, UseModule];
    let roles: [(u64, &str, &str, &[SystemPrivilege]); 6] = [
        (
            ROOT_ROLE,
            "root",
            "built-in root role which has all privileges on all objects",
            &SystemPrivilege::ALL,
        ),
        (CLUSTER_ADMIN, "cluster_admin", "built-in cluster administration role", &[Node]),
        (DB_ADMIN, "db_admin", "built-in database administration role", &database),
        (USER_ADMIN, "user_admin", "built-in user administration role", &[Grant]),
        (
            SECURITY_ADMIN,
            "security_admin",
            "built-in security administration role",
            &[Security, Operate],
        ),
        (PUBLIC, "public", "built-in public role which is owned by any user", &[]),
    ];
    roles.map(|(id, name, comment, privileges)| {
        let granted = Granted { system: system_bits(privileges), ..Granted::default() };
        (id, Role { name: name.to_owned(), comment: comment.to_owned(), granted })
    })
}

/// Returns whether a role is built in. Such a role cannot be dropped.
pub fn is_builtin(role: u64) -> bool {
    (ROOT_ROLE..=PUBLIC).contains(&role)
}

/// Returns whether a role cannot be changed. As in StarRocks, `public` can: what it gets, all users
/// have.
pub fn is_fixed(role: u64) -> bool {
    is_builtin(role) && role != PUBLIC
}
