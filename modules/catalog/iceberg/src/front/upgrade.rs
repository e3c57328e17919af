//! Lists the tables whose next ordinary append this version of the catalog would refuse or change.
//!
//! Before an upgrade, the host runs the new module on the rows of the one that is still active, and
//! reads this list with [`scan`]. Each table gets an imagined append of one row. The *effect* in a
//! row is `refused` if a commit rule forbids the append, `changed` if the append removes a
//! property, and `not checked` if only the table's files could tell.
//!
//! A *definition* is the state's summary of a table's columns and properties. A *client setting* is
//! a property that an engine could take for a setting of its own, and that commits remove.

use quorate_guest::{RelationPage, Value};

use super::rules::trial::example;
use crate::format::metadata::checked::short;
use crate::format::metadata::columns;
use crate::format::names::dotted;
use crate::shared::grants::Access;
use crate::state::client_settings::{self, CHECKED};
use crate::state::keys::{DEFINITIONS, OBJECTS, WAREHOUSES, live_namespace};
use crate::state::model::{Kind, Object};
use crate::state::rules::judge::plain;
use crate::state::rules::{
    CHANGED_BYTES_MAX, CHANGED_MAX, FullCase, FullRule, Judge, Operation, Side, Switches, rows,
};

/// The name of the list. Its columns are the table, the effect and the reason.
pub const NAME: &str = quorate_guest::contract::table::UPGRADE_EFFECTS.1;

/// The number of tables that are read for a page.
const PAGE_TABLES: u32 = 256;
/// The size of the definitions and of the rules' input after which a page ends, in bytes.
const PAGE_BYTES_MAX: usize = 512 << 10;

/// The result of the imagined append to one table.
#[derive(Default)]
struct TrialAppend {
    rows: Vec<Vec<Value>>,
    /// The bytes that the table counts towards [`PAGE_BYTES_MAX`].
    bytes: usize,
}

/// Returns one page. The cursor is the stored key of the next table.
pub fn scan(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    let objects = OBJECTS.page(access.store, cursor, PAGE_TABLES);
    let mut rows = Vec::new();
    let mut bytes = 0;

    for (id, table) in objects.entries.iter().filter(|(_, object)| object.kind == Kind::Table) {
        if bytes >= PAGE_BYTES_MAX {
            return RelationPage { rows, next: Some(OBJECTS.stored_key(id)) };
        }
        let tried = try_append(access, table).unwrap_or_default();
        rows.extend(tried.rows);
        bytes += tried.bytes;
    }
    RelationPage { rows, next: objects.next }
}

/// Tries an append to one table. Returns `None` for a table that is being dropped, or that the
/// caller cannot see.
fn try_append(access: &Access<'_>, table: &Object) -> Option<TrialAppend> {
    let store = access.store;
    let namespace = live_namespace(store, table.namespace)?;
    let warehouse = WAREHOUSES.get(store, &namespace.warehouse)?;
    let mut definition = DEFINITIONS.get(store, &table.id)?;
    if !access.sees(table.securable(warehouse.id)) {
        return None;
    }

    let levels = namespace.levels.clone();
    let name = format!("{}.{}", warehouse.name, dotted(&levels, Some(&table.name)));
    let mut found = Vec::new();
    let mut add = |effect: &str, reason: &str| {
        found.push(vec![name.as_str().into(), effect.into(), plain(reason).into()]);
    };

    let properties = &mut definition.properties;
    let mut bytes: usize = properties.iter().map(|(name, value)| name.len() + value.len()).sum();
    // The state keeps only a limited part of the properties.
    let may_have_more = properties.len() >= CHANGED_MAX || bytes >= CHANGED_BYTES_MAX;
    // `CHECKED` marks the tables whose metadata file was already checked for client settings.
    if may_have_more && !CHECKED.contains(store, &table.id) {
        add("not checked", "only its metadata file has all its properties");
    }
    for setting in client_settings::remove(&warehouse, properties) {
        add("changed", &format!("the next append removes the client setting {}", short(&setting)));
    }

    let append = example::append(store, table);
    // The *case* is the input of the rules. Its *sides* are the table before and after the append,
    // which are the same here.
    let side = Side::of(&levels, table, &definition);
    let case = FullCase::of(store, Operation::Commit, (&warehouse, table), side);
    let case = FullCase { before: Some(side), summary: Some(&append), ..case };
    // The properties of the databases and the catalog around the table, which turn rules on.
    let switches = Switches::of(store, &warehouse, Some(namespace));
    let mut judge = Judge::default();
    let objections = judge.objections_to(access.context, &case, (&switches, None));

    // The imagined append has no files, so a rule that needs their statistics cannot be tried.
    let is_on = |rule: &FullRule| rule.value_for(&switches, &definition.properties).is_some();
    // `STATISTICS` gives attached rules the statistics of new rows.
    let reads_rows = judge.has_rules && is_on(&rows::STATISTICS);
    let refuses_unknown = rows::refuses_unknown(&switches, &definition.properties);
    let has_default = switches.value(&definition.properties, rows::UNKNOWN.property).is_none();
    if reads_rows || refuses_unknown && !has_default {
        add("not checked", "its rules depend on the statistics in the files of a real append");
    }

    // Nobody has chosen the refusal of unknown results for these tables.
    let cure = "To let them pass as before 0.7.0, set rule.unknown-rows to warn";
    if has_default && refuses_unknown {
        add("not checked", &format!("its row checks refuse rows with an unknown result. {cure}"));
    } else if has_default && definition.properties.contains_key(rows::ENCRYPTION_KEY) {
        add("not checked", &format!("encrypted manifests stop merges and some deletes. {cure}"));
    }

    for objection in objections {
        // A rule that has failed may have used much time, so the page ends after this table.
        if objection.has_failed {
            bytes += PAGE_BYTES_MAX;
        }
        // With `warns`, the append would pass despite the objection.
        if !objection.warns && !reads_rows {
            let verb = if objection.has_failed { "cannot evaluate" } else { "forbids" };
            let reason = format!(
                "commit rule {} {verb} an append by {}: {}",
                objection.rule, access.context.caller.name, objection.reason
            );
            add("refused", &reason);
        }
    }

    Some(TrialAppend {
        rows: found,
        bytes: bytes + judge.bytes + columns::bytes(&definition.columns),
    })
}
