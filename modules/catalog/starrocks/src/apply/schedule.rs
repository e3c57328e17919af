//! Creates and drops partitions by the time of the log.
//!
//! The statement that sets a property creates the coming partitions. All else is done by one job
//! for each table, which is due when the next partition is to come or go. So nothing is logged in
//! between. Dropped partitions go to the recycle bin.

use quorate_guest::{Failure, Job, Key, WriteStore, clock, errors, store};
use quorate_sql::{
    AlterAction, DataType, Literal, Partition as Item, PartitionChange, PartitionItem,
    PartitionValue, PartitionValues, Property,
};
use serde_json::json;

use super::{Change, Event, Fate, record};
use crate::clock::DAY_SECONDS;
use crate::colocation;
use crate::define::period_name;
use crate::keys::{self, DATABASES, OBJECTS, PARTITIONS, ROWS, SCHEDULES, SPANS};
use crate::model::{Object, Table};
use crate::scalar::packed;
use crate::schedule::{self, DYNAMIC, Dynamic, IDLE, Plan, Schedule, ZONE, bound};
use crate::shared::keys::Tail;
use crate::shared::refusal;

/// The number of partitions that one run of the job drops. Other commands wait meanwhile.
const STEP_PARTITIONS: usize = 64;
/// The time after a change of partitions until the job looks at them, as in StarRocks
/// (`dynamic_partition_check_interval_seconds`). So a partition that is too old stays for a while
/// after it was added or recovered, and the properties can be changed.
const GRACE_US: u64 = 600_000_000;
/// The time after which the job looks again whether a dropped table was recovered.
const DROPPED_US: u64 = 3_600_000_000;

/// The ids of a database and of a table in it.
type Place = (u64, u64);

