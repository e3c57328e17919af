//! Asks all [commit rules](super) that hold for a change, and collects their *objections*.
//!
//! `apply` has one [`Judge`] for each command, and calls [`Judge::objections_to`] for each changed
//! table or view. The built-in rules come first. Then come the *bindings*, which name an installed
//! rule or an expression, and get the change as JSON. All changes of a command share the limits on
//! that JSON, so that rules cannot use up the catalog's fuel.
//!
//! A *case* is one change, with the table before and after it (its *sides*). A *switch* is the
//! property of a built-in rule, and `Switches` has those that a table inherits. A *moment* is a
//! point in time. The *consent* is a digest that proves that the bindings have accepted a commit.

use std::collections::BTreeMap;

use quorate_guest::Context;
use quorate_guest::rules::{self, Verdict};

use super::bindings::Binding;
use super::expression::{self, Expressions};
use super::{
    Case, FullCase, FullRule, Operation, RuleFunction, Switches, bindings, json, merge_only, once,
    provenance,
};
use crate::format::cel::Document;
use crate::format::metadata::Summary;
use crate::format::metadata::accepted::Accepted;
use crate::format::names::dotted;
use crate::state::access_of;
use crate::state::model::Properties;

/// The size of the JSON that all rules get in one call of the catalog, in bytes. The catalog pays
/// for the fuel with which they read it.
const JSON_BYTES_MAX: usize = 6 << 20;
/// The size of the schemas, specs and orders that they get besides. Further changes lack these
/// members, so a rule that does not read them judges as many tables as in release 0.2.3.
const STRUCTURES_BYTES_MAX: usize = 2 << 20;
/// The advice if a rule fails on such a change.
const LACKING: &str = " (the change lacks members: the table is too wide, has had no commit since \
                       the upgrade, or the command is too large)";
/// The number of bytes of JSON as which a step of an expression counts.
const STEP_BYTES: usize = 3;
/// The reason of a failure at [`JSON_BYTES_MAX`].
const TOO_LARGE: &str = "the command has too many or too wide tables for its rules; split it";
/// The members of a change that have columns.
const SIDES: [&str; 2] = ["before", "after"];
/// The length of a reason, in characters.
const REASON_CHARS_MAX: usize = 500;

/// The objection of a rule to a change.
pub struct Objection {
    /// The name of a binding, or the switch of a built-in rule.
    pub rule: String,
    /// The reason.
    pub reason: String,
    /// True if the change passes nevertheless.
    pub warns: bool,
    /// True if the rule gave no verdict.
    pub has_failed: bool,
}

impl Objection {
    /// Returns the text of the error or warning.
    pub(crate) fn message_on(&self, case: &FullCase<'_>) -> String {
        self.message_about(&dotted(case.named().levels, Some(case.named().name)))
    }

    /// Works as [`message_on`](Self::message_on), for an object with this name.
    pub(crate) fn message_about(&self, name: &str) -> String {
        let Self { rule, reason, .. } = self;
        let verb = match (self.has_failed, self.warns) {
            (true, _) => "cannot evaluate",
            (_, true) => "warns of",
            _ => "forbids",
        };
        format!("Commit rule {rule} {verb} this change of {name}: {reason}")
    }
}

/// The judge of the changes of one command.
#[derive(Default)]
pub struct Judge {
    /// The size of the JSON that rules have got, with the steps of expressions.
    pub(crate) bytes: usize,
    /// The part of that size which does not count against [`JSON_BYTES_MAX`].
    further_bytes: usize,
    /// The size that counts against [`STRUCTURES_BYTES_MAX`].
    structure_bytes: usize,
    /// True if a rule was bound after the evaluation, so that the command lacks facts for it.
    pub(crate) is_outdated: bool,
    /// The reasons of the bindings whose rules have failed. They are not asked again, because an
    /// endless one would use up the fuel of the catalog.
    failed: BTreeMap<String, String>,
    expressions: Expressions,
    /// The present change, once an expression has judged it. The other expressions share it.
    document: Option<Document>,
    /// True for each of the [`SIDES`] of which that document lacks columns.
    short_sides: [bool; 2],
    /// The moment to which a restore leads.
    pub(crate) moment: Option<u64>,
    /// True if any rule has held for the last change.
    pub(crate) has_rules: bool,
    /// The further facts about the next change.
    pub(crate) further: json::InputExtras,
    /// The consent of the bindings to the last change, if `apply` may rely on that consent.
    pub(crate) accepted: Option<Accepted>,
    /// The values for which each rule has refused the last change. Only readers may learn them.
    pub(crate) values: BTreeMap<String, String>,
}

