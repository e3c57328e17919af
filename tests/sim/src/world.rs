//! A whole cluster in one thread: hosts, network, clients, faults and time.
//!
//! Time advances in steps of a millisecond. In each step the network delivers what is due, each
//! host runs until it has nothing left to do, in random order, and then the clients run.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate::wasm::{Runtime, RuntimeOptions};
use tokio::time::Instant;

use super::batch::Variant;
use super::clients::{Client, ReachableFrontends};
use super::context::Context;
use super::disk::Disk;
use super::frontend::{Launch, Phase, Process, Running};
use super::history::History;
use super::initial::{Foundings, SET_ASIDE};
use super::installed::InstalledReleases;
use super::mutation::Mutation;
use super::native::verdicts::assign_ways;
use super::network::Network;
use super::oracle::Oracle;
use super::plan::Plan;
use super::release::Release;
use super::subscriber::Subscriber;
use super::{changes, ending, faults, stalls, subscriber, swaps};

/// Time within which the cluster must be founded, in milliseconds.
pub(super) const FOUNDING_MS: u64 = 30_000;
/// Time until a frontend that was not allowed to join is started again, in milliseconds.
const REFUSED_PAUSE_MS: u64 = 500;
/// Time until a supervisor restarts a frontend, in milliseconds.
const RESTART_MS: std::ops::RangeInclusive<u64> = 20..=1500;

/// A host with its disk and its process.
#[derive(Default)]
pub(super) struct Host {
    pub disk: Disk,
    /// True if the host has a frontend that is a member, will join, or was dropped. Otherwise its
    /// disk is empty.
    pub is_used: bool,
    pub process: Option<Process>,
    /// Time of the next start, in milliseconds.
    pub starts_at: Option<u64>,
    /// Time at which the pause of the process ends, in milliseconds.
    pub paused_until: Option<u64>,
    /// Duration of the current pause so far, in milliseconds.
    pub paused_ms: u64,
    /// Lead of the wall clock over simulated time, in milliseconds.
    pub skew_ms: Arc<AtomicI64>,
    /// True if the disk was set back to an older state. The frontend must refuse to start or, if
    /// nobody could tell it at the start, end later.
    pub must_refuse: bool,
    /// True if votes or entries that the frontend acknowledged are lost. The frontend must be
    /// dropped and added again.
    pub lost: bool,
    /// True if the frontend has ended because it found out that it was dropped.
    pub expelled: bool,
    pub installed: Arc<InstalledReleases>,
    /// True if the frontend has stalled at an entry.
    pub stalled: bool,
    /// True if the state digest on the disk was changed. The frontend must quarantine that state.
    pub diverged: bool,
}

/// A simulated cluster.
pub struct World {
    pub(super) context: Arc<Context>,
    pub(super) plan: Plan,
    pub(super) network: Arc<Network>,
    pub(super) oracle: Arc<Mutex<Oracle>>,
    pub(super) hosts: Vec<Host>,
    /// True if restarted frontends get the current addresses of all members as helpers.
    pub(super) gives_addresses: bool,
    pub(super) reachable: ReachableFrontends,
    pub(super) clients: tokio::runtime::Runtime,
    clients_epoch: Instant,
    pub(super) history: Arc<Mutex<History>>,
    pub(super) stop_clients: Arc<AtomicBool>,
    /// Each running client holds a reference.
    pub(super) clients_run: Arc<()>,
    pub(super) crash_rate: Arc<AtomicU64>,
    pub(super) operator: changes::Operator,
    pub(super) publisher: swaps::Publisher,
    pub(super) subscriber: Subscriber,
    pub(super) foundings: Foundings,
    is_founded: bool,
    /// The engine, if the module runs as WebAssembly. Otherwise each host has its own native
    /// runtime.
    engine: Option<Runtime>,
    /// The file of the first module.
    module: Bytes,
    starts: u64,
    /// The number of clients of `kv` before the last restore.
    earlier_clients: u64,
}

