//! Commands that activate and retire modules and remove their rows. An activation takes effect at
//! once or at a later point of the log.

use std::fmt;

use quorate_wire::codec;
use sha2::{Digest, Sha256};

use crate::types::command::HostCommand;
use crate::types::ids::{ClusterId, Lsn, ModuleDigest};
use crate::types::job::JobId;

/// A command about a module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ModuleCommand {
    /// Activates a module, at once or later.
    Activate(ActivationRequest),
    /// Activates the scheduled module if its time has come. The leader proposes this command.
    RunScheduled {
        /// The LSN at which the activation was scheduled.
        since: Lsn,
    },
    /// Cancels the scheduled activation.
    CancelScheduled,
    /// Removes a module's component file. The record of the module stays.
    Retire {
        /// The digest of the module.
        digest: ModuleDigest,
    },
    /// Begins to remove all rows of a module of which no version is installed.
    Purge {
        /// The name of the module.
        name: String,
    },
    /// Removes the next rows. The leader proposes this command until all rows are removed.
    PurgeStep {
        /// The LSN of the command that began the removal.
        since: Lsn,
    },
    /// Ends the service of a module beside the default one. Its rows and jobs stay.
    Deactivate {
        /// The name of the module.
        name: String,
    },
    /// Deactivates a module only if it still has the version that the user has seen.
    DeactivateVersion {
        /// The name of the module.
        name: String,
        /// The digest of that version.
        expected: ModuleDigest,
    },
}
codec!(enum ModuleCommand {
    0 = Activate(request), 1 = RunScheduled { since }, 2 = CancelScheduled, 3 = Retire { digest },
    4 = Purge { name }, 5 = PurgeStep { since }, 6 = Deactivate { name },
    7 = DeactivateVersion { name, expected },
});

/// A command that exists for the default module and for each module beside it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlaceCommand {
    /// See [`ModuleCommand::Activate`].
    Activate(ActivationRequest),
    /// See [`ModuleCommand::RunScheduled`].
    RunScheduled {
        /// The LSN at which the activation was scheduled.
        since: Lsn,
    },
    /// See [`ModuleCommand::CancelScheduled`].
    CancelScheduled,
    /// See [`HostCommand::MigrateStep`].
    MigrateStep {
        /// The LSN of the activation that began the migration.
        since: Lsn,
        /// The number of steps taken before this one.
        step: u64,
    },
    /// See [`HostCommand::RunJob`].
    RunJob(JobId),
}
codec!(enum PlaceCommand {
    0 = Activate(request), 1 = RunScheduled { since }, 2 = CancelScheduled,
    3 = MigrateStep { since, step }, 4 = RunJob(job),
});

impl PlaceCommand {
    /// Returns the command for the module with this name beside the default one, or for the default
    /// module if `place` is `None`.
    pub fn at(self, place: Option<&str>) -> HostCommand {
        if let Some(name) = place {
            return HostCommand::Beside { name: name.to_owned(), command: self };
        }
        HostCommand::ModuleCommand(match self {
            Self::Activate(order) => ModuleCommand::Activate(order),
            Self::RunScheduled { since } => ModuleCommand::RunScheduled { since },
            Self::CancelScheduled => ModuleCommand::CancelScheduled,
            Self::MigrateStep { since, step } => return HostCommand::MigrateStep { since, step },
            Self::RunJob(id) => return HostCommand::RunJob(id),
        })
    }
}

/// A request to activate a module.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActivationRequest {
    /// The module to activate.
    pub to: ModuleDigest,
    /// The module that must be active before the change, or `None` for the first activation.
    pub expected: Option<ModuleDigest>,
    /// The number of frontends that must have acknowledged the module.
    pub ack_policy: AckPolicy,
    /// The time at which the activation takes effect.
    pub when: ActivationTime,
    /// The approval of changes that break clients of the previous module.
    pub approval: BreakingApproval,
}
codec!(struct ActivationRequest { to, expected, ack_policy, when, approval });

/// The number of frontends that must have acknowledged a module before its activation. A frontend
/// acknowledges a module once it can run it. The voters are those at the time of the activation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum AckPolicy {
    /// All voters.
    #[default]
    All,
    /// A majority of the voters. The others stop applying entries at the activation until they can
    /// run the module.
    Quorum,
    /// One frontend, which need not be a voter. All others stop applying entries at the activation
    /// until they can run the module.
    One,
}
codec!(enum AckPolicy { 0 = All, 1 = Quorum, 2 = One });

/// The point of the log at which an activation takes effect.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ActivationTime {
    /// When the command is applied.
    #[default]
    Now,
    /// Before the commands of the first batch at or after this LSN.
    AtLsn(Lsn),
    /// This many microseconds after the request, measured by the times in log entries.
    After(u64),
}
codec!(enum ActivationTime { 0 = Now, 1 = AtLsn(lsn), 2 = After(delay_us) });

/// The approval of changes that break clients of the active module, such as removed statements.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum BreakingApproval {
    /// No approval: the activation is refused if it breaks clients.
    #[default]
    None,
    /// Approved: the client has sent the token that `EXPLAIN ACTIVATE MODULE` shows with the list
    /// of breaking changes.
    Token(BreakToken),
    /// No approval is needed: there is no previous module, or clients already know the new one
    /// because it was active before.
    Waived,
}
codec!(enum BreakingApproval { 0 = None, 1 = Token(token), 2 = Waived });

