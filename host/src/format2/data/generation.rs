//! The first entries of the new generation: its only frontend, the newest level, and the program's
//! catalog in place of the old one. All are ordinary commands of the host.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_wire::{Codec, Severity};

use super::catalog::{self, is_catalog};
use super::source::Source;
use super::{ConvertError, ConvertOptions, Converted, Progress, Report};
use crate::cluster::VERSION;
use crate::maintenance::MaintenanceError;
use crate::state_machine::{
    Applier, CHUNK_BYTES_MAX, Machine, MachineView, ModuleState, REQUIRE_SIGNATURES, is_address,
};
use crate::storage::Identity;
use crate::types::{
    Action, ActivationRequest, Batch, BatchHeader, BreakToken, BreakingApproval, Caller, Cancel,
    Command, Entry, EntryPayload, Frontend, FrontendKind, Generation, HostCommand, LeaderId, Level,
    LogId, Membership, ModuleCommand, ModuleDigest, ModuleManifest, NodeId, Outcome, Peer,
    RequestId,
};

/// Distance of the new term from the highest known one, as in a recovery.
const TERM_DISTANCE: u64 = 1000;
/// The port of a frontend that comes from a backup, unless another one is given.
const EDIT_LOG_PORT: u16 = 9010;
/// The version of the catalog in the program of the old release.
const STOCK_VERSION: &str = "1.0.0";
/// Time limit for one page of the catalog's check.
const PAGE_TIMEOUT: Duration = Duration::from_secs(600);

/// Makes the entries of the new generation and applies them.
struct Leader<'a> {
    machine: &'a Machine,
    applier: &'a mut Applier,
    last: LogId,
    client: u64,
}

/// Begins the new generation. Returns it with its last entry.
pub fn begin(
    options: &ConvertOptions,
    source: &Source,
    machine: &Machine,
    applier: &mut Applier,
    report: Report<'_>,
) -> Result<(Converted, LogId), ConvertError> {
    let view = machine.view();
    let no_cluster = || MaintenanceError::NoCluster(options.source.clone());
    let (cluster, old) = view.cluster().ok_or_else(no_cluster)?;
    let old = source.identity.map_or(old, |identity| identity.generation.max(old));
    let (kept, generation) = (view.lsn(), Generation(old.0 + 1));
    if source.is_observer(&view) {
        report(Progress::Note(&format!(
            "the directory belongs to an observer, whose log ends with LSN {kept}. Later writes are \
             lost: convert the directory of a follower if there is one"
        )));
    }
    let frontend = frontend(options, source, &view)?;
    let (node, address) = (NodeId(kept.0 + 2), frontend.address());
    let term = source.term.checked_add(TERM_DISTANCE).filter(|term| *term < u64::MAX - 2);
    let term = term.ok_or(MaintenanceError::Term(source.term))?;
    let last = LogId { leader_id: LeaderId { term, node_id: node }, index: kept.0 };
    let mut leader = Leader { machine, applier, last, client: rand::random() };

    let peers = BTreeMap::from([(node, Peer { address: address.clone() })]);
    let membership = Membership::new(vec![BTreeSet::from([node])], peers);
    let membership = membership.map_err(|error| MaintenanceError::Refused(error.to_string()))?;
    leader.append(EntryPayload::Membership(membership))?;
    let note = format!("converted from generation {old} of release df14fc4, up to LSN {kept}");
    leader.run(HostCommand::Recover { cluster, generation, frontend, note })?;
    leader.run(HostCommand::AnnounceEpochs { node, epochs: machine.levels() })?;
    if view.level() < Level::NEWEST {
        leader.run(HostCommand::ChangeEpoch { from: view.level(), to: Level::NEWEST })?;
    }
    let has_catalog = view.modules().iter().any(|module| module.description.name == catalog::NAME);
    if has_catalog || view.active().is_none() {
        report(Progress::Step("installing the catalog of this program"));
        leader.replace_catalog(&options.catalog, report)?;
    }
    let identity = Identity { cluster, generation, node, kind: FrontendKind::Follower };
    Ok((Converted { identity, address, kept }, leader.last))
}

/// Returns the new frontend. It has the address of the old one, unless the options change it.
fn frontend(
    options: &ConvertOptions,
    source: &Source,
    view: &MachineView,
) -> Result<Frontend, MaintenanceError> {
    let known = source.identity.and_then(|identity| view.frontend(identity.node));
    let host = options.host.clone().or_else(|| known.map(|known| known.host.clone()));
    let port = options.edit_log_port.or_else(|| known.map(|known| known.edit_log_port));
    let host = host.ok_or(MaintenanceError::NoAddress)?;
    let frontend = Frontend::new(FrontendKind::Follower, host, port.unwrap_or(EDIT_LOG_PORT));
    match is_address(&frontend) {
        true => Ok(frontend),
        false => Err(MaintenanceError::Address(frontend.address())),
    }
}

