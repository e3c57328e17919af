//! `SHOW DYNAMIC PARTITION TABLES`.

use quorate_guest::Value;
use quorate_sql::TimeUnit;

use super::walk::{Item, Subject};
use crate::keys::SCHEDULES;
use crate::model::Object;
use crate::schedule::{self, DYNAMIC, Dynamic};
use crate::shared::calendar::timestamp_text;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::page::Row;

const WEEKDAYS: [&str; 7] =
    ["MONDAY", "TUESDAY", "WEDNESDAY", "THURSDAY", "FRIDAY", "SATURDAY", "SUNDAY"];

pub(super) fn columns() -> Columns {
    let columns = "TableName, Enable, TimeUnit, Start, End, Prefix, Buckets, ReplicationNum, \
                   StartOf, LastUpdateTime, LastSchedulerTime, State, LastCreatePartitionMsg, \
                   LastDropPartitionMsg, InScheduler";
    Columns::new(columns.split(", ")).timestamps(&["LastUpdateTime", "LastSchedulerTime"])
}

/// Adds the row of a table that has properties of dynamic partitions, in force or idle.
pub(super) fn rows(subject: &Subject<'_>, rows: &mut Vec<Row>) {
    let Item::Object(database, Object::Table(table)) = subject.item else { return };
    if !schedule::names(&table.properties).contains(&DYNAMIC) {
        return;
    }
    let state = SCHEDULES.get(subject.store, &(database.id, table.id)).unwrap_or_default();
    let (active, enabled) = (state.has(DYNAMIC), schedule::is_enabled(table));
    let text = |key: &str| table.property(&format!("{DYNAMIC}.{key}"));
    let time = |time_us: Option<u64>| Value::from(time_us.filter(|_| active).map(timestamp_text));
    let idle = || format!("Idle: set {DYNAMIC}.enable to begin");
    let message = if active { state.trouble.clone() } else { Some(idle()) };
    rows.push(vec![
        table.name.as_str().into(),
        enabled.to_string().into(),
        text("time_unit").map(str::to_ascii_uppercase).into(),
        text("start").unwrap_or("-2147483648").into(),
        text("end").into(),
        text("prefix").unwrap_or("p").into(),
        text("buckets").unwrap_or("0").into(),
        text("replication_num").or_else(|| table.property("replication_num")).into(),
        Dynamic::of(table).ok().and_then(|dynamic| first_day(&dynamic)).into(),
        time(Some(state.set_us)),
        time(state.ran_us),
        if active && message.is_some() { "ERROR" } else { "NORMAL" }.into(),
        message.into(),
        Value::Null,
        (active && enabled).to_string().into(),
    ]);
}

/// Returns the day on which a week or month begins, in words.
fn first_day(dynamic: &Dynamic) -> Option<String> {
    let day = dynamic.lag_days + 1;
    let ending = match day {
        1 | 21 => "st",
        2 | 22 => "nd",
        3 | 23 => "rd",
        _ => "th",
    };
    match dynamic.unit {
        TimeUnit::Week => Some((*WEEKDAYS.get(usize::try_from(day - 1).ok()?)?).to_owned()),
        TimeUnit::Month => Some(format!("{day}{ending}")),
        _ => None,
    }
}
