//! Users, roles and tokens, as the replicated state holds them, and the commands that change them.
//!
//! Numbers of users and roles come from one sequence and are never reused. So a grant of the module
//! can name either by its number, and never passes to a later user of the same name.

use std::fmt;

use bytes::Bytes;
use quorate_sql::Account;
use quorate_wire::codec;

use super::external::ExternalCommand;

/// The name of a user: `'name'@'host'`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct AccountName {
    /// The name that clients give. Case-sensitive.
    pub name: String,
    /// The addresses from which the user can log in: `%` for all, an IP address, a network such as
    /// `10.1.0.0/16`, or a pattern such as `10.1.%`.
    pub host: String,
}
codec!(struct AccountName { name, host });

impl From<&Account> for AccountName {
    fn from(account: &Account) -> Self {
        Self { name: account.name.clone(), host: account.host.clone() }
    }
}

impl fmt::Display for AccountName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "'{}'@'{}'", self.name, self.host)
    }
}

/// Data by which a frontend checks a password. It is not the password, but a thief of the state
/// could test guesses with it, so `Debug` hides it.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Verifier {
    /// `SHA1(SHA1(password))`, for `mysql_native_password`. Empty if this method is not allowed.
    pub native: Bytes,
    /// `$A$005$` with salt and hash, for `caching_sha2_password`. Empty if this method is not
    /// allowed. HTTP and gRPC clients can log in with either method.
    pub sha2: Bytes,
}
codec!(struct Verifier { native, sha2 });

impl Verifier {
    /// Returns whether the password is empty.
    pub fn is_empty(&self) -> bool {
        self.native.is_empty() && self.sha2.is_empty()
    }

    /// Returns the verifier without its fast hash, unless that is its only one.
    #[must_use]
    pub fn without_spare_hash(self) -> Self {
        if self.sha2.is_empty() { self } else { Self { native: Bytes::new(), ..self } }
    }

    /// Returns whether two verifiers have a hash in common, or are both empty. So the loss of a
    /// spare hash is no change of the password.
    pub fn has_password_of(&self, other: &Self) -> bool {
        let is_shared = |own: &Bytes, others: &Bytes| !own.is_empty() && own == others;
        is_shared(&self.sha2, &other.sha2)
            || is_shared(&self.native, &other.native)
            || self.is_empty() && other.is_empty()
    }
}

impl fmt::Debug for Verifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_empty() { "Verifier(no password)" } else { "Verifier(***)" })
    }
}

/// A user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    /// The name, unique among users.
    pub name: AccountName,
    /// The hashes by which the password is checked.
    pub verifier: Verifier,
    /// The roles and privileges that were granted to the user.
    pub granted: Granted,
    /// The roles that are active after a login. `None` means all granted roles.
    pub default_roles: Option<Vec<u64>>,
}
codec!(struct User { name, verifier, granted, default_roles });

/// A role.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Role {
    /// The name, unique among roles.
    pub name: String,
    /// The comment.
    pub comment: String,
    /// The roles and privileges that were granted to the role.
    pub granted: Granted,
}
codec!(struct Role { name, comment, granted });

/// The roles and the privileges on the cluster that a user or a role has. Privileges on objects are
/// in the store of the module.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Granted {
    /// The numbers of roles, in ascending order.
    pub roles: Vec<u64>,
    /// Privileges on the cluster: bit `n` is the privilege with that position in
    /// `quorate_sql::SystemPrivilege::ALL`.
    pub system: u64,
    /// The privileges in `system` that the owner may grant to others.
    pub system_grantable: u64,
    /// The numbers of the users as whom the owner may continue a session (`EXECUTE AS`). 0 stands
    /// for all users.
    pub impersonates: Vec<u64>,
}
codec!(struct Granted { roles, system, system_grantable, impersonates });

/// A secret with which a program logs in instead of a password.
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    /// The number of the user for whom the program works.
    pub user: u64,
    /// The SHA-256 of the secret. The secret has 256 random bits, so the hash needs no salt.
    pub sha256: [u8; 32],
    /// The numbers of the roles that the token activates. `None` means the user's default roles.
    pub roles: Option<Vec<u64>>,
    /// The time from which the token is invalid, in microseconds since 1970.
    pub expires_us: u64,
    /// The time when the token was created, in microseconds since 1970.
    pub created_us: u64,
    /// The comment.
    pub comment: String,
}
codec!(struct Token { user, sha256, roles, expires_us, created_us, comment });