impl Leader<'_> {
    /// Installs the program's catalog, activates it unless another module is active, and retires
    /// all old catalogs.
    fn replace_catalog(&mut self, file: &Bytes, report: Report<'_>) -> Result<(), ConvertError> {
        let before = self.machine.view();
        let note = |text: String| report(Progress::Note(&text));
        let require =
            |value: &str| HostCommand::Set(vec![(REQUIRE_SIGNATURES.to_owned(), value.to_owned())]);
        let requires_signatures = before.setting(REQUIRE_SIGNATURES) == Some("true");
        if requires_signatures {
            self.run(require("false"))?;
        }
        let to = self.install(file)?;
        let expected = before.active().map(|active| active.digest);
        let name = |digest| {
            let view = self.machine.view();
            view.description(digest).map(|it| format!("{}@{}", it.name, it.version))
        };
        let new = name(to).unwrap_or_default();
        if expected.is_none_or(|active| is_catalog(&before, active)) {
            // The new catalog checks privileges itself, which counts as wider access.
            let token =
                before.cluster().map(|(id, _)| BreakToken::new(id, expected.unwrap_or(to), to));
            let approval = token.map_or(BreakingApproval::None, BreakingApproval::Token);
            let order = ActivationRequest { approval, ..ActivationRequest::new(to, expected) };
            self.run(HostCommand::ModuleCommand(ModuleCommand::Activate(order)))?;
            report(Progress::Step("checking the catalog"));
            check(&self.machine.view())?;
        } else {
            note(format!("the active module stays; to return to the catalog, activate {new}"));
        }
        if requires_signatures {
            self.run(require("true"))?;
            note(format!("{new} has no signature, although {REQUIRE_SIGNATURES} is on"));
        }
        for old in before.modules() {
            let (digest, version) = (old.manifest.digest, &old.description.version);
            if !is_catalog(&before, digest) || matches!(old.state, ModuleState::Retired(_)) {
                continue;
            }
            self.run(HostCommand::ModuleCommand(ModuleCommand::Retire { digest }))?;
            if version != STOCK_VERSION || before.first_module() != Some(digest) {
                note(format!(
                    "catalog@{version} is not the catalog that came with the old program. It is \
                     retired too, because it cannot read the new rows: make its changes again in \
                     the sources of {new}"
                ));
            }
        }
        Ok(())
    }

    fn install(&mut self, file: &Bytes) -> Result<ModuleDigest, ConvertError> {
        let module = self.machine.inspect_module(file);
        let module = module.map_err(|error| MaintenanceError::Refused(error.to_string()))?;
        let (digest, description) = (module.digest(), module.packed_description().clone());
        for (index, chunk) in (0..).zip(file.chunks(CHUNK_BYTES_MAX)) {
            self.run(HostCommand::PutModuleChunk { digest, index, bytes: file.slice_ref(chunk) })?;
        }
        let manifest = ModuleManifest { digest, size_bytes: file.len() as u64, description };
        self.run(HostCommand::InstallModule { manifest, signature: None })?;
        self.run(HostCommand::MarkShipped { digest, release: VERSION.to_owned() })?;
        let node = self.last.leader_id.node_id;
        self.run(HostCommand::AcknowledgeModule { node, digest, refusal: None })?;
        Ok(digest)
    }

    fn run(&mut self, command: HostCommand) -> Result<(), ConvertError> {
        let sequence = self.last.index;
        let request = RequestId { client: self.client, sequence };
        let action = Action::Host(command);
        let command = Command { request, floor: sequence, caller: Caller::HOST, action };
        let batch = Batch::pack(BatchHeader::now(), [command.pack().into()].iter());
        self.append(EntryPayload::Normal(batch))
    }

    fn append(&mut self, payload: EntryPayload) -> Result<(), ConvertError> {
        self.last.index += 1;
        let replies = self.applier.apply(&[Entry { log_id: self.last, payload }], &|_| Ok(()));
        let replies = replies.map_err(MaintenanceError::Apply)?;
        let mut outcomes = replies.iter().flat_map(|reply| reply.outcomes.iter());
        match outcomes.find(|(_, outcome)| !matches!(outcome, Outcome::Applied(_))) {
            Some((_, outcome)) => Err(MaintenanceError::Refused(outcome.to_string()).into()),
            None => Ok(()),
        }
    }
}

/// Lets the active module check all its rows.
fn check(view: &MachineView) -> Result<(), ConvertError> {
    let failed = |why: String| {
        ConvertError::new(format!(
            "the converted catalog fails its check: {why}; change or drop that object with the old \
             release, and convert again"
        ))
    };
    let mut cursor: Option<Vec<u8>> = None;
    loop {
        let call = view.read_call(Caller::HOST, Instant::now() + PAGE_TIMEOUT, &Cancel::default());
        let (Some(call), Some(active)) = (call, view.active()) else { return Ok(()) };
        let page = active.module.check(call, cursor.as_deref());
        let (findings, next) = page.map_err(|error| failed(error.to_string()))?;
        if let Some(finding) = findings.into_iter().find(|it| it.severity == Severity::Error) {
            return Err(failed(finding.note));
        }
        cursor = next;
        if cursor.is_none() {
            return Ok(());
        }
    }
}
