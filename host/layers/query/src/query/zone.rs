//! The time zones of sessions.
//!
//! The replicated state contains points in time, and no time zone. Columns with points in time have
//! the type [`ColumnType::Timestamp`]. Clients see them as local times in the time zone of their
//! session. [`LocalTimes`] converts them when a query reads a relation, and [`Zone::localise`] in
//! all other answers.
//!
//! The database of time zones is a part of the program, so it does not depend on the machine.

use std::sync::Arc;

use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};
use parking_lot::Mutex;
use quorate_wire::{ColumnType, Constraint, Failure, Relation, RelationName, Rows, Value};

use super::calendar::CivilTime;
use super::{Page, Relations, ServiceTable};

/// The time zone of sessions that have not chosen one. It is UTC on every machine, so that all
/// frontends show the same times.
const SYSTEM: &str = "SYSTEM";
/// Names of StarRocks that the database of time zones does not have.
const ALIASES: &[(&str, &str)] = &[("CST", "Asia/Shanghai")];
/// The valid offsets in minutes, as in MySQL: -13:59 to +14:00.
const OFFSETS: std::ops::RangeInclusive<i32> = -839..=840;

/// A time zone.
#[derive(Debug, Clone)]
pub struct Zone {
    name: String,
    rules: TimeZone,
}

impl Zone {
    /// Returns a time zone by its name, in any case, or by its offset, such as `+08:00`.
    pub fn find(name: &str) -> Option<Self> {
        if name.eq_ignore_ascii_case(SYSTEM) {
            return Some(Self::utc());
        }
        if let Some(minutes) = offset_minutes(name) {
            let rules = TimeZone::fixed(Offset::from_seconds(minutes * 60).ok()?);
            let (sign, size) = (if minutes < 0 { '-' } else { '+' }, minutes.abs());
            return Some(Self { name: format!("{sign}{:02}:{:02}", size / 60, size % 60), rules });
        }
        let alias = ALIASES.iter().find(|(alias, _)| alias.eq_ignore_ascii_case(name));
        let rules = TimeZoneDatabase::bundled().get(alias.map_or(name, |(_, known)| known)).ok()?;
        let name = rules.iana_name()?.to_owned();
        Some(Self { name, rules })
    }

    /// Returns the time zone with this name, or UTC if there is none.
    pub fn or_utc(name: &str) -> Self {
        Self::find(name).unwrap_or_else(Self::utc)
    }

    fn utc() -> Self {
        Self { name: SYSTEM.to_owned(), rules: TimeZone::UTC }
    }

    /// Returns the name as `@@time_zone` shows it.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the local time at the point in time `us`, in microseconds since the start of 1970 in
    /// UTC.
    pub(super) fn local(&self, us: i64) -> CivilTime {
        let seconds =
            Timestamp::from_microsecond(us).map_or(0, |at| self.rules.to_offset(at).seconds());
        CivilTime::at(us.saturating_add(i64::from(seconds) * 1_000_000))
    }

    /// Returns the point in time with this local time, in microseconds since the start of 1970 in
    /// UTC, or `None` if it is out of range. If clocks show it twice, returns the first. If clocks
    /// skip it, returns the time at which they are set forward.
    pub(super) fn instant(&self, local: CivilTime) -> Option<i64> {
        let shown = Offset::UTC.to_datetime(Timestamp::from_microsecond(local.us()).ok()?);
        let found = self.rules.to_ambiguous_timestamp(shown);
        let is_skipped = matches!(found.offset(), AmbiguousOffset::Gap { .. });
        let first = found.earlier().ok()?;
        let at = if is_skipped { self.rules.following(first).next()?.timestamp() } else { first };
        Some(at.as_microsecond())
    }

    /// Converts the points in time of an answer to local times. Their columns get the type
    /// `shown_as`.
    pub fn localise(&self, answer: &mut Rows, shown_as: ColumnType) {
        for (index, column) in answer.columns.iter_mut().enumerate() {
            if column.column_type == ColumnType::Timestamp {
                column.column_type = shown_as;
                self.localise_column(&mut answer.rows, index);
            }
        }
    }

    fn localise_column(&self, rows: &mut [Vec<Value>], index: usize) {
        for value in rows.iter_mut().filter_map(|row| row.get_mut(index)) {
            if let Value::Text(text) = value
                && let Some(at) = CivilTime::parse(text)
            {
                let fraction = text.find('.').map_or("", |point| &text[point..]);
                *text = format!("{}{fraction}", self.local(at.us()).date_time());
            }
        }
    }
}

/// Parses an offset such as `+08:00`, `-3:30` or `08:00` into minutes.
fn offset_minutes(text: &str) -> Option<i32> {
    let (sign, digits) = match text.as_bytes().first()? {
        b'+' => (1, &text[1..]),
        b'-' => (-1, &text[1..]),
        _ => (1, text),
    };
    let (hours, minutes) = digits.split_once(':')?;
    let plain = digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b':');
    if !plain || !(1..=2).contains(&hours.len()) || minutes.len() != 2 {
        return None;
    }
    let (hours, minutes): (i32, i32) = (hours.parse().ok()?, minutes.parse().ok()?);
    let offset = sign * (hours * 60 + minutes);
    (minutes < 60 && OFFSETS.contains(&offset)).then_some(offset)
}

