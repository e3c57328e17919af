//! Upgrades a cluster from the program of an earlier release, one frontend at a time, while clients
//! write to the catalog and to a service. Then closes and encrypts it: `make test-upgrade`.

mod back;
mod clients;
mod closing;
mod logins;
mod service;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use quorate::types::Level;

use self::back::WayBack;
use self::clients::{Clients, Written};
use self::service::Subscribers;
use super::report::{Finding, Row};
use crate::{Cluster, Ended, Frontend, eventually, eventually_within, lake, run_program};

const VOTERS: usize = 3;
/// Position of the observer in the cluster.
const OBSERVER: usize = VOTERS;
/// The advice in every message about an upgrade that is not finished.
const ADVICE: &str = "run `quorate upgrade`";
/// Time limit for a step in which frontends compile the catalog, for example for the new level.
const COMPILE_LIMIT: Duration = Duration::from_mins(10);
/// The `fe.conf` of both releases. The proof reads the metrics without a login.
const CONF: &str = "trusted_networks = 127.0.0.0/8\npublic_metrics = true\n";

/// Options of the proof.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Program of the earlier release, as `xtask/release.sh` prints it
    #[arg(long, value_name = "PROGRAM")]
    pub from: PathBuf,
}

/// The release whose program a frontend runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Release {
    Old,
    /// The new release with `insecure = true`.
    New,
    /// The new release without `insecure`.
    Closed,
}

/// Founds a cluster with the earlier release, upgrades and closes it, and checks all writes.
///
/// # Errors
/// If a step cannot be taken.
///
/// # Panics
/// If the cluster does not form or stops serving, or if its digests differ.
pub fn run(dir: &Path, options: &Options) -> Result<Vec<Row>> {
    let old = options.from.canonicalize().context("the earlier program is missing")?;
    eprintln!("founding a cluster with {}", old.display());
    let prepare = |frontend: &mut Frontend| choose(frontend, Release::Old, &old);
    let mut cluster = Cluster::start_prepared(dir, VOTERS, None, |_, next| prepare(next));
    cluster.add_prepared("OBSERVER", 0, prepare);
    cluster.wait_whole();
    lake::create(&cluster, &dir.join("warehouse"));
    service::publish(&old, &cluster.frontends[0])?;
    let clients = Clients::start(&cluster)?;
    let mut proof = Proof { cluster, clients, old, rows: Vec::new() };

    proof.agree("before the upgrade");
    let (backup, saved) = (dir.join("backup.qbk"), proof.clients.written());
    let mut save = Command::new(&proof.old);
    save.args(["snapshot", "save"]).arg(&backup);
    Ended::of(save.args(["--endpoints", &proof.cluster.frontends[0].rpc()])).expect(0, &[]);

    proof.check_insecure_needed(proof.cluster.follower());
    proof.replace_programs()?;
    proof.go_back_and_forth();
    proof.check_waiting();
    let way_back = WayBack::prepare(&dir.join("back"), &proof)?;
    let subscribers = Subscribers::open(&proof.cluster)?;
    proof.finish();
    proof.check_live_queries(subscribers)?;
    back::commit(&proof.cluster.frontends[0], back::AFTER_UPGRADE);
    proof.check_old_program();
    proof.close(dir);

    let Proof { mut cluster, clients, mut rows, .. } = proof;
    let written = clients.stop();
    rows.extend(written.failures());
    for (at, frontend) in cluster.frontends.iter().enumerate() {
        rows.extend(written.account(&format!("on {}", name(at)), frontend));
    }
    rows.push(Row::agreement(&cluster.assert_agreement(0)));
    rows.push(closing::check_clear_text(&mut cluster.frontends[OBSERVER])?);
    drop(cluster);
    rows.extend(restore(&dir.join("restored"), &backup, &saved));
    rows.extend(way_back.take()?);
    Ok(rows)
}

