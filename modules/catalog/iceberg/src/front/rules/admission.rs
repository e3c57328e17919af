//! Rejects a `CREATE` or `ALTER COMMIT RULE` whose rule does not work, before the rule can block
//! writers.
//!
//! Only the evaluation tries a rule. So the log's old commands end as they did, and no commit waits
//! for a trial.
//!
//! The router calls [`check`] after the statement has become a command. The *binding* is the rule
//! with its settings and its catalog, database or table. It gets a dry run (*trial*) on a sample of
//! tables and changes. A rule that *fails*, by giving no verdict, is rejected unless it only warns.
//! A rule that *refuses* some cases is admitted with a warning. `EXPLAIN CREATE COMMIT RULE`
//! returns the counts of the dry run instead.

use quorate_guest::rules::{self, Verdict};
use quorate_guest::{Failure, Reply, Tokens, Value, errors};

use super::trial::sample::{self, SamplePart, SampleSubject};
use crate::apply;
use crate::shared::draft::Draft;
use crate::shared::refusal;
use crate::shared::sql::Scope;
use crate::shared::sql::answer::Columns;
use crate::state::command::{Action, Command};
use crate::state::rules::bindings::{BINDINGS, Binding};
use crate::state::rules::expression;
use crate::state::rules::judge::plain;

/// The forms of the dry run, for the description of the module.
pub const FORMS: [&str; 2] = ["EXPLAIN CREATE COMMIT RULE ..", "EXPLAIN ALTER COMMIT RULE .."];
/// The input that asks a rule about its settings, and the beginning of a reason that rejects them.
/// Any other answer accepts the settings, because older rules take the input for a change.
const SETTINGS_CALL: &str = r#"{"version":1,"operation":"settings"}"#;
const SETTINGS_TAG: &str = "invalid-settings:";

/// The result of a trial that a binding has passed.
#[derive(Default)]
pub struct AdmissionReport {
    parts: Vec<SamplePart>,
    pub warnings: Vec<String>,
}

/// Returns the statement after `EXPLAIN`, if that creates or changes a binding.
pub fn explained(text: &str) -> Option<&str> {
    let mut tokens = Tokens::new(text);
    if !tokens.accept("EXPLAIN") {
        return None;
    }
    let statement = tokens.rest().ok()?;
    let mut tokens = Tokens::new(statement);
    (tokens.accept("CREATE COMMIT RULE") || tokens.accept("ALTER COMMIT RULE")).then_some(statement)
}

/// Tries the binding as it would be after a command. The report on any other command is empty.
///
/// # Errors
/// Fails if the rule rejects its settings, or would refuse changes for lack of a verdict.
pub fn check(scope: &Scope<'_>, command: &Command) -> Result<AdmissionReport, Failure> {
    let Action::Bind { name, .. } = &command.action else { return Ok(AdmissionReport::default()) };
    let mut draft = Draft::new(scope.store);
    // The draft stores nothing, and shows the binding as the command would leave it.
    apply::run(scope.context, &mut draft, command.clone())?;

    // An operator must always be able to turn a broken rule into a warning, so that change gets no
    // dry run.
    let only_warns = |new: &Binding| {
        let is_same = |old: Binding| old.rule == new.rule && old.settings == new.settings;
        new.warns && BINDINGS.get(scope.store, name).is_some_and(is_same)
    };
    let Some(binding) = BINDINGS.get(&draft, name).filter(|new| !only_warns(new)) else {
        return Ok(AdmissionReport::default());
    };

    let heading = format!("Commit rule '{name}' cannot use {}", binding.rule);
    let settings = Vec::from_iter(binding.settings.clone());
    let on_settings = rules::judge(scope.store, &binding.rule, SETTINGS_CALL, &settings);
    if let Verdict::Refused(answer) = &on_settings
        && let Some(why) = answer.strip_prefix(SETTINGS_TAG)
    {
        // The rule's text is shortened, put on one line, and freed of commands for a terminal.
        let why = plain(why.trim());
        return Err(refusal::invalid(format!("{heading} with these PROPERTIES: {why}")));
    }

    // There is one *part* for each kind of case. Its tallies count the verdicts, and keep the
    // object and the reason of the first.
    let parts = sample::run(&scope.access(), &binding);
    let failed = parts.iter().find_map(|part| Some((part, part.failed.first.as_ref()?)));
    if let Some((part, (object, why))) = failed
        && !binding.warns
    {
        let (_, case) = words(part.subject);
        let advice = match on_settings {
            // The rule is an installed one, and no expression. It failed even on its settings.
            Verdict::Failed(_) if binding.rule != expression::RULE => "Install a rule that works",
            _ => "Mend the rule, or add WARN",
        };
        let message = format!(
            "{heading}: in a dry run on {case}{object}, {why}. Nothing was changed. {advice}"
        );
        return Err(Failure::of(errors::OTHER, message));
    }

    Ok(AdmissionReport {
        warnings: parts.iter().flat_map(|part| warnings(name, part)).collect(),
        parts,
    })
}