impl Judge {
    /// Returns the objections to a change, up to the first that refuses it. `switches` are those of
    /// the place that the object has after it, and `left` those of the place that it leaves.
    pub(crate) fn objections_to(
        &mut self,
        context: &Context,
        case: &FullCase<'_>,
        (switches, left): (&Switches<'_>, Option<&Switches<'_>>),
    ) -> Vec<Objection> {
        // The table's old properties count, so that a commit cannot switch off its own rule.
        let own = &case.ruling().definition.properties;
        let access = &access_of(context, case.store);
        let moment = self.moment;

        // A rule *yields* to a restore if another writer has set it since the restore's moment. If
        // only such rules object, the restore passes with a warning.
        let yields =
            |on, rule: &str| moment.is_some_and(|at| provenance::yields(access, at, on, rule));
        let built_in = |rule: FullRule| {
            let objection = rule.objection(case, switches, switches.value(own, rule.property))?;
            let own = (case.object.securable(case.warehouse.id), own);
            // `firm` is the nearest value of the switch that does not yield. The objection keeps
            // its force only if the rule also objects with that value.
            let firm = switches.value_but(own, rule.property, |on| yields(on, rule.property));
            let firm = rule.objection(case, switches, firm);
            firm.or(Some(Objection { warns: true, ..objection }))
        };

        // `rule.merge-only` is asked for the place of the object, and for the one that it leaves.
        let protects = |place| merge_only::objection(access, case, place, self.further.way);
        let mut found: Vec<_> = [switches].into_iter().chain(left).filter_map(protects).collect();
        found.extend(super::all().filter_map(built_in));
        self.values.clear();
        found.extend(super::rows::objections(
            case,
            (switches, left),
            &self.further,
            &mut self.values,
        ));

        // A rule that this catalog lacks might forbid the change. So its switch refuses the change,
        // unless the rule would only have warned.
        let unknown = switches.unknown(&case.named().definition.properties);
        found.extend(unknown.into_iter().map(|(name, value)| {
            Objection {
                rule: plain(&format!("{name}={value}")),
                reason:
                    "this version of the catalog lacks it. Activate one that has it, or set the \
                     property to off"
                        .to_owned(),
                warns: value.split(':').next() == Some(super::WARN),
                has_failed: true,
            }
        }));

        let places = switches.ids().chain(left.into_iter().flat_map(Switches::ids));
        let mut bound = bindings::of(case.store, case.warehouse.id, places.chain([case.object.id]));
        // A binding that yields is not asked, because it could use up the fuel of the restore.
        let is_late = |(name, binding): &mut (String, Binding)| {
            let place =
                moment.and_then(|_| bindings::locate(case.store, binding.warehouse, binding.place));
            place.is_some_and(|place| yields(place.on, name))
        };
        found.extend(bound.extract_if(.., is_late).map(|(rule, binding)| {
            let reason = format!("it is not asked, because {} has bound it since", binding.user);
            Objection { rule, reason, warns: true, has_failed: false }
        }));

        let is_on = |rule: FullRule| rule.setting(switches.value(own, rule.property)).is_some();
        // `rule.unknown-rows` is on by default, and forbids nothing by itself.
        let mut rules = super::all().filter(|rule| rule.property != super::rows::UNKNOWN.property);
        self.has_rules = !bound.is_empty() || rules.any(is_on);

        // If the command carries the same consent, these bindings have accepted it in its
        // evaluation.
        let consent = once::consent(context, case, &bound);
        let count_before_bindings = found.len();
        if consent.is_none() || consent != case.summary.and_then(Summary::carried) {
            found = self.ask_all(context, case, bound, found);
        }

        // The consent counts only if the bindings were asked and had no objection. After a refusal
        // by a built-in rule, they were not asked.
        let has_consent =
            found.len() == count_before_bindings && found.iter().all(|objection| objection.warns);
        self.accepted = if has_consent { consent } else { None };
        self.further = json::InputExtras::default();
        found
    }