/// Chooses the program and its `fe.conf` for the next starts of a frontend.
fn choose(frontend: &mut Frontend, release: Release, old: &Path) {
    let insecure = if release == Release::New { "insecure = true\n" } else { "" };
    frontend.write_conf(&format!("{CONF}{insecure}"));

    // A wrapper gets the new program as its first argument.
    let old = old.to_string_lossy();
    let instead = ["sh", "-c", "shift && exec \"$0\" \"$@\"", &old];
    frontend.wrapper = match release {
        Release::Old => instead.map(str::to_owned).to_vec(),
        Release::New | Release::Closed => Vec::new(),
    };
}

fn name(at: usize) -> String {
    if at == OBSERVER { "the observer".to_owned() } else { format!("frontend {}", at + 1) }
}

/// Restores a backup with the new program, and checks that it has these writes.
fn restore(dir: &Path, backup: &Path, saved: &Written) -> [Row; 2] {
    eprintln!("restoring the backup of the old program with the new one");
    let mut frontend = Frontend::new(dir, None, None);
    frontend.register_as("127.0.0.1");
    let (meta_dir, port) = (frontend.meta_dir(), frontend.edit_log_port().to_string());
    let (backup, meta_dir) = (backup.to_string_lossy(), meta_dir.to_string_lossy());
    let place = ["--meta-dir", &meta_dir, "--host", "127.0.0.1", "--edit-log-port", &port];
    run_program(["snapshot", "restore", &backup].into_iter().chain(place)).expect(0, &[]);
    frontend.start_and_wait();
    saved.account("in the restored backup", &frontend)
}

struct Proof {
    // The clients end before the frontends do.
    clients: Clients,
    cluster: Cluster,
    old: PathBuf,
    rows: Vec<Row>,
}

impl Proof {
    fn check(&mut self, what: &str, holds: bool, seen: &str) {
        let seen = seen.split_whitespace().collect::<Vec<_>>().join(" ");
        eprintln!("{what}: {}{seen}", if holds { "" } else { "WRONG: " });
        self.rows.push(Row::new(what, seen, Finding::Violations(usize::from(!holds))));
    }

    /// Lets all clients write. Then checks that the frontends have the same digest, and that none is
    /// quarantined or stalled.
    fn agree(&mut self, when: &str) {
        self.clients.wait();
        let pauses: Vec<_> = (0..=OBSERVER).map(|at| self.clients.pause(at)).collect();
        let (lsn, _) = self.cluster.assert_agreement(0).position();
        drop(pauses);
        let frontends = self.cluster.frontends.iter();
        let stalled = frontends.filter(|it| it.metric("quorate_stalled") != Some(0.0)).count();
        let seen = format!("equal at LSN {lsn}; {stalled} frontends quarantined or stalled");
        self.check(&format!("digests {when}"), stalled == 0, &seen);
    }

    /// Restarts a frontend with a program. Only its own clients pause, as behind a load balancer.
    fn restart(&mut self, at: usize, release: Release) {
        let program = match release {
            Release::Old => "the old program",
            Release::New => "the new program",
            Release::Closed => "the new program, and without insecure",
        };
        eprintln!("restarting {} with {program}", name(at));
        let pause = self.clients.pause(at);
        let frontend = &mut self.cluster.frontends[at];
        frontend.stop();
        choose(frontend, release, &self.old);
        start(frontend);
        self.cluster.wait_whole();
        drop(pause);
        self.clients.wait();
    }

    /// Kills the leader. The clients of the other frontends must notice nothing.
    fn kill_leader(&mut self, at: usize) -> Result<()> {
        self.lead(at)?;
        eprintln!("killing the leader, {}", name(at));
        let pause = self.clients.pause(at);
        self.cluster.frontends[at].kill();
        self.cluster.frontends[(at + 1) % VOTERS]
            .mariadb()
            .ok("CREATE DATABASE led; DROP DATABASE led");
        start(&mut self.cluster.frontends[at]);
        self.cluster.wait_whole();
        drop(pause);
        Ok(())
    }

    fn lead(&self, at: usize) -> Result<()> {
        if self.cluster.leader(at) != at {
            eprintln!("making {} the leader", name(at));
            let frontend = &self.cluster.frontends[at];
            let transfer = format!("ALTER SYSTEM TRANSFER LEADER TO \"{}\"", frontend.address());
            frontend.mariadb().ok(&transfer);
        }
        ensure!(self.cluster.leader(at) == at, "{} has not become the leader", name(at));
        Ok(())
    }

