//! Reads and checks the properties that steer maintenance.
//!
//! A table, its databases and its catalog can each have a property, and the nearest value counts:
//! `maintenance = off` on a table overrides `on` on its catalog. That property is the *switch*.
//! Tasks and holds read the values through [`Settings`]. `apply` calls the `check_` functions when
//! a user sets properties. A *doubt* is a property that looks like a setting but cannot be
//! followed. It *spares* whatever it may have been meant to keep.
//!
//! A *clean* is the task that deletes unused files, and a *hold* is a reason to keep files. A
//! *place* is a catalog, database, table or view. In an object of privileges, the id `ALL` stands
//! for all databases or tables.

use std::borrow::Cow;

use quorate_guest::{ReadStore, WriteStore};
use quorate_sql::ObjectPrivilege;

use self::doubts::{Doubt, Spared};
use super::SECOND_US;
use super::model::{SWITCHES, Switch};
use crate::format::maintenance::{
    CLEAN_INTERVAL, FILE_AGE, INTERVAL, LONGEST_PAUSE, OF_CATALOG, OF_EXPIRY, REF_AGE,
    SEARCH_INTERVAL, SMALL_FILES, SNAPSHOT_AGE, SNAPSHOTS_KEPT,
};
pub use crate::format::maintenance::{LONGEST_WRITE, SWITCH};
use crate::format::metadata::{FOREVER, Origin, Policy, Summary};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::duration;
use crate::shared::grants::{ALL, Access, Securable};
use crate::state::keys::{DEFINITIONS, NAMESPACES};
use crate::state::model::{Kind, Namespace, Object, Properties, Warehouse};

pub(crate) mod doubts;

const FILE_BYTES: &str = "write.target-file-size-bytes";

const HOUR_US: u64 = 3600 * SECOND_US;
const DAY_US: u64 = 24 * HOUR_US;
/// The longest pause of a streaming writer while its property is not understood: a century.
const UNCLEAR_PAUSE_US: u64 = 36_500 * DAY_US;
/// The number of switches that [`is_used`] reads. If a catalog has more, that function assumes that
/// one of them is on.
const SWITCHES_MAX: usize = 256;

/// The settings of a table, a database or a catalog.
pub struct Settings<'a> {
    /// The catalog.
    pub warehouse: &'a Warehouse,
    /// The ids and properties of the table and its databases, the nearest first.
    inner: Vec<(u64, Cow<'a, Properties>)>,
}

impl<'a> Settings<'a> {
    /// Returns the settings of a catalog.
    pub fn of_catalog(warehouse: &'a Warehouse) -> Self {
        Self { warehouse, inner: Vec::new() }
    }

    /// Reads the settings of a database.
    pub fn of(store: &dyn ReadStore, warehouse: &'a Warehouse, namespace: &'a Namespace) -> Self {
        let parent = |child: &Namespace| {
            if child.parent == child.warehouse {
                return None;
            }
            NAMESPACES.get(store, &child.parent)
        };
        let outer = std::iter::successors(parent(namespace), parent);
        let mut inner = vec![(namespace.id, Cow::Borrowed(&namespace.properties))];
        inner.extend(outer.map(|database| (database.id, Cow::Owned(database.properties))));
        Self { warehouse, inner }
    }

    /// Returns the settings of a table with these properties in this database.
    pub fn with<'s>(&'s self, id: u64, properties: Cow<'s, Properties>) -> Settings<'s> {
        let outer = self.inner.iter().map(|(id, properties)| (*id, Cow::Borrowed(&**properties)));
        let inner = [(id, properties)].into_iter().chain(outer).collect();
        Settings { warehouse: self.warehouse, inner }
    }

