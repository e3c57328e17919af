//! The frozen types at the root of the crate. The catalog itself uses twins with the same bytes.

use catalog_iceberg::released::twin::twin;
use catalog_iceberg::state::holds::PinCommand;
use quorate_guest::{Codec, DecodeError, Reader, Writer};

pub use self::catalog::Catalog;
use crate::route::any::{Any, Family};
use crate::route::command::{GRANT, ICEBERG};
use crate::route::{self, grants};
use crate::{AnyCommand, starrocks};

mod catalog;

/// The path under which the signatures name the frozen command of the Iceberg catalog.
mod iceberg {
    pub use catalog_iceberg::released::command::Command;
}

/// A change of the state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// A change of the internal catalog.
    StarRocks(starrocks::Command),
    /// A change of the Iceberg catalog.
    Iceberg(Box<iceberg::Command>),
    /// `GRANT` or `REVOKE` of privileges on objects of any catalog.
    Grant(grants::Change),
}

impl Codec for Command {
    fn encode(&self, out: &mut Writer) {
        match self {
            Self::StarRocks(command) => command.encode(out),
            Self::Iceberg(command) => {
                out.byte(ICEBERG);
                command.encode(out);
            }
            Self::Grant(change) => {
                out.byte(GRANT);
                change.encode(out);
            }
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match input.rest().first() {
            Some(&ICEBERG) => input.byte().and_then(|_| Codec::decode(input)).map(Self::Iceberg),
            Some(&GRANT) => input.byte().and_then(|_| Codec::decode(input)).map(Self::Grant),
            _ => Codec::decode(input).map(Self::StarRocks),
        }
    }
}

impl From<starrocks::Command> for Command {
    fn from(command: starrocks::Command) -> Self {
        Self::StarRocks(command)
    }
}

impl From<iceberg::Command> for Command {
    fn from(command: iceberg::Command) -> Self {
        Self::Iceberg(Box::new(command))
    }
}

impl AnyCommand {
    /// Returns the [`Command`] that this one runs, if any.
    pub fn into_plain(self) -> Option<Command> {
        let plain = match self.0 {
            Any::Plain(command) => command,
            Any::Family(Family::Batch(batch)) => {
                <[_; 1]>::try_from(batch.commands).map(|[only]| only).ok()?
            }
            Any::Family(Family::PinCommand(pin_command)) => match *pin_command {
                PinCommand::Observed { command, .. } => command.into(),
                _ => return None,
            },
            Any::Family(_) | Any::Invalid(_) => return None,
        };
        twin(&plain).ok()
    }
}

impl<C: Into<Command>> From<C> for AnyCommand {
    fn from(command: C) -> Self {
        let bytes = command.into().pack();
        route::Command::unpack(&bytes).map_or(Self(Any::Invalid(bytes)), Self::plain)
    }
}
