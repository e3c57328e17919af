//! Commit rules: conditions that each change of a table or view must fulfil.
//!
//! A *case* is the change as a rule sees it, with a *side* before and a side after it. A *switch*
//! is a property such as `rule.no-drop = on`. A *guard* is a rule that forbids drops.
//!
//! A rule judges a change when its command is applied, so no client can get round the rule. The
//! command was already judged when the request was evaluated, and the module `once` says when
//! `apply` may reuse that verdict. There are two kinds of rules:
//!
//! - A built-in rule is switched on by a property of a table, a namespace or a warehouse. The
//!   nearest one counts, so that a weaker value in a table makes an exception, which needs `ALTER`
//!   where the rule was set: see [`Switches`]. A commit that changes the property itself is judged
//!   by its old value.
//! - An installed component is named by one of the [`bindings`], and gets the change as `json`.
//!   A binding can also have an `expression` over that JSON.
//!
//! To add a built-in rule, write a file like `columns` and add its constant to `RULES`. One that
//! has a parameter or judges drops is written like `format` or `no_drop`, and goes to `FULL_RULES`.
//! A rule must depend on its case only, because every frontend must come to the same result.
//!
//! A *document* is a metadata file. A `Summary` is what a command tells about the change of a
//! document, and a `Definition` has a table's columns and properties. A *binding* attaches an
//! installed rule to a catalog, database or table. The *levels* of a namespace are its nested
//! names.

use quorate_guest::ReadStore;

use super::model::{Definition, Namespace, Object, Properties, Warehouse};
use crate::format::metadata::Summary;
use crate::format::refusal::{Reason, Refusal};

mod append_only;
pub mod bindings;
pub(crate) mod blinding;
mod columns;
pub mod condition;
pub mod counts;
pub mod expression;
mod format;
pub mod guards;
pub mod inherited_bindings;
pub(crate) mod json;
pub(crate) mod judge;
pub(crate) mod lost;
pub(crate) mod merge_only;
mod naming;
mod no_drop;
pub(crate) mod object_facts;
mod once;
pub(crate) mod provenance;
pub mod refusals;
mod required;
pub(crate) mod rows;
pub mod structures;
pub(super) mod switches;

pub use judge::{Judge, Objection};
pub use switches::Switches;

/// The built-in rules that judge a [`Case`].
const RULES: [Rule; 2] = [naming::RULE, columns::RULE];
/// The built-in rules that judge a [`FullCase`].
const FULL_RULES: [FullRule; 5] =
    [append_only::RULE, no_drop::RULE, format::RULE, required::RULE, merge_only::RULE];
/// The beginning of the properties that switch rules on.
pub const PREFIX: &str = "rule.";
/// The value that switches a rule off.
const OFF: &str = "off";
/// The word before a value with which a rule only warns.
const WARN: &str = "warn";
/// The number of changed properties, and their size in bytes, from which a summary may lack some.
pub(crate) const CHANGED_MAX: usize = 1000;
pub(crate) const CHANGED_BYTES_MAX: usize = 197_000;

