//! Measures the longest pause of writes during faults of machines, links and clocks, beside etcd:
//! `make prove-pauses`.
//!
//! Each system has three voters in network namespaces, and default settings. A write of 2 kB begins
//! every [`INTERVAL`] at each voter that the fault leaves in the connected majority.

mod systems;

use std::path::Path;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::Result;
use rustix::process::Signal;

use super::network::Loss;
use super::network::site::Site;
use crate::send_signal;
use systems::{Etcd, System};

/// Time between two writes at one voter.
const INTERVAL: Duration = Duration::from_millis(100);
/// Duration of a fault.
const FAULT_TIME: Duration = Duration::from_secs(12);
/// Time after a fault in which connections recover.
const REST: Duration = Duration::from_secs(4);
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
    Mtu,
    Distance(u64),
    /// The wall clock is ahead by this many hours.
    Clock(i64),
}

const FAULTS: [(Fault, &str); 15] = [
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
    (Fault::Mtu, "the leader's packets over 1,400 bytes are lost"),
    (Fault::Distance(100), "the round trip grows to 100 ms"),
    (Fault::Distance(400), "the round trip grows to 400 ms"),
    (Fault::Clock(-1), "the leader's clock is an hour back"),
    (Fault::Clock(8 * 24), "the leader's clock is 8 days ahead"),
];

/// Prints a table in Markdown.
///
/// # Errors
/// If the network cannot be created, or etcd is not installed.
pub fn run(dir: &Path) -> Result<()> {
    let ours = column(&mut Site::start(dir, std::env::current_exe()?)?)?;
    let theirs = column(&mut Etcd::start(dir)?)?;
    let idle = IDLE_ROUND_TRIPS_MS.map(|ms| format!("a round trip of {ms} ms, and no writes"));
    let names = FAULTS.iter().map(|(_, name)| *name).chain(idle.iter().map(String::as_str));
    println!("| fault | Quorate | etcd |\n|---|---|---|");
    for (name, (ours, theirs)) in names.zip(ours.iter().zip(&theirs)) {
        println!("| {name} | {ours} | {theirs} |");
    }
    Ok(())
}

fn column(system: &mut impl System) -> Result<Vec<String>> {
    let mut cells = Vec::new();
    for (fault, name) in FAULTS {
        let cell = match pause(system, fault)? {
            None => "not tried".to_owned(),
            Some(pause) if pause + Duration::from_secs(1) >= FAULT_TIME => "all".to_owned(),
            Some(pause) => format!("{:.1} s", pause.as_secs_f64()),
        };
        eprintln!("{name}: {cell}");
        cells.push(cell);
    }
    for round_trip_ms in IDLE_ROUND_TRIPS_MS {
        let term = system.term();
        system.switch().set(&[], round_trip_ms)?;
        sleep(2 * FAULT_TIME);
        system.switch().set(&[], 0)?;
        let elections = system.term() - term;
        eprintln!("{round_trip_ms} ms without writes: {elections} elections");
        cells.push(format!("{elections} elections"));
        sleep(REST);
    }
    Ok(cells)
}

/// Causes a fault and ends it. Returns the longest pause, or `None` if the system cannot have it.
fn pause(system: &mut impl System, fault: Fault) -> Result<Option<Duration>> {
    let leader = system.leader();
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
        Fault::ClosedPort => vec![closed(leader)],
        Fault::CannotCall => [near, far].map(|at| Loss { from: Some(leader), ..closed(at) }).into(),
        Fault::Mtu => vec![Loss { over_bytes: 1400, ..from }],
        Fault::Kill | Fault::Stop | Fault::Distance(_) | Fault::Clock(_) => Vec::new(),
    };
    let asked = if matches!(fault, Fault::Bridge) { vec![near] } else { vec![near, far] };
    match fault {
        Fault::Kill => send_signal(system.process(leader), Signal::KILL),
        Fault::Stop => send_signal(system.process(leader), Signal::STOP),
        Fault::Clock(hours) if !system.set_clock(leader, hours) => return Ok(None),
        Fault::Distance(round_trip_ms) => system.switch().set(&[], round_trip_ms)?,
        _ => system.switch().set(&losses, 0)?,
    }
    let began = Instant::now();
    let start = |at| thread::spawn(system.writer(at));
    let mut writes: Vec<Vec<_>> = asked.iter().map(|_| Vec::new()).collect();
    while began.elapsed() < FAULT_TIME {
        writes.iter_mut().zip(&asked).for_each(|(all, at)| all.push(start(*at)));
        sleep(INTERVAL);
    }
    let ended = Instant::now();
    match fault {
        Fault::Kill => system.restart(leader)?,
        Fault::Stop => send_signal(system.process(leader), Signal::CONT),
        Fault::Clock(_) => drop(system.set_clock(leader, 0)),
        _ => system.switch().set(&[], 0)?,
    }
    let longest = |writes: Vec<thread::JoinHandle<Option<Instant>>>| {
        let answered = writes.into_iter().filter_map(|write| write.join().ok().flatten());
        let mut times: Vec<_> = answered.filter(|at| *at < ended).chain([began, ended]).collect();
        times.sort_unstable();
        times.windows(2).map(|pair| pair[1] - pair[0]).max()
    };
    let pause = writes.into_iter().filter_map(longest).max();
    sleep(REST);
    Ok(pause)
}
