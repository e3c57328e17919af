//! The commands that the module logs.
//!
//! All commands share one range of tags, in their first byte. Each tag that this file does not list
//! is a command of the internal catalog.

use catalog_iceberg as iceberg;
use catalog_iceberg::state::branches::command::BranchCommand;
use catalog_iceberg::state::holds::PinCommand;
use catalog_iceberg::state::merge::SmallMerge;
use catalog_iceberg::state::restore::large::LargeStep;
use catalog_iceberg::state::rules::condition::RuleCondition;
use catalog_iceberg::state::rules::refusals::Refused;
use catalog_iceberg::state::webhooks::WebhookCommand;
use quorate_guest::{Codec, DecodeError, Evaluation, Reader, Then, Writer, Writing};

use super::batch::Batch;
use super::grants;
use super::times::Mending;
use crate::starrocks;

/// Defines [`Command`] with its bytes, and the conversion from the content of each variant.
macro_rules! commands {
    ($($(#[$doc:meta])* $tag:literal = $variant:ident($content:ty),)*) => {
        /// A change of the state.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum Command {
            /// A change of the internal catalog. Its own tag is the first byte.
            StarRocks(starrocks::Command),
            $($(#[$doc])* $variant(Box<$content>),)*
        }

        #[cfg(test)]
        const TAGS: &[u8] = &[$($tag),*];

        impl Codec for Command {
            fn encode(&self, out: &mut Writer) {
                match self {
                    Self::StarRocks(command) => command.encode(out),
                    $(Self::$variant(content) => {
                        out.byte($tag);
                        content.encode(out);
                    })*
                }
            }

            fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                match input.rest().first() {
                    $(Some($tag) => {
                        input.byte()?;
                        Codec::decode(input).map(Self::$variant)
                    })*
                    _ => Codec::decode(input).map(Self::StarRocks),
                }
            }
        }

        $(impl From<$content> for Command {
            fn from(content: $content) -> Self {
                Self::$variant(Box::new(content))
            }
        })*
    };
}

// Never change or reuse a tag. The golden tests fix the bytes. Release 0.3.0 has used 180.
commands! {
    /// A change of an Iceberg catalog.
    12 = Iceberg(iceberg::Command),
    /// `GRANT` or `REVOKE` of privileges on objects of any catalog.
    13 = Grant(grants::Change),
    /// A change of holds, or a change of an Iceberg catalog with facts from its evaluation.
    128 = Pin(PinCommand),
    /// A step of a restore or merge that does not fit into one command.
    140 = Restore(LargeStep),
    /// A whole merge of a branch.
    141 = Merge(SmallMerge),
    /// Creates, changes or drops a branch, or runs a change on one.
    150 = Branch(BranchCommand),
    /// The commands of one statement, with its warnings.
    170 = Batch(Batch),
    /// Changes nothing, and fails unless a rule is as expected. It guards the rest of its batch.
    171 = Expect(RuleCondition),
    /// The record of a refusal by a commit rule.
    181 = Refused(Refused),
    /// A step of `MEND TIMES`.
    190 = Mending(Mending),
    /// A change of a webhook.
    230 = Webhook(WebhookCommand),
}

impl From<starrocks::Command> for Command {
    fn from(command: starrocks::Command) -> Self {
        Self::StarRocks(command)
    }
}

impl Command {
    /// Returns the one change of a main Iceberg catalog that this command runs, without the
    /// warnings and facts that come with it. The models of tests follow the log with it.
    pub fn into_iceberg(self) -> Option<iceberg::Command> {
        match self {
            Self::Iceberg(command) => Some(*command),
            Self::Batch(batch) => {
                let [only] = <[Self; 1]>::try_from(batch.commands).ok()?;
                only.into_iceberg()
            }
            Self::Pin(pin_command) => match *pin_command {
                PinCommand::Observed { command, .. } => Some(command),
                _ => None,
            },
            _ => None,
        }
    }
}

/// Returns the evaluation of one catalog as that of the module.
pub fn wrap(evaluation: Evaluation<impl Into<Command>>) -> Evaluation<Command> {
    converted(evaluation, Into::into)
}

/// Returns an evaluation with its command in another type.
pub fn converted<A, B>(evaluation: Evaluation<A>, convert: impl FnOnce(A) -> B) -> Evaluation<B> {
    match evaluation {
        Evaluation::Reply(reply) => Evaluation::Reply(reply),
        Evaluation::Command(command) => Evaluation::Command(convert(command)),
        Evaluation::Listing(listing) => Evaluation::Listing(listing),
        Evaluation::Read(locations) => Evaluation::Read(locations),
        Evaluation::Write(Writing { claims, owned, documents, then }) => {
            let then = match then {
                Then::Reply(reply) => Then::Reply(reply),
                Then::Command(command) => Then::Command(convert(command)),
            };
            Evaluation::Write(Writing { claims, owned, documents, then })
        }
    }
}

#[cfg(test)]
mod tests;