impl Change<'_> {
    /// Puts the properties of a new table in force, except those that [`IDLE`] lists. Its
    /// partitions are stored already.
    pub(super) fn begin_schedule(
        &mut self,
        database: u64,
        table: &mut Table,
    ) -> Result<(), Failure> {
        let mut given = table.properties.clone();
        if let Some(at) = given.iter().position(|property| property.key == IDLE) {
            let listed = table.properties.remove(at).value;
            let idle: Vec<_> = listed.split(',').map(str::trim).collect();
            let own = schedule::names(&given);
            if let Some(other) = idle.iter().find(|name| !own.contains(name)) {
                let message = format!("{IDLE} lists '{other}', which the table does not have");
                return Err(refusal::invalid(message));
            }
            let is_active = |name: &str| !idle.contains(&name);
            given.retain(|property| schedule::name(&property.key).is_some_and(is_active));
        }
        self.set_schedule(database, table, &given)
    }

    /// Puts properties in force that a statement has set in `table`, and creates the coming
    /// partitions.
    pub(super) fn set_schedule(
        &mut self,
        database: u64,
        table: &mut Table,
        given: &[Property],
    ) -> Result<(), Failure> {
        if !given.iter().any(|property| schedule::knows(&property.key)) {
            return Ok(());
        }
        for property in given {
            match property.key.as_str() {
                IDLE => return Err(refusal::invalid(format!("Only CREATE TABLE takes {IDLE}"))),
                ZONE => drop(schedule::zone(table)?),
                _ => schedule::check_dynamic(property)?,
            }
        }
        let place = (database, table.id);
        let mut state = SCHEDULES.get(self.store, &place).unwrap_or_default();
        for name in schedule::names(given) {
            let alone = Schedule { active: vec![name.to_owned()], ..Schedule::default() };
            if let Err(mut why) = Plan::of(table, &alone)
                && why.code == errors::UNSUPPORTED.number
            {
                why.message += ". The property is kept, but has no effect";
                self.tolerate(why);
                state.active.retain(|active| active != name);
                continue;
            }
            // Idle properties may be wrong. They can be switched off all the same, and stay idle.
            let stays_idle =
                name == DYNAMIC && !schedule::is_enabled(table) && Dynamic::of(table).is_err();
            if !state.has(name) && !stays_idle {
                state.active.push(name.to_owned());
            }
        }
        if state.active.is_empty() {
            self.put_schedule(place, state, None);
            SCHEDULES.delete(self.store, &place);
            return Ok(());
        }
        let (plan, now_us) = (Plan::of(table, &state)?, self.origin.stamp.time_us);
        if let Some(dynamic) = &plan.dynamic {
            colocation::check_partition(self.store, place, dynamic.buckets, &dynamic.properties)?;
        }
        (state.set_us, state.filled, state.trouble) = (now_us, None, None);
        self.fill(place, table, &plan, &mut state)?;
        self.put_schedule(place, state, (!plan.is_off()).then_some(now_us));
        Ok(())
    }

    /// Refuses to add or drop partitions by hand while they come and go with time, as StarRocks
    /// does. Lets the job look at the table after other changes of its partitions.
    pub(super) fn mind_schedule(
        &mut self,
        database: u64,
        table: &Table,
        action: &AlterAction,
    ) -> Result<(), Failure> {
        let by_hand = match action {
            AlterAction::AddPartition { temporary: false, .. }
            | AlterAction::DropPartition { temporary: false, .. } => true,
            AlterAction::Partitions(change) => {
                matches!(**change, PartitionChange::Drop { temporary: false, .. })
            }
            AlterAction::RenamePartition { .. } => false,
            _ => return Ok(()),
        };
        let is_dynamic = self.wake_schedule((database, table.id)).is_some_and(|s| s.has(DYNAMIC));
        if by_hand && is_dynamic && schedule::is_enabled(table) {
            return Err(refusal::invalid(format!(
                "Cannot add or drop partitions of '{}' while they come and go with time: first \
                 SET (\"{DYNAMIC}.enable\" = \"false\")",
                table.name
            )));
        }
        Ok(())
    }

    /// Lets the job of a table run within [`GRACE_US`]. Returns its schedule, if it has one.
    pub(super) fn wake_schedule(&mut self, place: Place) -> Option<Schedule> {
        let state = SCHEDULES.get(self.store, &place)?;
        let soon = self.origin.stamp.time_us + GRACE_US;
        let due_us = state.due_us.map_or(soon, |due_us| due_us.min(soon));
        self.put_schedule(place, Schedule { filled: None, ..state.clone() }, Some(due_us));
        Some(state)
    }

    /// Runs the job of a table.
    pub(super) fn run_schedule(&mut self, place: Place) -> Result<(), Failure> {
        let Some(mut state) = SCHEDULES.get(self.store, &place) else { return Ok(()) };
        // The host has taken the job away.
        state.due_us = None;
        let now_us = self.origin.stamp.time_us;
        let (Some(database), Some(Object::Table(mut table))) =
            (DATABASES.get(self.store, &place.0), OBJECTS.get(self.store, &place))
        else {
            self.put_schedule(place, state, Some(now_us + DROPPED_US));
            return Ok(());
        };
        let plan = Plan::of(&table, &state)?;
        let now = plan.zone.local(now_us);
        let created = self.fill(place, &mut table, &plan, &mut state)?;
        let (mut dropped, next) = self.expired(place, &table, &plan, now);
        let is_paused = !dropped.is_empty() && clock::paused_at(self.store).is_some();
        dropped.retain(|_| !is_paused);
        for name in &dropped {
            self.drop_partition(place, &mut table, false, name, false, Fate::Kept)?;
        }
        let due_us = match dropped.is_empty() {
            true if is_paused => Some(now_us + GRACE_US),
            true => next.map(|next| plan.zone.time_us(next, now_us)),
            false => Some(now_us),
        };
        state.ran_us = Some(now_us);
        self.put_schedule(place, state, due_us);
        if created.is_empty() && dropped.is_empty() {
            return Ok(());
        }
        let [created, dropped] = [created, dropped].map(|names| record::cut(names.into_iter()));
        let details = json!({ "created-partitions": created, "dropped-partitions": dropped });
        self.details = details.to_string();
        table.changed = self.origin.stamp;
        let object = Object::Table(table);
        self.put_object(database.id, &object)?;
        self.emit_object(Event::Altered, &database, &object);
        Ok(())
    }

    /// Stores a schedule, and moves its job to `due_us` or removes it.
    fn put_schedule(&mut self, place: Place, mut state: Schedule, due_us: Option<u64>) {
        let key = SCHEDULES.stored_key(&place);
        match due_us {
            _ if due_us == state.due_us => {}
            Some(due_us) => self.store.put_job(&Job { key, due_us, payload: Vec::new() }),
            None => self.store.delete_job(&key),
        }
        state.due_us = due_us;
        SCHEDULES.put(self.store, &place, &state);
    }

    /// Creates the partitions that are missing in the current period, and returns their names. It
    /// does so once in a period, so the job cannot create and drop the same ones again and again.
    fn fill(
        &mut self,
        place: Place,
        table: &mut Table,
        plan: &Plan,
        state: &mut Schedule,
    ) -> Result<Vec<String>, Failure> {
        let (mut created, now_us) = (Vec::new(), self.origin.stamp.time_us);
        let Some(dynamic) = &plan.dynamic else { return Ok(created) };
        let now = plan.zone.local(now_us);
        let current = Some(dynamic.period(now, 0));
        if state.filled == current {
            return Ok(created);
        }
        (state.filled, state.ran_us, state.trouble) = (current, Some(now_us), None);
        let fits =
            colocation::check_partition(self.store, place, dynamic.buckets, &dynamic.properties);
        if let Err(failure) = fits {
            state.trouble = Some(failure.message);
            return Ok(created);
        }
        // Past partitions that would be dropped at once are not created.
        let first = dynamic.first.max(plan.live.map_or(i64::MIN, |live| 1 - i64::from(live)));
        let too_old = plan.with_ttl(now, -1).unwrap_or(i64::MIN);
        let distribution = quorate_sql::Distribution {
            method: table.distribution.method.clone(),
            buckets: dynamic.buckets,
        };
        for offset in first..=dynamic.end {
            let (from, to) = (dynamic.period(now, offset), dynamic.period(now, offset + 1));
            let name = period_name(&dynamic.prefix, from, dynamic.unit);
            let [lower, upper] = [from, to].map(|time| bound(time, &plan.bounds));
            let [start, end] = [&lower, &upper].map(packed);
            let before = keys::span_before(self.store, (place.0, place.1, 0), &end);
            let [lower, upper] = [lower, upper]
                .map(|bound| vec![PartitionValue::Literal(Literal::String(bound.to_string()))]);
            let values = match before {
                _ if to <= too_old => continue,
                Some(span) if span.upper == end => continue,
                Some(span) if span.upper > end => {
                    state.trouble = Some(format!("{name} would overlap partition {}", span.name));
                    continue;
                }
                // A partition that ends within the period leaves the rest of it.
                Some(span) if span.upper > start => PartitionValues::LessThan(upper),
                _ => PartitionValues::Range { lower, upper },
            };
            let properties = dynamic.properties.clone();
            let item = Item { name: name.clone(), if_not_exists: false, values, properties };
            let own = dynamic.buckets.map(|_| &distribution);
            match self.add_partition(place, table, false, &PartitionItem::One(item), own) {
                Ok(()) => created.push(name),
                Err(failure) => state.trouble = Some(failure.message),
            }
        }
        Ok(created)
    }

    /// Returns the lower-case names of the oldest partitions that are to go, and the local time at
    /// which the next partition comes or goes if there are none.
    fn expired(
        &self,
        place: Place,
        table: &Table,
        plan: &Plan,
        now: i64,
    ) -> (Vec<String>, Option<i64>) {
        let own = (place.0, place.1, 0_u8);
        let (excess, future) =
            plan.live.map_or((0, None), |live| excess(self.store, place, table, plan, (live, now)));
        let dynamic = plan.dynamic.as_ref();
        let start = dynamic.and_then(|dynamic| Some(dynamic.period(now, dynamic.start?)));
        let oldest = start.max(plan.with_ttl(now, -1));
        let limit = oldest.map(|time| packed(&bound(time, &plan.bounds))).unwrap_or_default();
        let (mut names, mut expiry) = (Vec::new(), None);
        for (_, span) in SPANS.scan_prefix(self.store, &own).take(STEP_PARTITIONS) {
            if names.len() >= excess && span.upper > limit {
                let end = time_of(&span.upper, &plan.bounds).and_then(|end| plan.with_ttl(end, 1));
                // A month after the 31st may be too early, because that month is shorter.
                expiry = end.map(|end| if end > now { end } else { now + 3_600 });
                break;
            }
            names.push(span.name);
        }
        let period = dynamic.map(|dynamic| dynamic.period(now, 1));
        (names, [period, expiry, future].into_iter().flatten().min())
    }
}

