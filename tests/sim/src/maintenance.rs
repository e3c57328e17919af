//! Seeds whose catalog has maintenance and history, with times of a few seconds: their beginning,
//! and their end, at which all garbage must go.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::sleep;

use super::cleaning::DAY_MS;
use super::world::World;
use super::writer::{CREATE, Outcome, TABLES, Writer, name};

/// The properties `maintenance.longest-write`, `maintenance.min-file-age` and `history.retention`,
/// in milliseconds.
pub(super) const LONGEST_WRITE_MS: u64 = 2_000;
pub(super) const FILE_AGE_MS: u64 = 2_100;
pub(super) const RETENTION_MS: u64 = 3_000;
/// Maximum lead or lag of a wall clock after a jump, in milliseconds. The time of the log stands
/// still while the leader's clock is behind it, so after larger jumps nothing would become due.
pub(super) const JUMP_MS_MAX: u64 = 1_000;
/// Largest difference between two clocks at which tasks must end, in milliseconds. A frontend
/// checks a renewal by its own clock, and at that time a second of the simulated lease is left.
const SPREAD_MS_MAX: i64 = 900;
/// Number of workers.
const WORKERS: u64 = 2;
/// Time after which all short times of the catalog are over, in milliseconds.
const MINUTE_MS: u64 = 60_000;
/// Time without a log entry after which no work is due, in milliseconds. A leader looks at its
/// clock once a second.
const QUIET_MS: u64 = 1_200;
/// Time within which the work that is due must end, in milliseconds.
const WORKING_MS: u64 = 30_000;
/// Number of times that the passing of time may bring new work.
const ROUNDS_MAX: u64 = 8;
/// Number of attempts at a request while there are no faults, and the pause between two statements.
pub(super) const ATTEMPTS: u64 = 10;
const PAUSE: Duration = Duration::from_millis(100);

impl World {
    /// Creates the catalog, and starts the curator, an engine and the workers.
    pub(super) fn begin_maintenance(&mut self) {
        self.oracle.lock().model.tables.moments.is_on = true;
        let alter = format!(
            "ALTER CATALOG lake SET ('maintenance' = 'on', 'maintenance.interval' = '500ms', \
             'maintenance.clean-interval' = '700ms', 'maintenance.min-small-files' = '3', \
             'maintenance.longest-write' = '{LONGEST_WRITE_MS}ms', \
             'maintenance.min-file-age' = '{FILE_AGE_MS}ms', \
             'history.retention' = '{RETENTION_MS}ms', 'history.expire.max-snapshot-age-ms' = '300', \
             'table-default.write.metadata.previous-versions-max' = '5')"
        );
        self.demand("the catalog gets maintenance and history", move |client| async move {
            insist(&client, CREATE).await && insist(&client, &alter).await
        });
        if self.plan.has_branches {
            self.begin_branches();
        } else {
            self.start_client(self.writer().run_curator());
            self.start_client(self.writer().run_engine());
        }
        for number in 1..=WORKERS {
            self.clients.spawn(self.writer().run_workers(number));
        }
    }

    /// Lets maintenance do what is left of the run, so that the cluster is idle. Returns false
    /// after a violation.
    pub(super) fn finish_maintenance(&mut self) -> bool {
        if !self.plan.has_maintenance {
            return true;
        }
        self.oracle.lock().model.tables.moments.written.is_calm = true;
        self.advance_late_clocks();

        // A fault can leave all workers waiting for lost answers. A quiet log then proves nothing.
        let has_worker = |world: &Self| {
            let read_ms = world.context.worker_read_ms.load(Ordering::Relaxed);
            world.context.now_ms() - read_ms <= QUIET_MS
        };
        self.until(WORKING_MS, "a worker reads its tasks", has_worker)
            && self.pass_until_idle(MINUTE_MS)
    }

    fn advance_late_clocks(&self) {
        let skews_ms = self.hosts.iter().map(|host| host.skew_ms.load(Ordering::Relaxed));
        let lead_ms = skews_ms.max().expect("a world has hosts").min(JUMP_MS_MAX.cast_signed());
        for host in &self.hosts {
            host.skew_ms.fetch_max(lead_ms - SPREAD_MS_MAX, Ordering::Relaxed);
        }
    }

