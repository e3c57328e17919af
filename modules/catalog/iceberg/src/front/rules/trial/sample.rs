//! The dry run of a commit rule that is being created or changed. `admission.rs` calls [`run`], and
//! decides by the result.
//!
//! The *binding* is the rule with its settings and its *place*: a catalog, database or table. The
//! dry run must fit into one evaluation, so it takes only a sample of the tables and of the recent
//! changes. It has one *part* for each kind of case (`SampleSubject`), which counts the verdicts.
//!
//! A *case* is one input of the rule. `hear` asks the rule about a case, and returns `None` if the
//! trial does not cover it. The `Judge` runs the rule, and counts the bytes of its input.
//! `warehouse` is the id of a catalog.

use quorate_guest::rules::Verdict;
use quorate_guest::store::{PAGE_ROWS_MAX, prefix_end};
use quorate_guest::{Codec, ReadStore};

use super::{Heard, Matter, Trial, TriedRule, example};
use crate::shared::changes::Change;
use crate::shared::grants::Access;
use crate::shared::keys::tag;
use crate::state::keys::{NAMESPACE_NAMES, OBJECT_NAMES, OBJECTS};
use crate::state::model::{Kind, Object};
use crate::state::rules::bindings::Binding;
use crate::state::rules::{Judge, Operation};

/// The maximum number of tables and views in a sample, and of databases that are searched for them.
const TABLES_MAX: usize = 500;
/// The maximum number of recent changes in a sample, and of pages of `quorate.changes` that are
/// searched for them.
const CHANGES_MAX: u64 = 200;
const CHANGE_PAGES_MAX: usize = 8;
/// The size of the definitions and of the JSON after which a part ends, in bytes.
const PART_BYTES_MAX: usize = 3 << 20;

/// The kind of the cases in a part.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum SampleSubject {
    /// Tables and views as they are.
    Tables,
    /// An imagined append to each of these tables.
    Appends,
    /// Recent changes.
    Changes,
    /// The creation of an imagined table and an append, if no real table has got a verdict.
    Example,
}

/// The number of cases with one kind of verdict, and the object and the reason of the first.
#[derive(Default)]
pub struct VerdictTally {
    pub count: u64,
    pub first: Option<(String, String)>,
}

/// The verdicts on the cases of one kind.
pub struct SamplePart {
    pub subject: SampleSubject,
    pub tried: u64,
    pub refused: VerdictTally,
    /// The case on which the rule has failed. There is at most one, because a failure ends the
    /// part.
    pub failed: VerdictTally,
    /// The cases on which the rule has failed while its input lacked facts that a real commit
    /// gives. Such a failure does not prove that the rule is broken.
    pub unknown: VerdictTally,
    /// True if there may be further cases.
    pub is_cut: bool,
}

/// Returns the parts of the trial of a binding. Leaves out the objects that the caller cannot see.
pub fn run(access: &Access<'_>, binding: &Binding) -> Vec<SamplePart> {
    let store = access.store;
    let place = (binding.warehouse, binding.place);
    let tried = TriedRule::Installed(binding.rule.clone(), binding.settings.clone());
    let trial = Trial { access, tried, places: vec![place] };

    let (objects, is_cut) = objects(store, place);
    let tables = objects.iter().filter(|object| object.kind == Kind::Table);
    let mut parts = vec![
        SamplePart::of(SampleSubject::Tables, is_cut, &objects, |judge, object| {
            trial.hear(judge, object, Matter::Present)
        }),
        SamplePart::of(SampleSubject::Appends, is_cut, tables, |judge, table| {
            trial.hear(judge, table, Matter::Append)
        }),
    ];

    // If the place has no table, or if all cases of a part have ended as `unknown`, a rule that
    // always fails would go unnoticed. The rule is then also tried on an imagined table.
    let lacks_verdicts = |part: &SamplePart| part.tried > 0 && part.tried == part.unknown.count;
    let of_tables = &parts[0];
    let needs_example = of_tables.tried == 0 || parts.iter().any(lacks_verdicts);

    let (changes, is_cut) = changes(store);
    parts.push(SamplePart::of(SampleSubject::Changes, is_cut, changes, |judge, change| {
        // `subject` is the changed table or view, if it is in the catalog and the caller sees it.
        trial.hear(judge, &trial.subject(&change)?, Matter::Past(&change))
    }));

    if needs_example {
        let operations = [Operation::Create, Operation::Commit];
        parts.push(SamplePart::of(
            SampleSubject::Example,
            false,
            operations,
            |judge, operation| example::hear(&trial, judge, operation),
        ));
    }
    parts
}

