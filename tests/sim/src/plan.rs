//! The parameters of a run, chosen from its seed: size of the cluster, duration, load and faults.

use std::ops::RangeInclusive;

use super::batch::Variant;
use super::crowd::Crowd;
use super::dice::Dice;
use super::mutation::Mutation;
use super::network::Weather;
use super::scenario::Scenario;

/// A fault, or another event that the world causes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    /// The process of a host ends, or the whole machine goes down.
    Crash,
    /// All frontends end at once and are restarted.
    Storm,
    /// One host is cut off from all others.
    Isolate,
    /// The hosts are split into two sides.
    Split,
    /// One host cannot send to some others, but receives from them.
    OneWay,
    /// Two halves cannot reach each other; one host reaches both.
    Bridge,
    /// Random links fail in one direction.
    Partial,
    /// Some hosts cannot call one host, whose own calls work.
    ClosedPort,
    /// The large packets from or to one host are lost.
    Narrow,
    /// All links work again, and no clock is wrong by days.
    Heal,
    /// The process of a host does not run for a while.
    Pause,
    /// The wall clock of a host jumps.
    ClockJump,
    /// The wall clock of one host is wrong by days.
    Leap,
    SlowDisk,
    /// Each write to a disk takes up to three seconds.
    HungDisk,
    FailedSync,
    FullDisk,
    /// A disk is nearly full. Writes still succeed.
    LowDisk,
    /// A disk is set back to an older state.
    OldDisk,
    /// The fault rates of the network change, and the disks recover.
    Weather,
    /// The leader must transfer leadership.
    Transfer,
    /// A frontend must take a snapshot, in addition to its automatic ones.
    Snapshot,
}

/// All faults with their weights and their names in the report.
const FAULTS: [(Fault, u64, &str); 22] = [
    (Fault::Crash, 12, "fault: crash"),
    (Fault::Storm, 1, "fault: restart storm"),
    (Fault::Isolate, 6, "fault: partition, one isolated"),
    (Fault::Split, 5, "fault: partition, split"),
    (Fault::OneWay, 5, "fault: partition, one way"),
    (Fault::Bridge, 4, "fault: partition, bridge"),
    (Fault::Partial, 4, "fault: partition, partial"),
    (Fault::ClosedPort, 3, "fault: closed port"),
    (Fault::Narrow, 2, "fault: large packets lost"),
    (Fault::Heal, 25, "links healed"),
    (Fault::Pause, 6, "fault: pause"),
    (Fault::ClockJump, 3, "fault: clock jump"),
    (Fault::Leap, 2, "fault: clock leap"),
    (Fault::SlowDisk, 5, "fault: slow fsync"),
    (Fault::HungDisk, 3, "fault: hung fsync"),
    (Fault::FailedSync, 2, "fault: failed fsync"),
    (Fault::FullDisk, 2, "fault: disk full"),
    (Fault::LowDisk, 3, "fault: disk nearly full"),
    (Fault::OldDisk, 1, "fault: disk older than it was"),
    (Fault::Weather, 6, "weather changed"),
    (Fault::Transfer, 4, "leader transfers"),
    (Fault::Snapshot, 6, "snapshots asked for"),
];

