//! Properties that look like settings, but that the catalog cannot follow: a misspelt name, an
//! unreadable value, or a wrong place.
//!
//! Iceberg leaves properties free, so they are kept. Their writer may have meant to protect
//! something, so maintenance deletes nothing that such a setting could have kept.
//!
//! Such a property is a *doubt*, and what it keeps is *spared*. For example,
//! `maintenance.min-file-age = soon` spares everything. [`Settings`](super::Settings) asks this
//! file before it allows a deletion, and statements show [`Doubt::warning`].
//!
//! `SWITCH` is the property `maintenance`, and `GC` is `gc.enabled`. `OF_CATALOG` lists the
//! settings that only a catalog can have. `resembled` returns the setting that a name is, or looks
//! like.

use quorate_sql::limits::NEAR_CHARS_MAX;

use super::{
    CLEAN_INTERVAL, FILE_AGE, INTERVAL, LONGEST_PAUSE, LONGEST_WRITE, OF_CATALOG, REF_AGE,
    SEARCH_INTERVAL, SMALL_FILES, SNAPSHOT_AGE, SNAPSHOTS_KEPT, SWITCH, flag, time_us,
};
use crate::format::maintenance::{RETENTION, resembled};
use crate::format::metadata::properties::{CHECK_APPENDS, GC, MERGE_APPENDS, check_value};
use crate::shared::duration;
use crate::state::model::Properties;

/// The number of property names of one catalog, database or table that are compared with the names
/// of settings. The commits of other users, and jobs for a whole catalog, make this comparison too.
/// Without a limit, one user's many properties could make those run out of fuel.
const EXAMINED_MAX: usize = 64;

/// The things that maintenance leaves alone because of a doubt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Spared {
    Nothing,
    Snapshots,
    Everything,
}

/// A property that the catalog cannot follow.
pub(crate) struct Doubt {
    spared: Spared,
    /// The setting that the writer may have meant.
    setting: Option<&'static str>,
    advice: String,
}

/// Returns whether a change of this property can change what maintenance does.
pub(crate) fn matters(name: &str) -> bool {
    resembled(name).is_some() || is_about_deletion(name)
}

fn is_about_deletion(name: &str) -> bool {
    name == GC || ["maintenance.", "history."].iter().any(|start| name.starts_with(start))
}

/// Returns whether a value could be meant to limit deletions: it has a digit, as `7d` does, or is a
/// word such as `off` or `never`.
fn could_limit(value: &str) -> bool {
    let words = ["off", "false", "no", "none", "never", "disabled", "forever"];
    value.contains(|c: char| c.is_ascii_digit())
        || words.iter().any(|word| word.eq_ignore_ascii_case(value.trim()))
}

/// Describes the valid values of a setting, or returns `None` if `value` is valid.
fn wanted(setting: &str, value: &str) -> Option<&'static str> {
    let time = "a whole number above 0 with ms, s, m, h, d or w, such as 12h";
    let (fits, wanted) = match setting {
        SWITCH => (flag(value).is_some(), "on or off"),
        SMALL_FILES => (value.parse::<i64>().is_ok_and(|n| n > 0), "a whole number above 0"),
        INTERVAL | CLEAN_INTERVAL | SEARCH_INTERVAL | FILE_AGE | LONGEST_WRITE | LONGEST_PAUSE => {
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
            if !is_catalog || !is_about_deletion(name) || !could_limit(value) {
                return None;
            }
            let advice = "catalogs have no such setting".to_owned();
            return Some(Self { spared: Spared::Everything, setting: None, advice });
        };

        // A similar name with a value that could not keep anything is taken for the user's own
        // note.
        let wanted = wanted(setting, value);
        if name != setting && wanted.is_some() && !could_limit(value) {
            return None;
        }

        let advice = if !is_catalog && setting == RETENTION {
            format!("set {SNAPSHOT_AGE} instead, or use ALTER CATALOG")
        } else if !is_catalog && OF_CATALOG.contains(&setting) {
            "set it with ALTER CATALOG".to_owned()
        } else if name != setting {
            format!("did you mean {setting}?")
        } else {
            // With the right name, place and value, there is no doubt.
            format!("use {}", wanted?)
        };

        let spared = match setting {
            SWITCH if flag(value) == Some(true) => Spared::Nothing,
            RETENTION if !is_catalog => Spared::Snapshots,
            SNAPSHOT_AGE | SNAPSHOTS_KEPT | REF_AGE => Spared::Snapshots,
            SWITCH | FILE_AGE | LONGEST_WRITE | LONGEST_PAUSE | RETENTION => Spared::Everything,
            _ => Spared::Nothing,
        };
        Some(Self { spared, setting: Some(setting), advice })
    }

    /// Returns whether the writer may have meant this setting.
    pub(crate) fn is_about(&self, setting: &str) -> bool {
        self.setting == Some(setting)
    }

    /// Returns the warning for the statement that sets the property.
    pub(crate) fn warning(&self, name: &str) -> String {
        let name: String = name.chars().take(NEAR_CHARS_MAX).collect();
        let effect = match self.spared {
            Spared::Nothing => "has no effect",
            Spared::Snapshots => "is not understood, so no snapshot expires here",
            Spared::Everything => "is not understood, so maintenance is off here",
        };
        let until = if self.spared == Spared::Nothing { "" } else { " until you make it empty" };
        format!("Property '{name}' is kept but {effect}{until}: {}", self.advice)
    }
}