    /// Reads the settings of a table in this database.
    pub fn table(&self, store: &dyn ReadStore, id: u64) -> Settings<'_> {
        self.with(id, Cow::Owned(DEFINITIONS.get(store, &id).unwrap_or_default().properties))
    }

    /// Returns the properties of the table, database or catalog itself.
    pub fn own(&self) -> &Properties {
        self.inner.first().map_or(&self.warehouse.properties, |(_, properties)| properties)
    }

    /// Returns whether maintenance is on.
    pub fn is_on(&self, store: &dyn ReadStore) -> bool {
        let Warehouse { id, properties, .. } = self.warehouse;
        self.inner_switch(store).or_else(|| switch(store, (*id, *id), properties)).unwrap_or(false)
    }

    /// Returns what is spared for properties that the catalog cannot follow, at any level.
    fn spared(&self) -> Spared {
        let inner = self.inner.iter().map(|(_, own)| doubts::spared(own, false));
        inner.fold(doubts::spared(&self.warehouse.properties, true), Spared::max)
    }

    /// Returns the doubts that spare something, the nearest first.
    pub(crate) fn doubts(&self) -> impl Iterator<Item = (&str, Doubt)> {
        let inner = self.inner.iter().flat_map(|(_, own)| doubts::all(own, false));
        inner.chain(doubts::all(&self.warehouse.properties, true))
    }

    /// Returns whether it is unclear which files must stay. No switch counts then.
    pub(crate) fn is_unclear(&self) -> bool {
        self.spared() == Spared::Everything
    }

    /// Returns the nearest switch below the catalog, or `off` if it is unclear what must stay.
    pub fn inner_switch(&self, store: &dyn ReadStore) -> Option<bool> {
        if self.is_unclear() {
            return Some(false);
        }
        self.inner.iter().find_map(|(id, own)| switch(store, (self.warehouse.id, *id), own))
    }

    /// Returns the nearest value that `read` accepts. Some settings count only in the catalog.
    fn find<T>(&self, name: &str, read: impl Fn(&str) -> Option<T>) -> Option<T> {
        let inner = if OF_CATALOG.contains(&name) { &[][..] } else { &self.inner[..] };
        let all = inner.iter().map(|(_, own)| &**own).chain([&self.warehouse.properties]);
        all.filter_map(|properties| properties.get(name)).find_map(|value| read(value))
    }

    /// Returns the nearest value of a property that is `true` or `false`.
    pub fn is_true(&self, name: &str) -> Option<bool> {
        self.find(name, |value| value.to_ascii_lowercase().parse().ok())
    }

    fn number(&self, name: &str) -> Option<i64> {
        self.find(name, |value| value.parse().ok().filter(|number| *number > 0))
    }

    /// Returns the least time between two expiries or compactions of a table.
    pub fn interval_us(&self) -> u64 {
        self.find(INTERVAL, time_us).unwrap_or(HOUR_US)
    }

    /// Returns the least time between two cleans.
    pub fn clean_interval_us(&self) -> u64 {
        self.find(CLEAN_INTERVAL, time_us).unwrap_or(DAY_US)
    }

    /// Returns the time for which cleans trust a search for the tables of other catalogs.
    pub(crate) fn search_interval_us(&self) -> Option<u64> {
        self.find(SEARCH_INTERVAL, time_us)
    }

    /// Returns the time that the slowest writer takes.
    pub fn longest_write_us(&self) -> u64 {
        self.find(LONGEST_WRITE, time_us).unwrap_or(DAY_US)
    }

    /// Returns the age below which no file is deleted.
    pub fn file_age_us(&self) -> u64 {
        self.find(FILE_AGE, time_us).unwrap_or(3 * DAY_US).max(self.longest_write_us())
    }

    /// Returns the time after which a streaming writer counts as ended.
    pub(crate) fn pause_us(&self) -> u64 {
        // If `maintenance.longest-pause` is not understood, no writer may count as ended. Turning
        // maintenance off is not enough: cleans that are run by hand still delete files, and a
        // writer that the catalog has once forgotten is not remembered when the property is
        // corrected.
        if self.doubts().any(|(_, doubt)| doubt.is_about(LONGEST_PAUSE)) {
            return UNCLEAR_PAUSE_US;
        }
        self.find(LONGEST_PAUSE, time_us).unwrap_or(30 * DAY_US)
    }

    /// Returns the number of small files and delete files from which a table needs a compaction.
    pub fn small_files(&self) -> u64 {
        self.number(SMALL_FILES).map_or(50, i64::unsigned_abs)
    }

    /// Returns the size from which a file is not small: three quarters of the target, as in Spark.
    pub fn small_bytes(&self) -> u64 {
        (self.number(FILE_BYTES).map_or(512 << 20, i64::unsigned_abs) / 4 * 3).max(1)
    }

    /// Returns the nearest value of a limit of expiry, such as the maximum age of snapshots. An
    /// unreadable value, which a registered table may bring, keeps everything. The value of the
    /// database or catalog is not used instead, because the unreadable one may have been meant to
    /// keep more.
    fn limit(&self, name: &str, least: i64) -> Option<i64> {
        self.find(name, |value| {
            Some(value.parse().ok().filter(|number| *number >= least).unwrap_or(FOREVER))
        })
    }

    /// Returns the limits of expiry. The defaults are those of Iceberg.
    pub fn policy(&self) -> Policy {
        let ms = |us: u64| (us / 1000).cast_signed();
        let keep = self.limit(SNAPSHOTS_KEPT, 1).unwrap_or(1);
        let spared = (self.spared() >= Spared::Snapshots).then_some(FOREVER);
        Policy {
            age_ms: spared.or(self.limit(SNAPSHOT_AGE, 0)).unwrap_or(ms(5 * DAY_US)),
            keep: u32::try_from(keep).unwrap_or(u32::MAX),
            ref_age_ms: spared.or(self.limit(REF_AGE, 0)).unwrap_or(FOREVER),
            pause_ms: ms(self.pause_us()),
        }
    }
}

