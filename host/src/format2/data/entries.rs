//! Applies entries of release df14fc4: translates their commands, and lets the present host and the
//! old modules run them.
//!
//! Fuel and limits differ from those of that release, and so do the digests, which therefore prove
//! nothing. A command that is rejected here may have been acknowledged then, so a rejection ends
//! the conversion. So does a command that comes near its limit of fuel, and may have been rejected.

use bytes::Bytes;
use quorate_wire::{Codec, DecodeError, Reader};

use super::{ConvertError, Progress, Report};
use crate::maintenance::MaintenanceError;
use crate::state_machine::{Applier, Machine, MachineView, Observer};
use crate::types::{
    AckPolicy, Action, ActivationRequest, Address, Batch, BreakingApproval, Caller, Command, Entry,
    EntryPayload, HostCommand, MembershipChange, ModuleCommand, ModuleDigest, ModuleManifest,
    MoveSource, Outcome, Rejection, RequestId,
};
use crate::wasm::Tracer;

/// The way out if an entry cannot be applied here: the old release applies it.
pub const ADVICE: &str = "let the old release apply the log: start it on this directory, or on one \
                          that it restores from this backup, stop it, and convert that directory";

/// Records the fuel of the calls of an entry.
struct Fuel(Tracer);

impl Observer for Fuel {
    fn tracer(&self) -> Option<Tracer> {
        Some(self.0.clone())
    }
}

/// Applies the next entry.
pub fn apply(
    mut entry: Entry,
    machine: &Machine,
    applier: &mut Applier,
    report: Report<'_>,
) -> Result<(), ConvertError> {
    let lsn = entry.log_id.index;
    let failed =
        |why: String| ConvertError::new(format!("cannot apply LSN {lsn}: {why}; {ADVICE}"));
    let mut commands = Vec::new();
    if let EntryPayload::Normal(batch) = &mut entry.payload {
        let view = machine.view();
        let (header, old) = batch.unpack().map_err(|error| failed(error.to_string()))?;
        let translated: Result<_, DecodeError> =
            old.iter().map(|packed| command(packed, &view)).collect();
        commands = translated.map_err(|error| failed(error.to_string()))?;
        let packed: Vec<Bytes> = commands.iter().map(|it: &Command| it.pack().into()).collect();
        *batch = Batch::pack(header, packed.iter());
    }
    let mut fuel = Fuel(Tracer::of_calls());
    let replies = applier.apply_observed(&[entry], &mut fuel).map_err(MaintenanceError::Apply)?;
    // No import cost more than twice as much in the old release.
    if fuel.0.take().iter().any(|call| call.used > call.granted / 2) {
        return Err(failed("a command needs so much fuel that its outcome is in doubt".into()));
    }
    let outcomes = replies.iter().flat_map(|reply| reply.outcomes.iter());
    // A repeated command has the LSN and the outcome of its first run.
    for ((_, outcome), command) in outcomes.zip(&commands).filter(|((at, _), _)| at.0 == lsn) {
        match (outcome, &command.action) {
            (Outcome::Rejected(rejection), _) if *rejection != Rejection::Stale => {
                return Err(failed(format!("a command is {outcome}")));
            }
            (
                Outcome::Refused(failure),
                Action::Host(
                    HostCommand::Set(_)
                    | HostCommand::InstallModule { .. }
                    | HostCommand::ModuleCommand(_),
                ),
            ) => {
                let note = format!("the command at LSN {lsn} has no effect: {}", failure.message);
                report(Progress::Note(&note));
            }
            _ => {}
        }
    }
    report(Progress::Advanced(1));
    Ok(())
}

fn command(packed: &Bytes, view: &MachineView) -> Result<Command, DecodeError> {
    let input = &mut Reader::shared(packed);
    match input.byte()? {
        1 => {}
        unknown => return Err(DecodeError::Unknown(unknown)),
    }
    let request = RequestId { client: u64::from_le_bytes(input.array()?), sequence: take(input)? };
    let floor = take(input)?;
    // That release had no privileges: every name could do everything.
    let caller = Caller { name: take(input)?, ..Caller::HOST };
    let action = match input.byte()? {
        0 => Action::Module { digest: take(input)?, payload: take(input)? },
        1 => Action::Host(host_command(input, view)?),
        unknown => return Err(DecodeError::Unknown(unknown)),
    };
    if !input.is_done() {
        return Err(DecodeError::Trailing);
    }
    Ok(Command { request, floor, caller, action })
}

