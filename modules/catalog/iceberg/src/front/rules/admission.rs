//! Rejects a `CREATE` or `ALTER COMMIT RULE` whose rule does not work, before the rule can block
//! writers.
//!
//! The rule is tried only while the statement is evaluated, and never when its command is applied.
//! So a replay of old log entries gives the same results as before, and no commit waits for a
//! trial.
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

/// The syntax of the two `EXPLAIN` statements, for the module's description of itself to the host.
pub const FORMS: [&str; 2] = ["EXPLAIN CREATE COMMIT RULE ..", "EXPLAIN ALTER COMMIT RULE .."];
/// `SETTINGS_CALL` is the input that asks a rule whether its settings are valid. The rule rejects
/// them by refusing with a reason that begins with `SETTINGS_TAG`. Any other answer accepts the
/// settings, because an older rule mistakes this input for a change of a table, and may refuse it.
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

/// Tries the binding as `command` would leave it. For a command that creates or alters no binding,
/// the report is empty.
///
/// # Errors
/// Fails if the rule rejects its settings. Also fails if the rule gives no verdict on a case and
/// does not only warn, because it would then block such changes.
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

    // There is one *part* for each kind of case, such as present tables or recent changes. A part
    // counts each kind of verdict, and keeps the object and the reason of the first case with it.
    let parts = sample::run(&scope.access(), &binding);
    let failed = parts.iter().find_map(|part| Some((part, part.failed.first.as_ref()?)));
    if let Some((part, (object, why))) = failed
        && !binding.warns
    {
        let (_, case) = words(part.subject);
        let advice = match on_settings {
            // An installed rule has failed even on the question about its settings, so the module
            // itself is broken.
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

/// Returns two phrases for messages: the plural name of this kind of case, and the words that
/// precede the table's name when a message cites one case.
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

    // The imagined table has nothing but one column, so many good rules refuse it. Such a refusal
    // gets no warning.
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