/// Leaves out the hash.
impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { user, sha256: _, roles, expires_us, created_us, comment } = self;
        write!(f, "Token{:?}", (user, roles, expires_us, created_us, comment))
    }
}

/// A user or a role that gets or loses a privilege.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GranteeName {
    /// A user.
    User(AccountName),
    /// A role.
    Role(String),
}
codec!(enum GranteeName { 0 = User(name), 1 = Role(name) });

/// A choice among the roles of a user, by name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RoleNames {
    /// All roles but these.
    AllExcept(Vec<String>),
    /// These roles.
    Some(Vec<String>),
}
codec!(enum RoleNames { 0 = AllExcept(names), 1 = Some(names) });

/// A change of users, roles, tokens or privileges on the cluster. It names accounts as the
/// statement did; `apply` finds their numbers.
#[derive(Clone, PartialEq, Eq)]
pub enum AccountCommand {
    /// Creates a user.
    CreateUser {
        /// Does nothing if the user exists. Otherwise that is an error.
        if_not_exists: bool,
        /// The name.
        name: AccountName,
        /// The hashes by which the password is checked.
        verifier: Verifier,
        /// Roles that the user gets, and that are active after a login.
        roles: Vec<String>,
    },
    /// Replaces the password of a user. Ends the validity of login tokens that were issued for the
    /// old password.
    SetVerifier {
        /// Does nothing if there is no such user. Otherwise that is an error.
        if_exists: bool,
        /// The user.
        name: AccountName,
        /// The hashes by which the new password is checked.
        verifier: Verifier,
    },
    /// Removes a user with its tokens.
    DropUser {
        /// Does nothing if there is no such user. Otherwise that is an error.
        if_exists: bool,
        /// The user.
        name: AccountName,
    },
    /// Sets the roles that are active after a login.
    SetDefaultRoles {
        /// The user.
        name: AccountName,
        /// The roles.
        roles: RoleNames,
    },
    /// Creates roles, all or none.
    CreateRoles {
        /// Skips roles that exist. Otherwise they are an error.
        if_not_exists: bool,
        /// The names.
        names: Vec<String>,
        /// The comment of each role.
        comment: String,
    },
    /// Changes the comment of roles.
    CommentRoles {
        /// Skips roles that do not exist. Otherwise they are an error.
        if_exists: bool,
        /// The roles.
        names: Vec<String>,
        /// The new comment.
        comment: String,
    },
    /// Removes roles. Users and roles that have them lose them.
    DropRoles {
        /// Skips roles that do not exist. Otherwise they are an error.
        if_exists: bool,
        /// The roles.
        names: Vec<String>,
    },
    /// Grants or revokes roles.
    GrantRoles {
        /// True to revoke.
        revoke: bool,
        /// The roles.
        roles: Vec<String>,
        /// The user or role that gets or loses them.
        grantee: GranteeName,
    },
    /// Grants or revokes privileges on the cluster.
    GrantSystem {
        /// True to revoke.
        revoke: bool,
        /// The privileges: see [`Granted::system`].
        privileges: u64,
        /// Lets the grantee grant them to others.
        grantable: bool,
        /// The user or role that gets or loses them.
        grantee: GranteeName,
    },
    /// Grants or revokes the right to continue as another user.
    GrantImpersonate {
        /// True to revoke.
        revoke: bool,
        /// The other users; empty for all.
        users: Vec<AccountName>,
        /// The user or role that gets or loses the right.
        grantee: GranteeName,
    },
    /// Creates a token. The reply contains its number instead of the number of changed rows.
    CreateToken {
        /// The user for whom clients with the token work.
        user: AccountName,
        /// The SHA-256 of the secret.
        sha256: [u8; 32],
        /// The roles that the token activates. `None` means the user's default roles.
        roles: Option<Vec<String>>,
        /// The time after which the token is invalid, in seconds.
        valid_seconds: u64,
        /// The comment.
        comment: String,
    },
    /// Removes a token.
    DropToken {
        /// The number of the token.
        id: u64,
    },
    /// Grants or revokes the privilege `USE MODULE` on one module.
    GrantModule {
        /// True to revoke.
        revoke: bool,
        /// The name of the module.
        module: String,
        /// Lets the grantee grant it to others.
        grantable: bool,
        /// The user or role that gets or loses it.
        grantee: GranteeName,
    },
    /// Changes security integrations or external groups.
    External(ExternalCommand),
    /// Works as [`CreateUser`](Self::CreateUser), and limits the connections of a new user.
    CreateLimitedUser {
        /// Does nothing if the user exists. Otherwise that is an error.
        if_not_exists: bool,
        /// The name.
        name: AccountName,
        /// The hashes by which the password is checked.
        verifier: Verifier,
        /// Roles that the user gets, and that are active after a login.
        roles: Vec<String>,
        /// The maximum number of MySQL connections at each frontend.
        connections: u32,
    },
    /// Limits the connections of a user.
    LimitConnections {
        /// Does nothing if there is no such user. Otherwise that is an error.
        if_exists: bool,
        /// The user.
        name: AccountName,
        /// The maximum number of MySQL connections at each frontend. 0 removes the limit.
        connections: u32,
    },
}
codec!(enum AccountCommand {
    0 = CreateUser { if_not_exists, name, verifier, roles },
    1 = SetVerifier { if_exists, name, verifier },
    2 = DropUser { if_exists, name },
    3 = SetDefaultRoles { name, roles },
    4 = CreateRoles { if_not_exists, names, comment },
    5 = CommentRoles { if_exists, names, comment },
    6 = DropRoles { if_exists, names },
    7 = GrantRoles { revoke, roles, grantee },
    8 = GrantSystem { revoke, privileges, grantable, grantee },
    9 = GrantImpersonate { revoke, users, grantee },
    10 = CreateToken { user, sha256, roles, valid_seconds, comment },
    11 = DropToken { id },
    12 = GrantModule { revoke, module, grantable, grantee },
    13 = External(command),
    14 = CreateLimitedUser { if_not_exists, name, verifier, roles, connections },
    15 = LimitConnections { if_exists, name, connections },
});

