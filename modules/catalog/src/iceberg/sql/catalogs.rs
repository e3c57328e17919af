//! Statements about whole catalogs.

use quorate_guest::{Evaluation, Failure, Reply, errors};
use quorate_sql::{
    AlterCatalog, CreateCatalog, DropCatalog, Property, ShowFilter, quote_ident, quote_string,
};

use super::Lake;
use super::create::COMMENT;
use crate::evaluate::Scope;
use crate::iceberg::command::{Action, Client};
use crate::iceberg::delegation::PROPERTY;
use crate::iceberg::model::{Properties, Warehouse};
use crate::iceberg::{folders, keys};
use crate::shared::grants::Securable;
use crate::shared::refusal;
use crate::starrocks::apply::noted_if;
use crate::starrocks::command::{Command, Ref};
use crate::starrocks::query::{Answer, CATALOG};

/// The property with the kind of a catalog, which must be `iceberg`.
const TYPE: &str = "type";
/// The property with the URL of the catalog's folder.
const WAREHOUSE: &str = "iceberg.catalog.warehouse";
/// Properties of StarRocks that name a catalog service elsewhere.
const ELSEWHERE: [&str; 3] =
    ["iceberg.catalog.type", "iceberg.catalog.uri", "iceberg.catalog.hive.metastore.uris"];
/// Parts of the names of properties that hold secrets. All members of the cluster, the log and
/// backups would contain them.
const SECRETS: [&str; 8] = [
    "secret",
    "access_key",
    "access-key",
    "private_key",
    "shared_key",
    "sas_token",
    "password",
    "session_token",
];
const INTERNAL: &str = "An internal catalog contains this cluster's self-managed tables.";

/// Answers `SHOW CATALOGS`.
///
/// # Errors
/// Fails if the condition names an unknown column.
pub fn show(scope: &Scope<'_>, filter: Option<&ShowFilter>) -> Result<Reply, Failure> {
    let mut answer = Answer::new(["Catalog", "Type", "Comment"]);
    answer.push(vec![CATALOG.into(), "Internal".into(), INTERNAL.into()]);
    let access = scope.access();
    let warehouses = keys::WAREHOUSES.iter(scope.store);
    let seen = warehouses.filter(|(id, _)| access.sees(Securable::catalog(*id)));
    for (_, Warehouse { name, properties, .. }) in seen {
        let comment = properties.get(COMMENT).cloned().unwrap_or_default();
        answer.push(vec![name.into(), "Iceberg".into(), comment.into()]);
    }
    answer.reply(filter)
}

/// Answers `SHOW CREATE CATALOG`.
///
/// # Errors
/// Fails if there is no such catalog.
pub fn show_create(scope: &Scope<'_>, name: &str) -> Result<Reply, Failure> {
    let mut answer = Answer::new(["Catalog", "Create Catalog"]);
    let Some(Lake { warehouse, .. }) = scope.lake(Some(name))? else {
        return Err(refusal::invalid(format!("{CATALOG} is internal and exists in each cluster")));
    };
    scope.access().check_seen(Securable::catalog(warehouse.id), &warehouse.name)?;
    let comment = warehouse.properties.get(COMMENT);
    let comment = comment.map_or(String::new(), |text| format!("\nCOMMENT {}", quote_string(text)));
    let others = warehouse.properties.iter().filter(|(key, _)| *key != COMMENT);
    let properties = others.map(|(key, value)| property(key, value).to_string());
    let known = [property(TYPE, "iceberg"), property(WAREHOUSE, &warehouse.location)];
    let all: Vec<_> = known.iter().map(Property::to_string).chain(properties).collect();
    let text = format!(
        "CREATE EXTERNAL CATALOG {}{comment}\nPROPERTIES (\n{}\n)",
        quote_ident(&warehouse.name),
        all.join(",\n")
    );
    answer.push(vec![warehouse.name.into(), text.into()]);
    answer.reply(None)
}

fn property(key: &str, value: &str) -> Property {
    Property { key: key.to_owned(), value: value.to_owned() }
}