/// The parameters of a run.
#[derive(Debug, Clone)]
pub(super) struct Plan {
    /// Number of hosts with a frontend at the beginning.
    pub hosts: usize,
    /// Number of further hosts, on which frontends can be added. 0 if the registry does not change.
    pub spares: usize,
    /// Maximum number of observers. New frontends are followers once there are so many.
    pub observers: usize,
    /// True if followers become observers and observers become followers.
    pub turns: bool,
    /// True if frontends change their addresses.
    pub moves: bool,
    /// Rate of changes of the registry, in millionths per millisecond.
    pub change_rate: u64,
    /// Rate of statements about modules, in millionths per millisecond.
    pub swap_rate: u64,
    /// Rate at which hosts lose a version of the module, in millionths per millisecond.
    pub loss_rate: u64,
    /// Rate at which hosts switch between the older and the newer release of the program, which
    /// know different levels, in millionths per millisecond.
    pub release_rate: u64,
    /// Number of clients.
    pub clients: u64,
    /// Number of keys, which all clients share.
    pub keys: u64,
    /// Pause between two requests of a client, in milliseconds.
    pub think_ms: RangeInclusive<u64>,
    /// Duration of the faults, in milliseconds.
    pub chaos_ms: u64,
    /// Rate of faults, in millionths per millisecond.
    pub fault_rate: u64,
    /// Probability that the process ends between a log write and its fsync, in millionths.
    pub crash_rate: u64,
    /// The elements of [`FAULTS`] that may happen.
    pub faults: Vec<(Fault, u64, &'static str)>,
    /// True if the module runs as WebAssembly.
    pub wasm: bool,
    /// Number of clients that write to Iceberg tables. 0 if the module runs as WebAssembly, because
    /// it is `kv` without the catalog then.
    pub writers: u64,
    /// Probability that a call of the warehouse has a fault, in millionths.
    pub warehouse_fault_rate: u64,
    /// True if the frontends have `initial_members`, and no operator.
    pub has_initial_members: bool,
    /// True if the catalog has maintenance and history.
    pub has_maintenance: bool,
    /// True if the clients of that catalog are those of `branches.rs`.
    pub has_branches: bool,
    /// The writers that append to one table with merging.
    pub crowd: Option<Crowd>,
    /// The seed of the clients of leases and rules, if the run has them.
    pub beside: Option<u64>,
    /// The scenario that has shaped this plan.
    pub scenario: Option<Scenario>,
}

/// Every n-th seed runs the module as WebAssembly.
const WASM_EVERY: u64 = 32;
/// Every n-th seed changes the registry.
const CHANGES_EVERY: u64 = 2;
/// Every n-th seed, from the third, has `initial_members`.
const INITIAL_EVERY: u64 = 16;
/// Every n-th seed has maintenance, if its plan allows that.
const MAINTENANCE_EVERY: u64 = 5;
/// Shares in millionths: of the seeds that change the registry, those with observers; of the seeds
/// with observers, those that change roles; of the seeds that change the registry, those in which
/// frontends move.
const OBSERVED_RATE: u64 = 500_000;
const TURNING_RATE: u64 = 600_000;
const MOVING_RATE: u64 = 300_000;
/// Share of all seeds in which modules are installed and activated, in millionths.
const SWAPPING_RATE: u64 = 350_000;
/// Of the seeds with activations, the shares in which hosts lose a version of the module, and in
/// which hosts switch to another release of the program, in millionths.
const LOSING_RATE: u64 = 600_000;
const RELEASING_RATE: u64 = 400_000;
/// Share of the weathers with long delays, in millionths.
const DISTANT_RATE: u64 = 80_000;

impl Plan {
    /// Creates the plan of a seed. With a defect, the plan contains what the defect needs to take
    /// effect.
    pub fn of(seed: u64, dice: &Dice, mutation: Option<Mutation>) -> Self {
        let hosts = if dice.chance(300_000) { 5 } else { 3 };
        // Each run uses some kinds of faults only, which makes rare combinations more likely.
        let keeps = |fault| fault == Fault::Heal || dice.chance(650_000);
        let mut faults: Vec<_> = FAULTS.into_iter().filter(|(fault, ..)| keeps(*fault)).collect();
        if faults.len() == 1 {
            faults.push(FAULTS[0]);
        }
        // A separate generator, so that these draws do not change the rest of the plan.
        let own = Dice::new(!seed);
        let feeds = mutation.is_some_and(Mutation::is_of_feeds);
        let changes = seed.is_multiple_of(CHANGES_EVERY) || feeds;
        let wasm = seed.is_multiple_of(WASM_EVERY);
        let change_rate = if changes { own.within(&(150..=1_200)) } else { 0 };
        let observers = if changes && own.chance(OBSERVED_RATE) || feeds { 2 } else { 0 };
        let moves = changes && own.chance(MOVING_RATE);
        let turns = observers > 0 && own.chance(TURNING_RATE);
        let swaps = own.chance(SWAPPING_RATE) || mutation.is_some_and(Mutation::is_of_modules);
        let swaps = swaps && !wasm;
        let swap_rate = if swaps { own.within(&(600..=4_000)) } else { 0 };
        let loses = swaps && own.chance(LOSING_RATE);
        let loss_rate = if loses { own.within(&(200..=1_500)) } else { 0 };
        let releases = swaps && own.chance(RELEASING_RATE);
        let release_rate = if releases { own.within(&(300..=1_500)) } else { 0 };
        Self {
            hosts,
            spares: if changes { 2 + observers } else { 0 },
            observers,
            turns,
            moves,
            change_rate,
            swap_rate,
            loss_rate,
            release_rate,
            clients: dice.within(&(2..=8)),
            keys: dice.within(&(2..=8)),
            think_ms: 0..=dice.within(&(1..=30)),
            chaos_ms: dice.within(&(6_000..=18_000)),
            fault_rate: dice.within(&(1_000..=8_000)),
            crash_rate: if dice.chance(500_000) { dice.within(&(100..=4_000)) } else { 0 },
            faults,
            wasm,
            writers: if wasm { 0 } else { own.within(&(1..=2)) },
            warehouse_fault_rate: own.below(150_000),
            has_initial_members: false,
            has_maintenance: false,
            has_branches: false,
            crowd: None,
            beside: None,
            scenario: None,
        }
    }

