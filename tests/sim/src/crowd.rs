//! Seeds whose tables merge appends, and in which a crowd of writers appends to one table.
//!
//! These writers begin at the same instants, so most of their appends are stale, and wait at a
//! frontend together. `tables/rows.rs` checks what the catalog makes of them.

use std::ops::RangeInclusive;
use std::time::Duration;

use catalog_format::metadata::outline::LARGE_BYTES;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::batch::Variant;
use super::dice::Dice;
use super::mutation::Mutation;
use super::plan::Plan;
use super::scenario::Scenario;
use super::world::World;
use super::writer::{Writer, name};

/// Every n-th seed has a crowd, if its plan allows that.
const CROWD_EVERY: u64 = 7;
/// Number of writers in a crowd.
const WRITERS: RangeInclusive<u64> = 4..=6;
/// Time between two instants at which they begin, in milliseconds.
const BEAT_MS: u64 = 700;
/// Probability that the answer to a successful append is lost, in millionths.
const LOSS_RATE: u64 = 150_000;

/// The events that the scenario must reach.
pub(super) const EVENTS: [&str; 8] = [
    "appends: merged on format 2",
    "appends: merged on format 3",
    "appends: merged beside maintenance",
    "appends: merged into a spliced document",
    "appends: served by the commit of another one",
    "appends: repeated with a key",
    "appends: repeated without a key",
    "maintenance: warehouses without garbage",
];

/// The crowd of a seed, and the kind of its tables.
#[derive(Debug, Clone, Copy)]
pub(super) struct Crowd {
    writers: u64,
    format: u64,
    /// True if the metadata files are so large that commits splice them.
    is_large: bool,
    /// True if the rules of `checks.rs` judge the commits.
    pub is_checked: bool,
}

/// The part that a client plays.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// Any client outside a crowd.
    Single,
    /// A writer of a crowd that sends an `Idempotency-Key`.
    Keyed,
    /// A writer of a crowd that sends none, as most engines do.
    Keyless,
}

impl Crowd {
    /// Returns the properties of a new table.
    pub fn properties(self) -> Value {
        let bytes = if self.is_large { LARGE_BYTES } else { 0 };
        json!({
            "commit.merge-appends": "true",
            "format-version": self.format.to_string(),
            "padding": (0..bytes).map(|_| 'x').collect::<String>(),
        })
    }
}

impl Plan {
    /// Returns this plan with a crowd if its seed has one, and if it allows that.
    pub fn with_crowd(self, seed: u64, variant: Variant) -> Self {
        let is_checked = variant.scenario == Some(Scenario::Checks)
            || variant.mutate == Some(Mutation::OverlookedRule);
        let is_wanted = match variant.scenario {
            Some(scenario) => scenario == Scenario::Crowd || is_checked,
            None => is_checked || variant.mutate.is_none() && seed % CROWD_EVERY == 5,
        };
        if !is_wanted || !self.has_whole_catalog() {
            return self;
        }
        // A separate generator, so that these draws do not change the rest of the plan.
        let own = Dice::new(seed.rotate_left(32));
        let (writers, format) = (own.within(&WRITERS), own.within(&(2..=3)));
        let crowd = Crowd { writers, format, is_large: own.chance(400_000), is_checked };
        // Fewer other clients make up for the time that the crowd takes.
        Self { crowd: Some(crowd), writers: 1, clients: 2, ..self }
    }
}

impl World {
    /// Starts the writers of the crowd, if the seed has one.
    pub(super) fn let_crowd_in(&self) {
        for number in 0..self.plan.crowd.map_or(0, |crowd| crowd.writers) {
            let role = if number.is_multiple_of(2) { Role::Keyed } else { Role::Keyless };
            self.start_client(Writer { role, ..self.writer() }.run_in_crowd());
        }
        if self.plan.crowd.is_some_and(|crowd| crowd.is_checked) {
            self.start_client(self.writer().change_rules());
        }
    }
}

impl Writer {
    /// Appends to the first table until `stop` is set.
    async fn run_in_crowd(self) {
        while !self.is_stopped() {
            self.commit(&[name(0)], "append").await;
            sleep(Duration::from_millis(BEAT_MS - self.context.now_ms() % BEAT_MS)).await;
        }
    }

    /// Returns whether the answer to a request that has succeeded is lost on its way.
    pub(super) fn loses_answer(&self, request: &Value) -> bool {
        self.role != Role::Single
            && request["updates"].is_array()
            && self.context.dice.chance(LOSS_RATE)
    }

    /// Counts a success for an append that had succeeded before.
    pub(super) fn count_repetition(&self) {
        self.context.count(match self.role {
            Role::Keyless => "appends: repeated without a key",
            _ => "appends: repeated with a key",
        });
    }
}
