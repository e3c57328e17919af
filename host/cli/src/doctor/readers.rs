//! Names the users who lose tables and events of a guarded service, for lack of `USE MODULE`.
//!
//! A frontend of the last release must answer, so this reads only the usual lists.

use std::collections::BTreeSet;

use quorate::config::Config;
use quorate::proto::client::{Row, Rows};
use quorate::server::doctor::{Finding, Verdict};
use quorate::server::stored_modules;
use quorate_sql::SystemPrivilege;

use super::TIMEOUT;
use crate::client::{Client, rows};
use crate::table;

const CHECK: &str = "grants";
/// The role that every user has.
const PUBLIC: &str = "public";

/// Returns a warning for each service that may be guarded, with the users who lack its privilege.
pub async fn check(client: &mut Client, config: &Config) -> Vec<Finding> {
    let lines = effects(client, config).await;
    let lines = lines.unwrap_or_else(|error| vec![format!("not checked: {error:#}")]);
    lines.into_iter().map(|line| Verdict::Warning.of(CHECK, line)).collect()
}

async fn effects(client: &mut Client, config: &Config) -> anyhow::Result<Vec<String>> {
    let modules = rows(client, "SHOW MODULES", TIMEOUT).await?;
    // No list shows `guarded`, and the files of a running frontend may lack the newest modules.
    let stored = stored_modules(&config.meta_dir).unwrap_or_default();

    let mut lines = Vec::new();
    for row in &modules.rows {
        let cell = |column| table::cell(&modules, row, column).unwrap_or_default();
        let (name, version) = (cell("Name"), cell("Version"));
        let is_active = matches!(cell("State").as_str(), "ACTIVE" | "MIGRATING");
        let description = stored.iter().find(|it| it.name == name && it.version == version);
        if !is_active || cell("IsService") != "true" || description.is_some_and(|it| !it.guarded) {
            continue;
        }

        let users = users_without_grant(client, &name).await?;
        if !users.is_empty() {
            let condition = if description.is_some() { "" } else { "if it is guarded, " };
            lines.push(format!(
                "{name}: {condition}this release refuses {} the events of `publish`, and SELECT on \
                 each table without `visible`, or on all tables with an earlier SDK for Rust. \
                 Where they need these, run GRANT USE MODULE ON MODULE {name}",
                users.join(", ")
            ));
        }
    }
    Ok(lines)
}

async fn users_without_grant(client: &mut Client, module: &str) -> anyhow::Result<Vec<String>> {
    let privilege = SystemPrivilege::UseModule.keyword();
    let mut grantees = BTreeSet::new();
    for relation in ["grants_to_roles", "grants_to_users"] {
        let statement = format!(
            "SELECT GRANTEE, OBJECT_NAME FROM sys.{relation} WHERE OBJECT_TYPE IN ('SYSTEM', \
             'MODULE') AND PRIVILEGE_TYPE LIKE '%{privilege}%'"
        );
        let grants = rows(client, &statement, TIMEOUT).await?;
        let covers_module =
            |row: &&Row| table::cell(&grants, row, "OBJECT_NAME").is_none_or(|name| name == module);
        let covering = grants.rows.iter().filter(covers_module);
        grantees.extend(covering.filter_map(|row| table::cell(&grants, row, "GRANTEE")));
    }

    let edges = rows(client, "SELECT * FROM sys.role_edges", TIMEOUT).await?;
    add_heirs(&mut grantees, &edges);
    if grantees.contains(PUBLIC) {
        return Ok(Vec::new());
    }

    let all = rows(client, "SHOW ALL AUTHENTICATION", TIMEOUT).await?;
    let users = all.rows.iter().filter_map(|row| table::cell(&all, row, "UserIdentity"));
    Ok(users.filter(|user| !grantees.contains(user)).collect())
}

/// Adds the roles and users that have one of these roles, also through other roles.
fn add_heirs(grantees: &mut BTreeSet<String>, edges: &Rows) {
    let mut unvisited: Vec<String> = grantees.iter().cloned().collect();
    while let Some(role) = unvisited.pop() {
        for row in &edges.rows {
            let cell = |column| table::cell(edges, row, column);
            if cell("FROM_ROLE").as_ref() == Some(&role)
                && let Some(heir) = cell("TO_ROLE").or_else(|| cell("TO_USER"))
                && grantees.insert(heir.clone())
            {
                unvisited.push(heir);
            }
        }
    }
}
