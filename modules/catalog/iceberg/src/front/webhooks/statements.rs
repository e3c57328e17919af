//! Parses and evaluates the statements about webhooks. The router calls [`evaluate`] by their
//! keywords.
//!
//! Users send `CREATE WEBHOOK w ON TABLE lake.shop.orders TO receiver`, `DROP WEBHOOK` and `SHOW
//! WEBHOOKS`. The *receiver* is the name of a section in the frontends' `receivers_file`.
//!
//! A *worker* on a frontend delivers events in three steps: `CLAIM WEBHOOK` gives it a lease,
//! `READ WEBHOOK` returns the next events, and `FINISH WEBHOOK` stores how far it got. Changes
//! become a `WebhookCommand`, which `apply::webhooks` runs.
//!
//! A *follow-up* is the statement that the host runs next; `continue_with` names it. `noted_if`
//! turns an error into a warning if its first argument is true.

use quorate_guest::requests::{continue_with, generation};
use quorate_guest::{Evaluation, Failure, Listing, Reply, StatementKind, Tokens, errors};
use quorate_sql::{DatabaseName, ObjectName, RuleTarget};

use super::{events, relation};
use crate::apply::webhooks::{apply, leased, manages, unknown};
use crate::front::maintenance::parts::items;
use crate::front::rules::statements::{find, qualified};
use crate::shared::draft::Draft;
use crate::shared::refusal::{invalid, noted_if};
use crate::shared::sql::Scope;
use crate::state::maintenance::SECOND_US;
use crate::state::rules::bindings::locate;
use crate::state::webhooks::filter::{ACTIONS, Filter};
use crate::state::webhooks::{DeliveryReport, Subscription, WEBHOOKS, WebhookCommand, WebhookStep};

/// The length of the name of a webhook or receiver, in bytes.
const NAME_BYTES_MAX: usize = 64;
/// The length of a worker's name or message, in characters.
const TEXT_CHARS_MAX: usize = 1000;
/// The number of items in a list of events or roles.
const ITEMS_MAX: usize = 10_000;
/// The time for which `CREATE WEBHOOK` waits for a worker to find the receiver.
const PATIENCE_US: u64 = 3 * SECOND_US;
const NO_LAKE: &str =
    "Webhooks need an Iceberg catalog: name one, without a branch or point in time";

type WebhookEvaluation = Result<Evaluation<WebhookCommand>, Failure>;
type Evaluate = fn(&Scope<'_>, &mut Tokens<'_>) -> WebhookEvaluation;

/// Returns the forms, for the description of the module.
pub fn forms() -> impl Iterator<Item = StatementKind> {
    let writes = ["CREATE WEBHOOK ..", "DROP WEBHOOK ..", "CLAIM WEBHOOK ..", "FINISH WEBHOOK .."];
    let reads = ["SHOW WEBHOOKS", "AWAIT WEBHOOK name", "READ WEBHOOK .."];
    writes.map(StatementKind::writes).into_iter().chain(reads.map(StatementKind::reads))
}

/// Evaluates a statement about webhooks. Returns `None` for any other.
pub fn evaluate(scope: &Scope<'_>, text: &str) -> Option<WebhookEvaluation> {
    let statements: [(&str, Evaluate); 7] = [
        ("CREATE WEBHOOK", create),
        ("DROP WEBHOOK", remove),
        ("SHOW WEBHOOKS", show),
        ("AWAIT WEBHOOK", wait),
        ("CLAIM WEBHOOK", claim),
        ("READ WEBHOOK", read),
        ("FINISH WEBHOOK", finish),
    ];
    let tokens = &mut Tokens::new(text);
    let (_, evaluate) = statements.into_iter().find(|(words, _)| tokens.accept(words))?;
    Some(evaluate(scope, tokens))
}

