//! The dry run (*trial*) of a commit rule, which changes nothing.
//!
//! `CHECK COMMIT RULE` lists the tables and views that break a rule now, and then the recent
//! changes that the rule would have refused. `statements.rs` calls `Trial::page` for each page of
//! that list. `sample.rs` uses the same code to try a new rule before it is attached.
//!
//! A *case* is the input of a rule: one change of one table or view. A *verdict* accepts or refuses
//! the case, or says that the rule has failed. A *place* is a catalog, database or table.
//!
//! A *binding*, made by `CREATE COMMIT RULE`, attaches a rule to a place. A built-in rule is turned
//! on by a property (*switch*) instead. The `Judge` runs rules, and counts the bytes of their
//! input. *Fuel* is the number of steps that a module may run. A *definition* is the state's
//! summary of columns and properties.

use quorate_guest::rules::Verdict;
use quorate_guest::store::prefix_end;
use quorate_guest::{Codec, Failure, RelationPage, Value, codec, errors};
use quorate_sql::{RuleStatement, RuleUse};

use super::statements::{check_rule, find, key, settings, unknown};
use crate::format::metadata::columns;
use crate::format::names::dotted;
use crate::shared::calendar::timestamp_text;
use crate::shared::changes::Change;
use crate::shared::grants::{Access, ObjectType};
use crate::shared::keys::tag;
use crate::shared::refusal;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::page::Row;
use crate::state::keys::{DEFINITIONS, OBJECTS, WAREHOUSES, live_namespace};
use crate::state::model::{Object, Properties};
use crate::state::removal;
use crate::state::rules::bindings::{self, BINDINGS};
use crate::state::rules::judge::plain;
use crate::state::rules::{
    FullCase, FullRule, Judge, Operation, PREFIX, Side, Switches, check_properties, json,
};

pub(in crate::front) mod example;
mod past;
pub(super) mod sample;

/// The number of stored tables, views or changes that are read for one page.
const PAGE_VISITS: u32 = 256;
/// The size of the definitions and of the JSON after which a page ends, in bytes.
const PAGE_BYTES_MAX: usize = 512 << 10;
/// The maximum number of recorded changes that one check judges.
const CHANGES_MAX: u64 = 10_000;
/// The number of failures of the rule after which the check ends.
const FAILURES_MAX: u64 = 100;

pub(super) fn columns() -> Columns {
    let names = ["Kind", "Object", "Reason", "Lsn", "Time", "User", "Action"];
    Columns::new(names).integers(&["Lsn"]).timestamps(&["Time"])
}

/// The rule that is tried.
enum TriedRule {
    /// A built-in rule, with the value to try. With `None`, each table is judged by the value that
    /// is in force for it.
    BuiltIn(FullRule, Option<String>),
    /// An installed rule or an expression, with its settings.
    Installed(String, Properties),
}

/// The check of a rule for a caller.
pub(super) struct Trial<'a> {
    access: &'a Access<'a>,
    tried: TriedRule,
    /// The places that limit the trial, each as the id of its catalog and its own id. A table must
    /// be in all of them. There are two if `CHECK .. ON` narrows the place of a binding.
    places: Vec<(u64, u64)>,
}

/// The cursor between two pages.
#[derive(Default)]
struct TrialProgress {
    /// The stored key at which the next page begins, or nothing for the first page. Changes are
    /// read backwards, so for them this is the exclusive upper bound of the scan.
    next: Vec<u8>,
    changes: u64,
    failures: u64,
}
codec!(struct TrialProgress { next, changes, failures });

/// The page that is being built.
#[derive(Default)]
struct TrialPage {
    progress: TrialProgress,
    judge: Judge,
    rows: Vec<Row>,
    /// True if the rule has failed on a case. The page then ends, because a failing rule may have
    /// used much fuel.
    has_failed: bool,
}

/// The kind of case that a rule is asked about.
#[derive(Clone, Copy)]
enum Matter<'c> {
    /// A table or view as it is.
    Present,
    /// An earlier change.
    Past(&'c Change),
    /// An imagined append.
    Append,
}