    /// Checks that tags outlast a day of maintenance, and that all garbage goes without them.
    pub(super) fn check_maintenance(&mut self) {
        if !self.plan.has_maintenance || self.context.violation().is_some() {
            return;
        } else if self.plan.has_branches {
            return self.check_branches();
        }
        let is_idle = self.pass(DAY_MS)
            && self.demand("all tags are read and dropped", read_and_drop_tags)
            && self.demand("all tables are overwritten", overwrite_all)
            && self.pass_until_idle(DAY_MS);
        if is_idle {
            self.context.count("maintenance: warehouses without garbage");
            if let Err(what) = self.oracle.lock().model.tables.check_garbage() {
                self.context.violate(what);
            }
        }
    }

    /// Runs the work of a client, which must return true. Returns false after a violation.
    pub(super) fn demand<F>(&mut self, what: &str, work: impl FnOnce(Writer) -> F) -> bool
    where
        F: Future<Output = bool> + Send + 'static,
    {
        let task = self.clients.spawn(work(self.writer()));
        if !self.until(WORKING_MS, what, |_| task.is_finished()) {
            return false;
        }
        if !self.clients.block_on(task).expect("a client does not panic") {
            self.context.violate(format!("did not happen without faults: {what}"));
        }
        self.context.violation().is_none()
    }

    /// Lets time pass again and again, until that brings no command of the catalog any more.
    pub(super) fn pass_until_idle(&mut self, ms: u64) -> bool {
        let commands = |world: &Self| world.oracle.lock().model.tables.moments.commands;
        for _ in 0..ROUNDS_MAX {
            let before = commands(self);
            if !self.pass(ms) {
                return false;
            }
            if commands(self) == before {
                return true;
            }
        }
        self.context
            .violate(format!("maintenance still has work after {ROUNDS_MAX} times {ms} ms"));
        false
    }

    /// Moves all wall clocks forward, and waits until the log is quiet. Returns false after a
    /// violation.
    pub(super) fn pass(&mut self, ms: u64) -> bool {
        self.context.say(&format!("{ms} ms pass"));
        self.context.skip(ms);
        if ms >= DAY_MS && !(self.await_pause() && self.confirm_clock()) {
            return false;
        }
        let end_ms = self.context.now_ms() + WORKING_MS;
        while self.context.now_ms() < end_ms {
            let last = self.oracle.lock().last_committed();
            if !self.happens(QUIET_MS, |world| world.oracle.lock().last_committed() > last) {
                return self.context.violation().is_none();
            }
        }
        let last = self.oracle.lock().last_committed();
        let what = self.oracle.lock().record(last).escape_ascii().to_string();
        self.context.violate(format!("without clients, the log still grows at LSN {last}: {what}"));
        false
    }
}

/// Repeats a statement until it is acknowledged. A frontend may have just started.
pub(super) async fn insist(client: &Writer, statement: &str) -> bool {
    for _ in 0..ATTEMPTS {
        if client.execute(statement).await {
            return true;
        }
        sleep(PAUSE).await;
    }
    false
}

async fn read_and_drop_tags(client: Writer) -> bool {
    for moment in client.tags() {
        for table in (0..TABLES).map(name) {
            let mut failures = 0;
            while !client.read_moment(&moment, &table).await {
                failures += 1;
                if failures == ATTEMPTS {
                    return false;
                }
            }
        }
        client.context.count("moments: tags read after a day");
        let tag = moment.tag.unwrap_or_default();
        if !insist(&client, &format!("DROP TAG IF EXISTS {tag} ON CATALOG lake")).await {
            return false;
        }
    }
    true
}

/// Commits to each table. Until then, a clean-up must take the metadata file of a commit that was
/// never logged for a newer version, and keep its files.
async fn overwrite_all(client: Writer) -> bool {
    for number in 0..TABLES {
        let (names, mut failures) = ([name(number)], 0);
        while client.commit(&names, "overwrite").await != Outcome::Done {
            failures += 1;
            if failures == ATTEMPTS {
                return false;
            }
        }
    }
    true
}
