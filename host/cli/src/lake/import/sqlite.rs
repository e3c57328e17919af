//! Reads catalogs that PyIceberg's `SqlCatalog` or Java's `JdbcCatalog` keep in a SQLite file.

use std::path::Path;

use anyhow::{Context, bail};
use rusqlite::{Connection, OpenFlags};

use super::old::{Content, levels};
use crate::lake::rest::{Kind, Loaded, Object};

/// The property that marks a namespace without other properties.
const EXISTS: &str = "exists";
/// The type of views. Tables have `TABLE`, or no type in older files.
const VIEW: &str = "VIEW";

/// Reads a catalog. `name` may be empty if the file has only one.
pub fn read(file: &Path, name: &str) -> anyhow::Result<Content> {
    let opening = || format!("cannot read a catalog from {}", file.display());
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY;
    let database = Connection::open_with_flags(file, flags).with_context(opening)?;
    read_from(&database, name).with_context(opening)
}

fn read_from(database: &Connection, name: &str) -> anyhow::Result<Content> {
    let name = &catalog(database, name)?;
    let mut content = Content::default();
    let mut query = database.prepare(
        "SELECT namespace, property_key, property_value FROM iceberg_namespace_properties \
         WHERE catalog_name = ?",
    )?;
    let mut rows = query.query([name])?;
    while let Some(row) = rows.next()? {
        let (namespace, key): (String, String) = (row.get(0)?, row.get(1)?);
        let properties = content.namespaces.entry(levels(&namespace)).or_default();
        if key != EXISTS {
            properties.insert(key, row.get(2)?);
        }
    }
    let mut query = database.prepare("SELECT * FROM iceberg_tables WHERE catalog_name = ?")?;
    let has_types = query.column_index("iceberg_type").is_ok();
    let mut rows = query.query([name])?;
    while let Some(row) = rows.next()? {
        let kind = if has_types { row.get::<_, Option<String>>("iceberg_type")? } else { None };
        let kind = if kind.as_deref() == Some(VIEW) { Kind::View } else { Kind::Table };
        let namespace = levels(&row.get::<_, String>("table_namespace")?);
        let object = Object { kind, namespace, name: row.get("table_name")? };
        let document: Option<String> = row.get("metadata_location")?;
        let loaded = document.map(|document| Loaded { document });
        content.objects.insert(object, loaded.ok_or("it has no metadata".to_owned()));
    }
    Ok(content)
}

/// Returns the name of the catalog to read.
fn catalog(database: &Connection, name: &str) -> anyhow::Result<String> {
    let mut query = database.prepare(
        "SELECT catalog_name FROM iceberg_tables UNION \
         SELECT catalog_name FROM iceberg_namespace_properties ORDER BY 1",
    )?;
    let names = query.query_map([], |row| row.get(0))?.collect::<Result<Vec<String>, _>>()?;
    match &names[..] {
        [only] if name.is_empty() => Ok(only.clone()),
        [] => bail!("it has no tables"),
        _ if names.iter().any(|known| known == name) => Ok(name.to_owned()),
        _ => bail!("choose one of its catalogs with --warehouse: {}", names.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    const TABLES: &str = "CREATE TABLE iceberg_namespace_properties
            (catalog_name, namespace, property_key, property_value);
        INSERT INTO iceberg_namespace_properties VALUES
            ('one', 'shop', 'exists', 'true'), ('one', 'shop.eu', 'owner', 'ann');
        CREATE TABLE iceberg_tables
            (catalog_name, table_namespace, table_name, metadata_location);
        INSERT INTO iceberg_tables VALUES
            ('one', 'shop.eu', 'orders', 's3://b/o.metadata.json'), ('one', 'x', 'broken', NULL);";

    #[test]
    fn files_of_old_and_new_clients_are_read() {
        let database = Connection::open_in_memory().unwrap();
        database.execute_batch(TABLES).unwrap();
        for change in [
            "",
            "ALTER TABLE iceberg_tables ADD COLUMN iceberg_type;
             INSERT INTO iceberg_tables VALUES ('one', 'shop', 'v', 's3://b/v', 'VIEW');",
        ] {
            database.execute_batch(change).unwrap();
            let content = read_from(&database, "").unwrap();
            let namespaces = content.namespaces.iter();
            let namespaces = namespaces.map(|(name, own)| (name.join("."), own.len()));
            let wanted = [("shop".to_owned(), 0), ("shop.eu".to_owned(), 1)];
            assert_eq!(namespaces.collect::<Vec<_>>(), wanted);
            let objects = content.objects.iter().map(|(object, loaded)| {
                let document = loaded.as_ref().map_or("none", |loaded| &*loaded.document);
                (object.kind, format!("{}.{} {document}", object.namespace.join("."), object.name))
            });
            let objects: Vec<_> = objects.collect();
            let orders = "shop.eu.orders s3://b/o.metadata.json".to_owned();
            assert!(objects.contains(&(Kind::Table, orders)));
            assert!(objects.contains(&(Kind::Table, "x.broken none".to_owned())));
            let has_view = objects.contains(&(Kind::View, "shop.v s3://b/v".to_owned()));
            assert_eq!(has_view, !change.is_empty());
        }
    }

    #[test]
    fn a_file_with_several_catalogs_needs_a_name() {
        let database = Connection::open_in_memory().unwrap();
        assert!(read_from(&database, "").is_err());
        database.execute_batch(TABLES).unwrap();
        database.execute_batch("UPDATE iceberg_tables SET catalog_name = 'two'").unwrap();
        let error = read_from(&database, "").unwrap_err().to_string();
        assert!(error.contains("one, two"), "{error}");
        assert!(read_from(&database, "three").is_err());
        assert_eq!(read_from(&database, "two").unwrap().objects.len(), 2);
    }
}