/// Returns the number of partitions that have begun beyond the `live` newest ones, and the local
/// time at which the next one begins. All partitions of numbers count as begun.
fn excess(
    store: &dyn WriteStore,
    (database, id): Place,
    table: &Table,
    plan: &Plan,
    (live, now): (u32, i64),
) -> (usize, Option<i64>) {
    let own = (database, id, 0_u8);
    // Lists have no order. A table that is partitioned by an expression may have some.
    if table.partitions <= live || ROWS.scan_prefix(store, &own).next().is_some() {
        return (0, None);
    }
    let mut others = store::prefix(store, &PARTITIONS.prefix(&(database, id, 1_u8))).count();
    let mut next = None;
    if schedule::is_time(&plan.bounds) {
        let after = Tail([&packed(&bound(now, &plan.bounds))[..], &[0]].concat());
        for ((.., lower), _) in
            SPANS.scan_from(store, &(database, id, 0, after), &SPANS.prefix(&own))
        {
            next = next.or_else(|| time_of(&lower.0, &plan.bounds));
            others += 1;
        }
    }
    (((table.partitions - live) as usize).saturating_sub(others), next)
}

/// Returns the local time of an encoded bound, or `None` for `MAXVALUE` and numbers.
fn time_of(encoded: &[u8], bounds: &DataType) -> Option<i64> {
    let value = i64::decode_key(&mut encoded.get(1..)?).ok()?;
    match bounds {
        DataType::Date => Some(value * DAY_SECONDS),
        DataType::Datetime => Some(value),
        _ => None,
    }
}
