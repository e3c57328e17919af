//! Plans a restore: compares a table, database or catalog with its state at a point in time (the
//! *moment*). Reads no metadata file.
//!
//! The evaluation makes the plan to learn which files it must write. `apply::restore` makes the
//! plan again, compares the digests, and runs it. `parts` makes the plan of a large restore.
//!
//! Throughout, `now` is the present and `then` is the moment. An [`Item`] *rewinds* if its content
//! must go back, and has an *obstacle* if it cannot be restored. Tables and views are matched by
//! their ids. Databases are matched by their names, because one that is created again has another
//! id.
//!
//! A *document* is a metadata file. An *erased* table was removed from earlier moments by `ERASE
//! TABLE`, and an *unregistered* one has left for another catalog. A dropped table has its row in
//! `DEFINITIONS` only while it can be recovered. An *undo* is a restore that *covers* only the
//! objects of one merge or restore.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{Codec, ReadStore};

use super::model::{Reach, Restore, Rewound};
use super::{CHANGED_MAX, COMPARED_MAX, changed, too_large};
use crate::format::metadata::properties::restored;
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::digest::digest;
use crate::shared::grants::{Access, Securable};
use crate::state::holds::UNREGISTERED;
use crate::state::keys::{self, DEFINITIONS, DROPPED_PLACES, Levels, NAMESPACES, OBJECTS};
use crate::state::model::{Namespace, Object, Properties};
use crate::state::moments::{self, ERASED, Past};
use crate::state::owners::databases::LOCATION;
use crate::state::publication::lease::Covers;
use crate::state::removal;
use crate::state::restore::covers::UndoLimit;
use crate::state::rules::lost;

mod left;
pub mod parts;
pub(crate) mod reviewed;
mod undo;

/// The number of erased tables, and of unregistered ones, that a plan reads for its warnings.
const ERASED_MAX: usize = 256;
const WAS_ERASED: &str = "it stays as it is now, because it was erased from the history";

/// The differences between the present and a moment.
pub struct Plan {
    /// The id of the warehouse.
    pub warehouse: u64,
    /// The databases that differ, each before those in it.
    pub databases: Vec<Database>,
    /// The tables and views that may differ.
    pub items: Vec<Item>,
    /// The tables that stay as they are or share a folder, each with its warning.
    erased: Vec<(Placed, String)>,
    /// In an undo: the ids of the tables, views and databases that another command has changed too.
    overtaken: BTreeSet<u64>,
}

/// A database that differs from the moment.
pub struct Database {
    /// Its levels.
    pub levels: Vec<String>,
    /// Its record, unless it must be brought back.
    pub now: Option<Namespace>,
    /// The properties that it gets, unless it must be dropped.
    pub wanted: Option<Properties>,
    /// The object whose privileges decide who sees this difference: the database of the moment, or
    /// the present database if the moment had none with this name.
    pub on: Securable,
    /// The differences from the moment that remain.
    pub warnings: Vec<String>,
}

/// A table or view with the levels of its namespace.
#[derive(Clone)]
pub struct Placed {
    /// The record.
    pub object: Object,
    /// The levels.
    pub levels: Vec<String>,
}

/// A table or view that may differ from the moment.
pub struct Item {
    /// The object as it is, or as it was dropped.
    pub now: Placed,
    /// True if it is dropped.
    pub is_dropped: bool,
    /// The object at the moment, if it existed.
    pub then: Option<Placed>,
    /// True if its document must be read: to give it the content of the moment, or to find its
    /// files before it comes back.
    pub rewinds: bool,
    /// The reason why it cannot be restored.
    pub obstacle: Option<String>,
}

impl Placed {
    /// Returns the name with the levels of the namespace.
    pub fn name(&self) -> String {
        dotted(&self.levels, Some(&self.object.name))
    }

    pub(crate) fn live(store: &dyn ReadStore, warehouse: u64, id: u64) -> Option<Self> {
        let object = OBJECTS.get(store, &id)?;
        let namespace = NAMESPACES.get(store, &object.namespace)?;
        let is_live = namespace.warehouse == warehouse && keys::is_attached(store, &namespace);
        is_live.then_some(Self { object, levels: namespace.levels })
    }