/// Returns the doubts of a place that spare something, with the names of their properties. A
/// misspelt name stays a doubt even if the place also has the correctly spelt setting, because the
/// user may have meant to replace that setting's value.
pub(super) fn all(own: &Properties, is_catalog: bool) -> impl Iterator<Item = (&str, Doubt)> {
    // Only names that begin like `maintenance`, `history` or `gc.` are examined.
    let alike = own.iter().filter(|(name, value)| {
        let start = name.as_bytes().first_chunk::<3>().map(|it| it.map(|c| c.to_ascii_lowercase()));
        matches!(start.as_ref(), Some(b"mai" | b"his" | b"gc.")) && !value.is_empty()
    });

    alike.take(EXAMINED_MAX + 1).enumerate().filter_map(move |(count, (name, value))| {
        let doubt = match count {
            // The names that are not examined could resemble any setting. So assume the doubt that
            // spares the most, which is one about `maintenance.longest-pause`.
            EXAMINED_MAX => Doubt {
                spared: Spared::Everything,
                setting: Some(LONGEST_PAUSE),
                advice: format!("more than {EXAMINED_MAX} names begin like settings"),
            },
            _ => Doubt::of(name, value, is_catalog)?,
        };
        (doubt.spared > Spared::Nothing).then_some((name.as_str(), doubt))
    })
}

/// Returns whether a place has a doubt that turns maintenance off.
pub(super) fn switches_off(own: &Properties, is_catalog: bool) -> bool {
    all(own, is_catalog).any(|(_, doubt)| doubt.spared == Spared::Everything)
}

/// Returns what the doubts of a place spare there and below it, whatever nearer settings say.
pub(super) fn spared(own: &Properties, is_catalog: bool) -> Spared {
    // Two kinds of doubts are left out, because a nearer setting may override them.
    // `Settings::limit` handles a limit of expiry with the right name and an unreadable value, and
    // `switches_off` handles a doubt about the switch.
    let others = all(own, is_catalog).filter(|(name, doubt)| {
        let is_limit =
            doubt.is_about(name) && [SNAPSHOT_AGE, SNAPSHOTS_KEPT, REF_AGE].contains(name);
        !is_limit && !doubt.is_about(SWITCH)
    });
    others.map(|(_, doubt)| doubt.spared).max().unwrap_or(Spared::Nothing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_are_too_many_to_examine_spare_everything() {
        let with = |start: &str, count: usize| {
            let own = (0..count).map(|number| (format!("{start}.job-{number}"), "x".to_owned()));
            spared(&own.collect(), false)
        };
        assert_eq!(with("comment", 1000), Spared::Nothing);
        assert_eq!(with("maintenance", EXAMINED_MAX), Spared::Nothing);
        assert_eq!(with("maintenance", EXAMINED_MAX + 1), Spared::Everything);
    }
}