/// The verdict on a table or view, or on a change of it.
struct Heard {
    /// The full name of the table or view.
    name: String,
    verdict: Verdict,
    /// True if the rule's input lacked facts that a real commit would give it.
    lacks_members: bool,
}

impl TrialPage {
    fn is_full(&self) -> bool {
        self.has_failed || self.judge.bytes >= PAGE_BYTES_MAX
    }
}

impl<'a> Trial<'a> {
    /// Finds the rule and the place of a statement whose names are complete.
    pub fn of(access: &'a Access<'a>, statement: &RuleStatement) -> Result<Self, Failure> {
        let mut places = Vec::new();
        let tried = match statement {
            // The statement names a built-in rule by its property, or a rule of
            // `CREATE COMMIT RULE`.
            RuleStatement::Check { name, on } => {
                if let Some(on) = on {
                    places.push(find(access, on)?);
                }
                match name.to_ascii_lowercase() {
                    name if name.starts_with(PREFIX) => TriedRule::BuiltIn(built_in(&name)?, None),
                    _ => {
                        let binding = BINDINGS.get(access.store, &key(name)?).filter(|binding| {
                            let found =
                                bindings::locate(access.store, binding.warehouse, binding.place);
                            found.is_some_and(|found| access.sees(found.on))
                        });
                        let binding = binding.ok_or_else(|| unknown(name))?;
                        places.push((binding.warehouse, binding.place));
                        TriedRule::Installed(binding.rule, binding.settings)
                    }
                }
            }
            // The statement has `USING`, for a rule that is not attached yet.
            RuleStatement::Try(RuleUse { rule, on, properties }) => {
                places.push(find(access, on)?);
                match rule.split_once('=') {
                    Some((name, value)) if rule.starts_with(PREFIX) && properties.is_empty() => {
                        check_properties([(&name.to_owned(), &value.to_owned())])?;
                        TriedRule::BuiltIn(built_in(name)?, Some(value.to_owned()))
                    }
                    _ if rule.starts_with(PREFIX) && !rule.contains('@') => {
                        return Err(refusal::invalid(
                            "Give a built-in rule its value and no PROPERTIES, as in USING \
                             'rule.naming=snake_case'",
                        ));
                    }
                    _ => {
                        check_rule(rule)?;
                        TriedRule::Installed(rule.clone(), settings(properties.clone()))
                    }
                }
            }
            _ => return Err(refusal::invalid("the statement has no rows")),
        };
        Ok(Self { access, tried, places })
    }

    /// Returns the page after the one that ended with `cursor`.
    pub fn page(&self, cursor: Option<&[u8]>) -> Result<RelationPage, Failure> {
        let progress = cursor.map_or(Ok(TrialProgress::default()), TrialProgress::unpack);
        let progress = progress.map_err(|why| Failure::of(errors::OTHER, format!("cursor: {why}")));
        let mut sheet = TrialPage { progress: progress?, ..TrialPage::default() };

        // The list has two stages, and the first byte of the stored key tells which one is running.
        // Tables and views come first. The changes follow, and are read from the end of their keys,
        // so that the newest comes first.
        let next = match sheet.progress.next.first() {
            None | Some(&tag::LAKE_OBJECTS) => {
                Some(self.tables(&mut sheet)?.unwrap_or_else(|| prefix_end(&[tag::CHANGES])))
            }
            Some(_) => self.changes(&mut sheet)?,
        };

        let next = next.map(|next| TrialProgress { next, ..sheet.progress }.pack());
        Ok(RelationPage { rows: sheet.rows, next })
    }

    /// Judges one page of tables and views as they are now. Returns the key of the next one, or
    /// `None` after the last.
    fn tables(&self, sheet: &mut TrialPage) -> Result<Option<Vec<u8>>, Failure> {
        let prefix = vec![tag::LAKE_OBJECTS];
        let low = sheet.progress.next.clone().max(prefix.clone());
        let page = self.access.store.scan(&low, &prefix_end(&prefix), false, PAGE_VISITS);
        for (key, value) in page.pairs {
            if sheet.is_full() {
                return Ok(Some(key));
            }
            self.judge(sheet, &Object::unpack(&value).expect("stored values decode"), None)?;
        }
        Ok(page.next)
    }

