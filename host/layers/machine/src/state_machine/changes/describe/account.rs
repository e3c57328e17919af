//! Describes commands about accounts. The descriptions have no password and no hash.

use serde_json::{Value, json};

use crate::state_machine::accounts::system_privileges;
use crate::types::{
    AccountCommand, AccountName, ExternalCommand, GranteeName, Properties, RoleNames,
};

/// Returns the name and the details of a command.
pub fn describe(command: &AccountCommand) -> (&'static str, Value) {
    match command {
        AccountCommand::CreateUser { name, roles, .. } => {
            ("create_user", json!({ "user": name.to_string(), "roles": roles }))
        }
        AccountCommand::CreateLimitedUser { name, roles, connections, .. } => (
            "create_user",
            json!({ "user": name.to_string(), "roles": roles, "max_connections": connections }),
        ),
        AccountCommand::LimitConnections { name, connections, .. } => (
            "limit_connections",
            json!({ "user": name.to_string(), "max_connections": connections }),
        ),
        AccountCommand::SetVerifier { name, .. } => {
            ("set_password", json!({ "user": name.to_string() }))
        }
        AccountCommand::DropUser { name, .. } => ("drop_user", json!({ "user": name.to_string() })),
        AccountCommand::SetDefaultRoles { name, roles } => {
            let (key, roles) = match roles {
                RoleNames::AllExcept(roles) => ("all_except", roles),
                RoleNames::Some(roles) => ("roles", roles),
            };
            ("set_default_roles", json!({ "user": name.to_string(), key: roles }))
        }
        AccountCommand::CreateRoles { names, comment, .. } => {
            ("create_roles", json!({ "roles": names, "comment": comment }))
        }
        AccountCommand::CommentRoles { names, comment, .. } => {
            ("comment_roles", json!({ "roles": names, "comment": comment }))
        }
        AccountCommand::DropRoles { names, .. } => ("drop_roles", json!({ "roles": names })),
        AccountCommand::GrantRoles { revoke, roles, grantee } => {
            (verb(*revoke), json!({ "roles": roles, "to": told(grantee) }))
        }
        AccountCommand::GrantSystem { revoke, privileges, grantable, grantee } => {
            let privileges = system_privileges(*privileges).map(|one| one.keyword());
            (
                verb(*revoke),
                json!({
                    "system": privileges.collect::<Vec<_>>(), "grantable": grantable,
                    "to": told(grantee),
                }),
            )
        }
        AccountCommand::GrantImpersonate { revoke, users, grantee } => {
            let users: Vec<_> = users.iter().map(AccountName::to_string).collect();
            (verb(*revoke), json!({ "impersonate": users, "to": told(grantee) }))
        }
        AccountCommand::CreateToken { user, roles, valid_seconds, comment, .. } => (
            "create_token",
            json!({
                "user": user.to_string(), "roles": roles, "valid_seconds": valid_seconds,
                "comment": comment,
            }),
        ),
        AccountCommand::External(command) => external(command),
        AccountCommand::DropToken { id } => ("drop_token", json!({ "token": id })),
        AccountCommand::GrantModule { revoke, module, grantable, grantee } => (
            verb(*revoke),
            json!({ "module": module, "grantable": grantable, "to": told(grantee) }),
        ),
    }
}

/// Leaves out the values of properties, because one is a secret.
fn external(command: &ExternalCommand) -> (&'static str, Value) {
    let changed = |name: &str, properties: &Properties| {
        let properties: Vec<_> = properties.0.keys().collect();
        json!({ "integration": name, "properties": properties })
    };
    match command {
        ExternalCommand::Create { name, properties, .. } => {
            ("create_integration", changed(name, properties))
        }
        ExternalCommand::Alter { name, changes } => ("alter_integration", changed(name, changes)),
        ExternalCommand::Drop { name, .. } => ("drop_integration", json!({ "integration": name })),
        ExternalCommand::Publish { id, published, .. } => {
            let keys: Vec<_> = published.keys.iter().map(|key| &key.id).collect();
            ("set_provider_keys", json!({ "id": id, "keys": keys }))
        }
        ExternalCommand::GrantRoles { revoke, roles, group } => {
            (verb(*revoke), json!({ "roles": roles, "to": { "group": group } }))
        }
    }
}

fn verb(revoke: bool) -> &'static str {
    if revoke { "revoke" } else { "grant" }
}

fn told(grantee: &GranteeName) -> Value {
    match grantee {
        GranteeName::User(name) => json!({ "user": name.to_string() }),
        GranteeName::Role(name) => json!({ "role": name }),
    }
}
