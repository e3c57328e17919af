//! Commands, as they are proposed and logged, with their request id and caller.

use bytes::Bytes;
use quorate_wire::{Codec, DecodeError, Failure, Reader, Writer, codec, versioned};

use super::account::AccountCommand;
use super::call_batch::BatchCommand;
use super::caller::Caller;
use super::frontend::{Frontend, Ports};
use super::idempotency::{CallOrder, IdempotencyKey, KeyedCommand};
use super::ids::{ClusterId, Generation, Lsn, ModuleDigest, NodeId, RequestId};
use super::job::JobId;
use super::level::{Feature, Level, Levels};
use super::membership_change::MembershipChange;
use super::module_command::{ModuleCommand, PlaceCommand};
use super::outbox::OutboxCommand;
use super::timekeeping::ClockCommand;

/// An instruction to change the replicated state, as a log entry holds it. A client's statement or
/// a background task of the leader causes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// The request id, by which a repeated command is recognised.
    pub request: RequestId,
    /// The lowest sequence number whose outcome the proposer may still ask for. Outcomes of its
    /// earlier requests are deleted.
    pub floor: u64,
    /// The user on whose behalf the command runs.
    pub caller: Caller,
    /// The operation.
    pub action: Action,
}
versioned!(struct Command { 1 = { request, floor, caller, action } });

/// The operation of a command. Either the active module runs it, or the host, which is the program
/// that runs the modules.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// An operation of the module with this digest. Rejected if that module is not active.
    Module {
        /// The module whose `evaluate` created the payload.
        digest: ModuleDigest,
        /// The data for the module, opaque to the host.
        payload: Bytes,
    },
    /// An operation of the host.
    Host(HostCommand),
    /// An operation of the host on the time of the state.
    Clock(ClockCommand),
    /// An operation of a module, with an idempotency key.
    Keyed(KeyedCommand),
    /// Many calls of a module.
    Batch(BatchCommand),
}

/// The first byte of each kind of [`Action`].
mod tag {
    pub const MODULE: u8 = 0;
    pub const HOST: u8 = 1;
    pub const CLOCK: u8 = 2;
    pub const KEYED: u8 = 3;
    pub const KEYED_WITH_FLOOR: u8 = 4;
    pub const BATCH: u8 = 5;
    /// The order of a command with a key. The command follows, with its own tag.
    pub const ORDERED: u8 = 6;
}

/// Written by hand, because a keyed command has two tags: level 7 knows no floor.
impl Codec for Action {
    fn encode(&self, out: &mut Writer) {
        if let Self::Keyed(KeyedCommand { key, .. })
        | Self::Batch(BatchCommand { key: Some(key), .. }) = self
            && let Some(order) = &key.order
        {
            out.byte(tag::ORDERED);
            order.encode(out);
        }
        match self {
            Self::Module { digest, payload } => {
                out.byte(tag::MODULE);
                digest.encode(out);
                payload.encode(out);
            }
            Self::Host(command) => {
                out.byte(tag::HOST);
                command.encode(out);
            }
            Self::Clock(command) => {
                out.byte(tag::CLOCK);
                command.encode(out);
            }
            Self::Keyed(KeyedCommand { key, may_repeat, digest, payload }) => {
                match key.floor {
                    Some(floor) => (tag::KEYED_WITH_FLOOR, floor).encode(out),
                    None => out.byte(tag::KEYED),
                }
                key.text.encode(out);
                key.request.encode(out);
                may_repeat.encode(out);
                digest.encode(out);
                payload.encode(out);
            }
            Self::Batch(command) => {
                out.byte(tag::BATCH);
                command.encode(out);
            }
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (order, found) = match input.byte()? {
            tag::ORDERED => (Some(CallOrder::decode(input)?), input.byte()?),
            found => (None, found),
        };
        let mut action = match found {
            tag::MODULE => {
                Self::Module { digest: Codec::decode(input)?, payload: Codec::decode(input)? }
            }
            tag::HOST => Self::Host(Codec::decode(input)?),
            tag::CLOCK => Self::Clock(Codec::decode(input)?),
            tag::KEYED | tag::KEYED_WITH_FLOOR => {
                let has_floor = found == tag::KEYED_WITH_FLOOR;
                let floor = if has_floor { Some(u64::decode(input)?) } else { None };
                let (text, request) = Codec::decode(input)?;
                let (may_repeat, digest, payload) = Codec::decode(input)?;
                let key = IdempotencyKey { text, request, floor, order: None };
                Self::Keyed(KeyedCommand { key, may_repeat, digest, payload })
            }
            tag::BATCH => Self::Batch(Codec::decode(input)?),
            unknown => return Err(DecodeError::Unknown(unknown)),
        };

        match &mut action {
            Self::Keyed(KeyedCommand { key, .. })
            | Self::Batch(BatchCommand { key: Some(key), .. }) => key.order = order,
            _ if order.is_some() => return Err(DecodeError::Range),
            _ => {}
        }
        Ok(action)
    }
}

impl Action {
    /// Returns the module that runs the operation, or `None` for the host.
    pub fn module(&self) -> Option<ModuleDigest> {
        match self {
            Self::Module { digest, .. }
            | Self::Keyed(KeyedCommand { digest, .. })
            | Self::Batch(BatchCommand { digest, .. }) => Some(*digest),
            Self::Host(_) | Self::Clock(_) => None,
        }
    }

