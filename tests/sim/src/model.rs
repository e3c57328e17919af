//! A model of the committed log, independent of the system: runs each request once, in log order,
//! on a map of keys. `tables.rs` has the part for Iceberg tables.

use std::collections::BTreeMap;

use bytes::Bytes;
use kv::{Request, Response};
use quorate::documents::MemoryDocuments;
use quorate::types::abort::Abort;
use quorate::types::{Action, Batch, Command, HostCommand, Lsn, ModuleDigest, Outcome, RequestId};
use quorate_wire::{Codec, Reply};

use super::beside::{Binding, Leases};
use super::ledger::{Electorate, Ended, Ledger};
use super::native::CATALOG;
use super::native::beside::{self, SHOPS};
use super::tables::Tables;

/// A value of a key (`None`: deleted) and the LSN that wrote it.
type Version = (Lsn, Option<Bytes>);

/// The state of the model.
#[derive(Default)]
pub(super) struct Model {
    /// By request id, the outcome that the first run of the command had. A repetition must have the
    /// same one.
    ran: BTreeMap<RequestId, Expected>,
    /// By client in the request ids, the lowest sequence number whose outcome the client still
    /// needs.
    floors: BTreeMap<u64, u64>,
    keys: BTreeMap<Bytes, Vec<Version>>,
    /// By value, the LSNs that wrote it. Each write has a unique value.
    written: BTreeMap<Bytes, Vec<Lsn>>,
    /// Modules and levels.
    pub ledger: Ledger,
    /// Iceberg tables.
    pub tables: Tables,
    /// The module beside the default one.
    pub leases: Leases,
    /// The commit rule.
    pub binding: Binding,
}

/// The outcome that the model expects of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Expected {
    /// Applied at this LSN with this packed reply.
    Applied(Lsn, Bytes),
    /// Rejected at this LSN: the command was made by a module that is not active any more.
    Changed(Lsn),
    /// Rejected at this LSN: an operator has aborted it.
    Aborted(Lsn),
    /// Rejected: the client has declared that it does not need the outcome of this request.
    Stale,
    /// Not predicted, because the command is not a write of the module.
    Unknown,
}

fn is_shop(digest: ModuleDigest) -> bool {
    SHOPS.map(beside::digest).contains(&digest)
}

impl Model {
    /// Creates a model of an empty log. `documents` is the content of the warehouse.
    pub fn new(documents: MemoryDocuments) -> Self {
        Self { tables: Tables::new(documents), ..Self::default() }
    }

    /// Runs the commands of an entry. The model predicts the outcomes of the module's commands. It
    /// takes from `outcomes` which commands of the host, such as activations, were refused, and
    /// computes the effects of the others. `attempt` returns the outcome of a scheduled activation
    /// that is due before the commands.
    pub fn apply(
        &mut self,
        lsn: Lsn,
        batch: &Batch,
        outcomes: &[(Lsn, Outcome)],
        voters: &Electorate,
        attempt: impl Fn() -> Option<Outcome>,
    ) -> Result<Vec<Expected>, String> {
        let Ok((header, mut commands)) = batch.unpack() else { return Ok(Vec::new()) };
        for Abort { command, .. } in Abort::split_off(lsn, &mut commands) {
            if let Ok(aborted) = Command::unpack(&commands[command.index as usize]) {
                self.ran.insert(aborted.request, Expected::Aborted(lsn));
            }
        }
        self.tables.moments.time_us = self.tables.moments.time_us.max(header.time_us);
        self.ledger.begin(lsn, voters, attempt)?;
        let mut expected = Vec::new();
        for (at, command) in commands.iter().enumerate() {
            let came = outcomes.get(at).map(|(_, came)| came);
            expected.push(self.command(lsn, command, came, voters)?);
        }
        Ok(expected)
    }

