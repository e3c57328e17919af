//! Keeps maintenance away from imported tables until the operator has retired the old catalog.
//!
//! An expiry or compaction would fork a table to which the old catalog still commits, and a clean
//! would then delete files that the old catalog needs. The switch is set on the new database,
//! because a property of the table would be such a commit itself.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;
use quorate_lake::import::Decision;
use quorate_lake::statements::{Reading, Statements};
use quorate_sql::{CatalogStatement, catalog_statement, quote_ident};
use quorate_wire::Value;

use super::old::{Content, lineage};
use super::refusal;
use crate::lake::catalog::Catalog;
use crate::lake::rest::{Namespace, Object, Rest};
use crate::table;

/// The property that switches maintenance.
pub const SWITCH: &str = "maintenance";

/// Returns the namespaces that must be created with maintenance off, and tells of them. Warns of
/// existing ones, whose other tables must keep their maintenance.
pub async fn namespaces_to_spare(
    (catalog, rest): (&Catalog, &Rest),
    share: &Content,
    decisions: &BTreeMap<Object, Decision>,
) -> anyhow::Result<BTreeSet<Namespace>> {
    let new =
        decisions.iter().filter(|(_, it)| matches!(it, Decision::Take(_) | Decision::Try(..)));
    let namespaces: BTreeSet<_> = new.map(|(object, _)| &object.namespace).collect();
    let (inherited, mut spared) = (switch_of(catalog).await?, BTreeSet::new());
    for namespace in namespaces {
        let (mut switch, mut exists) = (inherited.clone(), true);
        for level in lineage(namespace) {
            // The import adds the properties that a namespace lacks.
            switch = share.namespaces[level].get(SWITCH).cloned().or(switch);
            match rest.properties(&level.to_vec()).await {
                Ok(mut own) => switch = own.remove(SWITCH).filter(|it| !it.is_empty()).or(switch),
                Err(error) => exists = refusal(error).map(|_| false)?,
            }
        }
        let is_off = |value: String| ["", "off", "false", "0"].contains(&&*value.to_lowercase());
        if switch.is_none_or(is_off) {
            continue;
        }
        let name = format!("{}.{}", quote_ident(&catalog.name), quote_ident(&namespace.join(".")));
        let set = |value| format!("ALTER DATABASE {name} SET ('{SWITCH}' = '{value}')");
        if exists {
            table::print_error(&format!(
                "warning: maintenance is on in {name}, and will delete files that only the old \
                 catalog needs. While that catalog is in use: {}",
                set("off")
            ));
        } else {
            table::print_error(&format!(
                "{name} begins with maintenance off. When the old catalog is out of use: {}",
                set("on")
            ));
            spared.insert(namespace.clone());
        }
    }
    Ok(spared)
}

async fn switch_of(catalog: &Catalog) -> anyhow::Result<Option<String>> {
    let show = format!("SHOW CREATE CATALOG {}", quote_ident(&catalog.name));
    let shown = catalog.statements().run(&show, Reading::Latest).await?;
    if let Some(Value::Text(text)) = shown.rows.first().and_then(|row| row.get(1))
        && let Ok(CatalogStatement::CreateCatalog(create)) = catalog_statement(text)
    {
        return Ok(create.properties.into_iter().find(|it| it.key == SWITCH).map(|it| it.value));
    }
    bail!("cannot read the answer to {show}; use the program of the frontends' release")
}
