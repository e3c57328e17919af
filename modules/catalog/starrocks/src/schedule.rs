//! The properties by which partitions come and go with time, and the record of those in force.
//!
//! Catalogs before 0.2.3 stored these properties without acting on them. So a property is in force
//! only if the table's [`Schedule`] names it, which it does once a statement has set the property.
//! The others are *idle*. `SHOW CREATE TABLE` names them in the property [`IDLE`], so that they
//! stay idle in a table that is created from its answer.

use quorate_guest::{Failure, ReadStore, errors, versioned};
use quorate_sql::{DataType, PartitionMethod, Property, TimeUnit};

use super::clock::{DAY_SECONDS, Zone, floor, shift, unit_named};
use super::define::{key_type, range_type};
use super::keys::SCHEDULES;
use super::model::{self, Table};
use super::scalar::Scalar;
use crate::shared::calendar::split;
use crate::shared::refusal;

/// The property that lists the idle ones. It is never stored.
pub const IDLE: &str = "quorate.idle_properties";
/// The name of all properties that begin with `dynamic_partition.`.
pub const DYNAMIC: &str = "dynamic_partition";
/// The property with the time zone of a table. Alone it puts nothing in force.
pub const ZONE: &str = "dynamic_partition.time_zone";
const TTL: &str = "partition_ttl";
const NUMBERS: [&str; 2] = ["partition_live_number", "partition_ttl_number"];
/// The properties of [`DYNAMIC`], without their common beginning.
const DYNAMIC_KEYS: [&str; 10] = [
    "enable",
    "time_unit",
    "start",
    "end",
    "prefix",
    "buckets",
    "history_partition_num",
    "start_day_of_week",
    "start_day_of_month",
    "replication_num",
];
/// The maximum number of coming and past partitions that are created together, as in StarRocks
/// (`max_dynamic_partition_num`).
const CREATED_MAX: i64 = 500;
/// The maximum length of a prefix. A date of 10 characters follows it in a name.
const PREFIX_CHARS_MAX: usize = quorate_sql::limits::IDENTIFIER_CHARS_MAX - 10;

/// The properties that are in force for a table, and the state of its job.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Schedule {
    /// The [`name`]s of the properties in force.
    pub active: Vec<String>,
    /// The time at which one of them was last set, in microseconds since 1970.
    pub set_us: u64,
    /// The time at which partitions were last created or looked at.
    pub ran_us: Option<u64>,
    /// The time of the table's job, if it has one.
    pub due_us: Option<u64>,
    /// The beginning of the period for which the coming partitions were created, in local time.
    pub filled: Option<i64>,
    /// The reason why a partition could not be created then.
    pub trouble: Option<String>,
}
versioned!(struct Schedule { 1 = { active, set_us, ran_us, due_us, filled, trouble } });

/// Returns the name under which a property is in force or idle, or `None` for other properties.
pub fn name(key: &str) -> Option<&'static str> {
    match key.strip_prefix("dynamic_partition.") {
        Some(own) => DYNAMIC_KEYS.contains(&own).then_some(DYNAMIC),
        None => [TTL, NUMBERS[0], NUMBERS[1]].into_iter().find(|known| *known == key),
    }
}

/// Returns the [`name`]s of properties, sorted and without repetitions.
pub fn names(properties: &[Property]) -> Vec<&'static str> {
    let mut names: Vec<_> = properties.iter().filter_map(|property| name(&property.key)).collect();
    names.sort_unstable();
    names.dedup();
    names
}

/// Returns whether this file checks the values of a property.
pub fn knows(key: &str) -> bool {
    name(key).is_some() || key == ZONE || key == IDLE
}

/// Adds [`IDLE`] to the properties of a stored table, if it has idle ones.
pub fn mark_idle(store: &dyn ReadStore, database: u64, table: &mut Table) {
    let mut idle = names(&table.properties);
    if !idle.is_empty() {
        let schedule = SCHEDULES.get(store, &(database, table.id)).unwrap_or_default();
        idle.retain(|name| !schedule.has(name));
    }
    if !idle.is_empty() {
        let mark = Property { key: IDLE.to_owned(), value: idle.join(",") };
        model::set_properties(&mut table.properties, &[mark]);
    }
}