    /// Transfers the leadership from a new frontend to an old one, and back.
    fn hand_over_and_back(&mut self, new: usize, old: usize) -> Result<()> {
        self.lead(new)?;
        self.lead(old)?;
        self.agree("after a transfer from a new leader to an old one");
        self.lead(new)?;
        self.agree("after a transfer from an old leader to a new one");
        Ok(())
    }

    /// Gives each frontend the new program, the observer last.
    fn replace_programs(&mut self) -> Result<()> {
        let [leader, first, second] = self.cluster.leader_and_followers();
        self.restart(first, Release::New);
        self.agree("with an old leader and a new follower");
        self.kill_leader(leader)?;
        self.agree("after the kill of an old leader");
        self.lead(first)?;
        self.agree("with a new leader and old followers");
        self.hand_over_and_back(first, second)?;
        self.check_level_refused(first, second);
        self.restart(first, Release::Old);
        self.agree("after the way back to the old program");
        self.restart(first, Release::New);
        self.restart(second, Release::New);
        self.lead(second)?;
        self.agree("with a new leader and one old follower");
        self.hand_over_and_back(second, leader)?;
        self.kill_leader(second)?;
        self.agree("after the kill of a new leader");
        self.restart(leader, Release::New);
        self.agree("with only the observer old");
        self.check_level_refused(first, OBSERVER);
        self.restart(OBSERVER, Release::New);
        Ok(())
    }

    /// Gives all frontends the old program again, as the guide says, and then the new one.
    fn go_back_and_forth(&mut self) {
        (0..=OBSERVER).for_each(|at| self.restart(at, Release::Old));
        self.agree("after all frontends have gone back");
        (0..=OBSERVER).for_each(|at| self.restart(at, Release::New));
    }

    /// Checks that a new frontend refuses to raise the level, and names the frontend `old`.
    fn check_level_refused(&mut self, new: usize, old: usize) {
        let raise = format!("ALTER SYSTEM SET LEVEL {}", Level::NEWEST);
        let refusal = self.cluster.frontends[new].mariadb().run(&raise).err();
        let refusal = refusal.as_deref().and_then(|text| text.lines().last()).unwrap_or("raised");
        let holds = refusal.contains(&self.cluster.frontends[old].address());
        self.check(&format!("a higher level while {} is old", name(old)), holds, refusal);
    }

    /// Returns the texts in the column `Upgrade` of a statement.
    fn shown(&self, statement: &str) -> Vec<String> {
        let shown = self.cluster.frontends[0].mariadb().ok(statement);
        let texts = shown.column("Upgrade").into_iter().filter(|text| *text != "NULL");
        texts.map(str::to_owned).collect()
    }

    /// Returns the number of frontends whose metric says that this part waits.
    fn waiting(&self, part: &str) -> usize {
        let name = format!("quorate_upgrade_waiting{{part=\"{part}\"}}");
        self.cluster.frontends.iter().filter(|it| it.metric(&name) != Some(0.0)).count()
    }

    /// Checks that statements, metrics and logs say that the upgrade is not finished.
    fn check_waiting(&mut self) {
        let all = self.cluster.frontends.len();
        let text = eventually_within(COMPILE_LIMIT, "each frontend advises the upgrade", || {
            let mut texts = self.shown("SHOW FRONTENDS");
            texts.retain(|text| text.contains(ADVICE));
            (texts.len() == all).then(|| texts.swap_remove(0))
        });
        self.check("SHOW FRONTENDS", true, &text);
        let text = self.shown("SHOW MODULES").join("; ");
        self.check("SHOW MODULES", text.contains(ADVICE), &text);
        let (level, catalog) = (self.waiting("level"), self.waiting("catalog"));
        let seen = format!("the level on {level} frontends, the catalog on {catalog}");
        self.check("quorate_upgrade_waiting", (level, catalog) == (all, all), &seen);
        let logs = self.cluster.frontends.iter().filter(|it| it.log().contains(ADVICE)).count();
        self.check("logs that advise the upgrade", logs == all, &format!("{logs} of {all}"));
    }

