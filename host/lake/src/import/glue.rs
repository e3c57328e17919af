//! Lists the tables of the Data Catalog of AWS Glue.

use anyhow::{Context, bail, ensure};
use serde::Deserialize;
use serde_json::{Value, json};

use super::listing::{Entry, Listing, Properties};

/// Maximum number of pages of one list. A full page has 100 entries.
const PAGES_MAX: usize = 20_000;

/// The service.
pub trait Glue {
    /// Runs an action, such as `GetTables`, within limits of time and size.
    fn call(
        &self,
        action: &str,
        input: &Value,
    ) -> impl Future<Output = anyhow::Result<Value>> + Send;
}

/// A database or table.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Item {
    name: String,
    description: Option<String>,
    table_type: Option<String>,
    #[serde(default)]
    parameters: Value,
    /// The target of a resource link. Another name, often in another account, has its commits.
    #[serde(alias = "TargetDatabase")]
    target_table: Option<Value>,
}

impl Item {
    fn parameters(&self) -> Properties {
        let all = self.parameters.as_object().into_iter().flatten();
        all.filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned()))).collect()
    }

    fn link(&self) -> Option<Entry> {
        self.target_table.as_ref().map(|_| Entry::Other("a resource link".to_owned()))
    }
}

/// Reads these databases, or all if none is named. `catalog` is the id of a Data Catalog, or empty
/// for that of the caller's account.
///
/// # Errors
/// If a call fails, or if a list does not end.
pub async fn read(glue: &impl Glue, catalog: &str, wanted: &[String]) -> anyhow::Result<Listing> {
    let mut input = if catalog.is_empty() { json!({}) } else { json!({ "CatalogId": catalog }) };
    let mut listing = Listing::default();
    let add = |database: Item| {
        let name = database.name.as_str();
        if !wanted.is_empty() && !wanted.iter().any(|one| one.eq_ignore_ascii_case(name)) {
            return Ok(());
        }
        match database.link() {
            Some(link) => listing.add((name, "*"), link).map(drop),
            None => {
                listing.add_database(name, database.description.as_deref(), database.parameters())
            }
        }
    };
    list(glue, ("GetDatabases", "DatabaseList"), input.clone(), add).await?;
    let databases: Vec<_> = listing.databases.keys().cloned().collect();
    for database in databases {
        input["DatabaseName"] = database.as_str().into();
        let add = |table: Item| {
            let own = || Entry::of_metastore(table.table_type.as_deref(), &table.parameters());
            listing.add((&database, &table.name), table.link().unwrap_or_else(own)).map(drop)
        };
        let listed = list(glue, ("GetTables", "TableList"), input.clone(), add).await;
        listed.with_context(|| format!("database {database} (--database chooses others)"))?;
    }
    Ok(listing)
}

/// Passes the items of all pages to `add`. A page may be empty although others follow.
async fn list(
    glue: &impl Glue,
    (action, member): (&str, &str),
    mut input: Value,
    mut add: impl FnMut(Item) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    for _ in 0..PAGES_MAX {
        let page = glue.call(action, &input).await?;
        let items = Vec::<Item>::deserialize(&page[member]);
        let items =
            items.with_context(|| format!("its answer has no {member}; check the endpoint"))?;
        items.into_iter().try_for_each(&mut add)?;
        let Some(next) = page["NextToken"].as_str().filter(|next| !next.is_empty()) else {
            return Ok(());
        };
        ensure!(input["NextToken"] != next, "{action} repeats a page; check the endpoint");
        input["NextToken"] = next.into();
    }
    bail!("{action} has more than {PAGES_MAX} pages; check the endpoint")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::testing::run;

    struct Answers(fn(&Value) -> Value);

    impl Glue for Answers {
        async fn call(&self, _: &str, input: &Value) -> anyhow::Result<Value> {
            Ok(self.0(input))
        }
    }

    #[test]
    fn all_pages_are_read_and_only_iceberg_tables_have_documents() {
        let glue = Answers(|input| {
            assert_eq!(input["CatalogId"], "7");
            let typed = |kind| json!({ "table_type": kind, "metadata_location": "/m", "x": null });
            match (input["DatabaseName"].as_str(), input["NextToken"].as_str()) {
                (None, _) => json!({ "DatabaseList": [
                    { "Name": "shop", "Description": "ours" }, { "Name": "z", "TargetDatabase": {} },
                ] }),
                (_, None) => json!({ "TableList": [], "NextToken": "more" }),
                _ => json!({ "TableList": [
                    { "Name": "a", "Parameters": typed("ICEBERG") },
                    { "Name": "b", "Parameters": typed("iceberg-view") },
                    { "Name": "c", "Parameters": typed("delta") },
                    { "Name": "d", "Parameters": { "table_type": "ICEBERG" } },
                    { "Name": "e", "TableType": "VIRTUAL_VIEW" },
                ] }),
            }
        });
        let listing = run(read(&glue, "7", &[])).unwrap();
        assert_eq!(listing.databases["shop"]["comment"], "ours");
        let wanted = [
            Entry::Table("/m".into()),
            Entry::View("/m".into()),
            Entry::Other("delta".into()),
            Entry::without_document(),
            Entry::Other("VIRTUAL_VIEW".into()),
            Entry::Other("a resource link".into()),
        ];
        assert_eq!(listing.entries.into_values().collect::<Vec<_>>(), wanted);
    }

    #[test]
    fn an_endless_list_and_another_service_are_refused() {
        let circle = Answers(
            |input| json!({ "DatabaseList": [], "NextToken": if input["NextToken"] == "a" { "b" } else { "a" } }),
        );
        for (glue, wanted) in [
            (Answers(|_| json!({ "DatabaseList": [], "NextToken": "a" })), "repeats"),
            (circle, "20000"),
            (Answers(|_| json!([])), "DatabaseList"),
        ] {
            let shown = run(read(&glue, "", &[])).unwrap_err().to_string();
            assert!(shown.contains(wanted), "{shown}");
        }
    }
}
