//! Warns the author of a statement if, after that statement, a commit rule does less than it seems
//! to do.
//!
//! The router calls [`of_action`] and [`of_grant`] while it evaluates the statement. They look at a
//! limited number of the tables below the rule, and refuse nothing. There are four cases:
//!
//! - A *term*, one part of the condition of a row check, fits no table, as with a misspelt column.
//! - A database or table below has a weaker value of the same rule, which counts instead.
//! - An expression uses `new_rows`, but no table gives the statistics for it.
//! - A `GRANT` of `ALTER` lets the grantee end a rule.
//!
//! A *built-in* rule is turned on by a property `rule.*`. A *binding*, made by
//! `CREATE COMMIT RULE`, attaches any other rule to a *place*: a catalog (*warehouse*), database or
//! table. A `Securable` (`on`) is such a place in the form that privileges name. A *definition* is
//! the state's summary of columns and properties.

use quorate_guest::ReadStore;
use quorate_sql::RuleUse;

use crate::format::metadata::{Schema, columns};
use crate::format::names::dotted;
use crate::format::rows::condition::{Term, parse};
use crate::shared::grants::{ALL, Access, ObjectType, Securable};
use crate::state::command::Action;
use crate::state::given::for_tables;
use crate::state::keys::{
    self, DEFINITIONS, NAMESPACE_NAMES, NAMESPACES, OBJECT_NAMES, WAREHOUSES,
};
use crate::state::model::{Definition, Kind, Namespace, Properties, Warehouse};
use crate::state::rules::bindings::{self, BINDINGS, BY_PLACE, Edit};
use crate::state::rules::rows::{ROWS, STATISTICS};
use crate::state::rules::structures::STRUCTURES;
use crate::state::rules::{self, Switches, expression};

/// The limits of one search: the number of databases, tables and views that it looks at, and the
/// total size of their columns and properties in bytes.
const VISITED_MAX: usize = 1000;
const VISITED_BYTES_MAX: usize = 2 << 20;
/// The maximum number of terms of one condition that get a warning.
const TERMS_MAX: usize = 8;

/// A database, table or view that the caller sees.
struct Seen {
    id: u64,
    on: Securable,
    name: String,
    definition: Definition,
}

/// The databases, tables and views in a catalog or database, as far as the limits allow.
#[derive(Default)]
struct Content {
    all: Vec<Seen>,
    /// True if some were left out, because of a limit or because the caller does not see them.
    is_cut: bool,
}

impl Content {
    /// Collects everything below `top`, which is the id of the catalog or of a database.
    fn of(access: &Access<'_>, warehouse: u64, top: u64) -> Self {
        let store = access.store;
        let mut content = Self::default();
        let mut places = vec![top];
        let mut count = 0;
        let mut bytes = 0;
        while let Some(place) = places.pop() {
            let levels =
                NAMESPACES.get(store, &place).map(|found| found.levels).unwrap_or_default();
            let objects = OBJECT_NAMES.scan_prefix(store, &place).map(|((_, _, name), entry)| {
                (entry.id, Securable::object(warehouse, place, entry.kind, entry.id), name)
            });
            let nested = NAMESPACE_NAMES.scan_prefix(store, &(warehouse, place));
            let nested =
                nested.map(|((_, _, name), id)| (id, Securable::database(warehouse, id), name));

            for (id, on, name) in objects.chain(nested) {
                count += 1;
                if count > VISITED_MAX || bytes > VISITED_BYTES_MAX {
                    return Self { is_cut: true, ..content };
                } else if !access.sees(on) {
                    content.is_cut = true;
                    continue;
                }

                if on.object_type == ObjectType::Database {
                    places.push(id);
                }
                let seen = Seen::of(store, (id, on), dotted(&levels, Some(&name)));
                let Definition { columns, properties, .. } = &seen.definition;
                bytes += columns::bytes(columns);
                bytes +=
                    properties.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>();
                content.all.push(seen);
            }
        }
        content
    }

