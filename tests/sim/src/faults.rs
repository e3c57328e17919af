//! Injects the faults of a plan.

use std::sync::atomic::Ordering;

use super::changes::execute;
use super::cleaning::DAY_MS;
use super::disk::DiskCondition;
use super::maintenance;
use super::plan::{Fault, weather};
use super::world::World;

/// Maximum number of newest entries that are assumed to be missing in the fence file.
const FENCED_ENTRIES: u64 = 60;
/// Maximum lead or lag of a wall clock after a jump, in milliseconds.
pub(super) const JUMP_MS_MAX: u64 = 600_000;
/// Size of the largest message that passes a narrow link.
pub(super) const PACKET_BYTES: usize = 1_400;
/// Lead or lag of a wall clock after a leap, in days.
const LEAP_DAYS: std::ops::RangeInclusive<u64> = 1..=20;

/// Injects a random fault of the plan on a random host.
pub(super) fn happen(world: &mut World) {
    let context = std::sync::Arc::clone(&world.context);
    let dice = &context.dice;
    let living = world.victims();
    let (fault, name) = world.plan.fault(dice);
    let host = *dice.pick(&living);
    context.count(name);
    context.say(&format!("{name} ({host})"));
    match fault {
        Fault::Crash => {
            let at_once = dice.chance(700_000);
            world.crash(host, "crash", at_once);
        }
        Fault::Storm => living.iter().for_each(|host| world.crash(*host, "restart storm", true)),
        Fault::Isolate => {
            for other in living.iter().filter(|other| **other != host) {
                cut_both(world, host, *other);
            }
        }
        Fault::Split => {
            let side: Vec<_> = living.iter().map(|_| dice.chance(500_000)).collect();
            for (at, one) in living.iter().enumerate() {
                for (to, other) in living.iter().enumerate().skip(at + 1) {
                    if side[at] != side[to] {
                        cut_both(world, *one, *other);
                    }
                }
            }
        }
        Fault::OneWay => {
            for other in living.iter().filter(|other| **other != host) {
                if dice.chance(600_000) {
                    world.network.cut(host, *other);
                }
            }
        }
        Fault::Bridge => {
            // All hosts but `host` are split into two halves that cannot reach each other.
            let rest: Vec<_> = living.iter().copied().filter(|other| *other != host).collect();
            let (left, right) = rest.split_at(rest.len() / 2);
            for one in left {
                right.iter().for_each(|other| cut_both(world, *one, *other));
            }
        }
        Fault::Partial => {
            for one in &living {
                for other in living.iter().filter(|other| *other != one) {
                    if dice.chance(250_000) {
                        world.network.cut(*one, *other);
                    }
                }
            }
        }
        Fault::ClosedPort => close_port(world, host, 700_000),
        Fault::Narrow => narrow(world, host, dice.chance(500_000)),
        Fault::Heal => {
            world.network.heal();
            end_leap(world);
        }
        // If the voters change, this one may soon be the only one, which nobody can contradict.
        Fault::Leap if world.plan.has_changes() || world.plan.has_initial_members => {}
        Fault::Leap => leap(world, host),
        Fault::Pause => pause(world, host, dice.within(&(20..=1500))),
        Fault::ClockJump => {
            let most =
                if world.plan.has_maintenance { maintenance::JUMP_MS_MAX } else { JUMP_MS_MAX };
            let skew = dice.below(2 * most).cast_signed() - most.cast_signed();
            world.hosts[host].skew_ms.store(skew, Ordering::Relaxed);
        }
        Fault::SlowDisk => {
            let slow = dice.within(&(5..=60));
            condition(world, host, DiskCondition::Takes(slow / 2..=slow));
        }
        Fault::HungDisk => condition(world, host, DiskCondition::Takes(500..=3000)),
        Fault::FailedSync => condition(world, host, DiskCondition::SyncFails),
        Fault::FullDisk => condition(world, host, DiskCondition::Full),
        Fault::LowDisk => world.hosts[host].disk.space.set_low(true),
        Fault::OldDisk => age(world, host),
        Fault::Weather => {
            world.network.set_weather(weather(dice));
            // A change of weather also ends the faults of all disks.
            world.hosts.iter().for_each(|host| host.disk.recover());
        }
        Fault::Transfer => {
            if world.plan.has_changes() && dice.chance(400_000) {
                make_unreachable(world, host, dice.within(&(50..=1500)));
            }
            transfer(world, host);
        }
        Fault::Snapshot => snapshot(world, host),
    }
}

/// Cuts the link between two hosts in both directions.
pub(super) fn cut_both(world: &World, one: usize, other: usize) {
    world.network.cut(one, other);
    world.network.cut(other, one);
}

