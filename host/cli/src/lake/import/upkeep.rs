//! Warns of maintenance in databases that the old catalog may still use.
//!
//! An expiry or compaction forks a table to which the old catalog still commits, and a later clean
//! deletes files that the old catalog needs. The import changes no switch: the operator has set it.

use std::collections::BTreeSet;

use quorate_lake::statements::{Reading, Statements};
use quorate_sql::{quote_ident, quote_string};
use quorate_wire::Value;

use super::old::Content;
use crate::table;

/// Names each database of a share in which tables have maintenance.
pub async fn warn(cluster: &dyn Statements, catalog: &str, share: &Content) {
    let query = format!(
        "SELECT DISTINCT `Database` FROM quorate.table_health \
         WHERE `Catalog` = {} AND Maintenance <> 'OFF' ORDER BY 1",
        quote_string(catalog)
    );
    let found = match cluster.run(&query, Reading::Latest).await {
        Ok(found) => found,
        Err(error) => {
            table::print_error(&format!("warning: cannot tell if maintenance is on: {error:#}"));
            return;
        }
    };
    let used: BTreeSet<_> = share.objects.keys().map(|it| it.namespace.join(".")).collect();
    for row in &found.rows {
        if let Some(Value::Text(database)) = row.first()
            && used.contains(database.as_str())
        {
            let name = format!("{}.{}", quote_ident(catalog), quote_ident(database));
            table::print_error(&format!(
                "warning: maintenance is on in {name}, and will delete files that only the old \
                 catalog needs. While that catalog is in use: \
                 ALTER DATABASE {name} SET ('maintenance' = 'off')"
            ));
        }
    }
}
