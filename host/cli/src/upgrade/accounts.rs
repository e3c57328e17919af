//! Names the users and groups whose logins change when the cluster version rises.
//!
//! `quorate doctor` asks frontends of the last release too, so this reads only the usual lists.

use std::time::Duration;

use quorate::proto::client::Row;
use quorate::types::{Feature, Level};

use crate::client::{Client, rows};
use crate::table;

/// Time limit for one list.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The account whose missing password has a check of its own.
const ROOT: &str = "'root'@'%'";

/// Returns a line for each user or group that the step from `level` affects. If the lists cannot be
/// read, one line says so.
pub async fn effects(client: &mut Client, level: Level) -> Vec<String> {
    if level.has(Feature::StrictPasswords) {
        return Vec::new();
    }
    let read = async { anyhow::Ok([users(client).await?, groups(client, level).await?].concat()) };
    read.await.unwrap_or_else(|error| vec![format!("not checked: {error:#}")])
}

async fn users(client: &mut Client) -> anyhow::Result<Vec<String>> {
    // Without the privilege `GRANT` this fails, whereas the list would leave users out in silence.
    rows(client, "SHOW AUTHENTICATION FOR root", TIMEOUT).await?;
    let all = rows(client, "SHOW ALL AUTHENTICATION", TIMEOUT).await?;

    let (mut lines, mut with_fast_hash) = (Vec::new(), Vec::new());
    for row in &all.rows {
        let cell = |column| table::cell(&all, row, column).unwrap_or_default();
        let (user, has_password) = (cell("UserIdentity"), cell("Password") == "Yes");
        if !has_password && user != ROOT {
            lines.push(format!(
                "refused: {user} has no password, and will need one, a token or a certificate"
            ));
        } else if has_password && cell("AuthPlugin") == "MYSQL_NATIVE_PASSWORD" {
            with_fast_hash.push(user);
        }
    }

    if !with_fast_hash.is_empty() {
        let users = with_fast_hash.join(", ");
        let unless = "unless the password was set with mysql_native_password";
        lines.push(format!(
            "changed: {users}: MySQL drivers will need caching_sha2_password, {unless}"
        ));

        // The key of a login token comes from the fast hash, which must not outlast the switch.
        lines.push(format!(
            "refused: the tokens that engines and the console have got for the passwords of \
             {users} will end, {unless}. Give running engines a token from CREATE TOKEN first"
        ));
    }
    Ok(lines)
}

async fn groups(client: &mut Client, level: Level) -> anyhow::Result<Vec<String>> {
    if !level.has(Feature::IdentityProviders) {
        return Ok(Vec::new());
    }
    let integrations = rows(client, "SHOW SECURITY INTEGRATIONS", TIMEOUT).await?;
    let has_several = integrations.rows.len() > 1;
    let all = rows(client, "SHOW EXTERNAL GROUPS", TIMEOUT).await?;
    // A frontend of the last release cannot tell for which integration a group will count.
    let knows_integrations = all.columns.iter().any(|column| column.name == "Integration");

    let line = |row: &Row| {
        let group = table::cell(&all, row, "Group")?;
        let effect = match table::cell(&all, row, "Integration") {
            Some(own) if has_several => format!("will count only for the provider of '{own}'"),
            None if knows_integrations => "will be removed: no integration can name it".to_owned(),
            None if has_several => "will count only for one provider".to_owned(),
            _ => return None,
        };
        Some(format!("changed: the external group '{group}' {effect}"))
    };
    Ok(all.rows.iter().filter_map(line).collect())
}