impl SamplePart {
    /// Asks the rule about each of `cases` with `hear`, up to a limit or to the rule's first
    /// failure.
    fn of<T>(
        subject: SampleSubject,
        is_cut: bool,
        cases: impl IntoIterator<Item = T>,
        hear: impl Fn(&mut Judge, T) -> Option<Heard>,
    ) -> Self {
        let (refused, failed, unknown) = Default::default();
        let mut part = Self { subject, tried: 0, refused, failed, unknown, is_cut };
        let mut judge = Judge::default();

        for case in cases {
            let has_enough = subject == SampleSubject::Changes && part.tried == CHANGES_MAX;
            if has_enough || part.failed.count > 0 || judge.bytes >= PART_BYTES_MAX {
                part.is_cut = true;
                break;
            }
            let Some(Heard { name, verdict, lacks_members }) = hear(&mut judge, case) else {
                continue;
            };

            part.tried += 1;
            let (tally, reason) = match verdict {
                Verdict::Accepted => continue,
                Verdict::Refused(reason) => (&mut part.refused, reason),
                // The rule may have failed only because the dry run gave it too few facts.
                Verdict::Failed(reason) if lacks_members => (&mut part.unknown, reason),
                Verdict::Failed(reason) => (&mut part.failed, reason),
            };
            tally.count += 1;
            tally.first.get_or_insert((name, reason));
        }
        part
    }
}

/// Returns tables and views of a place, and whether there may be more. Each database gets an equal
/// share first, so that a large one does not hide the others.
fn objects(store: &dyn ReadStore, (warehouse, place): (u64, u64)) -> (Vec<Object>, bool) {
    if let Some(object) = OBJECTS.get(store, &place) {
        return (vec![object], false);
    }

    // The place, and the databases below it, breadth first.
    let mut places = vec![place];
    let mut visited = 0;
    while visited < places.len() && places.len() < TABLES_MAX {
        let parent = places[visited];
        let children = NAMESPACE_NAMES.scan_prefix(store, &(warehouse, parent));
        places.extend(children.map(|(_, id)| id).take(TABLES_MAX - places.len()));
        visited += 1;
    }

    let share = TABLES_MAX / places.len();
    let ids_in = |place| OBJECT_NAMES.scan_prefix(store, place).map(|(_, entry)| entry.id);
    let shares = places.iter().flat_map(|place| ids_in(place).take(share));
    let mut ids = shares.chain(places.iter().flat_map(|place| ids_in(place).skip(share)));
    let objects = ids.by_ref().take(TABLES_MAX).filter_map(|id| OBJECTS.get(store, &id)).collect();
    (objects, visited < places.len() || ids.next().is_some())
}

/// Returns the last changes of the cluster, the newest first, and whether there are more.
fn changes(store: &dyn ReadStore) -> (Vec<Change>, bool) {
    let mut found = Vec::new();
    // `tag::CHANGES` is the first byte of the keys of `quorate.changes`, which are read backwards.
    let mut high = prefix_end(&[tag::CHANGES]);
    for _ in 0..CHANGE_PAGES_MAX {
        let page = store.scan(&[tag::CHANGES], &high, true, PAGE_ROWS_MAX);
        let changes = page.pairs.iter().map(|(_, value)| Change::unpack(value));
        found.extend(changes.map(|change| change.expect("stored values decode")));
        let Some(next) = page.next else { return (found, false) };
        high = next;
    }
    (found, true)
}