    /// Returns the warnings for the terms of a condition that fit no table.
    fn misfits(&self, store: &dyn ReadStore, key: &str, condition: &str) -> Vec<String> {
        // With the prefix `warn:`, a check only warns.
        let terms = parse(condition.strip_prefix("warn:").unwrap_or(condition)).unwrap_or_default();

        // `unfitted` has the terms that fit none of the tables seen so far. If a table had the
        // term's column, but in a form that the term cannot test, the reason is kept for the
        // warning.
        let mut unfitted: Vec<(Term, Option<String>)> =
            terms.into_iter().map(|term| (term, None)).collect();
        let tables = self.all.iter().filter(|seen| seen.on.object_type == Kind::Table.into());
        for table in tables {
            if unfitted.is_empty() {
                break;
            }
            // The state's copy of the table's schema, which a table of an earlier release may lack.
            let schema = STRUCTURES.get(store, &table.id).and_then(|structure| structure.schema);
            let schema = schema.and_then(|text| Schema::parse(&text).ok());
            unfitted.retain_mut(|(term, misfit)| {
                match schema.as_ref().map(|schema| term.field(schema)) {
                    // The state lacks the schema, so only the names of the columns can be compared.
                    None => table
                        .definition
                        .columns
                        .iter()
                        .all(|column| !term.begins_with(&column.name)),
                    // The table has no such column.
                    Some(None) => true,
                    Some(Some(field)) => match term.test(field) {
                        Ok(_) => false,
                        Err(why) => {
                            *misfit = Some(why);
                            true
                        }
                    },
                }
            });
        }

        let among = if self.is_cut { " among those that were examined" } else { "" };
        let texts = unfitted.into_iter().map(|(term, misfit)| match misfit {
            Some(why) => format!("A term of {key} fits no table{among}: {why}"),
            None => format!(
                "A term of {key} checks nothing yet: no table has the column {}{among}. Correct \
                 the name, unless such a table is still to come",
                term.column()
            ),
        });
        let mut texts = Vec::from_iter(texts);
        texts.dedup();
        texts.truncate(TERMS_MAX);
        texts
    }

    /// Returns the warning if a database or table below has a weaker value of `rule` than `value`.
    fn exception(&self, rule: &str, value: &str) -> Option<String> {
        let is_weaker = |seen: &&Seen| {
            let own = seen.definition.properties.get(rule);
            own.is_some_and(|own| rules::is_weaker(rule, Some(own), Some(value)))
        };
        let Seen { name, .. } = self.all.iter().find(is_weaker)?;
        Some(format!(
            "{name} has a weaker value of {rule}, and the nearest value counts. Change it there, \
             unless the exception is meant"
        ))
    }
}

impl Seen {
    fn of(store: &dyn ReadStore, (id, on): (u64, Securable), name: String) -> Self {
        let properties =
            || NAMESPACES.get(store, &id).map(|found| found.properties).unwrap_or_default();
        let of_database = || Definition { properties: properties(), ..Definition::default() };
        Self { id, on, name, definition: DEFINITIONS.get(store, &id).unwrap_or_else(of_database) }
    }

    /// Returns the settings of built-in rules on the databases and the catalog around this object.
    fn switches<'w>(&self, store: &dyn ReadStore, warehouse: &'w Warehouse) -> Switches<'w> {
        Switches::above(store, warehouse, self.on)
    }

    /// Returns a rule that applies only because of this object's own properties or bindings.
    fn own_rule(&self, store: &dyn ReadStore, warehouse: &Warehouse) -> Option<String> {
        let own = &self.definition.properties;
        let mut set = rules::properties().filter_map(|rule| Some((rule, own.get(rule)?)));
        // `lacks` is true if this value forbids something that the databases and the catalog around
        // the object allow.
        let found = set.find(|(rule, value)| self.switches(store, warehouse).lacks(rule, value));
        found
            .map(|(rule, _)| rule.to_owned())
            // If no property adds a rule, a binding on this very object may do so.
            .or_else(|| BY_PLACE.first(store, &(warehouse.id, self.id)))
    }
}

