//! The texts that name a version of a catalog: a tag or branch, a position, or a time.

use crate::refusal::{Reason, Refusal};
use crate::rows::short;
use crate::shared::calendar::parse_datetime;

/// The length of the name of a tag or branch, in bytes.
const NAME_BYTES_MAX: usize = 128;
/// The characters of a name that a prefix does not have as they are, and their escapes. Clients
/// differ in how they encode a prefix, so the escapes have only characters that no client encodes.
const ESCAPES: [(char, &str); 5] =
    [('.', ".2e"), ('/', ".2f"), (':', ".3a"), ('+', ".2b"), (PIN, ".7e")];
/// The sign before the id in a pinned name such as `nightly~4711`. Such a name never means a later
/// branch with the same name.
pub const PIN: char = '~';
/// The name of the catalog itself among its versions, unless a branch or tag has this name.
pub const MAIN: &str = "main";
/// The clause that limits a restore to the objects that have changed up to a position.
pub const ONLY_UNTIL: &str = "ONLY CHANGES UNTIL";
/// The clause after it that limits the restore to the objects of one merge or restore there.
pub const OF_COMMAND: &str = "OF COMMAND";

/// The name by which a client means a branch.
#[derive(Clone, Copy)]
pub struct BranchName<'a> {
    pub name: &'a str,
    /// The id in a pinned name.
    pub id: Option<u64>,
}

impl<'a> BranchName<'a> {
    /// Reads `name` or `name~id`.
    pub fn of(text: &'a str) -> Self {
        let pinned = text.split_once(PIN);
        let pinned = pinned.and_then(|(name, id)| Some(Self { name, id: Some(id.parse().ok()?) }));
        pinned.unwrap_or(Self { name: text, id: None })
    }
}

/// One state of one branch, written as `4711.3`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BranchVersion {
    /// The id that clients see: the branch's own id, followed by the salt of its creation.
    pub id: u64,
    /// A number that grows by one with a merge, and by one plus a salt with a change.
    pub changes: u64,
}
quorate_guest::codec!(struct BranchVersion { id, changes });

/// The number of different salts.
const SALTS: u64 = 1_000_000;

impl BranchVersion {
    /// Returns the digits that a command adds to a version. A cluster that is restored from a
    /// backup counts ids and changes a second time, but at other microseconds.
    pub fn salt(time_us: u64) -> u64 {
        time_us % SALTS
    }

    pub fn salted_id(branch: u64, created_us: u64) -> u64 {
        branch * SALTS + Self::salt(created_us)
    }

    /// Returns the id that the branch has in the state.
    pub fn branch(self) -> u64 {
        self.id / SALTS
    }

    /// Reads a version. Blanks around it do not count, because a file adds a line end.
    pub fn parse(text: &str) -> Result<Self, Refusal> {
        let read = |(id, changes): (&str, &str)| {
            Some(Self { id: id.parse().ok()?, changes: changes.parse().ok()? })
        };
        text.trim().split_once('.').and_then(read).ok_or_else(|| {
            let message = format!(
                "Invalid version of a branch: {:?}. Write one such as '4711.3', from a diff, \
                 EXPLAIN MERGE or SHOW BRANCHES",
                short(text)
            );
            Refusal::new(Reason::Invalid, message)
        })
    }
}

impl std::fmt::Display for BranchVersion {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.id, self.changes)
    }
}

/// Checks the name of a tag or branch, which must differ from all times and positions.
pub fn check_name(kind: &str, name: &str) -> Result<(), Refusal> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "_-./:+".contains(c);
    let begins = name.starts_with(|c: char| c.is_ascii_alphanumeric());
    let why = if !begins || name.len() > NAME_BYTES_MAX || !name.chars().all(is_allowed) {
        format!(
            "it has up to {NAME_BYTES_MAX} letters, digits and the signs _ - . / : +, and begins \
             with a letter or digit"
        )
    } else if position(name).is_some() {
        format!("it reads as a catalog version. Choose a name such as 'v{name}'")
    } else if time(name).is_some() {
        format!("it reads as a point in time. Choose a name such as 'run-{name}'")
    } else {
        return Ok(());
    };
    Err(Refusal::new(Reason::Invalid, format!("Incorrect {kind} name '{name}': {why}")))
}