/// Returns the time zone of a table.
///
/// # Errors
/// Fails if its property names none.
pub fn zone(table: &Table) -> Result<Zone, Failure> {
    let Some(name) = table.property(ZONE) else { return Ok(Zone::Fixed(0)) };
    Zone::find(name).ok_or_else(|| wrong(ZONE, name, "a name such as Europe/Berlin, or +08:00"))
}

impl Schedule {
    /// Returns whether the properties with this [`name`] are in force.
    pub fn has(&self, name: &str) -> bool {
        self.active.iter().any(|active| active == name)
    }
}

/// The meaning of the properties that are in force for a table.
pub struct Plan {
    /// The time zone.
    pub zone: Zone,
    /// The type of the partitions' bounds.
    pub bounds: DataType,
    /// The partitions to create; `None` unless this is enabled.
    pub dynamic: Option<Dynamic>,
    /// The time for which a partition is kept after its end, as a sum; empty for ever.
    ttl: Vec<(i64, TimeUnit)>,
    /// The number of partitions to keep, apart from future ones.
    pub live: Option<u32>,
}

impl Plan {
    /// Reads the properties that a schedule names.
    ///
    /// # Errors
    /// Fails if a value is wrong, or does not fit the partitioning of the table.
    pub fn of(table: &Table, schedule: &Schedule) -> Result<Self, Failure> {
        let value = |key: &str| table.property(key).filter(|_| schedule.has(key));
        let dynamic = schedule.has(DYNAMIC).then(|| Dynamic::of(table)).transpose()?;
        let ttl = value(TTL).map_or(Ok(Vec::new()), duration)?;
        if !ttl.is_empty() && !is_time(&ranges_for(TTL, table)?) {
            return Err(refusal::invalid(format!("{TTL} needs partitions by DATE or DATETIME")));
        }
        let mut live = None;
        for key in NUMBERS {
            let Some(text) = value(key).filter(|text| *text != "-1") else { continue };
            let number = text.parse::<u32>().ok().filter(|number| *number > 0);
            let number = number.ok_or_else(|| wrong(key, text, "a positive number, or -1"))?;
            let bounds = ranges_for(key, table)?;
            if !is_time(&bounds) && !matches!(Scalar::min(&bounds), Scalar::Number(_)) {
                return Err(refusal::invalid(format!("{key} needs partitions by time or number")));
            }
            live = live.max(Some(number));
        }
        let dynamic = dynamic.filter(|_| is_enabled(table));
        // As in StarRocks, a duration takes precedence over a number.
        let live = live.filter(|_| ttl.is_empty());
        let is_off = dynamic.is_none() && ttl.is_empty() && live.is_none();
        let zone = if is_off { Zone::Fixed(0) } else { zone(table)? };
        Ok(Self { zone, bounds: range_type(table).unwrap_or(DataType::Int), dynamic, ttl, live })
    }

    /// Returns whether the plan neither creates nor drops partitions.
    pub fn is_off(&self) -> bool {
        self.dynamic.is_none() && self.ttl.is_empty() && self.live.is_none()
    }

    /// Returns `time` plus (`sign` 1) or minus (-1) `partition_ttl`, or `None` without it.
    pub fn with_ttl(&self, time: i64, sign: i64) -> Option<i64> {
        let add = |time, (amount, unit): &(i64, TimeUnit)| shift(time, sign * amount, *unit);
        (!self.ttl.is_empty()).then(|| self.ttl.iter().fold(time, add))
    }
}

/// The values of `dynamic_partition.*`.
pub struct Dynamic {
    /// The length of a period.
    pub unit: TimeUnit,
    /// The number of days from the beginning of a week or month to that of a period.
    pub lag_days: i64,
    /// The oldest period to keep, counted from the current one; `None` keeps all.
    pub start: Option<i64>,
    /// The first period to create, counted from the current one.
    pub first: i64,
    /// The last period to create.
    pub end: i64,
    /// The beginning of the partitions' names.
    pub prefix: String,
    /// The buckets of new partitions; `None` means those of the table.
    pub buckets: Option<u32>,
    /// The properties of new partitions.
    pub properties: Vec<Property>,
}