/// Reads a duration above zero.
pub fn time_us(text: &str) -> Option<u64> {
    duration::parse("", text).ok().filter(|us| *us > 0)
}

/// Reads `on` or `off`, in any case.
fn flag(value: &str) -> Option<bool> {
    if value.eq_ignore_ascii_case("on") {
        Some(true)
    } else if value.eq_ignore_ascii_case("off") {
        Some(false)
    } else {
        None
    }
}

/// Returns the switch that one catalog, database, table or view has itself. `key` has the id of the
/// warehouse and that of the place.
pub fn switch(store: &dyn ReadStore, key: (u64, u64), properties: &Properties) -> Option<bool> {
    let is_catalog = key.0 == key.1;
    if doubts::switches_off(properties, is_catalog) {
        return Some(false);
    }

    // Earlier releases let anybody store `on` in the properties. So `on` counts only if
    // `set_switch` has also written a row, which shows that the user's privileges were checked.
    let is_on = flag(properties.get(SWITCH)?)?;
    let is_set = || SWITCHES.get(store, &key).is_some_and(|row| row.own == Some(true));
    (!is_on || is_set()).then_some(is_on)
}

/// Records the value that a place was given; `None` if the property was removed.
pub fn set_switch(store: &mut dyn WriteStore, key: (u64, u64), value: Option<&str>) {
    if value.and_then(flag) == Some(true) {
        SWITCHES.put(store, &key, &Switch { own: Some(true), around: None });
    } else if SWITCHES.contains(store, &key) {
        SWITCHES.delete(store, &key);
    }
}

/// Returns whether maintenance may be on anywhere in a catalog.
pub fn is_used(store: &dyn ReadStore, warehouse: u64) -> bool {
    let mut rows = SWITCHES.scan_prefix(store, &warehouse).enumerate();
    // `around` is the switch that a purged table has inherited when it was dropped.
    rows.any(|(count, (_, row))| count == SWITCHES_MAX || row.own.or(row.around) == Some(true))
}

