//! Situations that few seeds reach by chance. A scenario changes the plan of a seed, so that most
//! seeds reach its events. It stays valid when seeds replay other histories than before.

use quorate::state_machine::FOLLOWERS_MAX;

use super::plan::Plan;

/// Rates of a scenario's own requests and of all faults, in millionths per millisecond. Few
/// requests succeed among many faults.
const REQUEST_RATE: u64 = 20_000;
const FAULT_RATE: u64 = 1_000;
/// Rate at which hosts switch to another release of the program, in millionths per millisecond.
const RELEASE_RATE: u64 = 3_000;
/// Rate of changes of the registry, in millionths per millisecond.
const CHANGE_RATE: u64 = 1_200;

/// A scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Scenario {
    /// Modules are rolled back, activated at an LSN and at a time, and a migration stops.
    ModuleChanges,
    /// All hosts get the newer release, and its level is put in force.
    NewLevel,
    /// The disk of the leader hangs, and another frontend must lead.
    HangingDisk,
    /// An observer reaches only another observer, and must get the log from it.
    ChainedObservers,
    /// Frontends move to other addresses, new ones before they have any log entry.
    Moves,
    /// Frontends with `initial_members` found a cluster, lose disks, come and go.
    InitialMembers,
    /// Many writers append to one table, and the catalog merges their appends.
    Crowd,
    /// A second module and a commit rule come, change and go while clients use them.
    Beside,
    /// Workers and engines delete files, while tags are made and moments are read and restored.
    Maintenance,
    /// Seven followers become one, and each is killed as soon as its drop is answered.
    ScaleDown,
    /// Checks of rows and expressions judge a crowd of writers.
    Checks,
    /// Branches are created, written, merged and dropped beside maintenance.
    Branches,
    /// The cluster must serve with closed ports, a wrong MTU, a long distance or a wrong clock.
    Availability,
    /// A crash causes an election at once, resets cause none, and requests take few round trips.
    Promptness,
    /// Disks slow down and links get narrow. All writes are answered, without a needless election.
    Slowness,
    /// No frontend can apply an entry, and the operator aborts its commands.
    Poison,
    /// A majority must lead although cuts, dead voters, distance, full disks and transfers combine.
    Liveness,
    /// Many leases end together, and the leader is killed while their jobs run.
    Jobs,
    /// A shop sends requests to bad receivers, through kills, cuts, transfers, swaps and restores.
    Shop,
}

impl Scenario {
    /// Returns the events for which the scenario exists, by their names in the report.
    pub fn events(self) -> &'static [&'static str] {
        match self {
            Self::ModuleChanges => &[
                "modules: rolled back",
                "modules: activated at their LSN",
                "modules: activated at their time",
                "modules: migrations that stopped",
            ],
            Self::NewLevel => &["levels: put in force"],
            Self::HangingDisk => &["leaders whose disk hangs"],
            Self::ChainedObservers => {
                &["observers that reach only another observer", "feeds from another observer"]
            }
            Self::Availability => &super::availability::EVENTS,
            Self::Liveness => &super::liveness::EVENTS,
            Self::Promptness => &super::promptness::EVENTS,
            Self::Slowness => &super::slowness::EVENTS,
            Self::Poison => &super::poison::EVENTS,
            Self::Beside => &super::beside::EVENTS,
            Self::Jobs => &super::beside::expiries::EVENTS,
            Self::Shop => &super::beside::purchases::EVENTS,
            Self::ScaleDown => &super::shrinking::EVENTS,
            Self::Branches => &super::branches::EVENTS,
            Self::Checks => &super::checks::EVENTS,
            Self::Crowd => &super::crowd::EVENTS,
            Self::InitialMembers => &[
                "initial members: foundings given up",
                "initial members: founders alone on an empty disk",
                "initial members: disks of voters lost",
                "initial members: scaled down",
                "initial members: absent frontends dropped",
            ],
            Self::Maintenance => &[
                "workers: expiries",
                "workers: clean-ups",
                "workers: merges",
                "workers: files deleted",
                "workers: killed",
                "workers: frozen past a lease",
                "workers: frozen between a look and a deletion",
                "workers: statements run twice",
                "workers: answers lost",
                "engines: expiries that the catalog has held back",
                "engines: files of expired snapshots deleted",
                "engines: orphans deleted",
                "moments: tags created",
                "moments: tags created for the past",
                "moments: tags dropped",
                "moments: tags read after a day",
                "moments: tables read at a tag",
                "moments: tables read at a position",
                "moments: not kept any more",
                "moments: tables restored",
                "moments: all tables restored",
                "moments: tables erased",
                "tables recovered",
                "tables purged",
                "maintenance: warehouses without garbage",
            ],
            Self::Moves => {
                &["frontends moved to another address", "frontends moved with an empty log"]
            }
        }
    }

    /// Returns the plan of a seed with this scenario.
    pub(super) fn shape(self, plan: Plan) -> Plan {
        let plan = Plan { scenario: Some(self), fault_rate: FAULT_RATE, ..plan };
        // Only the native module has several versions.
        let swaps = |plan| Plan { swap_rate: REQUEST_RATE, wasm: false, ..plan };
        let changes = |plan| Plan { change_rate: CHANGE_RATE, spares: 4, ..plan };
        match self {
            Self::ModuleChanges => swaps(plan),
            Self::NewLevel => Plan { release_rate: RELEASE_RATE, ..swaps(plan) },
            // A clean needs dozens of statements within its lease. Only in a calm cluster does it
            // often reach its deletions while writers commit and workers have their own faults.
            Self::Maintenance | Self::Branches if !plan.has_changes() => Plan {
                fault_rate: FAULT_RATE / 20,
                crash_rate: 0,
                chaos_ms: 2 * plan.chaos_ms,
                ..plan
            },
            Self::HangingDisk
            | Self::Crowd
            | Self::Checks
            | Self::Beside
            | Self::Maintenance
            | Self::Branches => plan,
            Self::InitialMembers => plan.with_initial_members(),
            Self::ChainedObservers => Plan { observers: 2, turns: false, ..changes(plan) },
            Self::ScaleDown => Plan {
                hosts: FOLLOWERS_MAX,
                spares: 0,
                observers: 0,
                change_rate: 0,
                swap_rate: 0,
                loss_rate: 0,
                release_rate: 0,
                wasm: false,
                writers: 0,
                clients: 2,
                think_ms: 0..=100,
                ..plan
            },
            Self::Jobs | Self::Shop => {
                Plan { hosts: plan.hosts, scenario: Some(self), ..Self::ScaleDown.shape(plan) }
            }
            // The faults leave the operator time to add observers.
            Self::Promptness | Self::Slowness | Self::Poison if plan.has_changes() => {
                Plan { observers: 2, turns: false, ..changes(plan) }
            }
            Self::Availability
            | Self::Liveness
            | Self::Promptness
            | Self::Slowness
            | Self::Poison => Plan { chaos_ms: plan.chaos_ms / 4, ..plan },
            Self::Moves => Plan { moves: true, ..changes(plan) },
        }
    }
}