    /// Returns whether the operation activates a module, at once or later.
    pub fn activates(&self) -> bool {
        matches!(
            self,
            Self::Host(
                HostCommand::ModuleCommand(ModuleCommand::Activate(_))
                    | HostCommand::Beside { command: PlaceCommand::Activate(_), .. }
            )
        )
    }
}

/// Commands of the host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HostCommand {
    /// Founds the cluster with its id and first frontend. Refused if the cluster exists already.
    Found {
        /// The id of the cluster.
        cluster: ClusterId,
        /// The generation of the cluster. It begins with 1, and each recovery or restore raises it.
        generation: Generation,
        /// The first frontend.
        frontend: Frontend,
    },
    /// Begins a new generation of the cluster with one frontend, whose id is the LSN of the
    /// command. The recovery and restore tools write this command into the log. It is never
    /// proposed.
    Recover {
        /// The id of the cluster. Must be the present one.
        cluster: ClusterId,
        /// The new generation. Must be higher than the present one.
        generation: Generation,
        /// The only frontend of the new generation.
        frontend: Frontend,
        /// The reason of the recovery, for people.
        note: String,
    },
    /// Changes the registry of frontends. The reply contains the number of changed frontends.
    Alter(MembershipChange),
    /// A frontend announces its ports and version at each start.
    AnnounceFrontend {
        /// The id of the frontend.
        node: NodeId,
        /// The ports for clients.
        ports: Ports,
        /// The version of its program.
        version: String,
    },
    /// Registers which [`Level`]s a frontend knows. Release 0.1.0 calls them engine epochs.
    AnnounceEpochs {
        /// The id of the frontend.
        node: NodeId,
        /// The levels that it knows.
        epochs: Levels,
    },
    /// Raises the level in force.
    ChangeEpoch {
        /// The level that must be in force before the change.
        from: Level,
        /// The new level.
        to: Level,
    },
    /// Sets replicated settings, all of them or none. The reply contains the number of changed
    /// settings.
    Set(Vec<(String, String)>),
    /// Uploads one chunk of a module's component file.
    PutModuleChunk {
        /// The digest of the whole file.
        digest: ModuleDigest,
        /// The number of the chunk, from 0. Chunks must arrive in order.
        index: u32,
        /// The data, at most 256 KiB.
        bytes: Bytes,
    },
    /// Installs a module. All its chunks must have been uploaded.
    InstallModule {
        /// The record of the module.
        manifest: ModuleManifest,
        /// The text of a minisign signature file for the component file.
        signature: Option<String>,
    },
    /// A frontend reports whether it can run an installed module.
    AcknowledgeModule {
        /// The id of the frontend.
        node: NodeId,
        /// The digest of the module.
        digest: ModuleDigest,
        /// `None` if the frontend has compiled and checked the module, or else the reason why it
        /// cannot run the module.
        refusal: Option<String>,
    },
    /// Activates or retires a module, or changes a scheduled activation.
    ModuleCommand(ModuleCommand),
    /// Converts the next rows of the active module to its new schema. Proposed by the leader. Does
    /// nothing if the step was already taken.
    MigrateStep {
        /// The LSN of the activation that began the migration.
        since: Lsn,
        /// The number of steps taken before this one.
        step: u64,
    },
    /// Runs a job: work that the active module has scheduled for a later time. The leader proposes
    /// it when the job is due. Does nothing if the job is no longer waiting.
    RunJob(JobId),
    /// Changes users, roles, tokens or privileges on the cluster.
    Account(AccountCommand),
    /// Records that an installed module is the one inside the program of a release.
    MarkShipped {
        /// The digest of the module.
        digest: ModuleDigest,
        /// The version of the program.
        release: String,
    },
    /// A command for a module beside the default one.
    Beside {
        /// The name of the module.
        name: String,
        /// The command.
        command: PlaceCommand,
    },
    /// A command about requests of modules to other services, or a webhook from one.
    Outbox(OutboxCommand),
}
codec!(enum HostCommand {
    0 = Found { cluster, generation, frontend },
    1 = Recover { cluster, generation, frontend, note },
    2 = Alter(change),
    3 = AnnounceFrontend { node, ports, version },
    4 = AnnounceEpochs { node, epochs },
    5 = ChangeEpoch { from, to },
    6 = Set(settings),
    7 = PutModuleChunk { digest, index, bytes },
    8 = InstallModule { manifest, signature },
    9 = AcknowledgeModule { node, digest, refusal },
    10 = ModuleCommand(command),
    11 = MigrateStep { since, step },
    12 = RunJob(job),
    13 = Account(command),
    14 = MarkShipped { digest, release },
    15 = Beside { name, command },
    16 = Outbox(command),
});

