//! Decides where a new metadata file (*document*) goes, and which old ones a commit may delete.
//!
//! The usual location is `<location of the table>/metadata/00007-<uuid>.metadata.json`. Old files
//! are deleted only for a table that asks for it, when they leave its metadata log.

use std::collections::BTreeSet;

use crate::format::folders::{self, Spelling, is_in};
use crate::format::metadata::Table;
use crate::format::metadata::properties::{METADATA_PATH, deletes_old_documents, is_compressed};
use crate::state::model::{Properties, Warehouse};

/// Returns the location of a new document: in the folder that `write.metadata.path` names, or else
/// below `folder`, the location of its table or view. A table from the catalog 1.0.0 may name a
/// path outside of the warehouse. No frontend can write there, so that path is ignored.
pub(super) fn location(
    warehouse: &Warehouse,
    folder: &str,
    properties: &Properties,
    name: &str,
) -> String {
    // `resolve` gives a URL in *normal form*, in which locations can be compared. For example,
    // `file:/x` becomes `file:///x`.
    let path = properties.get(METADATA_PATH).and_then(|path| folders::resolve(path).ok());
    let path = path.filter(|path| is_in(&format!("{path}/"), &warehouse.location));
    let path = path.unwrap_or_else(|| format!("{folder}/metadata"));
    let codec = if is_compressed(properties) { ".gz" } else { "" };
    format!("{path}/{name}{codec}.metadata.json")
}

/// Returns the documents, in normal form, that leave the metadata log with a commit and that the
/// table wants deleted once the commit is applied. `replaced` is the location of `old`, and `own`
/// are the folders that the table has for itself. A metadata log may name any file, even another
/// table's. So only metadata files in `own` are returned, and never `replaced`.
pub fn obsolete_documents(
    (old, replaced): (&Table<'_>, &str),
    new: &Table<'_>,
    own: &[String],
) -> Vec<String> {
    if !deletes_old_documents(&new.properties) {
        return Vec::new();
    }

    let logged = |table: &Table<'_>| -> BTreeSet<String> {
        table.earlier_documents().filter_map(|url| folders::resolve(&url).ok()).collect()
    };
    let (before, after) = (logged(old), logged(new));

    // The pointer has the URL as the client writes it. Bring it into normal form too.
    let replaced = Spelling::undo(replaced);
    let may_go = |url: &&String| {
        **url != replaced
            && [".metadata.json", ".metadata.json.gz"].iter().any(|end| url.ends_with(end))
            && own.iter().any(|folder| is_in(url, folder))
    };
    before.difference(&after).filter(may_go).cloned().collect()
}