/// A built-in rule with one value, which judges no drops.
struct Rule {
    /// The property that switches the rule on.
    property: &'static str,
    /// The value that does so.
    on: &'static str,
    /// Returns whether the rule also holds where no property is set.
    by_default: fn() -> bool,
    /// Returns the reason if the change breaks the rule.
    check: fn(&Case<'_>) -> Result<(), String>,
}

/// Any built-in rule.
#[derive(Clone, Copy)]
pub(crate) struct FullRule {
    /// The property that switches the rule on.
    pub property: &'static str,
    /// The values that do so.
    values: SwitchValues,
    /// Returns whether a rule with one value also holds where no property is set.
    by_default: fn() -> bool,
    /// True if the rule forbids drops.
    is_guard: bool,
    /// Returns the reason if the change breaks the rule.
    check: RuleFunction,
}

/// The function of a rule.
#[derive(Clone, Copy)]
enum RuleFunction {
    /// The check of a [`Rule`], which gets only the change.
    Plain(fn(&Case<'_>) -> Result<(), String>),
    /// A check that gets the change and the value of the rule's property.
    Full(fn(&FullCase<'_>, &str) -> Result<(), String>),
}

/// The values that switch a rule on.
#[derive(Clone, Copy)]
enum SwitchValues {
    /// This word.
    One(&'static str),
    /// A parameter.
    Many {
        /// The valid values, for messages.
        called: &'static str,
        /// Returns whether a value is valid.
        is_valid: fn(&str) -> bool,
        /// Returns whether the first value allows something that the second one forbids.
        is_weaker: fn(&str, &str) -> bool,
    },
}

/// The setting of a rule that is on.
#[derive(Clone, Copy)]
struct Setting<'a> {
    value: &'a str,
    warns: bool,
}

/// The kind of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(missing_docs, reason = "docs/use/commit-rules.md lists them")]
pub enum Operation {
    Create,
    Commit,
    Register,
    Rename,
    Drop,
    Erase,
    Recover,
    Restore,
    Check,
}

/// A change after which the table or view exists.
pub struct Case<'a> {
    /// The object, with the name that it has after the change.
    pub object: &'a Object,
    /// The definition before the change; `None` if the object is new, or is checked as it is.
    pub before: Option<&'a Definition>,
    /// The definition after the change.
    pub after: &'a Definition,
    /// The change of the metadata document; `None` if that stays.
    pub summary: Option<&'a Summary>,
}

impl Case<'_> {
    /// Returns whether columns may have been added, dropped or renamed.
    fn changes_columns(&self) -> bool {
        self.summary.is_some_and(|it| it.columns.is_some() || !it.dropped.is_empty())
    }
}

/// Any change that is judged. It has at least one side.
pub struct FullCase<'a> {
    /// The state.
    pub store: &'a dyn ReadStore,
    /// The kind of the change.
    pub operation: Operation,
    /// The warehouse.
    pub warehouse: &'a Warehouse,
    /// The table or view, with the snapshots that it has before the change.
    pub object: &'a Object,
    /// The table or view before the change; `None` if it is new, recovered or checked.
    pub before: Option<Side<'a>>,
    /// The same after the change; `None` if it is dropped or erased.
    pub after: Option<Side<'a>>,
    /// The change of the metadata document; `None` if that stays.
    pub summary: Option<&'a Summary>,
    /// True if the new document has another history.
    pub is_replaced: bool,
}

/// A table or view before or after a change.
#[derive(Clone, Copy)]
pub struct Side<'a> {
    /// The levels of the namespace.
    pub levels: &'a [String],
    /// The name.
    pub name: &'a str,
    /// The version of the format.
    pub format: u64,
    /// The URL of the folder.
    pub location: &'a str,
    /// The columns and properties.
    pub definition: &'a Definition,
}

impl<'a> Side<'a> {
    /// Describes a table or view as its record has it.
    pub fn of(levels: &'a [String], object: &'a Object, definition: &'a Definition) -> Self {
        let Object { name, format, location, .. } = object;
        Self { levels, name, format: *format, location, definition }
    }
}

impl<'a> FullCase<'a> {
    /// Returns a case in which the document stays, and which has only the side that the operation
    /// leaves or takes.
    pub fn of(
        store: &'a dyn ReadStore,
        operation: Operation,
        (warehouse, object): (&'a Warehouse, &'a Object),
        side: Side<'a>,
    ) -> Self {
        let ends = matches!(operation, Operation::Drop | Operation::Erase);
        Self {
            store,
            operation,
            warehouse,
            object,
            before: ends.then_some(side),
            after: (!ends).then_some(side),
            summary: None,
            is_replaced: false,
        }
    }

    /// Returns the side that gives the object its name in messages: the side after the change, or
    /// the side before a drop or an erasure.
    pub fn named(&self) -> Side<'a> {
        self.after.or(self.before).expect("a case has a side")
    }

    /// Returns the side whose properties switch rules on: the old one, so that a commit cannot
    /// switch off the rule that judges it.
    pub(crate) fn ruling(&self) -> Side<'a> {
        self.before.unwrap_or_else(|| self.named())
    }

    /// Returns the side before the change, if the table or view stays in its namespace.
    fn earlier_here(&self) -> Option<Side<'a>> {
        self.before.filter(|before| before.levels == self.named().levels)
    }
}

/// Returns all built-in rules.
fn all() -> impl Iterator<Item = FullRule> {
    RULES.iter().map(Rule::full).chain(FULL_RULES).chain(rows::RULES)
}

/// Returns the properties of all built-in rules.
pub fn properties() -> impl Iterator<Item = &'static str> {
    all().map(|rule| rule.property)
}

/// Returns whether the columns of a table are judged. `properties` are those of the table, its
/// namespace and its warehouse.
pub fn keeps_columns(properties: &[&Properties]) -> bool {
    columns::RULE.setting(properties).is_some()
}

/// Returns the switches that are on among these properties, and whose rules this catalog lacks.
pub fn unknown(properties: &Properties) -> impl Iterator<Item = (&String, &String)> {
    switches_in(properties).filter(|(name, value)| FullRule::find(name).is_none() && *value != OFF)
}

/// Returns whether a statement that sets a property to this value removes a rule.
pub(crate) fn is_removal(name: &str, value: &str) -> bool {
    name.starts_with(PREFIX) && value.is_empty()
}

/// Returns whether more properties may have changed than a summary names. The definition after the
/// change then lacks those changes too.
fn may_lack_properties(summary: &Summary) -> bool {
    let changes = summary.properties.iter();
    let sizes = changes.map(|one| one.name.len() + one.value.as_ref().map_or(0, String::len));
    summary.properties.len() >= CHANGED_MAX || sizes.sum::<usize>() >= CHANGED_BYTES_MAX
}