/// Returns the warnings for the command of a statement.
pub fn of_action(access: &Access<'_>, action: &Action) -> Vec<String> {
    let store = access.store;
    let (set, place) = match action {
        Action::CreateWarehouse { properties, .. } | Action::CreateNamespace { properties, .. } => {
            (properties, None)
        }
        Action::AlterWarehouse { warehouse, set }
        | Action::AmendWarehouse { warehouse, set, .. } => {
            (set, Some((warehouse.id, warehouse.id)))
        }
        Action::SetProperties { namespace, set, .. } => {
            let found = keys::live_namespace(store, *namespace);
            (set, found.map(|Namespace { warehouse, id, .. }| (warehouse, id)))
        }
        Action::Bind { name, edit } => return Vec::from_iter(of_binding(access, name, edit)),
        _ => return Vec::new(),
    };

    // A catalog's property for new tables counts as the property that the tables get:
    // `table-default.rule.naming` counts as `rule.naming`.
    let name = |key: &'_ String| for_tables(key).unwrap_or(key).to_owned();
    let set = Vec::from_iter(set.iter().filter(|(key, _)| name(key).starts_with(rules::PREFIX)));
    let content = match place {
        Some((warehouse, top)) if !set.is_empty() => Content::of(access, warehouse, top),
        _ => Content::default(),
    };

    let mut warnings = Vec::new();
    for (key, value) in set {
        // The built-in rule that checks new rows against a condition.
        if name(key) == ROWS.property {
            warnings.extend(content.misfits(store, key, value));
        }
        warnings.extend(content.exception(key, value));
    }
    warnings
}

/// Returns a warning if the binding is an expression that uses `new_rows`, but no table at its
/// place has the statistics turned on from which `new_rows` is filled.
fn of_binding(access: &Access<'_>, name: &String, edit: &Edit) -> Option<String> {
    let store = access.store;
    let old = BINDINGS.get(store, name);
    let (rule, settings, warehouse, id) = match (edit, &old) {
        (Edit::Create { rule, settings, warehouse, place, .. }, _) => {
            (rule, settings, *warehouse, *place)
        }
        (Edit::Alter { rule, settings, .. }, Some(old)) => {
            (rule.as_ref().unwrap_or(&old.rule), settings, old.warehouse, old.place)
        }
        _ => return None,
    };

    // `expression::RULE` stands for a rule that is an expression. The setting `CHECK` has the text
    // of the expression.
    let check = settings.get(RuleUse::CHECK)?;
    if rule != expression::RULE || !check.contains("new_rows") {
        return None;
    }

    let at = bindings::locate(store, warehouse, id)?;
    let warehouse = WAREHOUSES.get(store, &warehouse)?;
    let place = Seen::of(store, (id, at.on), String::new());
    let switches = place.switches(store, &warehouse);
    let is_on = |own: &Properties| STATISTICS.value_for(&switches, own).is_some();
    let below = || Content::of(access, warehouse.id, id).all;
    if is_on(&place.definition.properties)
        || below().iter().any(|seen| is_on(&seen.definition.properties))
    {
        return None;
    }

    Some(format!(
        "Commit rule {name} sees no rows: new_rows is null until you set '{}' = 'on' for {}",
        STATISTICS.property,
        at.full_name()
    ))
}

/// Returns the warning for a `GRANT` of `ALTER` that lets its grantee end a rule.
pub fn of_grant(access: &Access<'_>, on: Securable) -> Option<String> {
    let store = access.store;
    let warehouse = WAREHOUSES.get(store, &on.catalog)?;
    let id = match on.object_type {
        ObjectType::Catalog => return None,
        ObjectType::Database => on.database,
        _ => on.object,
    };

    // The id `ALL` stands for all objects of a type, in the catalog or in one database.
    let all = match (id, on.database) {
        (ALL, ALL) => Content::of(access, warehouse.id, warehouse.id).all,
        (ALL, database) => Content::of(access, warehouse.id, database).all,
        _ => {
            let at = bindings::locate(store, warehouse.id, id)?;
            if !access.sees(on) {
                return None;
            }
            vec![Seen::of(store, (id, on), dotted(&at.levels, at.name.as_deref()))]
        }
    };

    // Only the objects that the grant covers count. `sets` lists each target of a grant that covers
    // an object: the object itself, and wildcards such as all tables of its database.
    all.iter().filter(|seen| seen.on.sets().contains(&on)).find_map(|seen| {
        let rule = seen.own_rule(store, &warehouse)?;
        let name = &seen.name;
        Some(format!(
            "With ALTER on {name}, the grantee can end its commit rule {rule}. Put a rule that \
             must hold on a database around it or on the catalog"
        ))
    })
}