    /// Runs `quorate upgrade`, which must succeed. Returns what is in force afterwards.
    fn upgrade(&self, flag: &str) -> (String, String) {
        eprintln!("quorate upgrade {flag}");
        let frontend = &self.cluster.frontends[0];
        let ended = run_program(["upgrade", flag, "--endpoints", &frontend.rpc()]);
        eprint!("{}{}", ended.out, ended.err);
        ended.expect(0, &[]);
        self.in_force()
    }

    /// Returns the level, and the installed modules with their states.
    fn in_force(&self) -> (String, String) {
        let client = self.cluster.frontends[0].mariadb();
        let level = client.ok("SHOW FRONTENDS").column("Level")[0].to_owned();
        let shown = client.ok("SHOW MODULES");
        let [names, versions, states] = ["Name", "Version", "State"].map(|it| shown.column(it));
        let describe = |row: usize| format!("{} {} {}", names[row], versions[row], states[row]);
        let modules = Vec::from_iter((0..names.len()).map(describe));
        (level, modules.join(", "))
    }

    /// Puts the level and the catalog of the new program in force.
    fn finish(&mut self) {
        let text = |(level, modules): &(String, String)| format!("level {level}; {modules}");
        let (before, planned) = (self.in_force(), self.upgrade("--dry-run"));
        self.check("quorate upgrade --dry-run", planned == before, &text(&planned));
        let after = self.upgrade("--yes");
        let active = format!("catalog {} ACTIVE", xtask::CATALOG.version());
        let holds = after.0 == Level::NEWEST.to_string() && after.1.contains(&active);
        self.check("quorate upgrade", holds, &text(&after));
        let again = self.upgrade("--yes");
        self.check("quorate upgrade, once more", again == after, &text(&again));
        self.agree("after quorate upgrade");
        let texts = self.shown("SHOW FRONTENDS").len() + self.shown("SHOW MODULES").len();
        let left = texts + self.waiting("level") + self.waiting("catalog");
        self.check("rows and metrics that still say so", left == 0, &left.to_string());
    }

    /// Checks that live queries on the old service follow its commands: the queries of `earlier`,
    /// which were opened before `quorate upgrade`, and new ones.
    fn check_live_queries(&mut self, earlier: Subscribers) -> Result<()> {
        let later = Subscribers::open(&self.cluster)?;
        self.clients.wait();

        let _pauses: Vec<_> = (0..=OBSERVER).map(|at| self.clients.pause(at)).collect();
        let commands = self.clients.written().commands;
        self.rows.extend([
            earlier.check_current("live queries from before quorate upgrade", &commands),
            later.check_current("live queries from after quorate upgrade", &commands),
        ]);
        Ok(())
    }

    /// Checks that the old program refuses an upgraded data directory, and leaves it usable.
    fn check_old_program(&mut self) {
        let at = (self.cluster.leader(0) + 1) % VOTERS;
        eprintln!("starting the old program on the upgraded data of {}", name(at));
        let pause = self.clients.pause(at);
        let frontend = &mut self.cluster.frontends[at];
        frontend.stop();
        choose(frontend, Release::Old, &self.old);
        frontend.start();
        let (code, log) = (frontend.wait_end(), frontend.log());
        choose(frontend, Release::New, &self.old);
        start(frontend);
        self.cluster.wait_whole();
        drop(pause);
        let reason = log.lines().last().unwrap_or_default();
        // Release 0.1.0 calls a level an engine epoch, and 0.5.0 calls it a cluster version.
        let words = ["engine epoch", "level", "cluster version is"];
        let names = words.map(|word| format!("{word} {}", Level::NEWEST));
        let holds =
            code.is_some_and(|code| code != 0) && names.iter().any(|it| reason.contains(it));
        self.check("the old program on upgraded data", holds, reason);
        self.agree("after the new program has opened that data again");
    }
}

/// Starts a frontend, and waits until a load balancer would send clients to it.
fn start(frontend: &mut Frontend) {
    frontend.start_and_wait();
    eventually("the frontend is ready for clients", || {
        (frontend.metric("quorate_ready") == Some(1.0)).then_some(())
    });
}
