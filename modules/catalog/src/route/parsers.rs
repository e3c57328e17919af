//! The table of first keywords, which chooses the parser of a statement. The main grammar in
//! `quorate-sql` has all other statements.

use catalog_iceberg::front::maintenance::{engines, parts};
use catalog_iceberg::front::restore::large;
use catalog_iceberg::front::rules::admission;
use catalog_iceberg::front::sql::rollback;
use catalog_iceberg::front::{branches, holds, merge, pairs, webhooks};
use catalog_iceberg::state::rules::refusals::Refused;
use quorate_guest::contract::HostStatement;
use quorate_guest::{Evaluation, Failure, StatementKind, Then, Tokens, Writing};

use super::command::{Command, wrap};
use super::{sql, times};
use crate::shared::cached::Cached;
use crate::shared::sql::Scope;

/// `None` leaves a statement to the main grammar, which has other statements with these keywords.
type Parsed = Result<Option<Evaluation<Command>>, Failure>;

struct Parser {
    /// The beginnings of its statements. None is the beginning of one of another parser.
    keywords: &'static [&'static str],
    /// The kinds of its statements that the main grammar does not list in the module's description.
    forms: fn() -> Vec<StatementKind>,
    evaluate: fn(&Scope<'_>, &str) -> Parsed,
}

/// The order is that of the description.
const PARSERS: [Parser; 13] = [
    Parser {
        keywords: &["EXPLAIN CREATE COMMIT RULE", "EXPLAIN ALTER COMMIT RULE"],
        forms: || admission::FORMS.map(StatementKind::reads).into(),
        evaluate: try_rule,
    },
    Parser {
        keywords: &["HOLD", "RELEASE", "ALTER CATALOG"],
        forms: || holds::statements::forms().map(|form| StatementKind::writes(&form)).into(),
        evaluate: |scope, text| wrapped(holds::statements::evaluate(scope, text)?),
    },
    Parser { keywords: &["ALTER TABLE"], forms: Vec::new, evaluate: procedure },
    Parser {
        keywords: &["MERGE BRANCH", "EXPLAIN MERGE BRANCH", "RESUME MERGE", "CANCEL MERGE"],
        forms: || merge::forms().into(),
        evaluate: merge_branch,
    },
    Parser {
        keywords: &[
            "CREATE BRANCH",
            "CREATE OR REPLACE BRANCH",
            "ALTER BRANCH",
            "DROP BRANCH",
            "SHOW BRANCHES",
        ],
        forms: || branches::statements::FORMS.map(StatementKind::writes).into(),
        evaluate: |scope, text| {
            wrapped(branches::statements::evaluate(&scope.without_alias(), text).transpose()?)
        },
    },
    Parser {
        keywords: &[
            "CREATE WEBHOOK",
            "DROP WEBHOOK",
            "SHOW WEBHOOKS",
            "AWAIT WEBHOOK",
            "CLAIM WEBHOOK",
            "READ WEBHOOK",
            "FINISH WEBHOOK",
        ],
        forms: || webhooks::statements::forms().collect(),
        evaluate: |scope, text| wrapped(webhooks::statements::evaluate(scope, text).transpose()?),
    },
    Parser {
        keywords: &[pairs::KEYWORDS],
        forms: Vec::new,
        evaluate: |scope, text| {
            let scope = Scope { store: &Cached::new(scope.store), ..scope.without_alias() };
            Ok(Some(Evaluation::Reply(pairs::evaluate(&scope, text)?)))
        },
    },
    Parser {
        keywords: &["READ TASK", "NOTE TASK"],
        forms: || parts::forms().into(),
        evaluate: |scope, text| wrapped(parts::evaluate(scope, text)?),
    },
    Parser {
        keywords: &["OFFER ENGINE"],
        forms: || vec![StatementKind::writes("OFFER ENGINE ..")],
        evaluate: |scope, text| wrapped(engines::offer(scope, text)?),
    },
    Parser {
        keywords: &["APPLY TASK"],
        forms: || vec![StatementKind::writes("APPLY TASK ..")],
        evaluate: |scope, text| wrapped(engines::commit(scope, text)?),
    },
    Parser {
        keywords: &["RESTORE", "EXPLAIN RESTORE", "RESUME RESTORE", "CANCEL RESTORE"],
        forms: || vec![StatementKind::writes(large::CANCEL)],
        evaluate: restore,
    },
    Parser {
        keywords: &[HostStatement::MEND_TIMES.words()],
        forms: || vec![StatementKind::writes(&HostStatement::MEND_TIMES.with(".."))],
        evaluate: |scope, text| wrapped(times::evaluate(scope, text)?),
    },
    Parser {
        keywords: &["COUNT REFUSAL BY"],
        forms: Vec::new,
        evaluate: |scope, text| {
            wrapped(Refused::parse(scope.context, text)?.map(Evaluation::Command))
        },
    },
];

