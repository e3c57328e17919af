//! Measures the longest pause of writes during faults of machines, disks, links and clocks, beside
//! etcd: `make prove name=pauses`.
//!
//! Each system has three voters in network namespaces, and default settings. A client writes
//! without a break at each follower that the fault leaves in the connected majority.

mod chart;
pub(super) mod disks;
mod load;
mod systems;

use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;
use rustix::process::Signal;

use super::network::Loss;
use super::network::site::Site;
use crate::{eventually, send_signal};
use disks::SlowDisk;
use load::Load;
use systems::{Etcd, System};

/// The time after which a client begins the next write beside an unanswered one.
const PATIENCE: Duration = Duration::from_millis(50);
/// The sizes of a usual write, and of one on a slow link.
const WRITE_BYTES: usize = 2048;
const LARGE_WRITE_BYTES: usize = 200_000;
/// The time for which clients write before a fault.
const LEAD_IN: Duration = Duration::from_millis(500);
/// The number of kills whose median counts, and the time until the restart.
const KILLS: usize = 7;
const KILL_TIME: Duration = Duration::from_secs(3);
/// Duration of a fault.
const FAULT_TIME: Duration = Duration::from_secs(12);
/// Time after a fault in which connections recover.
const REST: Duration = Duration::from_secs(2);
/// The round trip of [`Fault::FarUncalledLeader`], in milliseconds.
const FAR_MS: u64 = 200;
/// The round trips without writes, in milliseconds.
const IDLE_ROUND_TRIPS_MS: [u64; 3] = [100, 200, 400];

/// A fault that hits the leader, or all links.
#[derive(Clone, Copy)]
enum Fault {
    Kill,
    Stop,
    CutOff,
    Deaf,
    Mute,
    Bridge,
    BlackHole,
    Lossy,
    ClosedPort,
    CannotCall,
    /// At a distance, one follower is cut off from the leader, and the other cannot call it.
    FarUncalledLeader,
    /// One follower is dead. The leader hands over to the other, which cannot call it.
    FailedTransfer,
    Mtu,
    Distance(u64),
    /// The wall clock is ahead by this many hours.
    Clock(i64),
    /// Each fsync takes this many milliseconds.
    SlowDisks(u64),
    SlowLeaderDisk(u64),
    /// Each voter receives this many Mbit/s.
    SlowLinks(u64),
    SlowFollowerLink(u64),
}

const FAULTS: [(Fault, &str); 23] = [
    (Fault::Kill, "`kill -9` of the leader"),
    (Fault::Stop, "`SIGSTOP` of the leader"),
    (Fault::CutOff, "the leader is cut off"),
    (Fault::Deaf, "all packets to the leader are lost"),
    (Fault::Mute, "all packets from the leader are lost"),
    (Fault::Bridge, "the leader and one follower are apart"),
    (Fault::BlackHole, "the open connections of the leader are black-holed"),
    (Fault::Lossy, "10 % of all packets are lost"),
    (Fault::ClosedPort, "the leader's port for peers is closed"),
    (Fault::CannotCall, "the leader cannot open that port of the others"),
    (Fault::FarUncalledLeader, "no follower can call the leader, which reaches one, at 200 ms"),
    (Fault::FailedTransfer, "one follower is dead, and a transfer to the other fails"),
    (Fault::Mtu, "the leader's packets over 1,400 bytes are lost"),
    (Fault::Distance(100), "the round trip grows to 100 ms"),
    (Fault::Distance(400), "the round trip grows to 400 ms"),
    (Fault::Clock(-1), "the leader's clock is an hour back"),
    (Fault::Clock(8 * 24), "the leader's clock is 8 days ahead"),
    (Fault::SlowDisks(400), "all fsyncs take 0.4 s"),
    (Fault::SlowDisks(800), "all fsyncs take 0.8 s"),
    (Fault::SlowDisks(2000), "all fsyncs take 2 s"),
    (Fault::SlowLeaderDisk(600), "the leader's fsyncs take 0.6 s"),
    (Fault::SlowFollowerLink(2), "one follower's link has 2 Mbit/s"),
    (Fault::SlowLinks(2), "all links have 2 Mbit/s, and writes 200 kB"),
];

/// The options of the measurement.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Cause only the faults whose description contains this text
    #[arg(long, default_value = "")]
    only: String,
    /// File for the chart, in SVG
    #[arg(long)]
    chart: Option<PathBuf>,
}

