//! Seeds with the module `lease` beside the default one, and with a commit rule on the catalog.
//!
//! One operator changes the versions of the module while holders use it. Another one changes the
//! rule while the writers change tables. `leases` and `binding` have the models.

mod binding;
pub(super) mod expiries;
mod leases;
pub(super) mod purchases;

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

pub(super) use binding::Binding;
pub(super) use leases::Leases;
use leases::{Acknowledged, Grant};
use quorate::types::Lsn;
use quorate::wasm::Request;
use quorate_wire::{Failure, Reply, errors};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::batch::Variant;
use super::clients::PATIENCE;
use super::dice::Dice;
use super::frontend::Running;
use super::history::Answer;
use super::native::beside::{EXCEPT, LEASE, LEASE_SECOND, LEASE_TWIN, RULES, digest, file};
use super::plan::Plan;
use super::scenario::Scenario;
use super::swaps::install_file;
use super::world::World;
use super::writer::{TABLES, Writer, name};

/// Every n-th seed has the module and the rule, if its plan allows that.
const BESIDE_EVERY: u64 = 5;
/// Number of holders, and of the names that they share.
const HOLDERS: u64 = 2;
const NAMES: u64 = 3;
/// Duration of a lease, in seconds.
const LEASE_S: RangeInclusive<u64> = 1..=2;
/// Pause between two requests of a holder and of an operator, in milliseconds.
const HOLDER_MS: RangeInclusive<u64> = 20..=250;
const OPERATOR_MS: RangeInclusive<u64> = 100..=900;
/// Probability that an activation is that of the version with schema 2, in millionths. No other
/// version can follow it.
const MIGRATING_RATE: u64 = 150_000;

/// The events that the scenario must reach.
pub(super) const EVENTS: [&str; 19] = [
    "beside: activated",
    "beside: replaced",
    "beside: rolled back",
    "beside: steps of a migration",
    "beside: jobs",
    "beside: deactivated",
    "beside: activated again",
    "leases: acquired",
    "leases: renewed",
    "leases: released",
    "leases: refused",
    "leases: acknowledged",
    "rules: bound",
    "rules: moved to another version",
    "rules: dropped while failing",
    "rules: changes accepted",
    "rules: changes refused",
    "rules: changes without a verdict",
    "fault: crash",
];

impl Plan {
    /// Returns this plan with the module and the rule if its seed has them, and if it allows that.
    pub fn with_beside(self, seed: u64, variant: Variant) -> Self {
        let is_wanted = match variant.scenario {
            Some(scenario) => scenario == Scenario::Beside,
            None => variant.mutate.is_none() && seed % BESIDE_EVERY == 4,
        };
        if !is_wanted || !self.has_whole_catalog() || self.has_maintenance || self.crowd.is_some() {
            return self;
        }
        // Fewer clients of `kv` make up for the time that the holders take.
        Self { beside: Some(seed.rotate_left(16)), writers: 2, clients: 2, ..self }
    }

    /// Returns whether any module or rule is installed after the founding.
    pub fn installs_modules(&self) -> bool {
        self.has_swaps() || self.beside.is_some()
    }
}

impl World {
    /// Starts the operators and the holders, if the seed has them.
    pub(super) fn begin_beside(&self) {
        let Some(seed) = self.plan.beside else { return };
        // A separate generator, so that these draws do not change those of the other clients.
        let user = User { writer: self.writer(), dice: Arc::new(Dice::new(seed)) };
        self.start_client(user.clone().operate_module());
        self.start_client(user.clone().operate_rule());
        for number in 1..=HOLDERS {
            self.start_client(user.clone().hold(format!("h{number}")));
        }
    }

    /// Checks the answers that holders got, and that no client of the default module got an error
    /// about the module beside it.
    pub(super) fn check_beside(&self) {
        if let Err(what) = self.oracle.lock().model.leases.check_answers() {
            self.context.violate(what);
        }
        for operation in &self.history.lock().operations {
            if let Answer::Refused(why) = &operation.answer
                && (why.contains("'lease'") || why.contains("lease@"))
            {
                self.context.violate(format!("a client of kv meets another module: {operation:?}"));
            }
        }
    }
}

impl Writer {
    /// Returns whether an HTTP answer is the refusal of a commit rule, and counts it if so.
    pub(super) fn is_refusal_of_rule(&self, answer: &Value) -> bool {
        let message = answer["error"]["message"].as_str().unwrap_or_default();
        let event = if message.contains("guard forbids") {
            "rules: changes refused"
        } else if message.contains("guard cannot evaluate") {
            "rules: changes without a verdict"
        } else {
            return false;
        };
        self.context.count(event);
        true
    }
}

/// An operator or a holder.
#[derive(Clone)]
struct User {
    /// Gives access to the world. Its random numbers are not used.
    writer: Writer,
    dice: Arc<Dice>,
}

impl User {
    /// Activates, rolls back and deactivates versions of the module until the clients must end.
    async fn operate_module(self) {
        while self.pause(&OPERATOR_MS).await {
            let choice = if self.is_active() { self.dice.below(10) } else { 0 };
            match choice {
                0..=4 => self.activate().await,
                5..=7 => {
                    if let Some(Ok(_)) = self.order("ROLLBACK MODULE 'lease'").await {
                        self.writer.context.count("beside: rolled back");
                    }
                }
                _ => drop(self.order("DEACTIVATE MODULE 'lease'").await),
            }
        }
        // Otherwise the jobs of the last leases would write while the cluster must be idle.
        while self.is_active() {
            self.order("DEACTIVATE MODULE 'lease'").await;
            self.pause(&HOLDER_MS).await;
        }
    }