    /// Returns whether a seed without a scenario has `initial_members`.
    pub fn wants_initial_members(seed: u64, mutation: Option<Mutation>) -> bool {
        mutation.map_or(seed % INITIAL_EVERY == 3, |mutation| mutation == Mutation::SilentIsEmpty)
    }

    /// Returns this plan with `initial_members`, two further hosts, and without an operator.
    pub fn with_initial_members(mut self) -> Self {
        // A frontend on an older disk needs an operator.
        self.faults.retain(|(fault, ..)| *fault != Fault::OldDisk);
        Self {
            has_initial_members: true,
            spares: 2,
            observers: 0,
            turns: false,
            moves: false,
            change_rate: 0,
            swap_rate: 0,
            loss_rate: 0,
            release_rate: 0,
            wasm: false,
            ..self
        }
    }

    /// Returns whether a seed has maintenance, if its plan allows that.
    fn wants_maintenance(seed: u64, variant: Variant) -> bool {
        match (variant.scenario, variant.mutate) {
            (Some(Scenario::Crowd), _) => seed.is_multiple_of(2),
            (Some(scenario), _) => scenario == Scenario::Maintenance,
            (None, Some(mutation)) => mutation.is_of_maintenance(),
            (None, None) => seed % MAINTENANCE_EVERY == 2,
        }
    }

    /// Returns this plan with maintenance and history if its seed has them, and if it allows that.
    pub fn with_maintenance(self, seed: u64, variant: Variant) -> Self {
        let wants_branches = variant.scenario == Some(Scenario::Branches)
            || variant.mutate == Some(Mutation::ForgottenBranch);
        if wants_branches && !self.has_initial_members {
            let plan = Self { wasm: false, release_rate: 0, writers: 0, clients: 2, ..self };
            return Self { has_maintenance: true, has_branches: true, ..plan };
        }
        if !Self::wants_maintenance(seed, variant) || !self.has_whole_catalog() {
            return self;
        }
        // Fewer clients of `kv` make up for the time that the longer end takes.
        Self { has_maintenance: true, writers: 2, clients: 2, ..self }
    }

    /// Returns whether the run has the catalog, an operator, and the newest level from the start.
    pub fn has_whole_catalog(&self) -> bool {
        !self.wasm && !self.has_initial_members && self.release_rate == 0
    }

    /// Creates the plan of a cluster that gets this many observers and has no random faults.
    pub fn of_growth(seed: u64, dice: &Dice, observers: usize) -> Self {
        Self {
            hosts: 3,
            spares: observers,
            observers,
            // Not 0, so that the answers to the operator are read. There are no random changes.
            change_rate: 1,
            turns: false,
            moves: false,
            swap_rate: 0,
            loss_rate: 0,
            release_rate: 0,
            wasm: false,
            writers: 0,
            ..Self::of(seed, dice, None)
        }
    }

    /// Returns whether the registry changes during the run.
    pub fn has_changes(&self) -> bool {
        self.change_rate > 0
    }

    /// Returns whether modules are installed and activated during the run.
    pub fn has_swaps(&self) -> bool {
        self.swap_rate > 0
    }

    /// Chooses a fault by weight. Returns its name too.
    pub fn fault(&self, dice: &Dice) -> (Fault, &'static str) {
        let mut at = dice.below(self.faults.iter().map(|(_, weight, _)| weight).sum());
        for (fault, weight, name) in &self.faults {
            match at.checked_sub(*weight) {
                None => return (*fault, name),
                Some(rest) => at = rest,
            }
        }
        unreachable!("the random number is below the sum of the weights")
    }
}

/// Returns random fault rates for the network.
pub(super) fn weather(dice: &Dice) -> Weather {
    if dice.chance(300_000) {
        return Weather::default();
    }
    let slowest = dice.within(&if dice.chance(DISTANT_RATE) { 13..=200 } else { 1..=12 });
    Weather {
        loss: dice.below(15_000),
        double: dice.below(60_000),
        late: dice.below(40_000),
        delay_ms: 1..=slowest,
    }
}