#[derive(Clone, Copy)]
struct Outcome {
    /// The longest time without an acknowledged write at one of the voters.
    pause: Duration,
    elections: u64,
    /// The number of writes that were never acknowledged.
    failed: usize,
}

/// A system has no outcome if it cannot have the fault.
struct Row {
    name: &'static str,
    ours: Option<Outcome>,
    theirs: Option<Outcome>,
}

/// Lets the systems take turns at each fault, and prints a table in Markdown.
///
/// # Errors
/// If the network cannot be created, or etcd or strace is not installed.
pub fn run(dir: &Path, options: &Options) -> Result<()> {
    let mut site = Site::start(dir, std::env::current_exe()?)?;
    let mut etcd = Etcd::start(dir)?;
    println!("| fault | Quorate | new terms | failed writes | etcd | new terms | failed writes |");
    println!("|---|--:|--:|--:|--:|--:|--:|");
    let mut rows = Vec::new();
    for (fault, name) in FAULTS.into_iter().filter(|(_, name)| name.contains(&options.only)) {
        let row = Row { name, ours: median(&mut site, fault)?, theirs: median(&mut etcd, fault)? };
        println!("| {name} | {} | {} |", cells(row.ours), cells(row.theirs));
        rows.extend(row.ours.is_some().then_some(row));
        sleep(REST);
    }
    for round_trip_ms in IDLE_ROUND_TRIPS_MS {
        let name = format!("a round trip of {round_trip_ms} ms, and no writes");
        if name.contains(&options.only) {
            let [ours, theirs] = idle_elections([&mut site, &mut etcd], round_trip_ms)?;
            println!("| {name} | | {ours} | | | {theirs} | |");
        }
    }
    if let Some(file) = &options.chart {
        std::fs::write(file, chart::svg(&rows)?)?;
    }
    Ok(())
}

fn cells(outcome: Option<Outcome>) -> String {
    let Some(Outcome { pause, elections, failed }) = outcome else {
        return "not tried | |".to_owned();
    };
    if pause + Duration::from_secs(1) >= FAULT_TIME {
        return format!("all | {elections} | {failed}");
    }
    format!("{:.3} s | {elections} | {failed}", pause.as_secs_f64())
}

fn idle_elections(mut systems: [&mut dyn System; 2], round_trip_ms: u64) -> Result<[u64; 2]> {
    let before = systems.each_ref().map(|system| system.term());
    for (round_trip_ms, time) in [(round_trip_ms, 2 * FAULT_TIME), (0, REST)] {
        systems.iter_mut().try_for_each(|system| system.switch().set(&[], round_trip_ms))?;
        sleep(time);
    }
    Ok([0, 1].map(|at| systems[at].term() - before[at]))
}

fn median(system: &mut impl System, fault: Fault) -> Result<Option<Outcome>> {
    let mut outcomes = Vec::from_iter(measure(system, fault)?);
    while matches!(fault, Fault::Kill) && outcomes.len() < KILLS {
        sleep(REST);
        outcomes.extend(measure(system, fault)?);
    }
    outcomes.sort_by_key(|outcome| outcome.pause);
    if outcomes.len() > 1 {
        eprintln!("pauses: {:.2?}", Vec::from_iter(outcomes.iter().map(|outcome| outcome.pause)));
    }
    Ok(outcomes.get(outcomes.len() / 2).copied())
}