    /// Adds the objections of bindings to those that were `found`.
    ///
    /// Expressions first get the change without its two sides. The sides take most of the work, and
    /// an expression such as `operation != 'drop' || before.name == 'tmp'` rarely needs them. An
    /// absent variable is an error, and CEL ignores only errors that cannot change the result. So a
    /// verdict without the sides also holds with them.
    fn ask_all(
        &mut self,
        context: &Context,
        case: &FullCase<'_>,
        bound: Vec<(String, Binding)>,
        mut found: Vec<Objection>,
    ) -> Vec<Objection> {
        // All expressions share one input.
        let installed =
            bound.iter().filter(|(_, binding)| binding.rule != expression::RULE).count();
        let count = bound.len().min(installed + 1);

        // The evaluation saw no binding, and so left the facts for rules out of the command.
        if count > 0 && case.summary.is_some_and(Summary::lacks_evidence) {
            self.is_outdated = true;
            let (rule, reason) = (bound[0].0.clone(), "it was bound meanwhile".to_owned());
            return vec![Objection { rule, reason, warns: false, has_failed: true }];
        }

        let (mut shown, needed) = match installed {
            0 => (
                json::NEITHER,
                expression::sides(bound.iter().map(|(_, binding)| &binding.settings)),
            ),
            _ => (json::BOTH, json::BOTH),
        };

        let mut change = None;
        for (name, binding) in bound {
            if found.iter().any(|objection| !objection.warns) {
                break;
            }

            // This runs at most twice: after a failure without the sides, once more with them.
            let (verdict, lacks_members) = loop {
                let input = change.get_or_insert_with(|| self.input(context, case, count, shown));
                let is_read = binding.rule == expression::RULE && self.document.is_some();
                self.further_bytes += if is_read { 0 } else { input.further_bytes };
                let verdict = match self.failed.get(&name) {
                    Some(why) => Verdict::Failed(why.clone()),
                    None if is_read => self.evaluate(case, &binding.settings),
                    None => self.ask(case, input, &binding.rule, &binding.settings),
                };
                if shown == needed || !matches!(verdict, Verdict::Failed(_)) {
                    break (verdict, input.lacks_members);
                }
                shown = needed;
                change = None;
            };

            let (reason, has_failed) = match verdict {
                Verdict::Accepted => continue,
                Verdict::Refused(reason) => {
                    if binding.rule == expression::RULE && !binding.warns {
                        let values = self
                            .document
                            .as_ref()
                            .and_then(|it| self.expressions.grounds(it, &binding.settings));
                        self.values.extend(values.map(|values| (name.clone(), values)));
                    }
                    (plain(&reason), false)
                }
                Verdict::Failed(why) => {
                    let reason = format!(
                        "{} failed: {}{}. ALTER or DROP COMMIT RULE {name} ends this",
                        binding.rule,
                        plain(&why),
                        if lacks_members { LACKING } else { "" }
                    );
                    self.failed.insert(name.clone(), why);
                    (reason, true)
                }
            };
            found.push(Objection { rule: name, reason, warns: binding.warns, has_failed });
        }
        found
    }

    /// Returns a new input for a number of bindings.
    fn input(
        &mut self,
        context: &Context,
        case: &FullCase<'_>,
        count: usize,
        shown: json::ShownMembers,
    ) -> json::Input {
        self.document = None;
        let (user, roles) = (&context.caller.name, &json::roles(context));
        let room = STRUCTURES_BYTES_MAX.saturating_sub(self.structure_bytes) / count;
        let author =
            json::Author { user, via: &json::via(context), roles, time_us: context.time_us };
        let input = json::within((case, &self.further), &author, room, shown);
        self.structure_bytes += input.structure_bytes * count;
        input
    }