impl Dynamic {
    /// Reads the properties of a table.
    ///
    /// # Errors
    /// Fails if one is wrong or missing, or if the table has no ranges of one date column.
    pub fn of(table: &Table) -> Result<Self, Failure> {
        table.properties.iter().try_for_each(check_dynamic)?;
        let text = |key: &str| table.property(&format!("{DYNAMIC}.{key}"));
        let number = |key: &str| text(key).and_then(|text| text.parse::<i64>().ok());
        let missing = |key: &str| refusal::invalid(format!("Must assign {DYNAMIC}.{key}"));
        let bounds = match &table.partitioning {
            Some(by) if by.method == PartitionMethod::Range && by.keys.len() == 1 => {
                key_type(&by.keys[0], table)
            }
            Some(_) if range_type(table).is_some() => {
                return Err(refusal::unsupported(&format!("{DYNAMIC} without PARTITION BY RANGE")));
            }
            _ => {
                let message = format!("{DYNAMIC} needs PARTITION BY RANGE with one column");
                return Err(refusal::invalid(message));
            }
        };
        let unit = text("time_unit").and_then(unit_named).ok_or_else(|| missing("time_unit"))?;
        let holds_days = matches!(
            bounds,
            DataType::Date | DataType::Int | DataType::BigInt | DataType::LargeInt
        );
        if bounds != DataType::Datetime && (unit == TimeUnit::Hour || !holds_days) {
            let unit = unit.keyword();
            let message = format!("{DYNAMIC} by {unit} does not fit a column of type {bounds}");
            return Err(refusal::invalid(message));
        }
        let end = number("end").ok_or_else(|| missing("end"))?;
        let history = number("history_partition_num").unwrap_or(0);
        if end + history > CREATED_MAX {
            let message =
                format!("Too many dynamic partitions: {}. Limit: {CREATED_MAX}", end + history);
            return Err(refusal::invalid(message));
        }
        let first_day = match unit {
            TimeUnit::Week => number("start_day_of_week"),
            TimeUnit::Month => number("start_day_of_month"),
            _ => None,
        };
        let start = number("start").filter(|start| *start > i32::MIN.into());
        let replicas = text("replication_num")
            .map(|value| Property { key: "replication_num".to_owned(), value: value.to_owned() });
        Ok(Self {
            unit,
            lag_days: first_day.map_or(0, |day| day - 1),
            start,
            first: start.unwrap_or(i64::MIN).max(-history),
            end,
            prefix: text("prefix").unwrap_or("p").to_owned(),
            buckets: text("buckets").and_then(|text| text.parse().ok()).filter(|count| *count > 0),
            properties: replicas.into_iter().collect(),
        })
    }

    /// Returns the beginning of the period that is `offset` periods after the one with `now`.
    pub fn period(&self, now: i64, offset: i64) -> i64 {
        let lag = self.lag_days * DAY_SECONDS;
        shift(floor(now - lag, self.unit), offset, self.unit) + lag
    }
}

/// Returns whether the properties of a table do not switch [`DYNAMIC`] off.
pub fn is_enabled(table: &Table) -> bool {
    !table.property("dynamic_partition.enable").is_some_and(|on| on.eq_ignore_ascii_case("false"))
}

/// Returns the bound at which a period begins. An integer column holds days as `YYYYMMDD`.
pub fn bound(time: i64, bounds: &DataType) -> Scalar {
    let (date, _) = split(time);
    match bounds {
        DataType::Datetime => Scalar::Second(time),
        DataType::Date => Scalar::Day(time.div_euclid(DAY_SECONDS)),
        _ => Scalar::Number((date.year * 10_000 + date.month * 100 + date.day).into()),
    }
}

/// Returns whether values of a type are dates or times.
pub fn is_time(data_type: &DataType) -> bool {
    matches!(data_type, DataType::Date | DataType::Datetime)
}