    /// Judges one page of recorded changes, the newest first. Returns the upper bound of the keys
    /// for the next page, or `None` at the end.
    fn changes(&self, sheet: &mut TrialPage) -> Result<Option<Vec<u8>>, Failure> {
        let store = self.access.store;
        let low = vec![tag::CHANGES];
        let high = sheet.progress.next.clone().clamp(low.clone(), prefix_end(&low));
        let page = store.scan(&low, &high, true, PAGE_VISITS);
        for (key, value) in page.pairs {
            let change = Change::unpack(&value).expect("stored values decode");
            if let Some(object) = self.subject(&change) {
                self.judge(sheet, &object, Some(&change))?;
            }
            if sheet.progress.changes >= CHANGES_MAX {
                return Ok(None);
            }
            if sheet.is_full() {
                return Ok(Some(key));
            }
        }
        Ok(page.next)
    }

    /// Returns the table or view of a recorded change in the catalog, if the caller sees it.
    fn subject(&self, change: &Change) -> Option<Object> {
        let store = self.access.store;
        // `on` has the ids of the changed object and of its catalog.
        let id = change.on.object;
        let is_wanted = matches!(change.on.object_type, ObjectType::Table | ObjectType::View)
            && self.places.iter().all(|(warehouse, _)| *warehouse == change.on.catalog)
            && self.access.sees(change.on);
        let dropped = || removal::dropped(store, id).map(|(_, dropped)| dropped.object);
        if is_wanted { OBJECTS.get(store, &id).or_else(dropped) } else { None }
    }

    /// Adds a row if the rule objects to a table or view, or to an earlier change of it.
    fn judge(
        &self,
        sheet: &mut TrialPage,
        object: &Object,
        change: Option<&Change>,
    ) -> Result<(), Failure> {
        let matter = change.map_or(Matter::Present, Matter::Past);
        let Some(Heard { name, verdict, .. }) = self.hear(&mut sheet.judge, object, matter) else {
            return Ok(());
        };
        sheet.progress.changes += u64::from(change.is_some());

        let reason = match verdict {
            Verdict::Accepted => return Ok(()),
            Verdict::Refused(reason) => reason,
            Verdict::Failed(reason) => {
                sheet.has_failed = true;
                sheet.progress.failures += 1;
                if sheet.progress.failures >= FAILURES_MAX {
                    let message = format!("The check ends after {FAILURES_MAX} failures. {reason}");
                    return Err(Failure::of(errors::RULE_VIOLATED, message));
                }
                reason
            }
        };

        sheet.rows.push(match change {
            // A present table has no `Lsn`, `Time`, `User` and `Action`.
            None => [object.kind.name().into(), name.into(), reason.into()]
                .into_iter()
                .chain(vec![Value::Null; 4])
                .collect(),
            Some(Change { at, user, object, action, .. }) => vec![
                "commit".into(),
                object.as_str().into(),
                reason.into(),
                Value::Int(at.lsn.cast_signed()),
                timestamp_text(at.time_us).into(),
                user.as_str().into(),
                action.as_str().into(),
            ],
        });
        Ok(())
    }

