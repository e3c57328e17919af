//! Finds the services of a cluster that is ready.

use quorate::proto::client::{Row, Rows};
use quorate::types::ModuleDigest;

use super::{Arguments, Member, SETUP_TIMEOUT};
use crate::client::{Connector, rows};
use crate::{lasting, table};

/// An active module that was made with `#[service]`.
pub(super) struct Service {
    pub name: String,
    pub url: String,
    pub is_default: bool,
}

/// Returns the active services. Tells the user if `--module` names a file that does not run.
pub(super) async fn services(
    arguments: &Arguments,
    first: &Member,
    connector: &Connector,
) -> anyhow::Result<Vec<Service>> {
    let mut client = first.connect(connector).await?;
    let modules = rows(&mut client, "SHOW MODULES", SETUP_TIMEOUT).await?;
    let cell = |row, column| table::cell(&modules, row, column).unwrap_or_default();

    // Only the founding reads the file. An author who has rebuilt it would test the old code.
    if let Some(file) = &arguments.module
        && let Ok(bytes) = std::fs::read(file)
        && let digest = ModuleDigest::of(&bytes).to_string()
        && active(&modules).all(|row| cell(row, "Digest") != digest)
    {
        lasting::tell(&format!(
            "the cluster keeps the module that it has, which is not {0}. To replace it, run \
             `quorate module publish {0}`; to begin anew, add --reset",
            file.display()
        ));
    }

    let services = active(&modules).filter(|row| cell(row, "IsService") == "true").map(|row| {
        let name = cell(row, "Name");
        let url = format!("{}/modules/{name}", first.rest());
        Service { name, url, is_default: cell(row, "Kind") == "default" }
    });
    Ok(services.collect())
}

fn active(modules: &Rows) -> impl Iterator<Item = &Row> {
    modules.rows.iter().filter(|row| table::cell(modules, row, "ActiveSinceLsn").is_some())
}
