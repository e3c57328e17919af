//! A cluster with one frontend, for tests that send commands.

use super::support::*;
use crate::types::{Action, EntryPayload, HostCommand, Lsn, ModuleDigest, Outcome};
use crate::wasm::Runtime;

/// A cluster with one frontend. All commands of one call are in one entry.
pub struct Cluster {
    pub node: Node,
    pub log: Log,
    pub client: Client,
}

impl Cluster {
    /// Returns a cluster whose log is empty.
    pub fn empty() -> Self {
        Self::empty_on(&Disk::memory(), &runtime())
    }

    pub fn empty_on(disk: &Disk, runtime: &Runtime) -> Self {
        let node = Node::open(disk.open(), runtime);
        Self { node, log: Log::default(), client: Client::new(1) }
    }

    /// Returns a cluster without a module, whose only frontend is `h1`, with id 1.
    pub fn founded() -> Self {
        let mut cluster = Self::empty();
        cluster.push(voters(&[1]));
        cluster.host(found());
        // New ids are LSNs, so one command can add only as many frontends as there are LSNs before
        // it.
        (0..20).for_each(|_| cluster.push(EntryPayload::Blank));
        cluster
    }

    /// Returns a cluster in which [`Guest::first`] is active.
    pub fn started() -> Self {
        Self::on(&Disk::memory(), &runtime(), &Guest::first())
    }

    /// Returns a cluster in which `guest` is active.
    pub fn on(disk: &Disk, runtime: &Runtime, guest: &Guest) -> Self {
        let mut client = Client::new(1);
        let log = started(guest, &mut client);
        let mut node = Node::open(disk.open(), runtime);
        let replies = node.apply(&log.entries);
        assert_eq!(affected(&replies.last().unwrap().outcomes[1].1), 1);
        Self { node, log, client }
    }

    /// Applies an entry without commands.
    pub fn push(&mut self, payload: EntryPayload) {
        let entry = self.log.push(payload);
        self.node.apply(std::slice::from_ref(entry));
    }

    pub fn run<const N: usize>(&mut self, actions: [Action; N]) -> [Outcome; N] {
        self.run_all(actions).try_into().unwrap()
    }

    pub fn run_all(&mut self, actions: impl IntoIterator<Item = Action>) -> Vec<Outcome> {
        let commands = actions.into_iter().map(|action| self.client.command(action));
        let entry = self.log.commands(&commands.collect::<Vec<_>>());
        self.node.outcomes(entry).into_iter().map(|(_, outcome)| outcome).collect()
    }

    /// Sends commands to the active module.
    pub fn send(&mut self, payloads: &[&str]) -> Vec<Outcome> {
        let digest = self.active().0;
        self.run_all(payloads.iter().map(|payload| {
            let payload = (*payload).to_owned().into();
            Action::Module { digest, payload }
        }))
    }

    pub fn host(&mut self, command: HostCommand) -> Outcome {
        let [outcome] = self.run([host(command)]);
        outcome
    }

    pub fn install(&mut self, guest: &Guest) {
        for command in guest.install() {
            assert_eq!(affected(&self.host(command)), 1);
        }
    }

    pub fn ready(&mut self, guest: &Guest) {
        self.install(guest);
        assert_eq!(affected(&self.host(guest.acknowledge(1))), 1);
    }

    /// Restarts the machine on the same state.
    pub fn restart(self, disk: &Disk, runtime: &Runtime) -> Self {
        let Self { node, log, client } = self;
        let applied = node.machine.applied();
        drop(node);
        let node = Node::open(disk.open(), runtime);
        assert_eq!(node.machine.applied(), applied);
        Self { node, log, client }
    }

    /// Returns digest and schema version of the active module, and the LSN of its activation.
    pub fn active(&self) -> (ModuleDigest, u32, Lsn) {
        let view = self.node.machine.view();
        let active = view.active().unwrap();
        (active.digest, active.schema, active.since)
    }
}

pub fn host(command: HostCommand) -> Action {
    Action::Host(command)
}

pub fn module(guest: &Guest, payload: impl Into<bytes::Bytes>) -> Action {
    Action::Module { digest: guest.digest(), payload: payload.into() }
}