/// Returns the kinds of all statements, for the module's description.
pub fn statements() -> Vec<StatementKind> {
    let own = PARSERS.iter().flat_map(|parser| (parser.forms)());
    sql::statements().into_iter().chain(own).collect()
}

/// Evaluates a statement that has a parser of its own.
pub fn evaluate(scope: &Scope<'_>, text: &str) -> Parsed {
    let tokens = &mut Tokens::new(text);
    let parser = PARSERS.iter().find(|it| it.keywords.iter().any(|words| tokens.accept(words)));
    parser.map_or(Ok(None), |parser| (parser.evaluate)(scope, text))
}

fn wrapped(evaluation: Option<Evaluation<impl Into<Command>>>) -> Parsed {
    Ok(evaluation.map(wrap))
}

/// Evaluates the procedures of `ALTER TABLE .. EXECUTE` that are no tasks.
fn procedure(scope: &Scope<'_>, text: &str) -> Parsed {
    match holds::statements::evaluate(scope, text)? {
        None => wrapped(rollback::evaluate(scope, text)?),
        evaluation => wrapped(evaluation),
    }
}

fn merge_branch(scope: &Scope<'_>, text: &str) -> Parsed {
    let scope = Scope { store: &Cached::new(scope.store), ..scope.without_alias() };
    match merge::evaluate(&scope, text)? {
        Some(merge::MergeEvaluation::Small(it)) => wrapped(Some(*it)),
        Some(merge::MergeEvaluation::Large(it)) => wrapped(Some(*it)),
        None => Ok(None),
    }
}

fn restore(scope: &Scope<'_>, text: &str) -> Parsed {
    let scope = Scope { store: &Cached::new(scope.store), ..*scope };
    Ok(large::evaluate(&scope, text)?.map(restore_command))
}

/// Returns the evaluation of a restore as that of the module.
pub fn restore_command(evaluation: large::RestoreEvaluation) -> Evaluation<Command> {
    match evaluation {
        large::RestoreEvaluation::Small(it) => wrap(*it),
        large::RestoreEvaluation::Large(it) => wrap(*it),
    }
}

/// Answers with the trial of a statement that creates or changes the binding of a commit rule.
fn try_rule(scope: &Scope<'_>, text: &str) -> Parsed {
    let Some(statement) = admission::explained(text) else { return Ok(None) };
    let report = match sql::evaluate(scope, statement)? {
        Evaluation::Write(Writing { then: Then::Command(Command::Iceberg(command)), .. }) => {
            admission::check(scope, &command)?
        }
        _ => admission::AdmissionReport::default(),
    };
    Ok(Some(Evaluation::Reply(report.reply())))
}

#[test]
fn the_keywords_of_each_listed_statement_choose_its_parser_and_no_other() {
    let all = || PARSERS.iter().flat_map(|parser| parser.keywords);
    for words in all() {
        let takers = all().filter(|other| Tokens::new(words).accept(other));
        assert_eq!(takers.collect::<Vec<_>>(), [words]);
    }
    for parser in &PARSERS {
        for StatementKind { syntax, .. } in (parser.forms)() {
            assert!(parser.keywords.iter().any(|words| syntax.starts_with(words)), "{syntax}");
        }
    }
}
