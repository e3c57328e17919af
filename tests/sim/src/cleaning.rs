//! The clean-up of the warehouse at the end of a run, as `quorate lake clean` does it: first while
//! all dropped tables can be recovered, then perhaps a day later, when some of them are purged.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use quorate::documents::Location;
use quorate_cli::{Inventory, State, Table, clean_up};
use tokio::runtime::Builder;

use super::changes::execute;
use super::faults::JUMP_MS_MAX;
use super::tables::{Listed, Listing};
use super::warehouse::Warehouse;
use super::world::World;
use super::writer;

/// Probability of the second clean-up, in millionths.
const DAY_RATE: u64 = 300_000;
/// Time after which a dropped table cannot be recovered any more, in milliseconds.
pub(super) const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Time within which the catalog must then forget or purge all dropped tables, in milliseconds.
const FORGETTING_MS: u64 = 10_000;
/// Time after the last fault within which calls of the warehouse can take effect, in milliseconds.
const LATE_MS: u64 = 5_000;
/// Time within which a leader notices a leap of all clocks and runs due jobs, in milliseconds.
const NOTICED_MS: u64 = 1_800;
/// Pause between two looks at the tables, in milliseconds.
const LOOK_MS: u64 = 50;

impl World {
    /// Deletes the files that no table needs. All clients must have ended.
    pub(super) fn clean_the_warehouse(&mut self) {
        if self.plan.writers == 0 || self.context.violation().is_some() {
            return;
        }
        let Some(tables) = self.listing() else { return };
        self.clean(&tables);
        if self.context.dice.chance(DAY_RATE)
            && let Some(tables) = self.pass_a_day()
        {
            self.clean(&tables);
        }
        self.check_tables();
    }

    /// Returns the tables that one member lists. Returns `None` after a violation.
    fn listing(&mut self) -> Option<Listing> {
        let at = *self.members().first()?;
        let listed = self.run_on(at, |running| async move {
            let connection = running.connect()?;
            writer::list(&connection).await
        });
        let Some((_, tables)) = listed.flatten() else {
            self.context.violate(format!("host {at} does not list the tables after healing"));
            return None;
        };
        Some(tables)
    }

    /// Moves all wall clocks forward by a day. Returns the tables once none can be recovered any
    /// more, or `None` after a violation.
    fn pass_a_day(&mut self) -> Option<Listing> {
        self.context.say("a day passes");
        // A table may have been dropped by a leader whose clock was ahead, while the clock of the
        // present leader is behind.
        let dropped = |tables: Listing| tables.values().filter(|it| it.state == "DROPPED").count();
        let before = dropped(self.listing()?);
        self.context.skip(DAY_MS + 2 * JUMP_MS_MAX);
        self.await_pause().then_some(())?;
        // An older level has no pause.
        if self.plan.release_rate == 0 && dropped(self.listing()?) < before {
            self.context.violate("a leap of all clocks has ended a recovery time".to_owned());
        }
        self.confirm_clock().then_some(())?;
        let began = self.context.now_ms();
        loop {
            let tables = self.listing()?;
            let waited_ms = self.context.now_ms() - began;
            let is_over = tables.values().all(|table| table.state != "DROPPED");
            if is_over && waited_ms >= LATE_MS {
                return Some(tables);
            }
            if waited_ms > FORGETTING_MS {
                self.context.violate(format!("a day after the last drop, there is {tables:?}"));
                return None;
            }
            if !(0..LOOK_MS).all(|_| self.step()) {
                return None;
            }
        }
    }

    /// Waits until the leader has noticed a leap of all clocks, and would have run what is due.
    pub(super) fn await_pause(&mut self) -> bool {
        (0..NOTICED_MS).all(|_| self.step())
    }

    /// Tells the cluster that the clocks are right. Returns false after a violation.
    pub(super) fn confirm_clock(&mut self) -> bool {
        let Some((leader, _)) = self.leader() else { return true };
        let confirm = |running| execute(&running, "ALTER SYSTEM CONFIRM CLOCK".to_owned());
        let answer = self.run_on(leader, confirm);
        if self.plan.release_rate == 0 && !matches!(answer, Some(Ok(Ok(())))) {
            self.context.violate(format!("the clock cannot be confirmed: {answer:?}"));
        }
        self.context.violation().is_none()
    }

    /// Cleans the warehouse, first with the faults of the plan and then without, and checks its
    /// files.
    fn clean(&self, tables: &Listing) {
        let inventory = inventory(tables);
        let removes_unknown = self.context.dice.chance(500_000);
        for fault_rate in [self.plan.warehouse_fault_rate, 0] {
            self.context.warehouse_fault_rate.store(fault_rate, Ordering::Relaxed);
            let store = Arc::new(Warehouse(Arc::clone(&self.context)));
            // The time on this runtime passes at once whenever all calls wait.
            let runtime = Builder::new_current_thread().enable_time().start_paused(true).build();
            let runtime = runtime.expect("a runtime without threads");
            let cleaned = runtime.block_on(clean_up(store, &inventory, removes_unknown));
            let is_done = cleaned.as_ref().is_ok_and(Vec::is_empty);
            if !is_done && fault_rate == 0 {
                self.context.violate(format!("the warehouse cannot be cleaned: {cleaned:?}"));
            }
        }
        self.context.count("clean-ups of the warehouse");
        let purged = tables.values().filter(|table| table.state == "PURGED");
        purged.for_each(|_| self.context.count("tables purged"));
        if let Err(what) = self.oracle.lock().model.tables.check_cleaned(tables) {
            self.context.violate(what);
        }
    }
}

/// Returns the tables in the form that the clean-up reads.
fn inventory(tables: &Listing) -> Inventory {
    let at = |url: &str| Location::parse(url).expect("the catalog stores valid URLs");
    let table = |(document, listed): (&String, &Listed)| Table {
        name: listed.name.clone(),
        state: match listed.state.as_str() {
            "LIVE" => State::Live,
            "DROPPED" => State::Recoverable,
            _ => State::Purged,
        },
        folder: at(&listed.folder),
        document: at(document),
    };
    Inventory { warehouse: at("s3://bucket/lake"), tables: tables.iter().map(table).collect() }
}
