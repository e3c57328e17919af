//! A moment as a client sees it: a catalog of its own, under the name that the client has used.
//!
//! A request for `lake@before-load` runs the ordinary code on the store [`Shown`]. That store reads
//! the [`Past`], but applies the privileges of today. A *prefix* is the name of the moment in REST
//! paths, such as `lake-at-1-4711`. The *fence* is the location and the properties that keep an
//! engine from deleting the table's present files as orphans.
//!
//! A *position* is the generation of the cluster and an LSN. A *document* is a metadata file.
//! `then` is the record of a table or view at the moment, and `self.past.present` is the state
//! today.

use quorate_guest::{Codec, Context, Key, Page, ReadStore, requests};
use quorate_sql::ObjectPrivilege;

use super::resolve::{Clock, resolve_by};
use super::undo::decoded;
use super::{Moment, Past, newest, resolve, table_at};
use crate::format::branches::check_outside;
use crate::format::metadata::Table;
use crate::format::metadata::properties::{GC, PATHS};
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::{escaped, unescaped};
use crate::shared::grants::{ALL, Access, Securable};
use crate::shared::host_of;
use crate::shared::keys::{GRANTS, tag};
use crate::state::access_of;
use crate::state::client_settings;
use crate::state::keys::{self, OBJECTS};
use crate::state::model::{Entry, Object, Pointer, Warehouse};
use crate::state::records::branches;

/// The text between the catalog and the position in the prefix of a moment.
const AT: &str = "-at-";
/// The subfolder of a table's location that moments show in the place of that location. An engine
/// that tries to write to a moment leaves files there before its commit is refused. The name is not
/// that of a hidden folder, so a cleanup removes those files.
const FENCE: &str = "quorate-moment";

/// The store with which clients read a moment. It has only one catalog.
pub struct Shown<'a> {
    /// The state at the moment.
    pub past: Past<'a>,
    /// The catalog, with the name of the moment.
    pub warehouse: Warehouse,
    moment: Moment,
    catalog: String,
    context: &'a Context,
}

impl<'a> Shown<'a> {
    /// Returns the moment that `catalog@moment` or a [`prefix`](Self::prefix) names. Returns `None`
    /// for any other name, and for that of a catalog.
    ///
    /// # Errors
    /// Fails if the caller has no privilege in the catalog, or if the moment is not kept.
    pub fn open(
        context: &'a Context,
        store: &'a dyn ReadStore,
        name: &str,
    ) -> Result<Option<Self>, Refusal> {
        Self::open_by(Clock::Frontend, context, store, name)
    }

    /// Works as [`open`](Self::open) for `relation` and `scan`, which have no clock.
    pub(crate) fn for_relation(access: &Access<'a>, name: &str) -> Result<Option<Self>, Refusal> {
        Self::open_by(Clock::Log, access.context, access.store, name)
    }

    fn open_by(
        clock: Clock,
        context: &'a Context,
        store: &'a dyn ReadStore,
        name: &str,
    ) -> Result<Option<Self>, Refusal> {
        let Some((mut warehouse, text, tag)) = split(store, name) else { return Ok(None) };
        let on = Securable::catalog(warehouse.id);
        access_of(context, store).check_seen(on, &warehouse.name)?;

        // A prefix has both a position and the tag that named it. The tag may have moved since.
        let tagged =
            tag.map(|tag| resolve(context, store, &warehouse, &unescaped(tag))).transpose()?;
        let moment = resolve_by(clock, context, store, &warehouse, &text);
        if let Some(Moment { at, tag: Some(tag) }) = tagged
            && !moment.as_ref().is_ok_and(|moment| moment.at.lsn == at.lsn)
        {
            let message = format!("The tag {tag} names another point in time now. Connect again");
            return Err(Refusal::new(Reason::NoWarehouse, message));
        }

        let moment = moment?;
        let catalog = std::mem::replace(&mut warehouse.name, name.to_owned());
        let past = Past::new(store, warehouse.id, moment.at.lsn);
        Ok(Some(Self { past, warehouse, moment, catalog, context }))
    }

    /// Returns the name that stays with this moment. No client encodes any of its characters.
    pub fn prefix(&self) -> String {
        let generation = requests::generation(self.past.present);
        let tag =
            self.moment.tag.as_ref().map_or(String::new(), |tag| format!("-{}", escaped(tag)));
        format!("{}{AT}{generation}-{}{tag}", self.catalog, self.past.lsn)
    }

    /// Returns the document from which a table or view of the moment is read.
    pub fn source(&self, then: &Object) -> Pointer {
        newest(self.past.present, then).metadata
    }

