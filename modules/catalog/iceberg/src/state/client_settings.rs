//! Keeps *client settings* out of the properties of tables and views.
//!
//! A [client setting](is_client_setting), such as `s3.endpoint`, steers the clients that load the
//! table. It is allowed only if the catalog has the same setting. Requests are refused by
//! [`check`], and [`remove`] cleans the metadata that comes from elsewhere.
//!
//! A new metadata file (*document*) has no client setting that the catalog lacks, but a document of
//! an earlier release may. The table's definition in the state cannot tell, because it may lack
//! properties. So a load inspects the document unless the table has this row:
//!
//! | tag | key | value |
//! |---|---|---|
//! | 69 | id of a table or view whose document was checked | [`Mark`] |

use quorate_guest::{Table, WriteStore, codec};

use super::given::given;
use super::model::{Definition, Properties, Warehouse};
use crate::format::metadata::checked::{Checked, WHY, short};
use crate::format::metadata::properties::is_client_setting;
use crate::format::metadata::{PropertyChange, Summary};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::keys::tag;

/// The marks of the checked documents, by the id of the table or view.
pub const CHECKED: Table<u64, Mark> = Table::new(tag::CHECKED);

/// The result of the check of a document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mark {
    /// The document may have client settings that the catalog had too at the time of the check.
    /// Release 0.4.0 wrote only this mark.
    Allowed,
    /// The document has no client setting, so the mark stays true if the catalog's settings change.
    Plain,
}
codec!(enum Mark { 1 = Allowed, 2 = Plain });

/// Properties of a catalog that say where the storage is, and their names in Iceberg. None is
/// secret.
pub const STORAGE: [(&str, &str); 3] =
    [("aws.s3.region", "client.region"), ("aws.s3.endpoint", "s3.endpoint"), PATH_STYLE];
/// The entry of [`STORAGE`] that says whether the bucket is in the path or in the host name.
pub(crate) const PATH_STYLE: (&str, &str) =
    ("aws.s3.enable_path_style_access", "s3.path-style-access");

/// Returns the names of the client settings among `properties` that the catalog does not have too.
pub fn found(catalog: &Warehouse, properties: &Properties) -> Vec<String> {
    let mut settings: Vec<_> =
        properties.iter().filter(|(name, value)| is_client_setting(name, value)).collect();
    if !settings.is_empty() {
        // The properties that the catalog gives to new tables: its defaults and its overrides.
        let given = given(catalog);
        settings.retain(|(name, value)| {
            let alias = if *name == "s3.region" { "client.region" } else { name };
            let storage = STORAGE.iter().find(|(_, known)| *known == alias);
            let storage = storage.and_then(|(own, _)| catalog.properties.get(*own));
            storage != Some(value) && given.iter().all(|set| set.get(*name) != Some(value))
        });
    }
    settings.into_iter().map(|(name, _)| name.clone()).collect()
}

/// Removes the properties that [`found`] names, and returns their names.
pub fn remove(catalog: &Warehouse, properties: &mut Properties) -> Vec<String> {
    let names = found(catalog, properties);
    for name in &names {
        properties.remove(name);
    }
    names
}

/// Fails if a request sets a property that [`found`] names. `old` is `None` for a new table or
/// view.
pub fn check(
    catalog: &Warehouse,
    old: Option<&Properties>,
    new: &Properties,
) -> Result<(), Refusal> {
    // Flink's connector copies its own connection settings, with `catalog-name`, into the
    // properties of a table that it creates, and does not need them back. So that creation is not
    // refused. The settings are still left out of the document.
    if old == Some(new) || old.is_none() && new.contains_key("catalog-name") {
        return Ok(());
    }

    let is_set = |name: &String| old.and_then(|old| old.get(name)) != new.get(name);
    let Some(name) = found(catalog, new).into_iter().find(is_set) else { return Ok(()) };
    let message = format!(
        "Cannot set the property {}: {WHY}. Set it in the configuration of your client, or give \
         a note of your own another name",
        short(&name)
    );
    Err(Refusal::new(Reason::Argument, message))
}

/// A commit as rules see it: as if the table had never had the properties that the catalog removes.
pub(crate) struct WritersChange {
    pub before: Definition,
    pub summary: Summary,
}

/// Returns the writer's part of a commit, if the catalog has removed properties with that commit.
pub(crate) fn writers_change(
    catalog: &Warehouse,
    before: &Definition,
    summary: &Summary,
) -> Option<WritersChange> {
    // A command carries `Checked` if its evaluation has checked the new document.
    let Checked { left_out } = summary.carried().filter(|it: &Checked| !it.left_out.is_empty())?;
    // Find the properties that the catalog has removed. Neither source is complete: `left_out` has
    // only the first few names, and the stored definition may lack properties. So a name from
    // either source counts.
    let stored = found(catalog, &before.properties);

    let mut own = WritersChange { before: before.clone(), summary: summary.clone() };
    let removed = own.summary.properties.extract_if(.., |PropertyChange { name, value }| {
        value.is_none() && (stored.contains(name) || left_out.contains(&short(name)))
    });
    removed.for_each(|change| _ = own.before.properties.remove(&change.name));
    Some(own)
}

/// Stores after a commit whether its document was checked. A command that an earlier release has
/// prepared has no proof of a check, and then the mark is deleted.
pub fn record(store: &mut dyn WriteStore, id: u64, summary: &Summary, after: &Definition) {
    let old = CHECKED.get(store, &id);
    // `summary.properties` has only the properties that the commit changes.
    let stays_plain = old == Some(Mark::Plain) && summary.properties.is_empty();
    let is_plain =
        stays_plain || !after.properties.iter().any(|(name, value)| is_client_setting(name, value));

    let mark = if is_plain { Mark::Plain } else { Mark::Allowed };
    let new = summary.carries::<Checked>().then_some(mark);
    match new {
        _ if new == old => {}
        Some(mark) => CHECKED.put(store, &id, &mark),
        None => CHECKED.delete(store, &id),
    }
}
