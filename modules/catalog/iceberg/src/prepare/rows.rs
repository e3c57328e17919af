//! Checks the rows that a change brings into `main`, from the statistics in manifests.
//!
//! This file decides what is tested, [`inspection`] finds the files and their verdicts, and
//! [`manifest_reader`] reads. The findings travel with the summary to the rules in
//! `state/rules/rows.rs`.
//!
//! Commits, creations, registrations, merges and moves call [`Scope::check_rows`]. A rule's
//! condition consists of *terms*, each about one column. A term becomes a *test* once its column is
//! found in the schema. A *verdict* says that the tests hold, are broken, or cannot be decided.
//!
//! The rules are `rule.rows` (`ROWS`), `rule.not-null` (`NOT_NULL`) and `STATISTICS`, which
//! *describes* the new rows to users' rules. *Switches* are the rule properties of the catalog and
//! the databases around the table. A *leaf* is a column or struct field that has statistics.

use std::collections::BTreeSet;

use self::inspection::Inspection;
use self::manifest_reader::ManifestReader;
use super::appends::Halt;
use super::{Place, Prepared, Scope};
use crate::format::metadata::{Schema, Table};
use crate::format::refusal::{Reason, Refusal};
use crate::format::rows::condition::{Term, Test, parse};
use crate::format::rows::{Findings, Leaf, Verdict, leaves};
use crate::state::branches;
use crate::state::given::given;
use crate::state::keys::{self, NAMESPACES};
use crate::state::model::{Object, Properties, Warehouse};
use crate::state::rules::Switches;
use crate::state::rules::provenance::was_logged_here;
use crate::state::rules::rows::{NOT_NULL, ROWS, STATISTICS, inherited, invalid, is_strict};

mod inspection;
pub(super) mod manifest_reader;
mod moves;

/// The number of columns whose statistics rules get. Java's writers keep as many by default.
const DESCRIBED_MAX: usize = 100;
/// The size of the statistics of all tables in a request, in bytes.
const STATISTICS_BYTES_MAX: usize = 64 << 10;
/// The reason for the unknown verdict after a change of the name mapping.
const REMAPPED: &str =
    "the new name mapping may give stored rows other values. Only add names to it";

/// The reason why the files of a snapshot without a plain manifest list cannot be checked.
pub(super) const UNLISTED: &str = "a snapshot is encrypted, or has no manifest list";

/// The change of a table's document.
pub(super) struct RowChange<'a> {
    pub warehouse: &'a Warehouse,
    pub namespace: u64,
    /// The table, unless the change creates the table.
    pub object: Option<&'a Object>,
    /// The document that `new` continues. Without such a document, all rows are new.
    pub old: Option<&'a Table<'a>>,
    pub new: &'a Table<'a>,
    /// The lists and manifests that the catalog has made, and not written yet.
    pub lists: &'a [(String, Vec<u8>)],
    /// The number of tables in the request, which share its limits.
    pub tables: usize,
}

impl<'a> RowChange<'a> {
    /// Returns the change that creates a table.
    pub fn creating(place: &'a Place, new: &'a Table<'a>, tables: usize) -> Self {
        let (warehouse, namespace) = (&place.warehouse, place.namespace.id);
        Self { warehouse, namespace, object: None, old: None, new, lists: &[], tables }
    }
}

impl Halt {
    /// Returns the next step of a request that has its whole metadata.
    pub(super) fn into_step(self) -> Result<Prepared, Refusal> {
        match self {
            Self::Read(locations) => Ok(Prepared::Read(locations)),
            Self::Refused(why) => Err(why),
            Self::Cold => unreachable!("whole metadata has no cold items"),
        }
    }
}