fn host_command(input: &mut Reader<'_>, view: &MachineView) -> Result<HostCommand, DecodeError> {
    // Keeps the place of a command in its entry, on which the seeds of later commands depend.
    let nothing = HostCommand::Set(Vec::new());
    let module = HostCommand::ModuleCommand;
    Ok(match input.byte()? {
        0 => {
            let (cluster, generation, frontend) = take(input)?;
            HostCommand::Found { cluster, generation, frontend }
        }
        1 => HostCommand::Alter(MembershipChange::Add(vec![take(input)?])),
        2 => match view.frontend(take(input)?) {
            Some(frontend) => HostCommand::Alter(MembershipChange::Drop {
                kind: frontend.kind,
                addresses: vec![Address::of(frontend)],
                seen: view.lsn(),
                force: true,
            }),
            None => nothing,
        },
        3 => {
            let (node, ports, version) = take(input)?;
            HostCommand::AnnounceFrontend { node, ports, version }
        }
        4 => {
            let (digest, index, bytes) = take(input)?;
            HostCommand::PutModuleChunk { digest, index, bytes }
        }
        5 => HostCommand::InstallModule { manifest: manifest(input)?, signature: None },
        6 => {
            let (node, digest, refusal) = take(input)?;
            HostCommand::AcknowledgeModule { node, digest, refusal }
        }
        7 => {
            let order = ActivationRequest::new(take(input)?, optional_digest(input)?);
            let ack_policy = if input.flag()? { AckPolicy::One } else { AckPolicy::All };
            let approval = BreakingApproval::Waived;
            module(ModuleCommand::Activate(ActivationRequest { ack_policy, approval, ..order }))
        }
        8 => HostCommand::Set(vec![take(input)?]),
        9 => {
            let (cluster, generation, frontend) = take(input)?;
            HostCommand::Recover { cluster, generation, frontend, note: take(input)? }
        }
        tag @ 10..=14 => alteration(tag, input, view)?.map_or(nothing, HostCommand::Alter),
        15 => HostCommand::MigrateStep { since: take(input)?, step: take(input)? },
        16 => module(ModuleCommand::Activate(order(input)?)),
        17 => module(ModuleCommand::RunScheduled { since: take(input)? }),
        18 => module(ModuleCommand::CancelScheduled),
        19 => module(ModuleCommand::Retire { digest: take(input)? }),
        20 => HostCommand::Set(take(input)?),
        21 => {
            HostCommand::InstallModule { manifest: manifest(input)?, signature: Some(take(input)?) }
        }
        // Engine epochs, which are not the levels of later releases.
        22 => take::<(u64, u32, u32)>(input).map(|_| nothing)?,
        23 => take::<(u32, u32)>(input).map(|_| nothing)?,
        unknown => return Err(DecodeError::Unknown(unknown)),
    })
}

/// Decodes a change of the registry. Returns `None` for the move of an unknown frontend.
fn alteration(
    tag: u8,
    input: &mut Reader<'_>,
    view: &MachineView,
) -> Result<Option<MembershipChange>, DecodeError> {
    Ok(Some(match tag {
        10 => MembershipChange::Add(take(input)?),
        11 => {
            let (kind, addresses, seen) = take(input)?;
            MembershipChange::Drop { kind, addresses, seen, force: take(input)? }
        }
        12 => {
            let (node, to, by_hand): (_, _, bool) = take(input)?;
            let Some(from) = view.frontend(node).map(Address::of) else { return Ok(None) };
            let source = if by_hand { MoveSource::Administrator } else { MoveSource::Frontend };
            MembershipChange::Move { node, from, to, source }
        }
        13 => {
            let (address, kind, seen) = take(input)?;
            MembershipChange::ChangeRole { address, kind, seen, force: take(input)? }
        }
        _ => {
            let (node, ports, version) = take(input)?;
            let join_nonce = u64::from_be_bytes(input.array()?);
            MembershipChange::Join { node, ports, version, join_nonce }
        }
    }))
}

/// Decodes a manifest, and gives it the description with which its module is loaded now.
pub fn manifest(input: &mut Reader<'_>) -> Result<ModuleManifest, DecodeError> {
    let old: ModuleManifest = take(input)?;
    let description = crate::format2::modules::description(&old.description)?;
    Ok(ModuleManifest { description: description.pack().into(), ..old })
}

pub fn order(input: &mut Reader<'_>) -> Result<ActivationRequest, DecodeError> {
    let (to, expected) = (take(input)?, optional_digest(input)?);
    let (ack_policy, when, approval) = take(input)?;
    Ok(ActivationRequest { to, expected, ack_policy, when, approval })
}

/// Decodes an optional digest, which has a length before it.
pub fn optional_digest(input: &mut Reader<'_>) -> Result<Option<ModuleDigest>, DecodeError> {
    input.optional_bytes()?.map(ModuleDigest::unpack).transpose()
}

fn take<T: Codec>(input: &mut Reader<'_>) -> Result<T, DecodeError> {
    T::decode(input)
}
