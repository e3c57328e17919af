//! Identity providers and the groups of their users, as the replicated state holds them, and the
//! commands that change them. All of this needs level 5.

use std::collections::BTreeMap;
use std::fmt;

use quorate_wire::codec;

use super::claims::CallerClaims;

/// A security integration: an identity provider whose tokens the frontends accept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Integration {
    /// The name, unique among integrations. The names of its users begin with it.
    pub name: String,
    /// The properties of its statements.
    pub properties: Properties,
    /// The keys and addresses that a frontend has last read from the provider.
    pub published: Published,
    /// The number of changes since the integration was created.
    pub version: u64,
}
codec!(struct Integration { name, properties, published, version });

/// The properties of an integration, by name. `Debug` hides the values, because one is a secret.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Properties(pub BTreeMap<String, String>);
codec!(struct Properties(values));

impl Properties {
    /// Returns the value of a property.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// Returns the properties after changes. An empty value removes a property.
    #[must_use]
    pub fn with(&self, changes: &Self) -> Self {
        let mut changed = self.0.clone();
        changed.extend(changes.0.clone());
        changed.retain(|_, value| !value.is_empty());
        Self(changed)
    }
}

impl fmt::Debug for Properties {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.keys()).finish()
    }
}

/// The public data of a provider. It is replicated, so that every frontend can check tokens while
/// the provider is away, also after a restart.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Published {
    /// The keys that verify tokens, in ascending order.
    pub keys: Vec<PublicKey>,
    /// The address of the provider's login page. Empty unless people log in with a browser.
    pub auth_url: String,
    /// The address at which the provider gives tokens for codes. Empty in the same case.
    pub token_url: String,
}
codec!(struct Published { keys, auth_url, token_url });

/// A key of a provider.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PublicKey {
    /// The id by which tokens name the key. May be empty.
    pub id: String,
    /// The key as JSON Web Key (RFC 7517).
    pub jwk: String,
}
codec!(struct PublicKey { id, jwk });

/// A group of external users. It exists as long as it has roles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Group {
    /// The name, unique among groups.
    pub name: String,
    /// The numbers of its roles, in ascending order.
    pub roles: Vec<u64>,
}
codec!(struct Group { name, roles });

/// A user of whom only a verified token tells. It has no account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalUser {
    /// The number of the integration that has accepted the token.
    pub integration: u64,
    /// The provider's lasting name of the user.
    pub subject: String,
    /// The name of the integration, a colon, and the name in the token. No local user has a colon
    /// in its name.
    pub name: String,
    /// The names of the user's groups, also of those without roles.
    pub groups: Vec<String>,
    /// The claims of the token.
    pub claims: CallerClaims,
}

/// A change of integrations or groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExternalCommand {
    /// Creates an integration.
    Create {
        /// Does nothing if the integration exists. Otherwise that is an error.
        if_not_exists: bool,
        /// The name.
        name: String,
        /// The properties.
        properties: Properties,
    },
    /// Changes properties of an integration.
    Alter {
        /// The name.
        name: String,
        /// The changes: see [`Properties::with`].
        changes: Properties,
    },
    /// Removes an integration. Its users can do nothing any more.
    Drop {
        /// Does nothing if there is no such integration. Otherwise that is an error.
        if_exists: bool,
        /// The name.
        name: String,
    },
    /// Records the data that a frontend has read from a provider. Does nothing if the integration
    /// has changed since the frontend began to read.
    Publish {
        /// The number of the integration.
        id: u64,
        /// The version of the integration by which the frontend has read.
        version: u64,
        /// The data.
        published: Published,
    },
    /// Grants roles to a group, or revokes them.
    GrantRoles {
        /// True to revoke.
        revoke: bool,
        /// The roles.
        roles: Vec<String>,
        /// The name of the group.
        group: String,
    },
}
codec!(enum ExternalCommand {
    0 = Create { if_not_exists, name, properties },
    1 = Alter { name, changes },
    2 = Drop { if_exists, name },
    3 = Publish { id, version, published },
    4 = GrantRoles { revoke, roles, group },
});

#[cfg(test)]
mod tests {
    use quorate_wire::Codec;

    use super::*;

    fn properties() -> Properties {
        Properties([("k".to_owned(), "hunter2".to_owned())].into())
    }

    /// Logs and states can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_commands_and_rows_are_fixed() {
        let keys = vec![PublicKey { id: "i".into(), jwk: "j".into() }];
        let published = Published { keys, auth_url: "p".into(), token_url: "t".into() };
        let name = || "n".to_owned();
        let commands: [(_, &[u8]); 5] = [
            (
                ExternalCommand::Create {
                    if_not_exists: true,
                    name: name(),
                    properties: properties(),
                },
                b"\x00\x01\x01n\x01\x01k\x07hunter2",
            ),
            (
                ExternalCommand::Alter { name: name(), changes: properties() },
                b"\x01\x01n\x01\x01k\x07hunter2",
            ),
            (ExternalCommand::Drop { if_exists: false, name: name() }, b"\x02\x00\x01n"),
            (
                ExternalCommand::Publish { id: 100, version: 2, published: published.clone() },
                b"\x03\x64\x02\x01\x01i\x01j\x01p\x01t",
            ),
            (
                ExternalCommand::GrantRoles {
                    revoke: true,
                    roles: vec![name()],
                    group: "g".into(),
                },
                b"\x04\x01\x01\x01n\x01g",
            ),
        ];
        for (command, expected) in commands {
            assert_eq!(command.pack(), expected);
            assert!(!format!("{command:?}").contains("hunter2"));
            assert_eq!(ExternalCommand::unpack(expected), Ok(command));
        }
        let row = Integration { name: name(), properties: properties(), published, version: 2 };
        assert_eq!(row.pack(), b"\x01n\x01\x01k\x07hunter2\x01\x01i\x01j\x01p\x01t\x02");
        assert_eq!(Group { name: name(), roles: vec![3] }.pack(), b"\x01n\x01\x03");
    }
}