impl Scope<'_> {
    /// Decides on a snapshot that could not be checked for a `fault`, because a manifest list or a
    /// manifest cannot be read. Returns the warning if `rule.unknown-rows` lets the snapshot pass.
    ///
    /// # Errors
    /// Refuses with status 503, because the store may give the file later.
    pub(super) fn pass_unchecked(
        &self,
        change: &RowChange<'_>,
        (snapshot, fault): (i64, &str),
        why: &str,
    ) -> Result<String, Halt> {
        let namespace = NAMESPACES.get(self.store, &change.namespace);
        let switches = Switches::of(self.store, change.warehouse, namespace);
        let text = format!("Snapshot {snapshot} was not checked for {fault}: {why}");
        if !is_strict(&switches, &change.old.unwrap_or(change.new).properties) {
            return Ok(text);
        }
        let message = format!(
            "{text}. Nothing was changed. Send the same request again. If the file stays \
             unreadable, the table's property rule.unknown-rows = warn lets the commit pass"
        );
        Err(Halt::Refused(Refusal::new(Reason::Busy, message)))
    }

    /// Checks the rows of a change. Reads no file unless a rule about rows is on.
    ///
    /// # Errors
    /// Refuses a new condition that does not fit the table, and with status 503 for a slow store.
    pub(super) fn check_rows(&self, change: &RowChange<'_>) -> Result<Findings, Halt> {
        let RowChange { warehouse, old, new, .. } = *change;

        // The rows of a branch are checked when it is merged.
        if branches::of(self.store, warehouse).is_some() {
            return Ok(Findings::default());
        }

        // The rules from before the change judge its rows, so that a commit cannot switch off its
        // own check. `next_` marks the rules after the change, and `outer_` those of database and
        // catalog.
        let switches =
            Switches::of(self.store, warehouse, NAMESPACES.get(self.store, &change.namespace));
        let replaced = match (change.object, old) {
            (Some(object), None) => Some(keys::definition(self.store, object).properties),
            _ => None,
        };
        let before = old.map(|old| &old.properties).or(replaced.as_ref());
        let sides = [before.unwrap_or(&new.properties), &new.properties];
        let none = Properties::new();
        let [terms, next_terms, outer_terms] = [sides[0], sides[1], &none].map(|own| {
            ROWS.value_for(&switches, own).and_then(|text| parse(text).ok()).unwrap_or_default()
        });
        let [not_null, next_not_null] = sides.map(|it| NOT_NULL.value_for(&switches, it).is_some());
        let describes = STATISTICS.value_for(&switches, sides[0]).is_some();
        // `inherited` is a digest of the checks from database and catalog. `apply` compares it with
        // the checks that are in force then, which may have changed.
        let mut found = Findings { inherited: inherited(&switches), ..Findings::default() };
        if terms.is_empty() && next_terms.is_empty() && !(not_null || next_not_null || describes) {
            return Ok(found);
        }

        let adds_several = old.is_some_and(|old| new.snapshot_count() > old.snapshot_count() + 1);
        // The catalog has made lists for several snapshots, so a rebase has joined several appends.
        if describes && adds_several && !change.lists.is_empty() {
            // Rules must see the statistics of each append, and a sum would hide those of a single
            // writer. After this refusal, the first append is evaluated again without the others.
            let message = "Rules get the statistics of each append alone";
            return Err(Halt::Refused(Refusal::new(Reason::TooLarge, message)));
        }

        let schema_of = |table: &Table<'_>| table.schema().map_err(|it| Halt::Refused(it.into()));
        let schema = schema_of(new)?;
        if states_condition(change, before) {
            let own = next_terms.iter().filter(|term| !outer_terms.contains(term));
            check_fit(own, &schema).map_err(|why| Halt::Refused(invalid(&why)))?;
        }

        let columns = leaves(&schema);
        let required = |is_wanted: &dyn Fn(&Leaf) -> bool| -> Vec<Test> {
            columns
                .iter()
                .filter(|it| it.is_required && is_wanted(it))
                .map(Test::not_null)
                .collect()
        };

        // A new schema can bring stored rows under a check: a column gets a name that the condition
        // uses (`renamed`), or becomes required (`tightened`).
        let (mut tightened, mut renamed) = (Vec::new(), Vec::new());
        if let Some(old) = old.filter(|old| old.current_schema_id != new.current_schema_id) {
            let earlier = schema_of(old)?;
            found.rows = keeps_columns((&terms, &earlier), (&next_terms, &schema));
            renamed = tests_of(terms.iter().filter(|it| it.field(&earlier).is_none()), &schema).0;
            renamed.retain(|test| test.leaf.id <= i64::from(old.last_column_id));
            let filled = filled_columns(&earlier, &schema);
            tightened = required(&|leaf| not_null && !filled.contains(&leaf.id));
        }

        // Check the rows that the change adds.
        let manifest_reader = &mut ManifestReader::new(self, change);
        // True for a snapshot that a commit has made current while the table was under these rules.
        let is_known = |id| change.object.is_some_and(|it| was_logged_here(self.store, it, id));
        if let Some(arrivals) = Inspection::of_arrivals(old, new, is_known)? {
            let (tests, misfit) = tests_of(&terms, &schema);
            let described = describes.then(|| &columns[..columns.len().min(DESCRIBED_MAX)]);
            let groups = [tests, required(&|_| not_null)];
            let ([rows, nulls], statistics) = arrivals.run(manifest_reader, &groups, described)?;
            found.rows.add(misfit);
            found.rows.add(rows);
            found.not_null = nulls;
            let bytes_max = STATISTICS_BYTES_MAX / change.tables;
            found.statistics = describes.then(|| statistics.json(bytes_max));
        }

        // Another name mapping can change the values in files without field ids.
        if old.is_some_and(|old| super::meaning::remaps(old, new)) {
            let unknown = || Verdict::Unknown(REMAPPED.to_owned());
            if terms.iter().any(|term| term.field(&schema).is_some()) {
                found.rows.add(unknown());
            }
            if not_null {
                found.not_null.add(unknown());
            }
        }

        // A test that begins to apply with this change must hold for all rows of the table.
        let further = tests_of(next_terms.iter().filter(|it| !terms.contains(it)), &schema).0;
        let groups = [renamed, tightened, further, required(&|_| next_not_null && !not_null)];
        if let Some(whole) = Inspection::of_arrivals(None, new, is_known)? {
            let ([rows, nulls, present_rows, present_not_null], _) =
                whole.run(manifest_reader, &groups, None)?;
            found.rows.add(rows);
            found.not_null.add(nulls);
            found = Findings { present_rows, present_not_null, ..found };
        }
        Ok(found)
    }
}

