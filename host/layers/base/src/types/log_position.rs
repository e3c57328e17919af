//! A position of the log as clients pass it from one frontend to another.

use std::fmt;
use std::str::FromStr;

use super::ids::{Generation, Lsn};

/// An LSN with the generation of the cluster to which it belongs. After a restore or a recovery,
/// the same LSN stands for another entry.
///
/// Its text is `generation:lsn`, such as `1:4711`. `0:0` is the position of a client that has seen
/// nothing. An LSN alone, such as `4711`, has generation 0 and means the present generation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogPosition {
    /// The generation of the cluster.
    pub generation: Generation,
    /// The LSN in the log of that generation.
    pub lsn: Lsn,
}

impl LogPosition {
    /// Returns whether the position means the same in every generation: it names one, or is that of
    /// a client that has seen nothing.
    pub fn is_valid(&self) -> bool {
        self.generation > Generation(0) || self.lsn == Lsn(0)
    }
}

/// The error for a text that is no [`LogPosition`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a catalog version must be epoch:lsn, as in @@last_lsn, or an LSN")]
pub struct LogPositionError;

impl fmt::Display for LogPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_valid() {
            write!(f, "{}:", self.generation)?;
        }
        write!(f, "{}", self.lsn)
    }
}

impl FromStr for LogPosition {
    type Err = LogPositionError;

    fn from_str(text: &str) -> Result<Self, LogPositionError> {
        let number = |text: &str| text.parse::<u64>().map_err(|_| LogPositionError);
        let Some((generation, lsn)) = text.split_once(':') else {
            return Ok(Self { lsn: Lsn(number(text)?), ..Self::default() });
        };
        let position = Self { generation: Generation(number(generation)?), lsn: Lsn(number(lsn)?) };
        if position.is_valid() { Ok(position) } else { Err(LogPositionError) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_is_a_generation_and_an_lsn() {
        let position = LogPosition { generation: Generation(2), lsn: Lsn(4711) };
        assert_eq!(position.to_string(), "2:4711");
        assert_eq!("2:4711".parse(), Ok(position));
        assert_eq!("0:0".parse(), Ok(LogPosition::default()));
        for text in ["", "-1", ":", "2:", ":4711", "0:4711", "2:-1", "2:4711:1"] {
            assert_eq!(text.parse::<LogPosition>(), Err(LogPositionError), "{text}");
        }
    }

    #[test]
    fn an_lsn_alone_has_no_generation() {
        let position = LogPosition { generation: Generation(0), lsn: Lsn(4711) };
        assert_eq!(position.to_string(), "4711");
        assert_eq!("4711".parse(), Ok(position));
        assert_eq!("0".parse(), Ok(LogPosition::default()));
    }
}
