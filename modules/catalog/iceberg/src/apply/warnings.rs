//! Finds the warnings for the properties that an SQL statement sets.
//!
//! The catalog stores any property, so a misspelt one would silently have no effect. `run_in` adds
//! these warnings to the reply. For example, `rule.merge_only` gets "did you mean
//! `rule.merge-only`?". HTTP clients show no warnings, and get none.
//!
//! A `Doubt` is a property that looks like a setting of maintenance, but has a misspelt name, an
//! unreadable value or a wrong place. The last argument of `Doubt::of` is true for a catalog.

use quorate_sql::is_catalog_property;
use quorate_sql::limits::NEAR_CHARS_MAX;

use crate::format::maintenance::{SLIPS_MAX, is_near};
use crate::format::metadata::checked::Checked;
use crate::state::command::Action;
use crate::state::given::{for_tables, switches_on};
use crate::state::maintenance::settings::doubts::Doubt;
use crate::state::owners::databases::{LOCATION, is_folder};
use crate::state::rules;

/// The maximum number of warnings about the properties of one statement, as in MySQL.
const WARNINGS_MAX: usize = 64;

/// Returns the warnings of the evaluation, and one for each property that is not followed.
pub(super) fn of(action: &Action) -> Vec<String> {
    match action {
        Action::CreateWarehouse { properties: set, .. }
        | Action::AlterWarehouse { set, .. }
        | Action::AmendWarehouse { set, .. } => set
            .iter()
            .filter_map(|(name, value)| of_catalog_property(name, value))
            .take(WARNINGS_MAX)
            .collect(),
        Action::CreateNamespace { properties: set, .. } | Action::SetProperties { set, .. } => {
            let place = set.get(LOCATION).filter(|text| !is_folder(text));
            let place =
                place.map(|_| format!("'{LOCATION}' is no URL: the default location is used"));
            let doubts = set.iter().filter_map(|(name, value)| of_object_property(name, value));
            doubts.chain(place).take(WARNINGS_MAX).collect()
        }
        Action::Commit(swap) => {
            // The evaluation's own warnings travel in the summary of the commit.
            let found = swap.summary.effects.iter().flat_map(|effects| effects.warnings.clone());
            let set = swap.summary.properties.iter();
            let doubts =
                set.filter_map(|change| of_object_property(&change.name, change.value.as_deref()?));
            // So do the names of the properties that the evaluation has taken out of the metadata.
            let removed = swap.summary.carried().into_iter().flat_map(Checked::warnings);
            found.chain(doubts.take(WARNINGS_MAX)).chain(removed).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the warning for a property of a database, table or view.
fn of_object_property(name: &str, value: &str) -> Option<String> {
    misspelt_rule(name, value).or_else(|| Some(Doubt::of(name, value, false)?.warning(name)))
}

/// Returns the warning for a name that is almost that of a rule. A name that begins with exactly
/// `rule.` gets no warning, because the statement is refused if no such rule exists.
fn misspelt_rule(name: &str, value: &str) -> Option<String> {
    let plain = name.trim().to_ascii_lowercase().replace(['_', ' '], "-");
    // A name means a rule if it has a few wrong letters, something before it, or no `rule.`.
    let is_meant = |rule: &&str| {
        let own = &rule[rules::PREFIX.len()..];
        is_near(plain.as_bytes(), rule.as_bytes(), SLIPS_MAX)
            || plain.ends_with(rule)
            || own.contains('-') && plain == own
    };

    let advice = match rules::properties().find(is_meant) {
        _ if name.starts_with(rules::PREFIX) || value.is_empty() => return None,
        Some(rule) => format!("did you mean {rule}?"),
        None if plain.starts_with("rules.") || plain.starts_with(rules::PREFIX) => {
            format!("the commit rules are {}", Vec::from_iter(rules::properties()).join(", "))
        }
        None => return None,
    };

    let name: String = name.chars().take(NEAR_CHARS_MAX).collect();
    Some(format!("Property '{name}' is kept but has no effect: {advice}"))
}

/// Returns the warning for a property of a catalog.
fn of_catalog_property(key: &str, value: &str) -> Option<String> {
    // `for_tables` gives the name without `table-default.` or `table-override.`, if it has one of
    // these.
    if let Some(warning) = misspelt_rule(for_tables(key).unwrap_or(key), value) {
        return Some(warning);
    } else if let Some(doubt) = Doubt::of(key, value, true) {
        return Some(doubt.warning(key));
    }

    // `switches_on` finds `maintenance = on`, which new tables never get as a default.
    let why = match for_tables(key) {
        _ if !is_catalog_property(key) => "docs/reference/sql.md lists the properties of a catalog",
        Some(name) if switches_on(name, value) => "set maintenance, which all tables inherit",
        name => return of_object_property(name?, value),
    };
    let key: String = key.chars().take(NEAR_CHARS_MAX).collect();
    Some(format!("Property '{key}' is kept but has no effect: {why}"))
}