/// Returns whether a change sets a condition for this very table. Conditions of a database or
/// catalog may name columns that only some tables have.
fn states_condition(change: &RowChange<'_>, before: Option<&Properties>) -> bool {
    let stated = change.new.properties.get(ROWS.property);
    let is_other = |all: &Properties| all.get(ROWS.property) != stated;
    stated.is_some() && before.is_none_or(is_other) && given(change.warehouse).iter().all(is_other)
}

/// Fails if a term names a column that the table lacks, or does not fit the column's type.
fn check_fit<'t>(mut terms: impl Iterator<Item = &'t Term>, schema: &Schema) -> Result<(), String> {
    terms.try_for_each(|term| match term.field(schema) {
        Some(field) => term.test(field).map(drop),
        None => Err(format!("the table has no column {}", term.column())),
    })
}

/// Turns terms into tests, and skips a term whose column the table lacks. The verdict is unknown if
/// a term does not fit the type of its column.
fn tests_of<'t>(
    terms: impl IntoIterator<Item = &'t Term>,
    schema: &Schema,
) -> (Vec<Test>, Verdict) {
    let (mut tests, mut verdict) = (Vec::new(), Verdict::Holds);
    for test in terms.into_iter().filter_map(|term| Some(term.test(term.field(schema)?))) {
        match test {
            Ok(test) => tests.push(test),
            Err(why) => verdict.add(Verdict::Unknown(why)),
        }
    }
    (tests, verdict)
}

/// Returns a verdict against a change of the schema that takes a checked column out of the
/// condition's reach. For example, `price > 0` would no longer check a column that is renamed from
/// `price` to `cost`.
fn keeps_columns(
    (terms, old): (&[Term], &Schema),
    (next_terms, new): (&[Term], &Schema),
) -> Verdict {
    let id = |term: &Term, schema| term.field(schema).map(|field| field.id);
    let checked: BTreeSet<_> = terms.iter().filter_map(|term| id(term, old)).collect();
    let is_lost = |term: &&Term| {
        id(term, old).is_some_and(|had| checked.contains(&had) && id(term, new) != Some(had))
    };
    next_terms.iter().find(is_lost).map_or(Verdict::Holds, |term| Verdict::lost(&term.column()))
}

/// Returns the columns whose older rows need no check when a table gets the schema `new`: the
/// columns that were required, and new columns with a default for those rows.
fn filled_columns(old: &Schema, new: &Schema) -> BTreeSet<i64> {
    let defaulted = leaves(new).into_iter().filter(|leaf| leaf.has_default);
    let mut filled: BTreeSet<_> = defaulted.map(|leaf| leaf.id).collect();
    for leaf in leaves(old) {
        match leaf.is_required {
            true => filled.insert(leaf.id),
            false => filled.remove(&leaf.id),
        };
    }
    filled
}
