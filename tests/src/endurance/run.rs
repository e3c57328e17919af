//! Runs clients and faults, and checks the data afterwards.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Write, stdout};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rustix::process::Signal;

use super::history::Verdict;
use super::plan::{FRONTENDS, Fault, Kind, round};
use crate::files::{copy, remove};
use crate::prove::load::{Load, WRITE_INTERVAL};
use crate::prove::network::Proxies;
use crate::sim::Dice;
use crate::{Cluster, disk_faults, eventually, modules};

/// Positions of all frontends.
const ALL: [usize; FRONTENDS] = [0, 1, 2];
/// [`Run::restore_old_copy`] waits for this many acknowledged writes per client after it has copied
/// the data directory, and for as many again before it puts the copy back.
const WRITES: usize = 20;
/// The words in the log of a frontend that has joined anew.
const HEALED: &str = "this frontend has healed";

/// Options of the test.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Duration in minutes. The test ends after the first round of faults that ends later than this
    #[arg(long, default_value_t = 30)]
    pub minutes: u64,
    /// Random seed that determines the sequence of faults
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Number of clients that write, distributed over the frontends
    #[arg(long, default_value_t = 6)]
    pub clients: usize,
}

/// The result of the test.
#[derive(Debug)]
pub struct Report {
    /// The verdict on the writes of all clients.
    pub verdict: Verdict,
    /// The number of faults of each kind, and the longest time without an acknowledged write during
    /// one of them.
    pub faults: BTreeMap<Kind, (u32, Duration)>,
    /// Time from the first fault to the last recovery.
    pub elapsed: Duration,
    /// Applied LSN and digest, which are the same on all frontends.
    pub position: (u64, String),
}

/// The cluster under test with its clients.
struct Run<'a> {
    dir: &'a Path,
    cluster: Cluster,
    proxies: Proxies,
    load: Load,
}

/// Runs a cluster in `dir`, causes faults under load, and checks the data. Prints a line for each
/// fault.
///
/// # Errors
/// If the final state cannot be read, or a frontend reports a problem at the end.
///
/// # Panics
/// If the cluster does not form or does not recover from a fault, or if the frontends disagree.
pub fn run(dir: &Path, options: &Options) -> Result<Report> {
    println!("seed {}, data and logs in {}", options.seed, dir.display());
    let mut run = Run::start(dir, options.clients)?;
    let (dice, started) = (Dice::new(options.seed), Instant::now());
    let mut faults = BTreeMap::<Kind, (u32, Duration)>::new();
    let mut acknowledged = 0;
    loop {
        let began = Instant::now();
        for fault in round(&dice) {
            run.load.wait(&ALL, Instant::now(), fault.writes_before);
            // The line appears at once, so that it shows the last fault if the test fails.
            print!("{:>7.1} s  {fault}", started.elapsed().as_secs_f64());
            stdout().flush()?;
            let gap = run.cause(&fault);
            println!("{:>7} ms without writes", gap.as_millis());
            let (count, longest) = faults.entry(fault.kind).or_default();
            (*count, *longest) = (*count + 1, gap.max(*longest));
        }
        acknowledged += run.load.seen(&ALL, began, Instant::now()).ok;
        let (elapsed, count) = (started.elapsed(), faults.values().map(|(count, _)| count).sum());
        let (minutes, count): (_, u32) = (elapsed.as_secs() / 60, count);
        println!("{minutes} of {} min: {count} faults, {acknowledged} writes", options.minutes);
        if minutes >= options.minutes {
            break;
        }
    }
    let elapsed = started.elapsed();
    let verdict = run.load.judge()?;
    let shown = run.cluster.assert_agreement(0);
    let problems = shown.column("ErrMsg");
    ensure!(problems.iter().all(|problem| problem.is_empty()), "frontends report {problems:?}");
    Ok(Report { verdict, faults, elapsed, position: shown.position() })
}

/// Returns the folder for [`disk_faults`] of the frontend at position `at`.
fn disk(dir: &Path, at: usize) -> PathBuf {
    dir.join(format!("disk{}", at + 1))
}