    /// Runs a command, unless it is a repetition, and returns its expected outcome. `came` is the
    /// outcome that the host reports.
    fn command(
        &mut self,
        lsn: Lsn,
        packed: &Bytes,
        came: Option<&Outcome>,
        voters: &Electorate,
    ) -> Result<Expected, String> {
        let Ok(command) = Command::unpack(packed) else { return Ok(Expected::Unknown) };
        let floor = self.floors.entry(command.request.client).or_default();
        *floor = (*floor).max(command.floor);
        if command.request.sequence < *floor {
            return Ok(Expected::Stale);
        }
        if let Some(before) = self.ran.get(&command.request) {
            return Ok(before.clone());
        }
        let expected = match command.action {
            Action::Module { digest, payload } if self.leases.active_at(lsn) == Some(digest) => {
                let time_us = self.tables.moments.time_us;
                self.ledger.news.push(self.leases.apply(time_us, &payload, came)?);
                Expected::Unknown
            }
            // The shop is compared with its receivers in the end.
            Action::Module { digest, .. } if is_shop(digest) => Expected::Unknown,
            Action::Host(HostCommand::Beside { name, .. }) if name == "shop" => Expected::Unknown,
            Action::Module { digest, .. } if self.ledger.active_at(lsn) != Some(digest) => {
                Expected::Changed(lsn)
            }
            Action::Module { payload, .. } => match payload.strip_prefix(CATALOG) {
                Some(command) => {
                    self.ledger.news.extend(self.binding.apply(command, came)?);
                    if let Some(Outcome::Applied(_)) = came {
                        self.tables.apply(lsn, command)?;
                    }
                    Expected::Unknown
                }
                None => {
                    let ran = self.run(lsn, &payload);
                    ran.map_or(Expected::Unknown, |it| Expected::Applied(lsn, it))
                }
            },
            Action::Host(command) => {
                if let Some(came) = came {
                    self.ledger.host(lsn, &command, Ended::of(came), voters)?;
                    if Ended::of(came) == Ended::Done {
                        self.leases.host(lsn, &command, &mut self.ledger, voters)?;
                        self.binding.host(&command)?;
                    }
                }
                Expected::Unknown
            }
            Action::Clock(_) | Action::Keyed(_) | Action::Batch(_) => Expected::Unknown,
        };
        self.ran.insert(command.request, expected.clone());
        Ok(expected)
    }

    /// Runs a request and returns the packed reply, or `None` if the request is not a write of one
    /// key. The payload is a tag for the form of the answer, and the packed request.
    fn run(&mut self, lsn: Lsn, payload: &[u8]) -> Option<Bytes> {
        let (_form, request): (u8, Vec<u8>) = Codec::unpack(payload).ok()?;
        let response = match Request::unpack(&request).ok()? {
            Request::Put { key, value } => {
                self.put(lsn, key, Some(value));
                Response::Put { version: lsn.0 }
            }
            Request::Delete { key } => {
                let found = self.newest(key).is_some();
                self.put(lsn, key, None);
                Response::Delete(found)
            }
            Request::Swap { key, old, new } => {
                let expected = self.newest(key).as_deref() == old;
                if expected {
                    self.put(lsn, key, new);
                }
                Response::Swap(expected)
            }
            Request::Get { .. } | Request::Range { .. } | Request::Expire { .. } => return None,
        };
        Some(Reply::bytes(response.pack()).pack().into())
    }

    fn put(&mut self, lsn: Lsn, key: &[u8], value: Option<&[u8]>) {
        let value = value.map(Bytes::copy_from_slice);
        if let Some(value) = &value {
            self.written.entry(value.clone()).or_default().push(lsn);
        }
        self.keys.entry(Bytes::copy_from_slice(key)).or_default().push((lsn, value));
    }

    fn newest(&self, key: &[u8]) -> Option<Bytes> {
        self.keys.get(key)?.last()?.1.clone()
    }

    /// Returns the value of a key as of an LSN, and the LSN that wrote it.
    pub fn at(&self, key: &[u8], lsn: Lsn) -> Option<(Bytes, Lsn)> {
        let versions = self.keys.get(key)?;
        let (since, value) = versions.iter().rev().find(|(since, _)| *since <= lsn)?;
        value.clone().map(|value| (value, *since))
    }

    /// Returns the LSNs that wrote a value.
    pub fn written(&self, value: &[u8]) -> &[Lsn] {
        self.written.get(value).map_or(&[], Vec::as_slice)
    }

    /// Returns all keys that were ever written.
    pub fn keys(&self) -> impl Iterator<Item = &Bytes> {
        self.keys.keys()
    }
}