/// Checks the properties that a catalog gets. `all` are those that it has then.
///
/// # Errors
/// Fails if the files of a running writer could be deleted.
pub fn check_catalog(set: &Properties, all: &Properties) -> Result<(), Refusal> {
    if !set.contains_key(FILE_AGE) && !set.contains_key(LONGEST_WRITE) {
        return Ok(());
    }

    let write = all.get(LONGEST_WRITE).map_or("1d", String::as_str);
    match all.get(FILE_AGE) {
        Some(age) if time_us(age).is_some_and(|us| us < time_us(write).unwrap_or(DAY_US)) => {
            let message = format!(
                "{FILE_AGE} = {age} is below {LONGEST_WRITE} = {write}, so files of running \
                 writers could be deleted. Raise the first, or lower the second if no writer takes \
                 that long"
            );
            Err(Refusal::new(Reason::Argument, message))
        }
        _ => Ok(()),
    }
}

/// Checks the properties that a database gets.
///
/// # Errors
/// Fails if the caller may not switch maintenance on or let snapshots expire.
pub fn check_database(
    access: &Access<'_>,
    warehouse: &Warehouse,
    set: &Properties,
) -> Result<(), Refusal> {
    // The switch of a database also applies to its nested databases, even to those that are created
    // later. So the caller needs the privilege on all tables of the catalog.
    let tables = Securable::object(warehouse.id, ALL, Kind::Table, ALL);
    set.iter()
        .try_for_each(|(name, value)| check_inner(access, warehouse, tables, (name, value)))?;

    let may_alter = |on: Securable| access.may(ObjectPrivilege::Alter, on);
    match OF_EXPIRY.iter().find(|name| set.contains_key(**name)) {
        Some(name) if !may_alter(Securable::catalog(warehouse.id)) && !may_alter(tables) => {
            let message = format!(
                "Access denied; {name} lets snapshots expire, so for a database you need ALTER on \
                 CATALOG {} or on all its tables. Or set it on each table",
                warehouse.name
            );
            Err(Refusal::new(Reason::Denied, message))
        }
        _ => Ok(()),
    }
}

/// Checks the properties that a commit sets. A registered document may have any.
///
/// # Errors
/// As [`check_database`].
pub fn check_commit(
    access: &Access<'_>,
    warehouse: &Warehouse,
    object: &Object,
    summary: &Summary,
) -> Result<(), Refusal> {
    if is_registered(summary) {
        return Ok(());
    }
    let mut set = summary
        .properties
        .iter()
        .filter_map(|change| Some((&*change.name, change.value.as_deref()?)));
    set.try_for_each(|property| {
        check_inner(access, warehouse, object.securable(warehouse.id), property)
    })
}

/// Returns whether a commit registers a metadata file that was written elsewhere. The properties in
/// such a file cannot switch maintenance on.
pub fn is_registered(summary: &Summary) -> bool {
    summary.effects.as_ref().is_some_and(|effects| effects.origin == Origin::Registered)
}

/// Checks that the caller may set a property below the catalog.
fn check_inner(
    access: &Access<'_>,
    warehouse: &Warehouse,
    tables: Securable,
    (name, value): (&str, &str),
) -> Result<(), Refusal> {
    if name == SWITCH && flag(value) == Some(true) {
        return check_deletion(access, warehouse, tables, "switch it on");
    }
    Ok(())
}

/// Checks that the caller may have files of `tables` deleted: it must be able to switch maintenance
/// on for the whole catalog, or to drop them with their files.
pub fn check_deletion(
    access: &Access<'_>,
    warehouse: &Warehouse,
    tables: Securable,
    wish: &str,
) -> Result<(), Refusal> {
    if access.may(ObjectPrivilege::Alter, Securable::catalog(warehouse.id))
        || access.may(ObjectPrivilege::Drop, tables)
    {
        return Ok(());
    }
    let message = format!(
        "Access denied; maintenance deletes files, so to {wish} you need ALTER on CATALOG {} \
         or DROP on {}",
        warehouse.name,
        if tables.object == ALL { "all its tables" } else { "the table" },
    );
    Err(Refusal::new(Reason::Denied, message))
}