/// Relations whose points in time are shown as local times.
pub(super) struct LocalTimes {
    relations: Arc<dyn Relations>,
    zone: Zone,
    /// The relations with points in time that the query has found, with the columns that
    /// `relations` returned.
    found: Mutex<Vec<Relation>>,
}

impl LocalTimes {
    pub(super) fn new(relations: Arc<dyn Relations>, zone: Zone) -> Self {
        Self { relations, zone, found: Mutex::default() }
    }
}

impl Relations for LocalTimes {
    fn find(&self, name: &RelationName) -> Result<Option<Relation>, Failure> {
        let Some(mut relation) = self.relations.find(name)? else { return Ok(None) };
        if relation.columns.iter().any(|column| column.column_type == ColumnType::Timestamp) {
            self.found.lock().push(relation.clone());
        }
        for column in &mut relation.columns {
            if column.column_type == ColumnType::Timestamp {
                column.column_type = ColumnType::DateTime;
                // The relation stores times in UTC, so it cannot evaluate comparisons with local
                // times.
                column.constrainable = false;
            }
        }
        Ok(Some(relation))
    }

    fn scan(
        &self,
        relation: &Relation,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<Page, Failure> {
        let described = self.found.lock().iter().find(|one| one.name == relation.name).cloned();
        let Some(described) = described else {
            return self.relations.scan(relation, constraints, cursor);
        };
        let mut page = self.relations.scan(&described, constraints, cursor)?;
        for (index, column) in described.columns.iter().enumerate() {
            if column.column_type == ColumnType::Timestamp {
                self.zone.localise_column(&mut page.rows, index);
            }
        }
        Ok(page)
    }

    fn service_table(&self, relation: &Relation) -> Option<ServiceTable> {
        self.relations.service_table(relation)
    }

    fn text_kind(&self, relation: &Relation, column: usize) -> super::TextKind {
        self.relations.text_kind(relation, column)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn local(zone: &str, utc: &str) -> String {
        Zone::find(zone).unwrap().local(CivilTime::parse(utc).unwrap().us()).date_time()
    }

    fn utc(zone: &str, local: &str) -> String {
        let local = CivilTime::parse(local).unwrap();
        CivilTime::at(Zone::find(zone).unwrap().instant(local).unwrap()).date_time()
    }

    #[test]
    fn unknown_time_zones_are_none() {
        for name in
            ["", "Mars/Base", "+14:01", "-14:00", "+8", "+08:60", "+008:00", "++8:00", "é:00"]
        {
            assert!(Zone::find(name).is_none(), "{name}");
        }
    }

    #[test]
    fn a_time_zone_has_one_name_however_it_is_written() {
        for (written, name) in [
            ("europe/BERLIN", "Europe/Berlin"),
            ("cst", "Asia/Shanghai"),
            ("utc", "UTC"),
            ("system", "SYSTEM"),
            ("8:00", "+08:00"),
            ("-3:30", "-03:30"),
            ("+00:00", "+00:00"),
        ] {
            assert_eq!(Zone::find(written).unwrap().name(), name);
        }
    }

    #[test]
    fn local_times_follow_daylight_saving() {
        for (zone, utc, expected) in [
            ("Europe/Berlin", "2026-01-15 12:00:00", "2026-01-15 13:00:00"),
            ("Europe/Berlin", "2026-07-15 12:00:00", "2026-07-15 14:00:00"),
            ("Asia/Shanghai", "2026-07-15 20:00:00", "2026-07-16 04:00:00"),
            ("-03:30", "2026-01-01 00:00:00", "2025-12-31 20:30:00"),
            ("SYSTEM", "2026-07-15 12:00:00", "2026-07-15 12:00:00"),
        ] {
            assert_eq!(local(zone, utc), expected, "{zone}");
        }
    }

    #[test]
    fn local_times_that_clocks_skip_or_repeat_have_one_point_in_time() {
        for (shown, expected) in [
            ("2026-01-15 13:00:00", "2026-01-15 12:00:00"),
            ("2026-07-15 14:00:00", "2026-07-15 12:00:00"),
            // Clocks go from 2 to 3 o'clock.
            ("2026-03-29 02:00:00", "2026-03-29 01:00:00"),
            ("2026-03-29 02:30:00", "2026-03-29 01:00:00"),
            ("2026-03-29 03:00:00", "2026-03-29 01:00:00"),
            // Clocks go from 3 back to 2 o'clock.
            ("2026-10-25 02:30:00", "2026-10-25 00:30:00"),
        ] {
            assert_eq!(utc("Europe/Berlin", shown), expected, "{shown}");
        }
    }
}