    fn dropped(store: &dyn ReadStore, id: u64) -> Option<Self> {
        let ((_, Levels(levels), ..), dropped) = removal::dropped(store, id)?;
        DEFINITIONS.contains(store, &id).then_some(Self { object: dropped.object, levels })
    }

    /// Returns whether both have the same full name.
    pub(crate) fn is_at(&self, other: &Self) -> bool {
        self.levels == other.levels && self.object.name == other.object.name
    }
}

impl Item {
    /// Returns the id of the object.
    pub fn id(&self) -> u64 {
        self.now.object.id
    }

    /// Returns whether an object that exists gets another name.
    pub fn is_renamed(&self) -> bool {
        !self.is_dropped && self.then.as_ref().is_some_and(|then| !then.is_at(&self.now))
    }

    /// Returns whether the object is dropped, brought back or renamed.
    pub fn changes_name(&self) -> bool {
        self.is_dropped || self.then.is_none() || self.is_renamed()
    }

    /// Returns whether the state alone shows that the object changes.
    pub fn surely_changes(&self) -> bool {
        let is_other = |then: &Placed| then.object.current != self.now.object.current;
        self.changes_name() || self.rewinds && self.then.as_ref().is_some_and(is_other)
    }

    /// Returns the name that the object had at the moment, or else the present one.
    pub fn name(&self) -> String {
        self.then.as_ref().unwrap_or(&self.now).name()
    }

    /// Returns the refusal of the whole restore because of this object.
    pub fn refusal(&self, reason: Reason, why: &str) -> Refusal {
        Refusal::new(reason, format!("{}: {why}", self.heading()))
    }

    /// Returns the words before the reason in a refusal.
    pub(super) fn heading(&self) -> String {
        format!("Cannot restore {} {}", self.now.object.kind.name(), self.name())
    }

    /// Returns the item if it is or was in or below the namespace with the levels `top`. An item
    /// that has moved across that border gets an obstacle, because its restore would change another
    /// database.
    fn below(mut self, top: &[String]) -> Option<Self> {
        let is_inside = !self.is_dropped && self.now.levels.starts_with(top);
        let way = match self.then.as_ref().map(|then| then.levels.starts_with(top)) {
            Some(false) | None if !is_inside => return None,
            Some(true) if !is_inside && !self.is_dropped => "out of",
            Some(false) => "into",
            _ => return Some(self),
        };
        self.obstacle = Some(format!(
            "it has moved {way} {} and is {} now. Restore that table first, or the catalog",
            dotted(top, None),
            self.now.name()
        ));
        Some(self)
    }
}