impl HostCommand {
    /// Returns whether the command may run a job of any module. Answers and webhooks are jobs too.
    pub fn runs_job(&self) -> bool {
        match self {
            Self::RunJob(_) | Self::Beside { command: PlaceCommand::RunJob(_), .. } => true,
            Self::Outbox(command) => command.called_module().is_some(),
            _ => false,
        }
    }

    /// Checks that the command exists at the level in force. A frontend of an older release stops
    /// applying at a command that it does not know, so nobody may propose it earlier.
    ///
    /// # Errors
    /// Names the level that the command needs.
    pub fn check_level(&self, in_force: Level) -> Result<(), Failure> {
        in_force.require(match self {
            Self::MarkShipped { .. } => Feature::ShippedMarks,
            Self::Outbox(_) => Feature::Outboxes,
            Self::Alter(MembershipChange::Replace { .. }) => Feature::Replacements,
            Self::ModuleCommand(ModuleCommand::DeactivateVersion { .. }) => {
                Feature::VersionConflicts
            }
            Self::Beside { .. }
            | Self::ModuleCommand(ModuleCommand::Deactivate { .. })
            | Self::Account(AccountCommand::GrantModule { .. }) => Feature::ModulesBeside,
            Self::Account(AccountCommand::External(_)) => Feature::IdentityProviders,
            Self::Account(
                AccountCommand::CreateLimitedUser { .. } | AccountCommand::LimitConnections { .. },
            ) => Feature::ConnectionLimits,
            _ => return Ok(()),
        })
    }
}

