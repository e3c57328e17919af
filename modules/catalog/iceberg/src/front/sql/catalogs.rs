//! Statements about a whole Iceberg catalog: `CREATE EXTERNAL CATALOG`, `ALTER CATALOG`,
//! `DROP CATALOG` and `SHOW CREATE CATALOG`.
//!
//! The router calls [`create`]; the others are methods of the `Lake` that the statement names. The
//! state calls a catalog a *warehouse*. Most of this file checks properties, because they are
//! replicated, shown to users and passed on to engines: none may be a secret.

use quorate_guest::store_url::{StoreUrl, check_plain_bucket, without_login};
use quorate_guest::{Evaluation, Failure, Reply, errors};
use quorate_sql::{
    CreateCatalog, Property, SystemPrivilege, is_catalog_property, is_secret_property, quote_ident,
    quote_string,
};

use super::Lake;
use crate::format::folders;
use crate::format::metadata::properties::{COMMENT, is_client_setting};
use crate::prepare;
use crate::shared::grants::{Access, Securable};
use crate::shared::model::Ref;
use crate::shared::names::CATALOG;
use crate::shared::refusal::{self, noted_if};
use crate::shared::sql::Scope;
use crate::shared::sql::show::{self, Gaps};
use crate::state::command::{Action, Client, Command};
use crate::state::creators;
use crate::state::delegation::{PROPERTY, SIGNING};
use crate::state::given::for_tables;
use crate::state::keys;
use crate::state::model::{Properties, Warehouse};
use crate::state::sql_names::is_catalog_name;

/// The property with the kind of a catalog, which must be `iceberg`.
const TYPE: &str = "type";
/// The property with the URL of the catalog's folder.
const WAREHOUSE: &str = Warehouse::FOLDER;
/// Properties of StarRocks that name a catalog service elsewhere.
const ELSEWHERE: [&str; 3] =
    ["iceberg.catalog.type", "iceberg.catalog.uri", "iceberg.catalog.hive.metastore.uris"];
/// The first parts of the properties with which programs reach stores and other services.
const SERVICES: &str =
    "adls aliyun aws azure client fs gcp gcs hadoop header hf hive iceberg jdbc oss s3 tencent";
/// The words that mark a property with `key` in its name as a secret: `access_key` is a secret, and
/// `sort_key` is not.
const SECRET_KEYS: &str = "access account api auth crypt license master private shared sign ssh";

/// Returns the names and comments of the external catalogs that the caller sees.
pub fn seen(access: &Access<'_>) -> impl Iterator<Item = (String, String)> {
    let warehouses = keys::WAREHOUSES.iter(access.store);
    let seen = warehouses.filter(|(id, _)| access.sees(Securable::catalog(*id)));
    seen.map(|(_, Warehouse { name, mut properties, .. })| {
        (name, properties.remove(COMMENT).unwrap_or_default())
    })
}

/// Evaluates `CREATE EXTERNAL CATALOG`.
///
/// # Errors
/// Fails if the name is taken or invalid, or if a property is missing or secret.
pub fn create(scope: &Scope<'_>, create: CreateCatalog) -> Result<Evaluation<Command>, Failure> {
    let CreateCatalog { name, if_not_exists, comment, properties } = create;
    // `CATALOG` is the name of the internal catalog.
    let is_taken =
        name.eq_ignore_ascii_case(CATALOG) || keys::warehouse(scope.store, &name).is_some();
    if is_taken {
        let message = format!("Catalog '{name}' already exists");
        let failure = Failure::of(errors::ALREADY_EXISTS, message);
        // With `IF NOT EXISTS`, the statement succeeds with `failure` as a warning.
        return noted_if(if_not_exists, failure).map(Evaluation::Reply);
    }

    check_name(&name)?;
    let mut properties: Properties = properties.into_iter().map(|p| (p.key, p.value)).collect();
    match properties.remove(TYPE) {
        Some(kind) if kind.eq_ignore_ascii_case("iceberg") => {}
        Some(kind) => {
            let message = format!("catalogs of type '{kind}' are not supported, only 'iceberg'");
            return Err(Failure::of(errors::UNSUPPORTED, message));
        }
        None => return Err(refusal::invalid("'type' = 'iceberg' is missing in PROPERTIES")),
    }
    check_properties(&properties)?;

    let location = properties.remove(WAREHOUSE).ok_or_else(|| {
        let example = "'s3://bucket/folder' or 'file:///folder'";
        refusal::invalid(format!("'{WAREHOUSE}' is missing in PROPERTIES, for example {example}"))
    })?;
    check_plain_bucket(&location).map_err(refusal::invalid)?;
    let normal = folders::normal(&location).map_err(|mut why| {
        if !location.contains(":/") {
            why.message += ". Write file:///folder for /folder, or s3://bucket/folder";
        }
        why
    })?;

    // One folder can have several spellings, such as `file:/x` and `file:///x`. The state has the
    // normal form of the URL, and a property keeps the user's spelling if that differs.
    let spelled = folders::Spelling::of(&location).write(&normal);
    let location = normal;
    if spelled != location {
        properties.insert(WAREHOUSE.to_owned(), spelled);
    }

    check_given(&location, &properties)?;
    properties.extend(comment.map(|comment| (COMMENT.to_owned(), comment)));
    // By default, a new catalog gives creators the privileges on what they create.
    properties.entry(creators::PROPERTY.to_owned()).or_insert_with(|| "true".to_owned());

    // `log` runs the command on a draft, which checks the caller's privilege. That must come first,
    // because the error of `check_other_spellings` reveals the name of another catalog.
    let logged =
        log(scope, Action::CreateWarehouse { name, location: location.clone(), properties })?;
    check_other_spellings(scope, &location)?;
    Ok(logged)
}

