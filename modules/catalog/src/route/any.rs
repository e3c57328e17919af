//! All commands of the module: the plain ones, and the families that have a tag of their own.

use catalog_iceberg as iceberg;
use catalog_iceberg::state::branches::command::BranchCommand;
use catalog_iceberg::state::holds::PinCommand;
use catalog_iceberg::state::merge::SmallMerge;
use catalog_iceberg::state::restore::large::LargeStep;
use catalog_iceberg::state::rules::counts::RefusalCount;
use catalog_iceberg::state::rules::refusals::Refused;
use catalog_iceberg::state::webhooks::WebhookCommand;
use quorate_guest::{
    Codec, Context, DecodeError, Failure, Reader, Reply, WriteStore, Writer, codec, errors,
};

use super::batch::{self, Batch};
use super::command::Command;
use super::times::{self, Mending};
use crate::shared::cached::Cached;

/// The lowest tag of a [`Family`]. A [`Command`] has lower ones.
const FIRST_FAMILY: u8 = 128;

/// A change of the state. A [`Command`](crate::Command) converts into one with the same bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnyCommand(pub(crate) Any);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Any {
    Plain(Command),
    Family(Family),
    /// The bytes of a command that a program has built, and that do not decode.
    Invalid(Vec<u8>),
}

/// Never change or reuse a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Family {
    PinCommand(Box<PinCommand>),
    Restore(Box<LargeStep>),
    Merge(Box<SmallMerge>),
    Branch(BranchCommand),
    Batch(Batch),
    /// The count of a refusal by a commit rule, as release 0.3.0 has logged it.
    Counted(RefusalCount),
    /// The record of a refusal by a commit rule.
    Refused(Box<Refused>),
    /// A step of `MEND TIMES`.
    Mending(Mending),
    Webhook(Box<WebhookCommand>),
}
codec!(enum Family {
    128 = PinCommand(pin_command),
    140 = Restore(step),
    141 = Merge(merge),
    150 = Branch(command),
    170 = Batch(batch),
    180 = Counted(count),
    181 = Refused(refused),
    190 = Mending(step),
    230 = Webhook(command),
});

impl AnyCommand {
    pub(crate) fn plain(command: impl Into<Command>) -> Self {
        Self(Any::Plain(command.into()))
    }

    pub(crate) fn of(family: Family) -> Self {
        Self(Any::Family(family))
    }
}

impl Codec for AnyCommand {
    fn encode(&self, out: &mut Writer) {
        match &self.0 {
            Any::Plain(command) => command.encode(out),
            Any::Family(family) => family.encode(out),
            Any::Invalid(bytes) => bytes.iter().for_each(|byte| out.byte(*byte)),
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match input.rest().first() {
            Some(FIRST_FAMILY..) => Family::decode(input).map(Self::of),
            _ => Command::decode(input).map(Self::plain),
        }
    }
}

/// Runs one command.
///
/// # Errors
/// Returns the reason if the current state does not allow the command.
pub fn apply(
    context: &Context,
    store: &mut dyn WriteStore,
    command: AnyCommand,
) -> Result<Reply, Failure> {
    let family = match command.0 {
        Any::Plain(command) => return super::apply(context, store, command),
        Any::Invalid(_) => return Err(Failure::of(errors::OTHER, "The command cannot be decoded")),
        Any::Family(family) => family,
    };
    match family {
        Family::PinCommand(pin_command) => {
            iceberg::apply::holds::apply(context, store, *pin_command)
        }
        Family::Branch(command) => iceberg::apply::branches::apply(context, store, command)
            .map_err(iceberg::apply::conflict),
        Family::Webhook(command) => iceberg::apply::webhooks::apply(context, store, *command),
        Family::Mending(step) => times::apply(context, store, step),
        Family::Batch(batch) => batch::apply(context, store, batch),
        Family::Counted(count) => {
            count.apply(context, store);
            Ok(Reply::done())
        }
        Family::Refused(refused) => {
            refused.apply(context, store);
            Ok(Reply::done())
        }
        Family::Merge(merge) => {
            iceberg::apply::merge::run(context, store, *merge).0.map_err(iceberg::apply::conflict)
        }
        // After a conflict, the next evaluation finds the reason and gives the restore up.
        Family::Restore(step) => {
            iceberg::apply::restore::large::run(context, &mut Cached::new(store), *step)
                .map(|()| Reply::done())
                .map_err(|failed| Failure::of(errors::CONFLICT, failed.why.message))
        }
    }
}