/// Describes an installed module: digest, size, and the description that the module returned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModuleManifest {
    /// The SHA-256 of the component file.
    pub digest: ModuleDigest,
    /// The size of the component file in bytes.
    pub size_bytes: u64,
    /// The packed [`Description`](quorate_wire::Description) that the module returned.
    pub description: Bytes,
}
codec!(struct ModuleManifest { digest, size_bytes, description });

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::FrontendKind;

    /// Returns one command of each kind, in the order of their tags.
    fn host_commands() -> [HostCommand; 15] {
        let frontend = Frontend::new(FrontendKind::Follower, "h", 9010);
        let digest = ModuleDigest([7; 32]);
        let manifest =
            ModuleManifest { digest, size_bytes: 9, description: Bytes::from_static(b"d") };
        let (node, cluster) = (NodeId(3), ClusterId(5));
        [
            HostCommand::Found { cluster, generation: Generation(1), frontend: frontend.clone() },
            HostCommand::Recover {
                cluster,
                generation: Generation(2),
                frontend: frontend.clone(),
                note: "n".into(),
            },
            HostCommand::Alter(MembershipChange::Add(vec![frontend])),
            HostCommand::AnnounceFrontend {
                node,
                ports: Ports { query: 1, rpc: 2, http: 3 },
                version: "1".into(),
            },
            HostCommand::AnnounceEpochs { node, epochs: Levels::FIRST },
            HostCommand::ChangeEpoch { from: Level(1), to: Level(2) },
            HostCommand::Set(vec![("k".into(), "v".into()), ("l".into(), String::new())]),
            HostCommand::PutModuleChunk { digest, index: 1, bytes: Bytes::from_static(b"x") },
            HostCommand::InstallModule { manifest, signature: Some("s".into()) },
            HostCommand::AcknowledgeModule { node, digest, refusal: Some("no".into()) },
            HostCommand::ModuleCommand(ModuleCommand::CancelScheduled),
            HostCommand::MigrateStep { since: Lsn(300), step: 7 },
            HostCommand::RunJob(JobId {
                due_us: 5,
                since: Lsn(300),
                key: Bytes::from_static(b"k"),
            }),
            HostCommand::Account(AccountCommand::DropToken { id: 7 }),
            HostCommand::MarkShipped { digest, release: "1".into() },
        ]
    }

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_the_commands_for_the_clock_are_fixed() {
        for (command, bytes) in [
            (ClockCommand::Pause { age_us: 5, is_leap: true }, &[2, 0, 5, 1][..]),
            (ClockCommand::CountDown { since: Lsn(9), left_us: 7 }, &[2, 1, 9, 7]),
            (ClockCommand::Confirm, &[2, 2]),
            (ClockCommand::Reset, &[2, 3]),
            (ClockCommand::ReviewJobs, &[2, 4]),
        ] {
            assert_eq!(Action::Clock(command).pack(), bytes);
            assert_eq!(Action::unpack(bytes), Ok(Action::Clock(command)));
        }
    }

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_a_host_command_are_fixed() {
        let packed = host_commands().map(|command| command.pack());
        assert_eq!(packed.each_ref().map(|bytes| bytes[0]), std::array::from_fn(|tag| tag as u8));
        assert_eq!(packed[6], b"\x06\x02\x01k\x01v\x01l\x00");
        let install = [b"\x08".as_slice(), &[7; 32], b"\x09\x01d\x01\x01s"].concat();
        assert_eq!(packed[8], install);
    }

    #[test]
    fn the_tags_of_a_module_and_of_the_host_are_fixed() {
        let (digest, payload) = (ModuleDigest([7; 32]), Bytes::from_static(b"p"));
        assert_eq!(
            Action::Module { digest, payload }.pack(),
            [&[0][..], &[7; 32], b"\x01p"].concat()
        );
        assert_eq!(Action::Host(HostCommand::Set(Vec::new())).pack(), [1, 6, 0]);
        assert_eq!(Action::unpack(&[7]), Err(DecodeError::Unknown(7)));
    }

    #[test]
    fn a_cut_or_padded_command_is_refused_and_a_whole_one_comes_back() {
        let digest = ModuleDigest([7; 32]);
        let module = Action::Module { digest, payload: Bytes::from_static(b"payload") };
        for action in host_commands().map(Action::Host).into_iter().chain([module]) {
            let request = RequestId { client: 11, sequence: 12 };
            let command = Command { request, floor: 3, caller: Caller::root(), action };
            let packed = command.pack();
            for length in 0..packed.len() {
                assert!(Command::unpack(&packed[..length]).is_err());
            }
            let padded = [&packed[..], &[0]].concat();
            assert_eq!(Command::unpack(&padded), Err(DecodeError::Trailing));
            assert_eq!(Command::unpack(&packed), Ok(command));
        }
    }
}