impl World {
    /// Runs a seed from beginning to end and prints the trace. Returns the number of events of each
    /// kind, and the first violated invariant.
    pub fn run(seed: u64, variant: Variant) -> (BTreeMap<&'static str, u64>, Option<String>) {
        let mutation = variant.mutate;
        let scenario = variant.scenario.or(mutation.and_then(Mutation::scenario));
        let variant = Variant { scenario, ..variant };
        Mutation::switch_on(mutation);
        let context = Context::new(seed, mutation);
        let mut plan = Plan::of(seed, &context.dice, mutation);
        if let Some(scenario) = scenario {
            plan = scenario.shape(plan);
        } else if Plan::wants_initial_members(seed, mutation) {
            plan = plan.with_initial_members();
        }
        let plan = plan.with_maintenance(seed, variant).with_crowd(seed, variant);
        let plan = plan.with_beside(seed, variant);
        context.say(&format!("seed {seed}: {plan:?}"));
        Self::new(Arc::clone(&context), plan).live();
        (context.counts(), context.violation())
    }

    pub(super) fn new(context: Arc<Context>, plan: Plan) -> Self {
        let network = Network::new(Arc::clone(&context));
        let host = |at| Host { is_used: at < plan.hosts, ..Host::default() };
        let hosts: Vec<_> = (0..plan.hosts + plan.spares).map(host).collect();
        // A plan with releases begins with the older one, at the first level.
        hosts.iter().for_each(|host| host.installed.install(plan.release_rate == 0));
        assign_ways(hosts.iter().map(|host| &*host.installed), context.mutation);
        let disks = hosts.iter().map(|host| (host.disk.clone(), Arc::clone(&host.installed)));
        let oracle = Arc::new(Mutex::new(Oracle::new(Arc::clone(&context), disks)));
        network.set_oracle(Arc::clone(&oracle));
        let engine = || Runtime::new(RuntimeOptions { read_slots: 8 }).expect("an engine");
        let engine = plan.wasm.then(engine);
        let module = match &engine {
            Some(_) => std::fs::read(quorate_harness::modules::KV).expect("kv is built").into(),
            None => Release::First.file(),
        };
        let clients = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .expect("a runtime without threads");
        let clients_epoch = clients.block_on(async { Instant::now() });
        Self {
            reachable: Arc::new(Mutex::new(vec![None; hosts.len()])),
            context,
            plan,
            network,
            oracle,
            hosts,
            clients,
            clients_epoch,
            history: Arc::default(),
            stop_clients: Arc::default(),
            clients_run: Arc::default(),
            crash_rate: Arc::default(),
            operator: changes::Operator::default(),
            publisher: swaps::Publisher::default(),
            subscriber: Subscriber::default(),
            foundings: Foundings::default(),
            is_founded: false,
            engine,
            module,
            gives_addresses: false,
            starts: 0,
            earlier_clients: 0,
        }
    }

    /// Returns a world with empty disks, for a restore. Its frontends and clients get new numbers,
    /// because the restored log has the requests and values of the present ones.
    pub(super) fn successor(&self) -> Self {
        let mut next = Self::new(Arc::clone(&self.context), self.plan.clone());
        next.starts = self.starts;
        next.earlier_clients = self.earlier_clients + self.plan.clients;
        next
    }

    fn live(&mut self) {
        if self.plan.has_initial_members {
            return self.live_without_operator();
        }
        if !self.found() || self.shrinks() || self.expires_leases() || self.sells_orders() {
            return;
        }
        self.open();
        self.crash_rate.store(self.plan.crash_rate, Ordering::Relaxed);
        let rate = self.plan.warehouse_fault_rate;
        self.context.warehouse_fault_rate.store(rate, Ordering::Relaxed);
        self.context.install_crash_rate.store(super::disk::INSTALL_CRASH_RATE, Ordering::Relaxed);
        let end = self.context.now_ms() + self.plan.chaos_ms;
        self.network.set_weather(super::plan::weather(&self.context.dice));
        while self.context.now_ms() < end {
            if self.context.dice.chance(self.plan.fault_rate) {
                faults::happen(self);
            }
            if self.plan.has_changes() {
                changes::operate(self);
            }
            if self.plan.has_swaps() {
                swaps::operate(self);
                stalls::happen(self);
            }
            if !self.step() {
                return;
            }
        }
        if self.context.dice.chance(ending::BRIDGE_RATE) && !self.stand_a_deaf_leader() {
            return;
        }
        if !self.replace_a_leader() || !self.chain_observers() {
            return;
        }
        if self.plan.loss_rate > 0 && !self.stall_a_leader() {
            return;
        }
        if self.plan.has_changes() && !self.hand_over_to_nobody() {
            return;
        }
        let is_well = self.heal() && self.endure() && self.stays_live();
        if is_well && self.is_timely() && self.finish_maintenance() {
            self.check_at_the_end();
            self.check_maintenance();
            self.clean_the_warehouse();
            self.check_quarantine();
            self.check_confirmation();
            self.refuse_an_old_copy();
        }
    }

