//! Properties that look like settings, but that the catalog cannot follow: a misspelt name, an
//! unreadable value, or a wrong place.
//!
//! Iceberg leaves properties free, so they are kept. Their writer may have meant to protect
//! something, so maintenance deletes nothing that such a setting could have kept.

use quorate_sql::limits::NEAR_CHARS_MAX;

use super::{
    CLEAN_INTERVAL, FILE_AGE, INTERVAL, LONGEST_PAUSE, LONGEST_WRITE, OF_CATALOG, OF_EXPIRY,
    REF_AGE, SMALL_FILES, SNAPSHOT_AGE, SNAPSHOTS_KEPT, SWITCH, flag, time_us,
};
use crate::iceberg::metadata::properties::{CHECK_APPENDS, GC, MERGE_APPENDS, check_value};
use crate::iceberg::model::Properties;
use crate::iceberg::moments::RETENTION;
use crate::shared::duration;

/// The number of wrong letters up to which a name is taken for that of a setting.
const SLIPS_MAX: usize = 2;

/// What maintenance leaves alone because of a doubt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Spared {
    Nothing,
    Snapshots,
    Everything,
}

/// A property that the catalog cannot follow.
pub(crate) struct Doubt {
    spared: Spared,
    /// The setting that ends the doubt if the same place has it.
    settled_by: Option<&'static str>,
    advice: String,
}

/// Returns the setting that a name spells or misspells.
pub(crate) fn resembled(name: &str) -> Option<&'static str> {
    let start = name.get(..3)?;
    let others = [SWITCH, INTERVAL, SMALL_FILES, RETENTION, CHECK_APPENDS, MERGE_APPENDS];
    others.into_iter().chain(OF_CATALOG).chain(OF_EXPIRY).find(|right| {
        start.eq_ignore_ascii_case(&right[..3])
            && name.len().abs_diff(right.len()) <= SLIPS_MAX
            && (name == *right
                || strsim::osa_distance(&name.to_ascii_lowercase(), right) <= SLIPS_MAX)
    })
}

/// Returns whether a change of this property can change what maintenance does.
pub(crate) fn matters(name: &str) -> bool {
    resembled(name).is_some() || is_about_deletion(name)
}

fn is_about_deletion(name: &str) -> bool {
    name == GC || ["maintenance.", "history."].iter().any(|start| name.starts_with(start))
}

/// Returns whether a value could be an age, a number or a refusal.
fn could_limit(value: &str) -> bool {
    let words = ["off", "false", "no", "none", "never", "disabled", "forever"];
    value.contains(|c: char| c.is_ascii_digit())
        || words.iter().any(|word| word.eq_ignore_ascii_case(value.trim()))
}

/// Returns the values of a setting, unless this is one of them.
fn wanted(setting: &str, value: &str) -> Option<&'static str> {
    let time = "a whole number above 0 with ms, s, m, h, d or w, such as 12h";
    let (fits, wanted) = match setting {
        SWITCH => (flag(value).is_some(), "on or off"),
        SMALL_FILES => (value.parse::<i64>().is_ok_and(|n| n > 0), "a whole number above 0"),
        INTERVAL | CLEAN_INTERVAL | FILE_AGE | LONGEST_WRITE | LONGEST_PAUSE => {
            (time_us(value).is_some(), time)
        }
        RETENTION => (duration::parse("", value).is_ok(), time),
        CHECK_APPENDS | MERGE_APPENDS => {
            (value.to_ascii_lowercase().parse::<bool>().is_ok(), "true or false")
        }
        _ => (check_value(setting, value).is_ok(), "a whole number above 0"),
    };
    (!fits).then_some(wanted)
}

impl Doubt {
    /// Examines a property of a catalog, or of a database, table or view.
    pub(crate) fn of(name: &str, value: &str, is_catalog: bool) -> Option<Self> {
        // Statements cannot remove a property of a table, but they can make it empty.
        if value.is_empty() {
            return None;
        }
        let Some(setting) = resembled(name) else {
            return (is_catalog && is_about_deletion(name) && could_limit(value)).then(|| Self {
                spared: Spared::Everything,
                settled_by: None,
                advice: "catalogs have no such setting".to_owned(),
            });
        };
        let wanted = wanted(setting, value);
        if name != setting && wanted.is_some() && !could_limit(value) {
            return None;
        }
        let (settled_by, advice) = if !is_catalog && setting == RETENTION {
            (Some(SNAPSHOT_AGE), format!("set {SNAPSHOT_AGE}, or use ALTER CATALOG"))
        } else if !is_catalog && OF_CATALOG.contains(&setting) {
            (None, "set it with ALTER CATALOG".to_owned())
        } else if name != setting {
            (Some(setting), format!("did you mean {setting}?"))
        } else {
            (None, format!("use {}", wanted?))
        };
        let spared = match setting {
            SWITCH if flag(value) == Some(true) => Spared::Nothing,
            RETENTION if !is_catalog => Spared::Snapshots,
            SNAPSHOT_AGE | SNAPSHOTS_KEPT | REF_AGE => Spared::Snapshots,
            SWITCH | FILE_AGE | LONGEST_WRITE | LONGEST_PAUSE | RETENTION => Spared::Everything,
            _ => Spared::Nothing,
        };
        Some(Self { spared, settled_by, advice })
    }

    /// Returns the warning for the statement that sets the property.
    pub(crate) fn warning(&self, name: &str) -> String {
        let name: String = name.chars().take(NEAR_CHARS_MAX).collect();
        let effect = match self.spared {
            Spared::Nothing => "has no effect",
            Spared::Snapshots => "is not understood, so no snapshot expires here",
            Spared::Everything => "is not understood, so maintenance is off here",
        };
        format!("Property '{name}' is kept but {effect}: {}", self.advice)
    }
}

/// Returns whether a place has a value of the switch, or a misspelt switch, that counts as `off`.
pub(super) fn switches_off(properties: &Properties) -> bool {
    let mut switches = properties.iter().filter(|(name, _)| resembled(name) == Some(SWITCH));
    switches.any(|one| spared_by(properties, one, false) == Spared::Everything)
}

/// Returns what the other doubts of a place spare, there and in everything below it.
pub(super) fn spared(properties: &Properties, is_catalog: bool) -> Spared {
    // A limit of expiry that cannot be read keeps everything by itself, unless a nearer one counts.
    let others = properties
        .iter()
        .filter(|(name, _)| ![SNAPSHOT_AGE, SNAPSHOTS_KEPT, REF_AGE].contains(&name.as_str()))
        .filter(|(name, _)| resembled(name) != Some(SWITCH));
    others.map(|one| spared_by(properties, one, is_catalog)).max().unwrap_or(Spared::Nothing)
}

fn spared_by(all: &Properties, (name, value): (&String, &String), is_catalog: bool) -> Spared {
    let is_set = |setting: &str| all.get(setting).is_some_and(|value| !value.is_empty());
    let doubt = Doubt::of(name, value, is_catalog);
    doubt
        .filter(|one| !one.settled_by.is_some_and(is_set))
        .map_or(Spared::Nothing, |one| one.spared)
}