/// Causes a fault and ends it while clients write.
fn measure(system: &mut impl System, fault: Fault) -> Result<Option<Outcome>> {
    let leader = system.leader();
    if matches!(fault, Fault::Clock(_)) && !system.set_clock(leader, 0) {
        return Ok(None);
    }
    let term = system.term();
    prepare(system, fault, leader)?;
    // The voters with clients, by their distance from the leader's position.
    let steps = match fault {
        Fault::Bridge | Fault::SlowFollowerLink(_) => 1..=1,
        Fault::FailedTransfer => 0..=0,
        _ => 1..=2,
    };
    let start = |step| match fault {
        // More writes at once would only wait for the link.
        Fault::SlowLinks(_) => {
            Load::start(system.writer((leader + step) % 3, LARGE_WRITE_BYTES), FAULT_TIME)
        }
        _ => Load::start(system.writer((leader + step) % 3, WRITE_BYTES), PATIENCE),
    };
    let loads = Vec::from_iter(steps.map(start));
    sleep(LEAD_IN);
    let began = Instant::now();
    let slow_disks = cause(system, fault, leader)?;
    let duration = if matches!(fault, Fault::Kill) { KILL_TIME } else { FAULT_TIME };
    sleep(duration.saturating_sub(began.elapsed()));
    let ended = Instant::now();
    loads.iter().for_each(Load::stop);
    drop(slow_disks);
    match fault {
        Fault::Kill => system.restart(leader)?,
        Fault::FailedTransfer => {
            system.switch().set(&[], 0)?;
            system.restart((leader + 2) % 3)?;
        }
        Fault::Stop => send_signal(system.process(leader), Signal::CONT),
        Fault::Clock(_) => drop(system.set_clock(leader, 0)),
        _ => system.switch().set(&[], 0)?,
    }
    let writes = Vec::from_iter(loads.into_iter().map(Load::join));
    let longest = |writes: &Vec<Option<Instant>>| {
        let during = writes.iter().flatten().copied().filter(|at| (began..ended).contains(at));
        let mut times = Vec::from_iter(during.chain([began, ended]));
        times.sort_unstable();
        times.windows(2).map(|pair| pair[1] - pair[0]).max()
    };
    Ok(Some(Outcome {
        pause: writes.iter().filter_map(longest).max().unwrap_or_default(),
        elections: system.term() - term,
        failed: writes.iter().flatten().filter(|write| write.is_none()).count(),
    }))
}

/// Causes the first of two faults, which the cluster bears without a pause.
fn prepare(system: &mut impl System, fault: Fault, leader: usize) -> Result<()> {
    let far = (leader + 2) % 3;
    match fault {
        Fault::FarUncalledLeader => system.switch().set(&Loss::between(leader, far), FAR_MS)?,
        Fault::FailedTransfer => send_signal(system.process(far), Signal::KILL),
        _ => return Ok(()),
    }

    // That follower lacks an entry now, and cannot be elected.
    eventually("the leader takes a write", || system.writer(leader, WRITE_BYTES)().then_some(()));
    sleep(REST);
    Ok(())
}

fn cause(system: &mut impl System, fault: Fault, leader: usize) -> Result<Vec<SlowDisk>> {
    let [near, far] = [1, 2].map(|step| (leader + step) % 3);
    let (from, to) = (Loss::from(leader), Loss::to(leader));
    let closed = |at| Loss { port: Some(system.peer_port(at)), ..Loss::to(at) };
    let losses = match fault {
        Fault::CutOff => vec![from, to],
        Fault::Deaf => vec![to],
        Fault::Mute => vec![from],
        Fault::Bridge => Loss::between(leader, far).into(),
        Fault::BlackHole => [from, to].map(|all| Loss { only_old: true, ..all }).into(),
        Fault::Lossy => vec![Loss { passing: 0.9, ..Loss::default() }],
        Fault::ClosedPort | Fault::FailedTransfer => vec![closed(leader)],
        Fault::FarUncalledLeader => [&Loss::between(leader, far)[..], &[closed(leader)]].concat(),
        Fault::CannotCall => [near, far].map(|at| Loss { from: Some(leader), ..closed(at) }).into(),
        Fault::Mtu => vec![Loss { over_bytes: 1400, ..from }],
        _ => Vec::new(),
    };
    match fault {
        Fault::Kill => send_signal(system.process(leader), Signal::KILL),
        Fault::Stop => send_signal(system.process(leader), Signal::STOP),
        Fault::Clock(hours) => drop(system.set_clock(leader, hours)),
        Fault::Distance(round_trip_ms) => system.switch().set(&[], round_trip_ms)?,
        Fault::FarUncalledLeader => system.switch().set(&losses, FAR_MS)?,
        Fault::FailedTransfer => {
            system.switch().set(&losses, 0)?;
            system.transfer(leader, near);
        }
        Fault::SlowDisks(ms) => {
            return (0..3).map(|at| SlowDisk::of(system.process(at), ms)).collect();
        }
        Fault::SlowLeaderDisk(ms) => return Ok(vec![SlowDisk::of(system.process(leader), ms)?]),
        Fault::SlowLinks(rate) => system.switch().throttle(&[leader, near, far], rate)?,
        Fault::SlowFollowerLink(rate) => system.switch().throttle(&[far], rate)?,
        _ => system.switch().set(&losses, 0)?,
    }
    Ok(Vec::new())
}