impl<'a> Run<'a> {
    fn start(dir: &'a Path, clients: usize) -> Result<Self> {
        for at in ALL {
            fs::create_dir_all(disk(dir, at))?;
        }
        let proxies = Proxies::new()?;
        let prepare = |at, frontend: &mut _| {
            proxies.place(at, frontend).expect("a proxy can listen");
            disk_faults::expose(&disk(dir, at), frontend, "meta/log/db");
        };
        let mut cluster = Cluster::start_prepared(dir, FRONTENDS, Some(modules::KV), prepare);
        // When they restart, members must find each other without a helper.
        cluster.frontends.iter_mut().for_each(|frontend| frontend.helper = None);
        let mut load = Load::new(WRITE_INTERVAL)?;
        for at in ALL.into_iter().cycle().take(clients) {
            load.add(at, &cluster.frontends[at], 1);
        }
        Ok(Self { dir, cluster, proxies, load })
    }

    /// Causes and ends a fault. Waits until all frontends vote and serve and all clients write.
    /// Returns the longest time without an acknowledged write meanwhile.
    fn cause(&mut self, fault: &Fault) -> Duration {
        let began = Instant::now();
        let targets = fault.targets.as_slice();
        let mut unaffected = ALL.to_vec();
        // Slow disks delay the writes of all frontends, but do not stop them.
        unaffected.retain(|at| targets.len() == FRONTENDS || !targets.contains(at));
        let frontends = &mut self.cluster.frontends;
        match fault.kind {
            Kind::KillOne | Kind::KillTwo | Kind::KillAll => {
                targets.iter().for_each(|at| frontends[*at].kill());
                if fault.kind == Kind::KillOne {
                    self.load.wait(&unaffected, Instant::now(), fault.writes_during);
                }
                targets.iter().for_each(|at| frontends[*at].start());
            }
            Kind::Freeze => {
                frontends[targets[0]].signal(Signal::STOP);
                self.load.wait(&unaffected, Instant::now(), fault.writes_during);
                frontends[targets[0]].signal(Signal::CONT);
            }
            Kind::OneWayCut | Kind::Cut => self.cut(fault, &unaffected),
            Kind::SlowDisk | Kind::SlowDisks => {
                let slow = format!("slow {}", fault.fsync_ms);
                targets.iter().for_each(|at| disk_faults::switch_on(&disk(self.dir, *at), &slow));
                self.load.wait(&unaffected, Instant::now(), fault.writes_during);
                targets.iter().for_each(|at| disk_faults::switch_off(&disk(self.dir, *at)));
            }
            Kind::OldCopy => self.restore_old_copy(targets[0]),
            Kind::SwappedAddresses => {
                let both = frontends.get_disjoint_mut([targets[0], targets[1]]);
                let [one, other] = both.expect("there are two different frontends");
                one.kill();
                other.kill();
                one.swap_folders(other);
                one.start();
                other.start();
            }
        }
        self.cluster.wait_whole();
        self.load.wait(&ALL, Instant::now(), 1);
        self.load.seen(&ALL, began, Instant::now()).gap
    }

    fn cut(&self, fault: &Fault, unaffected: &[usize]) {
        let (one, other) = (Some(fault.targets[0]), Some(fault.targets[1]));
        let mut links = vec![(one, other)];
        if fault.kind == Kind::Cut {
            links.push((other, one));
        }
        links.iter().for_each(|link| self.proxies.switch(*link, false));
        self.load.wait(unaffected, Instant::now(), fault.writes_during);
        links.iter().for_each(|link| self.proxies.switch(*link, true));
    }

    /// Replaces the data directory of a frontend by an older copy, and waits until the frontend has
    /// joined anew by itself.
    fn restore_old_copy(&mut self, at: usize) {
        let older = self.dir.join("older");
        let meta = self.cluster.frontends[at].meta_dir();
        self.cluster.frontends[at].stop();
        copy(&meta, &older);
        self.cluster.frontends[at].start();
        self.cluster.wait_whole();
        self.load.wait(&ALL, Instant::now(), WRITES);
        let client = self.cluster.frontends[at].mariadb();
        eventually("the frontend has entries that the copy lacks", || {
            client.run("SET read_consistency = 'linearizable'; GET chain000").ok()
        });
        // During these writes the other frontends learn from heartbeats that this one has the new
        // entries.
        self.load.wait(&ALL, Instant::now(), WRITES);

        self.cluster.frontends[at].kill();
        remove(&meta);
        fs::rename(&older, &meta).expect("a test may rename folders");
        let logged_before = self.cluster.frontends[at].log().len();
        self.cluster.frontends[at].start();
        eventually("the frontend has joined anew", || {
            self.cluster.frontends[at].log()[logged_before..].contains(HEALED).then_some(())
        });
        self.cluster.wait_whole();
    }
}
