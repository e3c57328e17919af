//! Statements about identity providers, and about the groups of their users.

use super::Property;

/// A statement about security integrations or external groups, which the host runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IntegrationStatement {
    /// `CREATE SECURITY INTEGRATION [IF NOT EXISTS] name PROPERTIES (..)`.
    Create {
        /// `IF NOT EXISTS`.
        if_not_exists: bool,
        /// The name.
        name: String,
        /// The properties.
        properties: Vec<Property>,
    },
    /// `ALTER SECURITY INTEGRATION name SET (..)`.
    Alter {
        /// The name.
        name: String,
        /// The properties that change.
        properties: Vec<Property>,
    },
    /// `DROP SECURITY INTEGRATION [IF EXISTS] name`.
    Drop {
        /// `IF EXISTS`.
        if_exists: bool,
        /// The name.
        name: String,
    },
    /// `GRANT role, .. TO EXTERNAL GROUP name`, or `REVOKE role, .. FROM EXTERNAL GROUP name`.
    GrantRoles {
        /// True for `REVOKE`.
        revoke: bool,
        /// The roles.
        roles: Vec<String>,
        /// The group that gets or loses them.
        group: String,
    },
    /// `SHOW SECURITY INTEGRATIONS`.
    Show,
    /// `SHOW CREATE SECURITY INTEGRATION name`.
    ShowCreate(String),
    /// `SHOW EXTERNAL GROUPS`.
    ShowGroups,
    /// `SHOW GRANTS FOR EXTERNAL GROUP name`.
    ShowGrants(String),
}

/// The properties of a security integration whose values are public. No other value is printed.
pub const PUBLIC_INTEGRATION_PROPERTIES: &[&str] = &[
    "type",
    "comment",
    "required_issuer",
    "required_audience",
    "principal_field",
    "groups_field",
    "group_prefix",
    "permitted_groups",
    "algorithms",
    "jwks_url",
    "jwks",
    "ca_certificate",
    "allow_http",
    "client_id",
    "scope",
    "auth_server_url",
    "token_server_url",
    "redirect_url",
    "quorate.allow_bound_tokens",
    "quorate.assume_verified",
    "quorate.session_seconds",
    "quorate.token_types",
];