    async fn activate(&self) {
        let has_migrated = self.writer.oracle.lock().model.leases.has_had(LEASE_SECOND);
        let version = if has_migrated || self.dice.chance(MIGRATING_RATE) {
            LEASE_SECOND
        } else {
            *self.dice.pick(&[LEASE, LEASE_TWIN])
        };
        self.install(version).await;
        let gate = *self.dice.pick(&["", " QUORUM"]);
        self.order(&format!("ACTIVATE MODULE '{version}' BESIDE{gate}")).await;
    }

    /// Binds, changes, drops and retires the rule until the clients must end. Then drops it.
    async fn operate_rule(self) {
        while self.pause(&OPERATOR_MS).await {
            let rule = *self.dice.pick(&RULES);
            self.install(rule).await;
            let table = name(self.dice.below(TABLES));
            let settings = format!("PROPERTIES ('{EXCEPT}' = '{table}')");
            let statement = match (self.is_bound(), self.dice.below(8)) {
                (false, 0..=3) => continue,
                (false, _) => {
                    format!("CREATE COMMIT RULE guard USING '{rule}' ON CATALOG lake {settings}")
                }
                (true, 0..=3) => format!("ALTER COMMIT RULE guard USING '{rule}' {settings}"),
                (true, 4) => format!("RETIRE MODULE '{rule}'"),
                (true, _) => "DROP COMMIT RULE guard".to_owned(),
            };
            self.order(&statement).await;
        }
        while self.is_bound() {
            self.order("DROP COMMIT RULE guard").await;
            self.pause(&HOLDER_MS).await;
        }
    }

    /// Acquires, renews and releases leases until the clients must end. Sometimes it abandons one.
    async fn hold(self, holder: String) {
        let context = &self.writer.context;
        let mut held: Option<Grant> = None;
        while self.pause(&HOLDER_MS).await {
            let seconds = self.dice.within(&LEASE_S);
            let (name, statement, keeps) = match (held.take(), self.dice.below(6)) {
                (Some(Grant { name, token, .. }), 0..=1) => {
                    (name.clone(), format!("RENEW {name} {token} {seconds}"), true)
                }
                (Some(Grant { name, token, .. }), 2..=4) => {
                    (name.clone(), format!("RELEASE {name} {token}"), false)
                }
                _ => {
                    let name = format!("n{}", self.dice.below(NAMES));
                    (name.clone(), format!("ACQUIRE {name} {holder} {seconds}"), true)
                }
            };
            let began = context.moment();
            let Some(Ok(reply)) = self.ask(&["SET module = 'lease'", statement.as_str()]).await
            else {
                continue;
            };
            let Some(grant) = Grant::of(&name, &reply).filter(|it| it.holder == holder) else {
                return context.violate(format!("{statement} was answered with {reply:?}"));
            };
            context.count("leases: acknowledged");
            held = keeps.then(|| grant.clone());
            let (ended, is_new) = (context.moment(), statement.starts_with("ACQUIRE"));
            let answer = Acknowledged { grant, is_new, began, ended };
            self.writer.oracle.lock().model.leases.acknowledged.push(answer);
        }
    }

    /// Waits for a random time. Returns false if the clients must end.
    async fn pause(&self, ms: &RangeInclusive<u64>) -> bool {
        sleep(Duration::from_millis(self.dice.within(ms))).await;
        !self.writer.is_stopped()
    }

    fn is_active(&self) -> bool {
        self.writer.oracle.lock().model.leases.active_at(Lsn(u64::MAX)).is_some()
    }

    fn is_bound(&self) -> bool {
        self.writer.oracle.lock().model.binding.exists()
    }

    /// Returns a random frontend, if any serves.
    fn frontend(&self) -> Option<Running> {
        let open: Vec<Running> = self.writer.reachable.lock().iter().flatten().cloned().collect();
        (!open.is_empty()).then(|| self.dice.pick(&open).clone())
    }

    /// Installs a version through a random frontend, unless that has it.
    async fn install(&self, name: &str) {
        let lacks = |it: &Running| !it.cluster.machine().view().installed().contains(&digest(name));
        let asked = self.frontend().filter(lacks).map(|it| install_file(&it, file(name)));
        if let Some(asked) = asked {
            // If it fails, the statement that needs the version is refused.
            let _ = timeout(PATIENCE, asked).await;
        }
    }

    /// Runs a statement of an operator, which no rule may refuse, and adds it to the trace.
    async fn order(&self, statement: &str) -> Option<Result<Reply, Failure>> {
        let result = self.ask(&[statement]).await?;
        let line = format!("{statement}: error {:?}", result.as_ref().err());
        if result.as_ref().is_err_and(|failure| errors::RULE_VIOLATED.is(failure)) {
            self.writer.context.violate(format!("a rule refuses an operator: {line}"));
        }
        self.writer.context.say(&line);
        Some(result)
    }

    /// Runs statements in a new session. Returns the answer to the last one, or `None` if it got
    /// none or an earlier one has failed.
    async fn ask(&self, statements: &[&str]) -> Option<Result<Reply, Failure>> {
        let connection = self.frontend()?.connect()?;
        let (mut result, limit) = (None, "SET query_timeout = 2");
        for statement in [&[limit][..], statements].concat() {
            if let Some(Err(_)) = result {
                return None;
            }
            let asked = connection.ask(Request::Text(statement.to_owned()));
            result = Some(timeout(PATIENCE, asked).await.ok()??.0);
        }
        result
    }
}