    /// Returns a table as it was. `document` is the JSON of its [`source`](Self::source).
    ///
    /// # Errors
    /// Fails if that is damaged or lacks something of that time.
    pub fn table<'d>(&self, then: &Object, document: &'d [u8]) -> Result<Table<'d>, Refusal> {
        let mut table = table_at(&self.past, then, Table::parse(document)?)?;
        client_settings::remove(&self.warehouse, &mut table.properties);
        Ok(table)
    }

    /// Returns a table or view as the object of privileges today, if it is in another database now.
    fn moved(&self, id: u64, database: u64) -> Option<Securable> {
        let store = self.past.present;
        // `HELD` has the last record of an object that was dropped since.
        let held = || super::HELD.scan_prefix(store, &id).last().map(|(_, held)| held.object);
        let today = OBJECTS.get(store, &id).or_else(held)?;
        (today.namespace != database).then(|| today.securable(self.warehouse.id))
    }

    /// Returns today's grant for a key of `GRANTS`. If a table or view has moved to another
    /// database since the moment, its grants have moved with it, and are looked up there.
    fn grant(&self, key: &[u8]) -> Option<Vec<u8>> {
        let (on, grantee) = <(Securable, u64)>::decode_key(&mut &key[1..]).ok()?;
        let is_on_one_object = ![0, ALL].contains(&on.object);
        let today = if is_on_one_object { self.moved(on.object, on.database) } else { None };
        let key = (today.unwrap_or(on), grantee);
        GRANTS.get(self.past.present, &key).map(|grant| grant.pack())
    }

    /// Returns false for the name or record of a table or view that has moved to a database where
    /// the caller may not read it. A privilege on all tables of the database in which the object
    /// was at the moment must not give access to the object.
    fn may_read(&self, key: &[u8], value: &[u8]) -> bool {
        let access = access_of(self.context, self.past.present);
        let today = match key.split_first() {
            _ if access.is_full() => None,
            Some((&tag::LAKE_OBJECTS, _)) => {
                let then: Object = decoded(value);
                self.moved(then.id, then.namespace)
            }
            Some((&tag::LAKE_OBJECT_NAMES, mut rest)) => {
                let namespace = u64::decode_key(&mut rest).expect("stored keys decode");
                self.moved(decoded::<Entry>(value).id, namespace)
            }
            _ => None,
        };
        today.is_none_or(|on| access.may(ObjectPrivilege::Select, on))
    }
}

/// Changes a table of a moment so that engines delete no file. An engine removes orphans without a
/// commit, so the catalog cannot refuse that, and all files written after the moment look like
/// orphans. Spark is stopped by `gc.enabled = false`. Trino lists the table's location, so the
/// table shows a subfolder without its files as the location. A table that has not changed since
/// the moment needs this too, because it may change while an engine has it in its cache.
pub(crate) fn fence(table: &mut Table<'_>) {
    // `PATHS` are properties such as `write.data.path`, and `GC` is `gc.enabled`.
    table.location = fence_folder(&table.location);
    table.properties.retain(|name, _| !PATHS.contains(&name.as_str()));
    table.properties.insert(GC.to_owned(), "false".to_owned());
}

/// Returns the location that moments show in the place of a table's own.
pub(crate) fn fence_folder(location: &str) -> String {
    format!("{location}/{FENCE}")
}

/// Checks that a new folder is not the location of a table at a moment, which a user may have
/// copied from an engine's `SHOW CREATE TABLE`. The same goes for a branch.
pub(crate) fn check_unfenced(warehouse: &Warehouse, url: &str) -> Result<(), Refusal> {
    check_outside(&warehouse.location, url)?;
    let below = url.strip_prefix(&warehouse.location).unwrap_or_default();
    // The check skips the folder directly in the warehouse. That folder lies in no table's
    // location, so it cannot be a fence, and a database may have this name.
    if below.split('/').skip(2).all(|name| name != FENCE) {
        return Ok(());
    }
    let message = format!(
        "Cannot use {url}: engines that read a point in time may delete all files in a directory \
         or prefix named {FENCE}. Choose another location"
    );
    Err(Refusal::new(Reason::Argument, message))
}

/// Returns the refusal for a change, if `name` is that of a moment or a branch.
pub fn read_only(store: &dyn ReadStore, name: &str) -> Option<Refusal> {
    if branches::named(store, name).is_some() {
        return Some(branches::only_in_lake(name));
    }
    let (Warehouse { name: catalog, .. }, ..) = split(store, name)?;
    let message = format!(
        "{name} is a point in time, which can only be read. Change the catalog {catalog}, or use \
         RESTORE"
    );
    Some(Refusal::new(Reason::Denied, message))
}

/// Returns the catalog and the moment in a name, and the tag in a prefix.
fn split<'n>(store: &dyn ReadStore, name: &'n str) -> Option<(Warehouse, String, Option<&'n str>)> {
    let of_prefix = || {
        let (catalog, rest) = name.split_once(AT)?;
        let mut parts = rest.splitn(3, '-');
        let mut number = || parts.next()?.parse::<u64>().ok();
        Some((catalog, format!("{}:{}", number()?, number()?), parts.next()))
    };
    let of_name = || name.rsplit_once('@').map(|(catalog, text)| (catalog, text.to_owned(), None));

    // The name of a tag may look like the end of a prefix.
    let find = |(catalog, text, tag)| Some((keys::warehouse(store, catalog)?, text, tag));
    let found = of_name().and_then(find).or_else(|| find(of_prefix()?))?;

    // A catalog that has this very name comes first.
    if keys::warehouse_id(store, name).is_some() {
        return None;
    }
    Some(found)
}

impl ReadStore for Shown<'_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        match key.first() {
            Some(&tag::WAREHOUSE_NAMES) => Some(self.warehouse.id.pack()),
            Some(&tag::WAREHOUSES) => Some(self.warehouse.pack()),
            // These rows describe the present document, and not that of the moment.
            Some(&(tag::RECENT | tag::CHECKED)) => None,
            Some(&tag::GRANTS) => self.grant(key),
            _ => self.past.get(key).filter(|value| self.may_read(key, value)),
        }
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let mut page = self.past.scan(low, high, reverse, max_rows);
        page.pairs.retain(|(key, value)| self.may_read(key, value));
        page
    }

    host_of!(past.present);
}