    /// Asks the rule about a table or view, or about a change of it. Returns `None` if the trial
    /// does not cover the case, for example if the object is outside of the places or hidden from
    /// the caller.
    fn hear(&self, judge: &mut Judge, object: &Object, matter: Matter<'_>) -> Option<Heard> {
        let store = self.access.store;
        let namespace = live_namespace(store, object.namespace)?;
        let warehouse = WAREHOUSES.get(store, &namespace.warehouse)?;
        let levels = namespace.levels.clone();
        // The databases around the object and its catalog, with their properties.
        let switches = Switches::of(store, &warehouse, Some(namespace));

        let is_in =
            |(_, id): &(u64, u64)| *id == object.id || switches.ids().any(|outer| outer == *id);
        if !self.places.iter().all(is_in) || !self.access.sees(object.securable(warehouse.id)) {
            return None;
        }

        let definition = DEFINITIONS.get(store, &object.id)?;
        let properties = definition.properties.iter().map(|(name, value)| name.len() + value.len());
        judge.bytes +=
            (columns::bytes(&definition.columns) + properties.sum::<usize>()).min(PAGE_BYTES_MAX);

        // A *side* is the object before or after a change. Earlier definitions are not at hand, so
        // the present definition serves for both sides.
        let side = Side::of(&levels, object, &definition);
        let case = |operation| FullCase::of(store, operation, (&warehouse, object), side);
        Some(match matter {
            Matter::Present => self.ask(judge, &case(Operation::Check), &switches, None),
            Matter::Past(change) => {
                let past = past::of(store, change, object)?;
                self.ask(judge, &past.case(store, &warehouse, side), &switches, Some(change))
            }
            Matter::Append => {
                let append = example::append(store, object);
                let (before, summary) = (Some(side), Some(&append));
                let case = FullCase { before, summary, ..case(Operation::Commit) };
                self.ask(judge, &case, &switches, None)
            }
        })
    }

    /// Runs the rule, for the author of `change` or else for the caller.
    fn ask(
        &self,
        judge: &mut Judge,
        case: &FullCase<'_>,
        switches: &Switches<'_>,
        change: Option<&Change>,
    ) -> Heard {
        // The case is named after the object as the change leaves it, or as it was before a drop.
        let side = case.named();
        let name = format!("{}.{}", case.warehouse.name, dotted(side.levels, Some(side.name)));
        let (rule, settings) = match &self.tried {
            TriedRule::Installed(rule, settings) => (rule, settings),
            TriedRule::BuiltIn(rule, value) => {
                // The properties from before the change count, so that a change cannot turn off the
                // rule that judges it.
                let own = &case.ruling().definition.properties;
                let value = value.as_deref().or_else(|| switches.value(own, rule.property));
                let objection = rule.objection(case, switches, value);
                let verdict =
                    objection.map_or(Verdict::Accepted, |found| Verdict::Refused(found.reason));
                return Heard { name, verdict, lacks_members: false };
            }
        };

        let user = change.map_or(&self.access.context.caller.name, |change| &change.user);
        let time_us = change.map_or(self.access.context.time_us, |change| change.at.time_us);
        // The author's roles and route (`via`) are left empty in a dry run.
        let input = json::change(case, &json::Author { user, via: "", roles: &[], time_us });
        let verdict = match judge.ask(case, &input, rule, settings) {
            Verdict::Accepted => Verdict::Accepted,
            Verdict::Refused(reason) => Verdict::Refused(plain(&reason)),
            Verdict::Failed(why) => Verdict::Failed(format!("{rule} failed: {}", plain(&why))),
        };

        // The record of a past change has only a few of the facts about its snapshots and branches.
        // So the input is an estimate if the change has added a snapshot or moved the current one.
        let is_estimate = change.is_some()
            && case.summary.is_some_and(|summary| {
                !summary.added.is_empty() || summary.current != case.object.current
            });
        Heard { name, verdict, lacks_members: input.lacks_members || is_estimate }
    }
}

/// Returns the built-in rule with this property.
fn built_in(property: &str) -> Result<FullRule, Failure> {
    // The rules that check rows need the statistics in manifests, and a trial reads no files.
    if crate::state::rules::rows::RULES.iter().any(|rule| rule.property == property) {
        return Err(refusal::invalid(format!(
            "CHECK COMMIT RULE reads no files, so it cannot try {property}. Set a check on a \
             table, with warn: before the value. That statement warns of present rows"
        )));
    }
    FullRule::find(property).ok_or_else(|| {
        let known = crate::state::rules::properties().collect::<Vec<_>>().join(", ");
        refusal::invalid(format!("Unknown commit rule '{property}'. Built in are {known}"))
    })
}