fn create(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> WebhookEvaluation {
    let may_exist = tokens.accept("IF NOT EXISTS");
    let name = webhook_name(tokens)?;
    tokens.expect("ON")?;
    let mut filter = place(scope, tokens)?;
    tokens.expect("TO")?;
    let receiver = plain_name(tokens, "TO takes the name of a section in receivers_file")?;
    if tokens.accept("EVENTS") {
        tokens.expect("(")?;
        filter.actions =
            items(tokens, ITEMS_MAX, |tokens| Ok((action(tokens)?, ())))?.into_keys().collect();
        tokens.expect(")")?;
    }

    let mut owner = scope.context.caller.id;
    if tokens.accept("FOR USER") {
        let user = tokens.text()?;
        let host = if tokens.accept("@") { tokens.text()? } else { "%".to_owned() };
        // An unknown user becomes `u64::MAX`, an id that no user has. The command refuses that id
        // only after it has checked the caller's privilege, so the error tells an unprivileged
        // caller nothing about which users exist.
        owner = scope.context.find_user(&user, &host).unwrap_or(u64::MAX);
    }

    // `IF NOT EXISTS` excuses only an existing webhook with the same owner and object.
    let subscription = Subscription { receiver, owner, filter };
    let may_exist = may_exist
        && WEBHOOKS
            .get(scope.store, &name)
            .is_some_and(|old| old.subscription.is_like(&subscription));
    match log(scope, tokens, &name, WebhookStep::Create { subscription }) {
        Ok(command) => {
            continue_with(scope.store, &format!("AWAIT WEBHOOK '{name}'"));
            Ok(command)
        }
        Err(why) => {
            noted_if(may_exist && errors::ALREADY_EXISTS.is(&why), why).map(Evaluation::Reply)
        }
    }
}

/// Parses the object after `ON`, which the caller must see.
fn place(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> Result<Filter, Failure> {
    // Each keyword comes with the number of parts that its name can have.
    let kinds = [("CATALOG", 1), ("DATABASE", 2), ("TABLE", 3), ("VIEW", 3)];
    let kind = kinds.into_iter().find(|(word, _)| tokens.accept(word));
    let (_, levels) = kind.ok_or_else(|| tokens.unexpected())?;
    let mut above = Vec::new();
    let mut name = tokens.name()?;
    while above.len() + 1 < levels && tokens.accept(".") {
        above.push(std::mem::replace(&mut name, tokens.name()?));
    }

    // The names are resolved as those of a commit rule's place are.
    let target = match levels {
        1 => RuleTarget::Catalog(name),
        2 => RuleTarget::Database(DatabaseName { name, catalog: above.pop() }),
        _ => RuleTarget::Table(ObjectName { name, database: above.pop(), catalog: above.pop() }),
    };
    let (warehouse, place) =
        find(&scope.access(), &qualified(scope, target)?).map_err(
            |why| match errors::UNSUPPORTED.is(&why) {
                true => Failure::of(errors::UNSUPPORTED, NO_LAKE),
                false => why,
            },
        )?;

    let found =
        locate(scope.store, warehouse, place).ok_or_else(|| invalid("The object is gone"))?;
    let (object, is_table) = (found.full_name(), found.name.is_some());
    Ok(Filter { catalog: found.catalog, object, is_table, actions: Vec::new() })
}

/// Reads the name of an event, such as `quorate.create_table`, and returns the action that
/// `quorate.changes` has for it.
fn action(tokens: &mut Tokens<'_>) -> Result<String, Failure> {
    let text = cut(&tokens.text()?);
    let action = text.to_ascii_lowercase().trim_start_matches("quorate.").replace('_', " ");
    match ACTIONS.split(", ").any(|known| known == action) {
        true => Ok(action),
        false => Err(invalid(format!("Unknown event '{text}'. The events are: {ACTIONS}"))),
    }
}

fn remove(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> WebhookEvaluation {
    let may_lack = tokens.accept("IF EXISTS");
    let name = webhook_name(tokens)?;
    log(scope, tokens, &name, WebhookStep::Drop)
        .or_else(|why| noted_if(may_lack && errors::NOT_FOUND.is(&why), why).map(Evaluation::Reply))
}

fn show(_: &Scope<'_>, tokens: &mut Tokens<'_>) -> WebhookEvaluation {
    tokens.end()?;
    Ok(Evaluation::Listing(Listing::new(relation::describe().name, relation::columns().0)))
}

/// Evaluates `AWAIT WEBHOOK`, the follow-up of `CREATE WEBHOOK`. It repeats itself until a worker
/// has tried the receiver or `PATIENCE_US` is over, and warns if no worker can use the receiver.
fn wait(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> WebhookEvaluation {
    let name = webhook_name(tokens)?;
    tokens.end()?;
    let found = WEBHOOKS.get(scope.store, &name).filter(|found| manages(&scope.access(), found));
    let webhook = found.ok_or_else(|| unknown(&name))?;

    // `worker` is empty until the first claim. `message` has the reason of the last failure.
    let is_new = webhook.worker.is_empty();
    let warning = if is_new { relation::UNCLAIMED } else { &webhook.message };
    let mut reply = Reply::done();
    if (is_new || webhook.is_claimed) && scope.context.time_us < webhook.created_us + PATIENCE_US {
        continue_with(scope.store, &format!("AWAIT WEBHOOK '{name}'"));
    } else if !warning.is_empty() {
        reply = reply.with_warning(errors::OTHER.number, warning);
    }
    Ok(Evaluation::Reply(reply))
}

fn claim(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> WebhookEvaluation {
    // The version is that of the row in `quorate.webhooks`, and changes with each claim.
    let (name, version) = (webhook_name(tokens)?, number(tokens, "VERSION")?);
    tokens.expect("WORKER")?;
    let worker = cut(&tokens.string()?);
    log(scope, tokens, &name, WebhookStep::Claim { version, worker })
}

fn read(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> WebhookEvaluation {
    let (name, lease) = (webhook_name(tokens)?, number(tokens, "LEASE")?);
    tokens.expect("ROLES")?;
    let roles =
        Vec::from_iter(items(tokens, ITEMS_MAX, |tokens| Ok((tokens.string()?, ())))?.into_keys());
    tokens.end()?;
    // Fails unless the worker's lease is the present one.
    let webhook = leased(&scope.access(), &name, lease)?;
    events::read(scope, (&name, &webhook), &roles).map(Evaluation::Reply)
}

fn finish(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> WebhookEvaluation {
    let (name, lease) = (webhook_name(tokens)?, number(tokens, "LEASE")?);
    let report = DeliveryReport {
        // The number of the first change that is neither delivered nor skipped. A *gap* is an event
        // which tells the receiver that changes are missing.
        cursor: number(tokens, "AT")?,
        delivered: number(tokens, "DELIVERED")?,
        gaps: number(tokens, "GAPS")?,
        failure: if tokens.accept("FAILED") { Some(cut(&tokens.string()?)) } else { None },
    };
    log(scope, tokens, &name, WebhookStep::Finish { lease, report })
}

/// Ends a statement, and returns its command unless the command would fail or change nothing.
fn log(
    scope: &Scope<'_>,
    tokens: &mut Tokens<'_>,
    name: &str,
    step: WebhookStep,
) -> WebhookEvaluation {
    tokens.end()?;
    // `generation` is the cluster's epoch, which changes when the cluster is restored.
    let command =
        WebhookCommand { name: name.to_owned(), generation: generation(scope.store), step };
    let mut draft = Draft::new(scope.store);
    let reply = apply(scope.context, &mut draft, command.clone())?;
    Ok(if draft.is_unchanged() { Evaluation::Reply(reply) } else { Evaluation::Command(command) })
}

fn webhook_name(tokens: &mut Tokens<'_>) -> Result<String, Failure> {
    plain_name(tokens, "Incorrect name of a webhook")
}

/// Reads the name of a webhook or receiver, in lower case. `complaint` begins the error message.
fn plain_name(tokens: &mut Tokens<'_>, complaint: &str) -> Result<String, Failure> {
    let name = tokens.text()?;
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "_-".contains(c);
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.chars().all(is_plain) {
        return Ok(name.to_ascii_lowercase());
    }
    Err(invalid(format!("{complaint}: use up to {NAME_BYTES_MAX} letters, digits, _ and -")))
}

/// Reads a keyword and the number after it, such as `LEASE 3`.
fn number(tokens: &mut Tokens<'_>, word: &'static str) -> Result<u64, Failure> {
    tokens.expect(word)?;
    tokens.number()
}

fn cut(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).collect()
}