    /// Lets clients and the operator use the founded cluster.
    pub(super) fn open(&mut self) {
        self.is_founded = true;
        if self.plan.has_maintenance {
            self.begin_maintenance();
        }
        self.let_clients_in();
        self.let_crowd_in();
        self.begin_beside();
    }

    /// Runs one step. Returns false after a violation.
    pub(super) fn step(&mut self) -> bool {
        let now = self.context.tick();
        self.context.count("steps");
        self.network.deliver(now);
        let mut order: Vec<_> = (0..self.hosts.len()).collect();
        self.context.dice.shuffle(&mut order);
        for host in order {
            self.run_host(host, now);
        }
        if self.plan.has_changes() && self.is_founded {
            changes::tend(self);
        }
        if self.plan.has_swaps() {
            swaps::tend(self);
            stalls::tend(self);
        }
        if self.plan.has_initial_members {
            self.watch_foundings();
        }
        if self.is_founded || !self.plan.has_initial_members {
            subscriber::read_on(self);
        }
        let until = self.clients_epoch + Duration::from_millis(now);
        self.clients.block_on(async move { tokio::time::sleep_until(until).await });
        self.context.violation().is_none()
    }

    fn run_host(&mut self, at: usize, now: u64) {
        let host = &mut self.hosts[at];
        if host.starts_at.is_some_and(|starts| starts <= now) {
            self.start(at);
            return;
        }
        let Some(process) = &mut host.process else { return };
        if let Some(until) = host.paused_until {
            host.paused_ms += 1;
            if now < until {
                return;
            }
            host.paused_until = None;
            process.jump(std::mem::take(&mut host.paused_ms));
        }
        if !process.run() {
            self.crash(at, "in the middle of a write", true);
            return;
        }
        match process.phase() {
            Phase::Starting => {}
            Phase::Running(running) => {
                let status = running.cluster.node().watch().borrow().clone();
                if let Some(why) = status.stopped {
                    self.context.count("frontends that stopped by themselves");
                    self.crash(at, &format!("it stopped: {why}"), true);
                    return;
                }
                if let Some(why) = running.expelled() {
                    if self.hosts[at].must_refuse {
                        self.refused(at, &why.to_string());
                    } else {
                        self.expel(at, &why);
                    }
                    return;
                }
                if let Some(task) = running.defect() {
                    self.context.violate(format!("host {at}: the task '{task}' panicked"));
                }
                if let Some(why) = running.cluster.machine().quarantine()
                    && !self.hosts[at].diverged
                {
                    self.context.violate(format!("host {at} quarantines its state: {why}"));
                }
                self.hosts[at].note_stall(status.stalled.as_deref(), &self.context);
                if status.is_leader {
                    let node = running.cluster.node().id();
                    let leader = quorate::types::LeaderId { term: status.term, node_id: node };
                    self.oracle.lock().leads(at, leader);
                }
                let mut reachable = self.reachable.lock();
                if reachable[at].is_none() {
                    reachable[at] = Some(running);
                }
            }
            Phase::Refused(why) if why == SET_ASIDE => self.replace_disk(at, &why),
            Phase::Refused(why) => self.refused(at, &why),
        }
    }

    fn refused(&mut self, at: usize, why: &str) {
        let host = &mut self.hosts[at];
        if host.must_refuse {
            self.context.count("old disks refused");
            self.context.say(&format!("host {at} refuses its old disk: {why}"));
            host.lost = true;
            self.crash(at, "its disk is old", true);
            self.hosts[at].starts_at = None;
        } else if host.disk.identity().is_none() {
            // Another attempt may succeed: the helpers may not know yet that the frontend was added
            // again.
            let again = (!host.lost).then(|| self.context.now_ms() + REFUSED_PAUSE_MS);
            self.context.say(&format!("host {at} cannot join with an empty disk: {why}"));
            self.crash(at, "it cannot join", true);
            self.hosts[at].starts_at = again;
        } else if why.contains("simulated") || host.is_too_old(why) {
            self.crash(at, &format!("it could not start: {why}"), true);
        } else {
            self.context.violate(format!("host {at} refuses to start after a crash: {why}"));
        }
    }