/// Returns the name that a client means. The query of a URL turns a `+` into a blank, and the
/// catalog of a SQL session has a comma for each dot.
pub fn meant(text: &str) -> String {
    text.replace(' ', "+").replace(',', ".")
}

/// Returns a name as a part of a prefix in the REST protocol.
pub fn escaped(name: &str) -> String {
    ESCAPES.iter().fold(name.to_owned(), |text, (sign, escape)| text.replace(*sign, escape))
}

/// Reverses [`escaped`].
pub fn unescaped(part: &str) -> String {
    let unescape =
        |text: String, (sign, escape): &(char, &str)| text.replace(escape, &sign.to_string());
    ESCAPES.iter().rev().fold(meant(part), unescape)
}

/// Reads `generation:lsn`.
pub fn position(text: &str) -> Option<(u64, u64)> {
    let (generation, lsn) = text.split_once(':')?;
    Some((generation.parse().ok()?, lsn.parse().ok()?))
}

/// Reads a date or a time of RFC 3339 as microseconds since 1970. Without an offset, it is in UTC.
/// A query turns the `+` of an offset into a blank. The console shows a time with ` UTC`.
pub fn time(text: &str) -> Option<u64> {
    const DATE_BYTES: usize = "2026-12-01T".len();
    let zones = ["Z", "z", " UTC", " utc"];
    let text = zones.into_iter().find_map(|zone| text.strip_suffix(zone)).unwrap_or(text);
    let sign = text.get(DATE_BYTES..).and_then(|clock| clock.find(['+', '-', ' ']));
    let (local, offset) = text.split_at(sign.map_or(text.len(), |at| DATE_BYTES + at));
    let (whole, fraction) = local.split_once(['.', ',']).unwrap_or((local, ""));
    let offset = match offset.split_at_checked(1) {
        None => 0,
        Some((sign, size)) => {
            let seconds = parse_datetime(&format!("1970-01-01 {size}:00"))?;
            if sign == "-" { -seconds } else { seconds }
        }
    };
    let is_valid = whole.contains('-') && fraction.bytes().all(|byte| byte.is_ascii_digit());
    let seconds = parse_datetime(whole).filter(|_| is_valid)? - offset;
    let micros: u64 = format!("{fraction:0<6.6}").parse().ok()?;
    Some(u64::try_from(seconds).unwrap_or(0) * 1_000_000 + micros)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn each_name_comes_back_from_a_prefix_that_needs_no_encoding(name in "[23abef./:+-]{1,12}") {
            let prefix = escaped(&name);
            prop_assert!(!prefix.contains(['/', ':', '+']));
            prop_assert_eq!(unescaped(&prefix), name);
        }
    }

    #[test]
    fn a_time_has_an_offset_or_is_in_utc() {
        const NOON_US: u64 = 1_767_268_800_000_000;
        for text in [
            "2026-01-01T12:00:00Z",
            "2026-01-01 12:00:00",
            "2026-01-01 12:00:00 UTC",
            "2026-01-01T13:30:00+01:30",
            "2026-01-01T13:00:00 01:00",
            "2026-01-01T07:00:00.000-05:00",
        ] {
            assert_eq!(time(text), Some(NOON_US), "{text}");
        }
        assert_eq!(time("2026-01-01T12:00:00,0000019Z"), Some(NOON_US + 1));
        assert_eq!(time("2026-01-02"), Some(NOON_US + 43_200_000_000));
        for text in ["", "20260101", "2026-13-01", "2026-01-01T12:00:00+1", "2026-01-01é", "4711"]
        {
            assert_eq!(time(text), None, "{text}");
        }
    }
}