/// Eight bytes that identify the change from one module to another in one cluster, so that an
/// approval of this change cannot be used for another one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct BreakToken(pub [u8; 8]);
codec!(struct BreakToken(bytes));

impl BreakToken {
    /// Computes the token for the change `from` one module `to` another.
    pub fn new(cluster: ClusterId, from: ModuleDigest, to: ModuleDigest) -> Self {
        let mut hash = Sha256::new();
        hash.update(b"quorate breaking change");
        hash.update(cluster.0.to_be_bytes());
        hash.update(from.0);
        hash.update(to.0);
        let hash: [u8; 32] = hash.finalize().into();
        Self(*hash.first_chunk().expect("a hash has 32 bytes"))
    }

    /// Parses the text of a token that [`Display`](fmt::Display) has written.
    pub fn parse(text: &str) -> Option<Self> {
        hex::FromHex::from_hex(text).ok().map(Self)
    }
}

impl fmt::Display for BreakToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", u64::from_be_bytes(self.0))
    }
}

impl fmt::Debug for BreakToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BreakToken({self})")
    }
}

impl ActivationRequest {
    /// Creates a request that takes effect at once, requires the acknowledgement of all voters, and
    /// approves no breaking changes.
    pub fn new(to: ModuleDigest, expected: Option<ModuleDigest>) -> Self {
        let (ack_policy, when, approval) =
            (AckPolicy::default(), ActivationTime::default(), BreakingApproval::default());
        Self { to, expected, ack_policy, when, approval }
    }
}

#[cfg(test)]
mod tests {
    use quorate_wire::Codec;

    use super::*;

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_a_command_about_modules_are_fixed() {
        let to = ModuleDigest([7; 32]);
        let digest = to.0.as_slice();
        let token = BreakToken([1, 2, 3, 4, 5, 6, 7, 8]);
        let now = ActivationRequest::new(to, None);
        let at_lsn = ActivationRequest {
            expected: Some(to),
            ack_policy: AckPolicy::Quorum,
            when: ActivationTime::AtLsn(Lsn(300)),
            approval: BreakingApproval::Token(token),
            ..now.clone()
        };
        let later = ActivationRequest {
            ack_policy: AckPolicy::One,
            when: ActivationTime::After(300),
            approval: BreakingApproval::Waived,
            ..now.clone()
        };
        let at_lsn_tail = b"\x01\x01\xac\x02\x01\x01\x02\x03\x04\x05\x06\x07\x08";
        let commands = [
            (ModuleCommand::Activate(now), [b"\0", digest, b"\0\0\0\0"].concat()),
            (
                ModuleCommand::Activate(at_lsn),
                [b"\0", digest, b"\x01", digest, at_lsn_tail].concat(),
            ),
            (ModuleCommand::Activate(later), [b"\0", digest, b"\0\x02\x02\xac\x02\x02"].concat()),
            (ModuleCommand::RunScheduled { since: Lsn(300) }, b"\x01\xac\x02".to_vec()),
            (ModuleCommand::CancelScheduled, b"\x02".to_vec()),
            (ModuleCommand::Retire { digest: to }, [b"\x03", digest].concat()),
            (ModuleCommand::Purge { name: "kv".into() }, b"\x04\x02kv".to_vec()),
            (ModuleCommand::PurgeStep { since: Lsn(300) }, b"\x05\xac\x02".to_vec()),
            (ModuleCommand::Deactivate { name: "kv".into() }, b"\x06\x02kv".to_vec()),
            (
                ModuleCommand::DeactivateVersion { name: "kv".into(), expected: to },
                [b"\x07\x02kv", digest].concat(),
            ),
        ];
        for (command, expected) in commands {
            assert_eq!(command.pack(), expected);
            assert_eq!(ModuleCommand::unpack(&expected), Ok(command));
        }
    }

    #[test]
    fn the_bytes_of_a_command_for_a_module_beside_are_fixed() {
        let step = PlaceCommand::MigrateStep { since: Lsn(300), step: 7 };
        assert_eq!(step.clone().at(Some("kv")).pack(), b"\x0f\x02kv\x03\xac\x02\x07");
        assert_eq!(step.at(None).pack(), b"\x0b\xac\x02\x07");
    }

    #[test]
    fn a_token_is_of_one_step_in_one_cluster_and_can_be_typed() {
        let (one, two) = (ModuleDigest([1; 32]), ModuleDigest([2; 32]));
        let token = BreakToken::new(ClusterId(1), one, two);
        assert_ne!(token, BreakToken::new(ClusterId(1), two, one));
        assert_ne!(token, BreakToken::new(ClusterId(2), one, two));
        assert_eq!(BreakToken::parse(&token.to_string()), Some(token));
        for wrong in ["", "12", "+123456789abcdef", "123456789abcdefg"] {
            assert_eq!(BreakToken::parse(wrong), None, "{wrong}");
        }
    }
}