    /// Starts the frontend of a host.
    pub(super) fn start(&mut self, at: usize) {
        self.starts += 1;
        let (helpers, initial_members) = (self.helpers(at), self.initial_members());
        let host = &mut self.hosts[at];
        (host.starts_at, host.stalled) = (None, false);
        self.context.say(&format!("host {at} starts"));
        let launch = Launch {
            host: at,
            address: self.network.address(at),
            helpers,
            initial_members,
            runtime: self.engine.clone().unwrap_or_else(|| host.installed.begin()),
            first_module: self.module.clone(),
            start: self.starts,
            crash_rate: Arc::clone(&self.crash_rate),
            skew_ms: Arc::clone(&host.skew_ms),
        };
        host.process =
            Some(Process::start(launch, &host.disk, &self.network, &self.oracle, &self.context));
    }

    /// Ends the frontend of a host and schedules its restart. With `at_once`, only the process
    /// ends; otherwise the whole machine goes down, and other hosts notice that later.
    pub(super) fn crash(&mut self, at: usize, why: &str, at_once: bool) {
        if self.hosts[at].process.is_none() {
            return;
        }
        if self.plan.observers > 0 && self.is_upstream(at) {
            self.context.count("upstreams that ended");
        }
        let host = &mut self.hosts[at];
        let Some(process) = host.process.take() else { return };
        self.context.say(&format!("host {at} ends: {why}"));
        self.reachable.lock()[at] = None;
        self.network.leave(at, at_once);
        host.paused_until = None;
        host.paused_ms = 0;
        drop(process);
        host.disk.crash(&self.context);
        let now = self.context.now_ms();
        host.starts_at = Some(now + self.context.dice.within(&RESTART_MS));
    }

    fn let_clients_in(&mut self) {
        for number in 1..=self.plan.clients {
            let client = Client {
                id: self.earlier_clients + number,
                context: Arc::clone(&self.context),
                reachable: Arc::clone(&self.reachable),
                history: Arc::clone(&self.history),
                keys: self.plan.keys,
                carries_token: self.plan.has_changes(),
                think_ms: self.plan.think_ms.clone(),
            };
            self.start_client(client.run(Arc::clone(&self.stop_clients)));
        }
        for _ in 0..self.plan.writers {
            self.start_client(self.writer().run());
        }
    }

    /// Starts a client for whose end the healing waits.
    pub(super) fn start_client(&self, client: impl Future<Output = ()> + Send + 'static) {
        let runs = Arc::clone(&self.clients_run);
        self.clients.spawn(async move {
            client.await;
            drop(runs);
        });
    }

    /// Returns the hosts that faults may affect.
    pub(super) fn victims(&self) -> Vec<usize> {
        let may = |at: &usize| self.hosts[*at].is_used && !self.hosts[*at].lost;
        (0..self.hosts.len()).filter(may).collect()
    }

    /// Returns the frontend of a host, if it serves.
    pub(super) fn running(&self, at: usize) -> Option<Running> {
        self.hosts[at].process.as_ref()?.running()
    }

    pub(super) fn serves(&self, at: usize) -> bool {
        self.running(at).is_some()
    }

    /// Adds the state of all frontends to the trace.
    pub(super) fn explain(&self) {
        for (at, host) in self.hosts.iter().enumerate() {
            let status = self.running(at).map(|running| running.cluster.node().status());
            let applied = self.running(at).map(|running| running.cluster.machine().lsn());
            self.context.say(&format!(
                "host {at}: lost {}, serves {}, applied {applied:?}, {status:?}",
                host.lost,
                status.is_some()
            ));
        }
        for (node, frontend) in &self.oracle.lock().members.registry {
            let (address, version) = (frontend.address(), &frontend.version);
            self.context.say(&format!("frontend {node} is at {address}, version '{version}'"));
        }
        self.explain_modules();
    }
}
