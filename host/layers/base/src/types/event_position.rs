//! The position of a subscriber among the live events of a cluster.

use std::fmt;

use super::ids::{ClusterId, Generation, Lsn};

/// A place between two changes. Its text is the id of a live event, and follows each answer of a
/// module for applications. It names cluster and generation, so that a position from before a
/// restore, or from a cluster that was made anew, is never taken for one of this history.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct EventPosition {
    /// The cluster whose log has the entry.
    pub cluster: ClusterId,
    /// Tells this history from those before and after a restore.
    pub generation: Generation,
    /// The entry within or after which the position lies.
    pub lsn: Lsn,
    /// The last change of the entry that lies before the position.
    ordinal: u32,
}

/// The ordinal of the position after a whole entry.
const WHOLE: u32 = u32::MAX;

impl EventPosition {
    /// The header of an answer that has a position.
    pub const HEADER: &str = "quorate-position";
    /// The header beside it, with the LSN of the command, or of the state that the query has read.
    /// The position can lie before that entry, so it does not tell which results have a command.
    pub const LSN_HEADER: &str = "quorate-lsn";

    /// Returns the position after all changes of an entry.
    pub fn after_entry(history: (ClusterId, Generation), lsn: Lsn) -> Self {
        Self::after_change(history, lsn, WHOLE)
    }

    /// Returns the position after one change of an entry.
    pub fn after_change(
        (cluster, generation): (ClusterId, Generation),
        lsn: Lsn,
        ordinal: u32,
    ) -> Self {
        Self { cluster, generation, lsn, ordinal }
    }

    /// Returns the same place under the name of a later generation that has its entry.
    #[must_use]
    pub fn in_generation(self, generation: Generation) -> Self {
        Self { generation, ..self }
    }

    /// Returns the first entry that can have a change after the position.
    pub fn next_lsn(self) -> Lsn {
        Lsn(self.lsn.0.saturating_add((self.ordinal == WHOLE).into()))
    }

    /// Reads the text of a position.
    pub fn parse(text: &str) -> Option<Self> {
        let numbers: Vec<u64> = text.split('-').map(|it| it.parse().ok()).collect::<Option<_>>()?;
        let (&[cluster, generation, lsn], rest) = numbers.split_first_chunk()?;
        let ordinal = match rest {
            [] => WHOLE,
            [ordinal] => u32::try_from(*ordinal).ok()?,
            _ => return None,
        };
        Some(Self::after_change((ClusterId(cluster), Generation(generation)), Lsn(lsn), ordinal))
    }
}

impl fmt::Display for EventPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.cluster.0, self.generation.0, self.lsn.0)?;
        if self.ordinal == WHOLE { Ok(()) } else { write!(f, "-{}", self.ordinal) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_within_an_entry_comes_before_that_of_the_whole_entry() {
        let texts = ["7-1-9-0", "7-1-9-12", "7-1-9", "7-1-10-0"];
        let positions = texts.map(|text| EventPosition::parse(text).expect("it is a position"));
        assert!(positions.is_sorted());
        assert_eq!(positions.map(|it| it.to_string()), texts);
        assert_eq!(positions.map(|it| it.next_lsn().0), [9, 9, 10, 10]);
        for text in ["", "9", "1:9", "7-1", "7-1-9-", "7-1-9-4294967296", "7-1-9-0-0"] {
            assert_eq!(EventPosition::parse(text), None, "{text}");
        }
    }
}