/// Checks the value of a property of [`DYNAMIC`], apart from the others.
///
/// # Errors
/// Fails with the code that StarRocks has for the property.
pub fn check_dynamic(Property { key, value }: &Property) -> Result<(), Failure> {
    let within = |low: i32, high: i32| value.parse().is_ok_and(|n| (low..=high).contains(&n));
    let is_any = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(value));
    let (code, fits, wanted) = match key.strip_prefix("dynamic_partition.").unwrap_or_default() {
        "enable" => (errors::INVALID_PARTITION_SWITCH, is_any(&["true", "false"]), "true or false"),
        "time_unit" => (
            errors::INVALID_TIME_UNIT,
            is_any(&["HOUR", "DAY", "WEEK", "MONTH", "YEAR"]),
            "HOUR, DAY, WEEK, MONTH or YEAR",
        ),
        "start" => (errors::INVALID_PARTITION_OFFSET, within(i32::MIN, -1), "a negative number"),
        "end" => (errors::INVALID_PARTITION_OFFSET, within(1, i32::MAX), "a positive number"),
        "buckets" => (errors::INVALID_PARTITION_BUCKETS, within(i32::MIN, i32::MAX), "a number"),
        "prefix" => (
            errors::INVALID_PARTITION_PREFIX,
            value.starts_with(char::is_alphabetic)
                && value.chars().all(|c| c.is_alphanumeric() || c == '_')
                && value.chars().count() <= PREFIX_CHARS_MAX,
            "a short name that begins with a letter",
        ),
        "history_partition_num" => (errors::SYNTAX, within(0, i32::MAX), "0 or a positive number"),
        "start_day_of_week" => (errors::SYNTAX, within(1, 7), "1 (Monday) to 7"),
        "start_day_of_month" => (errors::SYNTAX, within(1, 28), "1 to 28"),
        "replication_num" => (errors::SYNTAX, within(1, i16::MAX.into()), "a positive number"),
        _ => return Ok(()),
    };
    if fits { Ok(()) } else { Err(Failure::of(code, wrong(key, value, wanted).message)) }
}

/// Returns the type of the bounds of a table whose old partitions the property `key` drops.
fn ranges_for(key: &str, table: &Table) -> Result<DataType, Failure> {
    if table.partitioning.is_none() {
        return Err(refusal::invalid(format!("{key} needs a table with PARTITION BY")));
    }
    let other = || refusal::unsupported(&format!("{key} without ranges of one column"));
    range_type(table).ok_or_else(other)
}

/// Parses a duration such as `3 days` or `1 year 6 months`. Leaves out the parts that are 0.
fn duration(text: &str) -> Result<Vec<(i64, TimeUnit)>, Failure> {
    /// The maximum number of parts: one for each unit.
    const PARTS_MAX: usize = TimeUnit::ALL.len();
    let (mut rest, mut parts) = (text.trim(), Vec::new());
    while !rest.is_empty() {
        let (amount, after) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
        let after = after.trim_start();
        let (unit, after) =
            after.split_at(after.bytes().take_while(u8::is_ascii_alphabetic).count());
        let unit = unit_named(unit.strip_suffix(['s', 'S']).unwrap_or(unit));
        match (amount.parse::<i32>(), unit) {
            (Ok(0), Some(_)) => {}
            (Ok(amount), Some(unit)) if parts.len() < PARTS_MAX => {
                parts.push((amount.into(), unit));
            }
            _ => return Err(wrong(TTL, text, "a duration such as 30 DAY or 6 MONTH")),
        }
        rest = after.trim_start();
    }
    Ok(parts)
}

fn wrong(key: &str, value: &str, wanted: &str) -> Failure {
    let shown: String = value.chars().take(quorate_sql::limits::NEAR_CHARS_MAX).collect();
    refusal::invalid(format!("Invalid value '{shown}' of {key}: expected {wanted}"))
}

#[cfg(test)]
mod tests {
    use quorate_guest::testing::assert_golden;

    use super::*;

    #[test]
    fn a_schedule_is_stored_in_these_bytes() {
        let schedule = Schedule {
            active: vec!["a".into()],
            set_us: 2,
            ran_us: Some(3),
            due_us: None,
            filled: Some(-1),
            trouble: Some("t".into()),
        };
        assert_golden(&schedule, b"\x01\x01\x01a\x02\x01\x03\x00\x01\x01\x01\x01t");
    }
}