/// Fails if a new warehouse may overlap with one whose URL names the same bucket in another way.
/// `apply` compares only the texts.
fn check_other_spellings(scope: &Scope<'_>, location: &str) -> Result<(), Failure> {
    for (_, other) in keys::WAREHOUSES.iter(scope.store) {
        let both = StoreUrl::parse(location).zip(StoreUrl::parse(&other.location));
        if both.is_some_and(|(new, old)| new.may_contain(&old) || old.may_contain(&new)) {
            return Err(refusal::invalid(format!(
                "Invalid location: {location} overlaps with the warehouse of catalog '{}', which \
                 names the bucket in another way. Choose another prefix",
                other.name
            )));
        }
    }
    Ok(())
}

/// Checks the name of a new catalog: the rules are those of StarRocks. Clients also use the name in
/// URLs, and before a dot.
fn check_name(name: &str) -> Result<(), Failure> {
    match is_catalog_name(name) {
        true => Ok(()),
        false => {
            let rule = "a catalog's name has letters, digits and _, and begins with a letter";
            Err(refusal::invalid(format!("Incorrect catalog name '{name}': {rule}")))
        }
    }
}

/// Refuses invalid flags, the properties of another catalog service, and secrets.
fn check_properties(properties: &Properties) -> Result<(), Failure> {
    let is_flag =
        |value: &&String| ["true", "false"].iter().any(|flag| value.eq_ignore_ascii_case(flag));
    // The flags for vended credentials, for signed requests, and for the privileges of creators.
    for key in [PROPERTY, SIGNING, creators::PROPERTY] {
        if let Some(value) = properties.get(key).filter(|value| !is_flag(value)) {
            return Err(refusal::invalid(format!("'{key}' = '{value}' is neither true nor false")));
        }
    }

    let is_elsewhere =
        |key: &&String| ELSEWHERE.iter().any(|other| other.eq_ignore_ascii_case(key));
    if let Some(key) = properties.keys().find(is_elsewhere) {
        let message = format!(
            "'{key}' is not supported: Quorate is the catalog service itself and needs only \
             '{WAREHOUSE}'"
        );
        return Err(Failure::of(errors::UNSUPPORTED, message));
    }

    if let Some(key) = properties.keys().find(|key| is_secret(key)) {
        let message = format!(
            "'{key}' is the name of a secret. Properties are replicated and shown, so set keys of \
             the storage in the environment of each frontend"
        );
        return Err(Failure::of(errors::UNSUPPORTED, message));
    }
    Ok(())
}

/// Returns whether a property configures a store or another service, as `s3.*` does.
fn is_of_service(key: &str) -> bool {
    // `for_tables` returns `x` for a property for new tables, such as `table-default.x`.
    let first = for_tables(key).unwrap_or(key).split('.').next();
    first.is_some_and(|first| SERVICES.split(' ').any(|word| word.eq_ignore_ascii_case(first)))
}

/// Returns whether a property of a catalog can send its clients to another address or class.
fn is_catalog_client_setting(key: &str, value: &str) -> bool {
    match for_tables(key) {
        Some(name) => is_catalog_property(key) && is_client_setting(name, value),
        // Clients put the region into the name of a host.
        None if key == "aws.s3.region" => {
            !value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
        }
        None => key == "aws.s3.endpoint",
    }
}

/// Returns whether a property could be a secret. `SHOW CREATE CATALOG` leaves such a property out.
fn is_hidden(key: &str) -> bool {
    // The properties that a catalog is known to have are public.
    !is_catalog_property(key) && (is_secret_property(key) || is_of_service(key))
}