/// Evaluates `CREATE EXTERNAL CATALOG`.
///
/// # Errors
/// Fails if the name is taken or invalid, or if a property is missing, unknown or secret.
pub fn create(scope: &Scope<'_>, create: CreateCatalog) -> Result<Evaluation<Command>, Failure> {
    let CreateCatalog { name, if_not_exists, comment, properties } = create;
    let is_taken =
        name.eq_ignore_ascii_case(CATALOG) || keys::warehouse(scope.store, &name).is_some();
    if is_taken {
        let message = format!("Catalog '{name}' already exists");
        let failure = Failure::of(errors::ALREADY_EXISTS, message);
        return noted_if(if_not_exists, failure).map(Evaluation::Reply);
    }
    check_name(&name)?;
    let mut properties: Properties = properties.into_iter().map(|p| (p.key, p.value)).collect();
    check_properties(&properties)?;
    match properties.remove(TYPE) {
        Some(kind) if kind.eq_ignore_ascii_case("iceberg") => {}
        Some(kind) => {
            let message = format!("catalogs of type '{kind}' are not supported, only 'iceberg'");
            return Err(Failure::of(errors::UNSUPPORTED, message));
        }
        None => return Err(refusal::invalid("'type' = 'iceberg' is missing in PROPERTIES")),
    }
    let location = properties.remove(WAREHOUSE).ok_or_else(|| {
        let example = "'s3://bucket/folder' or 'file:///folder'";
        refusal::invalid(format!("'{WAREHOUSE}' is missing in PROPERTIES, for example {example}"))
    })?;
    let location = folders::normal(&location)?;
    properties.extend(comment.map(|comment| (COMMENT.to_owned(), comment)));
    log(scope, Action::CreateWarehouse { name, location, properties })
}

/// Checks the name of a new catalog: the rules are those of StarRocks. Clients also use the name in
/// URLs, and before a dot.
fn check_name(name: &str) -> Result<(), Failure> {
    let begins = name.starts_with(|c: char| c.is_ascii_alphabetic());
    match begins && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
        true => Ok(()),
        false => {
            let rule = "a catalog's name has letters, digits and _, and begins with a letter";
            Err(refusal::invalid(format!("Incorrect catalog name '{name}': {rule}")))
        }
    }
}

fn check_properties(properties: &Properties) -> Result<(), Failure> {
    let is_flag =
        |value: &&String| ["true", "false"].iter().any(|flag| value.eq_ignore_ascii_case(flag));
    if let Some(value) = properties.get(PROPERTY).filter(|value| !is_flag(value)) {
        return Err(refusal::invalid(format!(
            "'{PROPERTY}' = '{value}' is neither true nor false"
        )));
    }
    for key in properties.keys().map(|key| key.to_ascii_lowercase()) {
        if ELSEWHERE.contains(&key.as_str()) {
            let message = format!(
                "'{key}' is not supported: Quorate is the catalog service itself and needs only \
                 '{WAREHOUSE}'"
            );
            return Err(Failure::of(errors::UNSUPPORTED, message));
        }
        if SECRETS.iter().any(|part| key.contains(part)) {
            let message = format!(
                "'{key}' must not be in PROPERTIES, because they are replicated and shown. Set the \
                 keys of the storage in the environment of each frontend"
            );
            return Err(refusal::invalid(message));
        }
    }
    Ok(())
}

/// Evaluates `ALTER CATALOG`.
///
/// # Errors
/// Fails if there is no such catalog, or if a property cannot be changed.
pub fn alter(scope: &Scope<'_>, alter: AlterCatalog) -> Result<Evaluation<Command>, Failure> {
    let Some(lake) = scope.lake(Some(&alter.name))? else {
        return Err(refusal::invalid(format!("{CATALOG} is internal and has no properties")));
    };
    let set: Properties = alter.properties.into_iter().map(|p| (p.key, p.value)).collect();
    check_properties(&set)?;
    if let Some(fixed) = [TYPE, WAREHOUSE].into_iter().find(|key| set.contains_key(*key)) {
        let message = format!("'{fixed}' of a catalog cannot change: its tables are there");
        return Err(refusal::invalid(message));
    }
    log(scope, Action::AlterWarehouse { warehouse: reference(&lake.warehouse), set })
}

/// Evaluates `DROP CATALOG`. Without `FORCE`, the catalog must have no databases. Its files stay in
/// any case.
///
/// # Errors
/// Fails if there is no such catalog, or if it is not empty.
pub fn drop(scope: &Scope<'_>, drop: &DropCatalog) -> Result<Evaluation<Command>, Failure> {
    let lake = match scope.lake(Some(&drop.name)) {
        Ok(Some(lake)) => lake,
        Ok(None) => return Err(refusal::invalid(format!("{CATALOG} cannot be dropped"))),
        Err(failure) => return noted_if(drop.if_exists, failure).map(Evaluation::Reply),
    };
    let warehouse = reference(&lake.warehouse);
    let action = match drop.force {
        true => Action::ForceDropWarehouse { warehouse },
        false => Action::DropWarehouse { warehouse },
    };
    log(scope, action)
}

fn reference(warehouse: &Warehouse) -> Ref {
    Ref { id: warehouse.id, name: warehouse.name.clone() }
}

/// Returns the evaluation that logs a change for which no document is written.
pub(super) fn log(scope: &Scope<'_>, action: Action) -> Result<Evaluation<Command>, Failure> {
    Ok(scope.prepare().log(Client::Sql, action, Vec::new())?)
}