impl Plan {
    /// Compares the present with the moment of a restore. With a `limit`, leaves out what the undo
    /// does not cover.
    ///
    /// # Errors
    /// Fails if the moment is no longer kept, or if too much has changed since.
    pub(crate) fn of(
        store: &dyn ReadStore,
        restore: &Restore,
        limit: Option<UndoLimit>,
    ) -> Result<Self, Refusal> {
        let warehouse = restore.warehouse;
        if !moments::is_kept(store, warehouse, restore.at.lsn) {
            let message =
                "Cannot restore: the point in time is no longer kept. Nothing was restored";
            return Err(Refusal::new(Reason::NoWarehouse, message));
        }
        let past = Past::new(store, warehouse, restore.at.lsn);

        // The tables of a dropped database are dropped by jobs. Until then they are neither live
        // nor recoverable, so no plan can be made for them.
        let levels = restore.reach.levels();
        let overlaps = |other: &[String]| other.starts_with(levels) || levels.starts_with(other);
        let mut places =
            DROPPED_PLACES.iter(store).filter(|(_, place)| place.warehouse == warehouse);
        if places.any(|(_, place)| overlaps(&place.levels)) {
            let message = "Cannot restore yet: the tables of a dropped database are still being \
                           dropped one by one. Try again in a few seconds";
            return Err(Refusal::new(Reason::Busy, message));
        }

        let sides = RestoreSides { now: store, past: &past, warehouse };
        let (mut items, mut names) = match &restore.reach {
            Reach::Table { levels, name } => (sides.table(levels, name)?, BTreeSet::new()),
            Reach::Below(levels) => sides.below(levels)?,
        };

        // An undo takes back only what its merge or restore has changed.
        let covers = Covers::of(restore, limit);
        items.retain(|item| covers.row(store, &OBJECTS.stored_key(&item.id())));
        names.retain(|levels| limit.is_none() || sides.covers_database(covers, levels));

        // The databases around something that comes back are brought back, but not changed.
        let mut missing_parents = BTreeSet::new();
        let kept = names.iter().filter(|levels| sides.then_database(levels).is_some());
        let namespaces = items.iter().filter_map(|item| Some(&item.then.as_ref()?.levels));
        for levels in namespaces.chain(kept).collect::<BTreeSet<_>>() {
            missing_parents.extend((1..=levels.len()).map(|end| levels[..end].to_vec()));
        }
        missing_parents.retain(|levels| keys::namespace_id(store, warehouse, levels).is_none());
        names.append(&mut missing_parents);

        let databases = names.into_iter().filter_map(|levels| sides.database(levels)).collect();
        let is_below = matches!(restore.reach, Reach::Below(_));
        let erased = if is_below { sides.erased(levels) } else { Vec::new() };

        let new = items.iter().filter(|item| item.then.is_none());
        let new: BTreeSet<_> = new.map(Item::id).collect();
        let mut plan = Self { warehouse, databases, items, erased, overtaken: BTreeSet::new() };
        // Leave out the tables that cannot be recovered, and keep later work out of an undo. `true`
        // asks for the warnings.
        sides.spare(&mut plan, true, |id| new.contains(&id));
        sides.keep_later(&mut plan, covers, true);
        Ok(plan)
    }

    /// Returns whether anything changes besides the content of tables and views.
    pub fn changes_names(&self) -> bool {
        self.databases.iter().any(Database::differs) || self.items.iter().any(Item::changes_name)
    }

    /// Returns the differences from the moment that remain, each with the name of its object.
    pub(crate) fn all_warnings(&self, drafts: &BTreeMap<u64, Rewound>) -> Vec<String> {
        let erased =
            self.erased.iter().map(|(table, why)| (table.name(), std::slice::from_ref(why)));
        let databases =
            self.databases.iter().map(|it| (dotted(&it.levels, None), &it.warnings[..]));
        let items = self.items.iter();
        let items = items.filter_map(|it| Some((it.name(), &drafts.get(&it.id())?.warnings[..])));

        let all = erased.chain(databases).chain(items);
        all.flat_map(|(name, texts)| texts.iter().map(move |text| format!("{name}: {text}")))
            .collect()
    }

    /// Returns a digest that changes with each change of the compared objects.
    pub fn digest(&self) -> [u8; 16] {
        let mut bytes = Vec::new();
        for Database { levels, now, .. } in &self.databases {
            bytes.extend([levels.pack(), now.pack()].concat());
        }
        for item in &self.items {
            bytes.extend(
                [item.id(), item.now.object.version, item.is_dropped.into()].to_vec().pack(),
            );
        }
        digest(&bytes)
    }

    /// Removes what the caller may not see. Returns whether any of it would change.
    pub(crate) fn hide(&mut self, access: &Access<'_>) -> bool {
        let warehouse = self.warehouse;
        self.erased.retain(|(table, _)| access.sees(table.object.securable(warehouse)));
        // Another database may have the name now.
        let sees = |Database { on, now, .. }: &Database| {
            let now = now.as_ref().map_or(*on, |now| Securable::database(warehouse, now.id));
            access.sees(*on) && access.sees(now)
        };

        // A hidden database that only has warnings does not change, and so must not refuse the
        // restore.
        self.databases.retain(|database| database.differs() || sees(database));
        let count = self.databases.len() + self.items.len();
        self.databases.retain(sees);
        self.items.retain(|item| access.sees(item.now.object.securable(warehouse)));
        self.databases.len() + self.items.len() < count
    }