/// Returns two phrases for messages: the name of a kind of cases, and the words before the name of
/// the table in one case.
fn words(subject: SampleSubject) -> (&'static str, &'static str) {
    match subject {
        SampleSubject::Tables => ("tables and views", ""),
        SampleSubject::Appends => ("imagined appends", "an imagined append to "),
        SampleSubject::Changes => ("recent changes", "a recent change of "),
        SampleSubject::Example => ("changes of an imagined table", "the imagined table "),
    }
}

/// Returns one warning for each kind of verdict, other than acceptance, in a part of the dry run.
fn warnings(name: &str, part: &SamplePart) -> Vec<String> {
    let tried = part.tried;
    let (cases, _) = words(part.subject);
    // `is_cut` says that there may be more cases than were tried.
    let sample = if part.is_cut { " in a sample" } else { "" };
    let advice = match part.subject {
        SampleSubject::Tables | SampleSubject::Changes => {
            format!(". CHECK COMMIT RULE `{name}` lists them")
        }
        SampleSubject::Appends | SampleSubject::Example => String::new(),
    };

    // Many good rules refuse the imagined table, which has nothing but a column. So that is not
    // reported.
    let refused = (part.subject != SampleSubject::Example).then_some((&part.refused, "objects to"));
    // `unknown` counts the failures in cases with fewer facts than a real commit gives.
    let others =
        [(&part.failed, "fails on"), (&part.unknown, "gives no result on partial facts of")];
    let messages = refused.into_iter().chain(others).filter_map(|(tally, verb)| {
        let count = tally.count;
        let (object, reason) = tally.first.as_ref()?;
        Some(format!(
            "Commit rule {name} {verb} {count} of {tried} {cases}{sample}, such as {object}: \
             {reason}{advice}"
        ))
    });
    messages.collect()
}

impl AdmissionReport {
    /// Returns the answer to a dry run.
    pub fn reply(&self) -> Reply {
        let counts = ["Tried", "Refused", "Failed"];
        let names = ["Cases"].into_iter().chain(counts).chain(["Extent", "Object", "Reason"]);
        let row = |SamplePart { subject, tried, refused, failed, unknown, is_cut }: &SamplePart| {
            let first =
                [failed, refused, unknown].into_iter().find_map(|tally| tally.first.clone());
            let (object, reason) = first.unzip();
            let counts = [*tried, refused.count, failed.count + unknown.count];
            let mut row = vec![words(*subject).0.into()];
            row.extend(counts.map(|count| Value::Int(count.cast_signed())));
            row.push(if *is_cut { "SAMPLE" } else { "ALL" }.into());
            row.extend([object, reason].map(|text| text.map_or(Value::Null, Value::Text)));
            row
        };
        Reply::rows(Columns::new(names).integers(&counts).0, self.parts.iter().map(row).collect())
    }
}