    /// Runs an installed rule or an expression.
    pub(crate) fn ask(
        &mut self,
        case: &FullCase<'_>,
        json::Input { text: change, corrections, .. }: &json::Input,
        rule: &str,
        settings: &Properties,
    ) -> Verdict {
        self.bytes += change.len();
        if !self.has_room() {
            return Verdict::Failed(TOO_LARGE.to_owned());
        }

        if rule == expression::RULE {
            let document = self.document.insert(Document::of_json(change));
            corrections.iter().for_each(|(path, correction)| document.correct(path, correction));
            let lacks = |side| corrections.iter().any(|(path, _)| *path == [side, "columns"]);
            self.short_sides = SIDES.map(lacks);
            return self.evaluate(case, settings);
        }

        let settings: Vec<_> = settings.clone().into_iter().collect();
        rules::judge(case.store, rule, change, &settings)
    }

    /// Returns whether the command has exceeded a limit that all its changes share.
    pub(crate) fn is_exhausted(&self) -> bool {
        !self.has_room() || self.structure_bytes >= STRUCTURES_BYTES_MAX
    }

    fn has_room(&self) -> bool {
        self.bytes <= JSON_BYTES_MAX + self.further_bytes
    }

    /// Evaluates an expression for the present change.
    fn evaluate(&mut self, case: &FullCase<'_>, settings: &Properties) -> Verdict {
        let document = match &self.document {
            Some(document) if self.has_room() => document,
            _ => return Verdict::Failed(TOO_LARGE.to_owned()),
        };

        let (verdict, steps) = self.expressions.judge(document, settings);
        self.bytes += STEP_BYTES * steps;

        // The expression may have failed only because a list of columns was cut.
        if matches!(verdict, Verdict::Failed(_)) && self.add_columns(case) {
            return self.evaluate(case, settings);
        }
        verdict
    }

    /// Gives the present change the columns that it lacks, once. Returns whether it has got any.
    /// Few expressions read all columns, so the others do not pay for a wide table.
    fn add_columns(&mut self, case: &FullCase<'_>) -> bool {
        let Some(document) = &mut self.document else { return false };
        let sides = SIDES.into_iter().zip([case.before, case.after]);
        let short = sides.zip(std::mem::take(&mut self.short_sides)).filter(|(_, lacks)| *lacks);
        let mut has_added = false;
        for ((name, side), _) in short {
            let Some(columns) = side.and_then(|it| json::all_columns(it.definition)) else {
                continue;
            };
            document.replace(&[name, "columns"], &columns);
            document.replace(&[name, "omitted-columns"], "0");
            self.bytes += columns.len();
            has_added = true;
        }
        has_added
    }
}

impl FullRule {
    /// Returns the objection to a change if the property has this value. A recovery is not judged:
    /// nobody can mend a dropped table, and after a day it is lost.
    pub(crate) fn objection(
        &self,
        case: &FullCase<'_>,
        switches: &Switches<'_>,
        value: Option<&str>,
    ) -> Option<Objection> {
        let setting = self.setting(value)?;
        if case.operation == Operation::Recover {
            return None;
        }

        let verdict = match self.check {
            RuleFunction::Full(check) => check(case, setting.value),
            RuleFunction::Plain(_) if !switches.has_namespace() => return None,
            RuleFunction::Plain(check) => check(&Case {
                after: case.after?.definition,
                object: case.object,
                before: case.before.map(|side| side.definition),
                summary: case.summary,
            }),
        };

        let reason = plain(&verdict.err()?);
        let rule = format!("{}={}", self.property, setting.value);
        Some(Objection { rule, reason, warns: setting.warns, has_failed: false })
    }
}

/// Returns the beginning of a user's text, on one line and without commands for a terminal.
pub(crate) fn plain(text: &str) -> String {
    text.chars().take(REASON_CHARS_MAX).map(|c| if c.is_control() { ' ' } else { c }).collect()
}