/// Returns the properties that are named like rules.
fn switches_in(properties: &Properties) -> impl Iterator<Item = (&String, &String)> {
    properties.range(PREFIX.to_owned()..).take_while(|(name, _)| name.starts_with(PREFIX))
}

impl Rule {
    fn full(&self) -> FullRule {
        let (values, check) = (SwitchValues::One(self.on), RuleFunction::Plain(self.check));
        let (property, by_default) = (self.property, self.by_default);
        FullRule { property, values, by_default, is_guard: false, check }
    }

    /// Returns the setting in the first of these properties that have one.
    fn setting<'v>(&self, properties: &[&'v Properties]) -> Option<Setting<'v>> {
        let value = properties.iter().copied().find_map(|all| all.get(self.property));
        self.full().setting(value.map(String::as_str))
    }
}

impl FullRule {
    pub(crate) fn find(property: &str) -> Option<Self> {
        all().find(|rule| rule.property == property)
    }

    /// Returns what a value of the property means, or `None` if the rule is off. `on` refuses, and
    /// `warn` or `warn:on` only warns. An invalid value counts as off.
    fn setting<'v>(&self, text: Option<&'v str>) -> Option<Setting<'v>> {
        let (value, warns) = match (text, &self.values) {
            (None, SwitchValues::One(on)) if (self.by_default)() => (*on, false),
            (None | Some(OFF), _) => return None,
            (Some(WARN), SwitchValues::One(on)) => (*on, true),
            (Some(text), _) => match text.split_once(':') {
                Some((WARN, value)) => (value, true),
                _ => (text, false),
            },
        };

        let is_valid = match self.values {
            SwitchValues::One(on) => value == on,
            SwitchValues::Many { is_valid, .. } => ![OFF, WARN].contains(&value) && is_valid(value),
        };
        is_valid.then_some(Setting { value, warns })
    }
}

/// Returns whether the value `new` of a property allows something that `old` forbids.
pub(crate) fn is_weaker(property: &str, new: Option<&str>, old: Option<&str>) -> bool {
    // Of a rule that this catalog lacks, only the step to `off` is known to weaken it.
    let Some(rule) = FullRule::find(property) else {
        return new.is_none_or(|new| new == OFF) && old.is_some_and(|old| old != OFF);
    };

    let Some(old) = rule.setting(old) else { return false };
    rule.setting(new).is_none_or(|new| match rule.values {
        _ if new.warns && !old.warns => true,
        SwitchValues::One(_) => false,
        SwitchValues::Many { is_weaker, .. } => is_weaker(new.value, old.value),
    })
}

/// Returns a namespace and those around it, the nearest first.
fn lineage(store: &dyn ReadStore, inner: Option<Namespace>) -> Vec<Namespace> {
    let parent = |child: &Namespace| {
        if child.parent == child.warehouse {
            return None;
        }
        super::keys::NAMESPACES.get(store, &child.parent)
    };
    std::iter::successors(inner, parent).collect()
}

/// Checks properties that a client sets on an object with the `old` ones. Any old switch may be set
/// to `off`, even an unknown one: another version of the catalog may have had its rule.
///
/// # Errors
/// As [`check_properties`].
pub fn check_changes<'p>(
    old: &Properties,
    set: impl IntoIterator<Item = (&'p String, &'p String)>,
) -> Result<(), Refusal> {
    let ends = |name: &String, value: &String| value == OFF && old.contains_key(name);
    check_properties(set.into_iter().filter(|(name, value)| !ends(name, value)))
}

/// Checks properties that a client sets.
///
/// # Errors
/// Fails if one has the name of a rule that does not exist, or a value that the rule does not know.
pub fn check_properties<'p>(
    properties: impl IntoIterator<Item = (&'p String, &'p String)>,
) -> Result<(), Refusal> {
    for (name, value) in properties {
        if !name.starts_with(PREFIX) {
            continue;
        }
        rows::check_syntax(name, value)?;
        let message = match FullRule::find(name) {
            Some(rule) if value == OFF || rule.setting(Some(value)).is_some() => continue,
            Some(FullRule {
                values: SwitchValues::One(on) | SwitchValues::Many { called: on, .. },
                ..
            }) => {
                format!(
                    "Invalid value for {name}: {value}. Use {on} or {OFF}. With {WARN}: before \
                     the value, the rule only warns"
                )
            }
            None => {
                let known = self::properties().collect::<Vec<_>>().join(", ");
                format!("Invalid property {name}: there is no such commit rule. There are {known}")
            }
        };
        return Err(Refusal::new(Reason::Argument, message));
    }
    Ok(())
}