    /// Checks that the caller sees all differences, and that each can be undone. Afterwards the
    /// plan has only what the caller sees.
    ///
    /// # Errors
    /// Fails with the first obstacle, or if too many objects are sure to change.
    pub fn check(&mut self, access: &Access<'_>) -> Result<(), Refusal> {
        if self.hide(access) {
            let message = "Access denied; the restore would change objects on which you have no \
                           privilege. Restore single tables, or ask an administrator";
            return Err(Refusal::new(Reason::Denied, message));
        }

        for item in &self.items {
            if let Some(why) = &item.obstacle {
                return Err(item.refusal(Reason::Argument, why));
            }
        }
        self.check_overtaken_databases()?;

        let databases = self.databases.iter().filter(|database| database.differs()).count();
        if databases + self.items.iter().filter(|item| item.surely_changes()).count() > CHANGED_MAX
        {
            return Err(too_large(CHANGED_MAX, "have changed"));
        }
        Ok(())
    }
}

/// A catalog at present and at a moment.
struct RestoreSides<'a> {
    now: &'a dyn ReadStore,
    past: &'a Past<'a>,
    warehouse: u64,
}

impl RestoreSides<'_> {
    /// Returns the tables in or below `top` that a restore must skip, each with its warning: those
    /// erased from the history since the moment, and those unregistered.
    fn erased(&self, top: &[String]) -> Vec<(Placed, String)> {
        let erased = ERASED.scan_prefix(self.now, &self.warehouse).take(ERASED_MAX);
        let erased = erased.filter(|(_, lsn)| self.past.lsn < *lsn);
        let erased = erased.filter_map(|((_, id), _)| Placed::live(self.now, self.warehouse, id));
        let unregistered = UNREGISTERED.iter(self.now).take(ERASED_MAX);
        let unregistered =
            unregistered.filter_map(|(id, _)| Placed::live(self.past, self.warehouse, id));
        let unregistered = unregistered.map(|table| (table.clone(), self.way_back(&table)));
        let all = erased.map(|table| (table, WAS_ERASED.to_owned())).chain(unregistered);
        all.filter(|(table, _)| table.levels.starts_with(top)).collect()
    }

    fn then_database(&self, levels: &[String]) -> Option<Namespace> {
        keys::namespace(self.past, self.warehouse, levels)
    }

    /// Compares the database with these levels. Returns `None` if it needs no change and no
    /// warning.
    fn database(&self, levels: Vec<String>) -> Option<Database> {
        let now = keys::namespace(self.now, self.warehouse, &levels);
        let then = self.then_database(&levels);
        let on = Securable::database(self.warehouse, then.as_ref().or(now.as_ref())?.id);
        let mut warnings = Vec::new();
        let wanted = then.map(|then| {
            let last = now.clone().or_else(|| self.past.last_of_dropped(then.id));
            let last = last.as_ref().unwrap_or(&then);
            // The properties of the moment, but with the latest values of those that protect data.
            let mut wanted = restored(&last.properties, &then.properties, &mut warnings);
            if let Some(url) = self.taken_folder(last)
                && now.is_none()
            {
                warnings.push(format!("it gets a default location, because {url} is taken"));
                wanted.remove(LOCATION);
            }
            wanted
        });

        if wanted.is_none()
            && let Some(dropped) = &now
        {
            warnings.extend(lost::with_database(self.now, dropped));
        }

        let database = Database { levels, now, wanted, on, warnings };
        (database.differs() || !database.warnings.is_empty()).then_some(database)
    }

    /// Compares one object. Returns `None` if it is as it was, erased or unregistered.
    fn item(&self, id: u64) -> Option<Item> {
        if self.past.is_erased(id) || UNREGISTERED.contains(self.now, &id) {
            return None;
        }

        let then = self.then(id);
        let (now, is_dropped, obstacle) = match Placed::live(self.now, self.warehouse, id) {
            Some(now) => (now, false, None),
            None => match (then.as_ref()?, Placed::dropped(self.now, id)) {
                (_, Some(dropped)) => (dropped, true, None),

                // The table lives on under another id, and is compared under that one.
                _ if self.new_id(id).is_some() => return None,
                // It cannot be recovered. The obstacle tells the user how to get it back.
                (then, None) => (then.clone(), true, Some(self.way_back(then))),
            },
        };

        let rewinds = is_dropped
            || then.as_ref().is_some_and(|then| then.object.metadata != now.object.metadata);
        let item = Item { now, is_dropped, then, rewinds, obstacle };
        (item.changes_name() || item.rewinds).then_some(item)
    }

    /// Compares the object that had a name at the moment, or else the one that has it now.
    fn table(&self, levels: &[String], name: &str) -> Result<Vec<Item>, Refusal> {
        let find = |store: &dyn ReadStore, levels: &[String], name: &str| {
            Some(keys::entry(store, keys::namespace_id(store, self.warehouse, levels)?, name)?.id)
        };
        let holder = find(self.now, levels, name);
        let Some(id) = find(self.past, levels, name).or(holder) else {
            let name = dotted(levels, Some(name));
            let message = format!("Table '{name}' exists neither now nor at that point in time");
            return Err(Refusal::new(Reason::NoTable, message));
        };

        if self.past.is_erased(id) {
            let name = dotted(levels, Some(name));
            let message = format!("Cannot restore table {name}: it was erased from the history");
            return Err(Refusal::new(Reason::Argument, message));
        }

        let id = self.new_id(id).unwrap_or(id);
        let is_away = UNREGISTERED.contains(self.now, &id) || !DEFINITIONS.contains(self.now, &id);
        if is_away && let Some(then) = self.then(id) {
            let message = format!("Cannot restore table {}: {}", then.name(), self.way_back(&then));
            return Err(Refusal::new(Reason::Argument, message));
        }

        let mut items: Vec<_> = self.item(id).into_iter().collect();
        // If another object has the name now, the restore drops that object or gives it its earlier
        // name, but does not rewind its content.
        let other = holder.filter(|holder| *holder != id).and_then(|holder| self.item(holder));
        items.extend(other.map(|other| Item { rewinds: false, ..other }));

        // Any further holder of a needed name is outside of this restore, and cannot make way.
        let ids: Vec<_> = items.iter().map(Item::id).collect();
        for item in &mut items {
            let holder =
                item.then.as_ref().and_then(|at| find(self.now, &at.levels, &at.object.name));
            if holder.is_some_and(|holder| !ids.contains(&holder)) {
                let why = "another table or view has that name now. Rename that one, or restore \
                           the database";
                item.obstacle.get_or_insert_with(|| why.to_owned());
            }
        }
        Ok(items)
    }

    /// Compares all that is in a database or the catalog. Also returns the levels of the databases
    /// that may differ.
    fn below(&self, top: &[String]) -> Result<(Vec<Item>, BTreeSet<Vec<String>>), Refusal> {
        let ids = changed::ids(self.past, top);
        let ids = ids.ok_or_else(|| too_large(COMPARED_MAX, "may have changed"))?;

        let (mut items, mut names) = (BTreeMap::new(), BTreeSet::new());
        for id in ids {
            let Some(item) = self.item(id) else {
                // The id is no changed table or view, but may be that of a database.
                let records =
                    [self.now, self.past as &dyn ReadStore].map(|store| NAMESPACES.get(store, &id));
                let records = records.into_iter().flatten();
                let levels =
                    records.filter(|it| it.warehouse == self.warehouse).map(|it| it.levels);
                names.extend(levels.filter(|levels| levels.starts_with(top)));
                continue;
            };
            items.extend(item.below(top).map(|item| (id, item)));
        }
        Ok((items.into_values().collect(), names))
    }
}

impl Database {
    /// Returns whether the restore changes the database.
    pub fn differs(&self) -> bool {
        self.now.as_ref().map(|now| &now.properties) != self.wanted.as_ref()
    }
}