/// Returns whether the name of a property clearly says that it is a secret. Statements refuse to
/// set such a property. This test is narrower than `is_hidden`.
fn is_secret(key: &str) -> bool {
    // The word `key` alone proves nothing, as in `sort_key`.
    let rest = key.to_ascii_lowercase().replace("key", " ");
    let says_so =
        is_secret_property(&rest) || SECRET_KEYS.split(' ').any(|word| rest.contains(word));
    is_hidden(key) && is_secret_property(key) && (says_so || is_of_service(key))
}

/// Checks properties for new tables, so that a mistake does not make each creation fail.
fn check_given(warehouse: &str, properties: &Properties) -> Result<(), Failure> {
    let check = |(key, value): (&String, &String)| prepare::check_given(warehouse, key, value);
    properties.iter().try_for_each(check).map_err(|why| refusal::invalid(why.message))
}

impl Lake<'_> {
    /// Answers `SHOW CREATE CATALOG`.
    pub(super) fn show_catalog(&self) -> Result<Reply, Failure> {
        let Warehouse { name, location, properties, .. } = &self.warehouse;
        self.check_seen()?;
        let comment = properties.get(COMMENT);
        let comment =
            comment.map_or(String::new(), |text| format!("\nCOMMENT {}", quote_string(text)));

        // The URL as the user wrote it, but without a login in it.
        let location = &without_login(&self.warehouse.spelling().write(location));
        let mut shown = vec![property(TYPE, "iceberg"), property(WAREHOUSE, location)];
        // *Gaps* are the parts that the statement leaves out. The user gets them as warnings.
        let mut gaps = Gaps::default();
        for (key, value) in
            properties.iter().filter(|(key, _)| *key != COMMENT && *key != WAREHOUSE)
        {
            match is_hidden(key) {
                false => shown.push(property(key, value)),
                true => gaps.add(format!("'{key}' is left out: it may be a key of the storage")),
            }
        }

        let properties = show::properties_text(&shown);
        let text = format!("CREATE EXTERNAL CATALOG {}{comment}{properties}", quote_ident(name));
        show::catalog(name, text, gaps)
    }

    /// Evaluates `ALTER CATALOG`. An empty value removes a property. Fails for a fixed one.
    pub(super) fn alter_catalog(&self, set: Properties) -> Result<Evaluation<Command>, Failure> {
        if let Some(fixed) = [TYPE, WAREHOUSE].into_iter().find(|key| set.contains_key(*key)) {
            let message = format!("'{fixed}' of a catalog cannot change: its tables are there");
            return Err(refusal::invalid(message));
        }
        self.check_client_settings(&set)?;

        let (remove, set): (Properties, Properties) =
            set.into_iter().partition(|(_, value)| value.is_empty());
        check_properties(&set)?;
        check_given(&self.warehouse.location, &set)?;

        let warehouse = self.reference();
        let remove: Vec<_> = remove.into_keys().collect();
        let action = match remove.is_empty() {
            true => Action::AlterWarehouse { warehouse, set },
            false => Action::AmendWarehouse { warehouse, set, remove },
        };
        log(self.scope, action)
    }

    /// Checks that the caller may create catalogs, if it changes a property that tells clients
    /// where to send their storage keys, such as `aws.s3.endpoint`.
    fn check_client_settings(&self, set: &Properties) -> Result<(), Failure> {
        let access = self.scope.access();
        let changed = set.iter().find(|&(key, new)| {
            let old = self.warehouse.properties.get(key).map_or("", String::as_str);
            old != new.as_str()
                && (is_catalog_client_setting(key, old) || is_catalog_client_setting(key, new))
        });
        let Some((key, _)) = changed else { return Ok(()) };
        if access.is_full() {
            return Ok(());
        }
        access.check_system(SystemPrivilege::CreateExternalCatalog).map_err(|denied| {
            let message = format!("'{key}' configures the clients of other users. {}", denied.0);
            Failure::of(errors::DENIED, message)
        })
    }

    /// Evaluates `DROP CATALOG`. Without `FORCE`, the catalog must have no databases. Its files
    /// stay in any case.
    pub(super) fn drop_catalog(&self, force: bool) -> Result<Evaluation<Command>, Failure> {
        let warehouse = self.reference();
        let action = match force {
            true => Action::ForceDropWarehouse { warehouse },
            false => Action::DropWarehouse { warehouse },
        };
        log(self.scope, action)
    }

    /// Returns the id and the name by which a command refers to this catalog.
    fn reference(&self) -> Ref {
        Ref { id: self.warehouse.id, name: self.warehouse.name.clone() }
    }
}

fn property(key: &str, value: &str) -> Property {
    Property { key: key.to_owned(), value: value.to_owned() }
}

/// Returns the evaluation that logs a change for which no document is written.
pub(super) fn log(scope: &Scope<'_>, action: Action) -> Result<Evaluation<Command>, Failure> {
    Ok(prepare::Scope::of(scope).log_action(Client::Sql, action, Vec::new())?)
}