/// Hides passwords and leaves out the hashes of tokens.
impl fmt::Debug for AccountCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CreateUser { if_not_exists, name, verifier, roles } => {
                write!(f, "CreateUser{:?}", (if_not_exists, name, verifier, roles))
            }
            Self::CreateLimitedUser { if_not_exists, name, verifier, roles, connections } => {
                let fields = (if_not_exists, name, verifier, roles, connections);
                write!(f, "CreateLimitedUser{fields:?}")
            }
            Self::LimitConnections { if_exists, name, connections } => {
                write!(f, "LimitConnections{:?}", (if_exists, name, connections))
            }
            Self::SetVerifier { if_exists, name, verifier } => {
                write!(f, "SetVerifier{:?}", (if_exists, name, verifier))
            }
            Self::DropUser { if_exists, name } => write!(f, "DropUser{:?}", (if_exists, name)),
            Self::SetDefaultRoles { name, roles } => {
                write!(f, "SetDefaultRoles{:?}", (name, roles))
            }
            Self::CreateRoles { if_not_exists, names, comment } => {
                write!(f, "CreateRoles{:?}", (if_not_exists, names, comment))
            }
            Self::CommentRoles { if_exists, names, comment } => {
                write!(f, "CommentRoles{:?}", (if_exists, names, comment))
            }
            Self::DropRoles { if_exists, names } => {
                write!(f, "DropRoles{:?}", (if_exists, names))
            }
            Self::GrantRoles { revoke, roles, grantee } => {
                write!(f, "GrantRoles{:?}", (revoke, roles, grantee))
            }
            Self::GrantSystem { revoke, privileges, grantable, grantee } => {
                write!(f, "GrantSystem{:?}", (revoke, privileges, grantable, grantee))
            }
            Self::GrantImpersonate { revoke, users, grantee } => {
                write!(f, "GrantImpersonate{:?}", (revoke, users, grantee))
            }
            Self::CreateToken { user, sha256: _, roles, valid_seconds, comment } => {
                write!(f, "CreateToken{:?}", (user, roles, valid_seconds, comment))
            }
            Self::External(command) => fmt::Debug::fmt(command, f),
            Self::DropToken { id } => write!(f, "DropToken({id})"),
            Self::GrantModule { revoke, module, grantable, grantee } => {
                write!(f, "GrantModule{:?}", (revoke, module, grantable, grantee))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_wire::Codec;

    use super::*;

    fn jack() -> AccountName {
        AccountName { name: "jack".into(), host: "%".into() }
    }

    fn verifier() -> Verifier {
        Verifier { native: Bytes::from_static(b"NATIVE"), sha2: Bytes::from_static(b"SHA2") }
    }

    #[test]
    fn no_debug_text_has_a_password_or_a_hash() {
        let sha256 = [0xab; 32];
        let token = Token {
            user: 100,
            sha256,
            roles: None,
            expires_us: 7,
            created_us: 6,
            comment: "ci".into(),
        };
        let user = User {
            name: jack(),
            verifier: verifier(),
            granted: Granted::default(),
            default_roles: None,
        };
        let create = AccountCommand::CreateUser {
            if_not_exists: false,
            name: jack(),
            verifier: verifier(),
            roles: Vec::new(),
        };
        let set =
            AccountCommand::SetVerifier { if_exists: false, name: jack(), verifier: verifier() };
        let (roles, comment) = (None, String::new());
        let issue =
            AccountCommand::CreateToken { user: jack(), sha256, roles, valid_seconds: 9, comment };
        for text in [
            format!("{token:?}"),
            format!("{user:?}"),
            format!("{create:?}"),
            format!("{set:?}"),
            format!("{issue:?}"),
        ] {
            // Bytes are shown as text or as decimal numbers.
            for secret in ["NATIVE", "SHA2", "78, 65, 84", "171, 171", "abab"] {
                assert!(!text.contains(secret), "{text}");
            }
        }
        assert!(format!("{create:?}").contains("jack"));
    }

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_a_command_about_accounts_are_fixed() {
        let grantee = GranteeName::Role("r".into());
        for (command, expected) in [
            (
                AccountCommand::CreateUser {
                    if_not_exists: true,
                    name: jack(),
                    verifier: Verifier { native: Bytes::from_static(b"n"), sha2: Bytes::new() },
                    roles: vec!["r".into()],
                },
                b"\x00\x01\x04jack\x01%\x01n\x00\x01\x01r".to_vec(),
            ),
            (
                AccountCommand::SetDefaultRoles {
                    name: jack(),
                    roles: RoleNames::Some(vec!["r".into()]),
                },
                b"\x03\x04jack\x01%\x01\x01\x01r".to_vec(),
            ),
            (
                AccountCommand::GrantSystem {
                    revoke: true,
                    privileges: 300,
                    grantable: false,
                    grantee,
                },
                b"\x08\x01\xac\x02\x00\x01\x01r".to_vec(),
            ),
            (
                AccountCommand::CreateToken {
                    user: jack(),
                    sha256: [7; 32],
                    roles: None,
                    valid_seconds: 300,
                    comment: "c".into(),
                },
                [b"\x0a\x04jack\x01%".as_slice(), &[7; 32], b"\x00\xac\x02\x01c"].concat(),
            ),
            (
                AccountCommand::CreateLimitedUser {
                    if_not_exists: false,
                    name: jack(),
                    verifier: Verifier::default(),
                    roles: Vec::new(),
                    connections: 300,
                },
                b"\x0e\x00\x04jack\x01%\x00\x00\x00\xac\x02".to_vec(),
            ),
            (
                AccountCommand::LimitConnections { if_exists: true, name: jack(), connections: 7 },
                b"\x0f\x01\x04jack\x01%\x07".to_vec(),
            ),
            (AccountCommand::DropToken { id: 300 }, b"\x0b\xac\x02".to_vec()),
        ] {
            assert_eq!(command.pack(), expected);
            assert_eq!(AccountCommand::unpack(&expected), Ok(command));
        }
    }
}