/// Drops the calls to a host: those of each other host with this probability, in millionths.
pub(super) fn close_port(world: &World, host: usize, rate: u64) {
    for other in (0..world.hosts.len()).filter(|other| *other != host) {
        if world.context.dice.chance(rate) {
            world.network.close_port(other, host);
        }
    }
}

/// Loses the large packets that a host sends, or those that it receives.
pub(super) fn narrow(world: &World, host: usize, is_sender: bool) {
    for other in (0..world.hosts.len()).filter(|other| *other != host) {
        let (from, to) = if is_sender { (host, other) } else { (other, host) };
        world.network.narrow(from, to, PACKET_BYTES);
    }
}

/// Makes the clock of a host the only one that is wrong by days.
pub(super) fn leap(world: &World, host: usize) {
    end_leap(world);
    let dice = &world.context.dice;
    let lead_ms = (dice.within(&LEAP_DAYS) * DAY_MS).cast_signed();
    let skew_ms = if dice.chance(500_000) { lead_ms } else { -lead_ms };
    world.context.say(&format!("the clock of host {host} leaps by {skew_ms} ms"));
    world.hosts[host].skew_ms.store(skew_ms, Ordering::Relaxed);
}

/// Sets the clock right that has leapt.
pub(super) fn end_leap(world: &World) {
    for host in &world.hosts {
        if host.skew_ms.load(Ordering::Relaxed).unsigned_abs() > JUMP_MS_MAX {
            host.skew_ms.store(0, Ordering::Relaxed);
        }
    }
}

fn condition(world: &World, host: usize, condition: DiskCondition) {
    *world.hosts[host].disk.condition.lock() = condition;
}

/// Sets the disk of a host back to an older state: durable, acknowledged entries are lost. The
/// frontend must notice that and refuse to start. Does nothing if another disk is lost already, so
/// that a majority keeps its disks.
fn age(world: &mut World, host: usize) {
    let lost = world.hosts.iter().any(|host| host.lost || host.must_refuse);
    let last = world.hosts[host].disk.log.last_synced().unwrap_or_default();
    let first = world.hosts[host].disk.log.first_seen().unwrap_or_default();
    let fenced = last.saturating_sub(FENCED_ENTRIES);
    if lost || fenced <= first + 1 || world.hosts[host].process.is_none() {
        return;
    }
    if world.plan.has_changes() && !(world.is_member(host) && world.survives(Some(host), None)) {
        return;
    }
    let from = first + 1 + world.context.dice.below(fenced - first - 1);
    world.crash(host, "its disk goes back in time", false);
    // If the fence file does not cover the lost entries yet, the frontend cannot notice the loss.
    let Some(guarded) = world.hosts[host].disk.fenced() else { return };
    if from > guarded {
        return;
    }
    world.context.count("disks made older");
    world.oracle.lock().forgets(host);
    world.hosts[host].disk.log.forget_from(from);
    world.hosts[host].must_refuse = true;
}

/// Makes a host unable to take over leadership: pauses it, or cuts its links in one direction or
/// both.
pub(super) fn make_unreachable(world: &mut World, host: usize, pause_ms: u64) {
    let dice = &world.context.dice;
    let (receives, sends) = (dice.chance(500_000), dice.chance(500_000));
    world.context.say(&format!("host {host} receives: {receives}, sends: {sends}"));
    if receives && sends {
        return pause(world, host, pause_ms);
    }
    for other in (0..world.hosts.len()).filter(|other| *other != host) {
        if !receives {
            world.network.cut(other, host);
        }
        if !sends {
            world.network.cut(host, other);
        }
    }
}

/// Pauses the frontend of a host, if it runs and is not paused already.
fn pause(world: &mut World, host: usize, ms: u64) {
    let until = world.context.now_ms() + ms;
    let host = &mut world.hosts[host];
    if host.process.is_some() {
        host.paused_until.get_or_insert(until);
    }
}

/// Asks the leader to transfer leadership to a host.
pub(super) fn transfer(world: &World, host: usize) {
    let to = world.hosts[host].disk.identity();
    let (Some((leader, _)), Some(to)) = (world.leader(), to) else {
        return;
    };
    let Some(running) = world.running(leader) else { return };
    let cluster = running.cluster.clone();
    running.handle().spawn(async move {
        // The transfer may be refused or come too late.
        let _ = cluster.node().transfer_leader(to.node).await;
    });
}

/// Asks a frontend to take a snapshot.
fn snapshot(world: &World, host: usize) {
    if let Some(running) = world.running(host) {
        // The statement may be refused, because another snapshot is being built.
        drop(execute(&running, "ALTER SYSTEM CREATE IMAGE".to_owned()));
    }
}
