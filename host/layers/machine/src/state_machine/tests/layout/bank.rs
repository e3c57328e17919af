//! A cluster that swaps the [versions](super::versions) of a service beside its default module.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_wire::{Body, Codec, Constraint, Operator, Value};

use super::super::cluster::*;
use super::super::support::*;
use super::service::Sdk;
use super::versions::{Account, NAMES, native};
use crate::state_machine::{MachineView, Migration, Plan};
use crate::types::{
    ActivationRequest, ActivationTime, BreakingApproval, Caller, Cancel, HostCommand, Level,
    Levels, ModuleCommand, NodeId, Outcome, PlaceCommand,
};
use crate::wasm::{ClientSession, Evaluation, Request, Runtime};

pub const NAME: &str = "bank";
const AT: Option<&str> = Some(NAME);
/// The end of the name of a version as the SDK of release 0.4.0 has built it.
const OLD: &str = " of 0.4.0";

pub type Accounts = BTreeMap<u32, Account>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Approval {
    None,
    Token,
    Rollback,
}

pub struct Bank {
    cluster: Cluster,
    disk: Disk,
    runtime: Runtime,
    installed: BTreeMap<String, Guest>,
}

fn guest(runtime: &Runtime, file: &str) -> Guest {
    let description = runtime.load(file.as_bytes()).unwrap().packed_description().clone();
    Guest::described(file.as_bytes().to_vec().into(), description)
}

fn done(outcome: Outcome) -> Result<(), String> {
    match outcome {
        Outcome::Applied(_) => Ok(()),
        Outcome::Refused(failure) => Err(failure.message),
        other => panic!("{other:?}"),
    }
}

impl Bank {
    pub fn at(level: Level) -> Self {
        let mut runtime = Runtime::without_engine();
        let sdk = if level < Level::NINTH { Sdk::Fifth } else { Sdk::Present };
        for name in NAMES {
            runtime = runtime.with_native(name.as_bytes(), native(name, NAME, sdk));
            let old = format!("{name}{OLD}");
            runtime = runtime.with_native(old.as_bytes(), native(name, NAME, Sdk::Fourth));
        }
        Self::on(runtime, level)
    }

    /// Returns a bank whose versions are the native modules of a runtime.
    pub fn on(runtime: Runtime, level: Level) -> Self {
        let runtime = runtime.with_native(b"default", native("plain", "m", Sdk::Fourth));
        let disk = Disk::memory();
        let mut cluster = Cluster::empty_on(&disk, &runtime);
        cluster.push(voters(&[1]));
        cluster.host(found());
        cluster.host(HostCommand::AnnounceEpochs { node: NodeId(1), epochs: Levels::KNOWN });
        cluster.host(HostCommand::ChangeEpoch { from: Level::FIRST, to: level });
        let default = guest(&runtime, "default");
        cluster.ready(&default);
        assert_eq!(affected(&cluster.host(default.activate(None))), 1);
        Self { cluster, disk, runtime, installed: BTreeMap::new() }
    }

    /// Returns a bank in which a version has stored the account 1.
    pub fn with(version: &str, account: Account) -> Self {
        let mut bank = Self::at(Level::EIGHTH);
        bank.activate(version, Approval::None).unwrap();
        bank.put(1, account).unwrap();
        bank
    }

    pub fn raise(&mut self, to: Level) {
        let from = self.view().level();
        assert_eq!(affected(&self.cluster.host(HostCommand::ChangeEpoch { from, to })), 1);
        for guest in self.installed.values() {
            self.cluster.host(guest.acknowledge(1));
        }
    }

    pub fn restart(self) -> Self {
        Self { cluster: self.cluster.restart(&self.disk, &self.runtime), ..self }
    }

    pub fn view(&self) -> MachineView {
        self.cluster.node.machine.view()
    }

    pub fn active(&self) -> Option<&str> {
        let digest = self.view().place(AT).digest()?;
        self.installed.iter().find(|(_, guest)| guest.digest() == digest).map(|(name, _)| &**name)
    }

    fn order(&mut self, version: &str, approval: Approval) -> ActivationRequest {
        if !self.installed.contains_key(version) {
            let guest = guest(&self.runtime, version);
            self.cluster.ready(&guest);
            self.installed.insert(version.to_owned(), guest);
        }
        let view = self.view();
        let order =
            ActivationRequest::new(self.installed[version].digest(), view.place(AT).digest());
        let approval = match (approval, view.plan(AT, &order).unwrap().token) {
            (Approval::Token, Some(token)) => BreakingApproval::Token(token),
            (Approval::Rollback, _) => BreakingApproval::Waived,
            _ => BreakingApproval::None,
        };
        ActivationRequest { approval, ..order }
    }

    pub fn plan(&mut self, version: &str) -> Plan {
        let order = self.order(version, Approval::None);
        self.view().plan(AT, &order).unwrap()
    }

    pub fn activate(&mut self, version: &str, approval: Approval) -> Result<(), String> {
        let order = self.order(version, approval);
        done(self.cluster.host(PlaceCommand::Activate(order).at(AT)))
    }

    pub fn schedule(&mut self, version: &str, approval: Approval) -> Result<(), String> {
        let order =
            ActivationRequest { when: ActivationTime::After(1), ..self.order(version, approval) };
        done(self.cluster.host(PlaceCommand::Activate(order).at(AT)))
    }

    /// Runs the scheduled activation, if there is one.
    pub fn run_scheduled(&mut self) {
        if let Some(scheduled) = &self.view().place(AT).scheduled {
            self.cluster.host(PlaceCommand::RunScheduled { since: scheduled.since }.at(AT));
        }
    }

    pub fn deactivate(&mut self) {
        self.cluster
            .host(HostCommand::ModuleCommand(ModuleCommand::Deactivate { name: NAME.into() }));
    }

    pub fn cancel(&mut self) {
        self.cluster.host(PlaceCommand::CancelScheduled.at(AT));
    }

    /// Retires all versions that are not in use.
    pub fn retire(&mut self) {
        self.installed.retain(|_, guest| {
            let retire = ModuleCommand::Retire { digest: guest.digest() };
            done(self.cluster.host(HostCommand::ModuleCommand(retire))).is_err()
        });
    }

    /// Removes the module with its rows, and returns whether that was accepted.
    pub fn purge(&mut self) -> bool {
        self.deactivate();
        self.retire();
        let purge = ModuleCommand::Purge { name: NAME.into() };
        let is_accepted = done(self.cluster.host(HostCommand::ModuleCommand(purge))).is_ok();
        while let Some(since) = self.view().purge().map(|purge| purge.since) {
            self.cluster.host(HostCommand::ModuleCommand(ModuleCommand::PurgeStep { since }));
        }
        is_accepted
    }

    /// Takes a step of the migration or on an index, and returns false if there is none.
    pub fn step(&mut self) -> bool {
        let Some(Migration { since, steps: step, stopped, .. }) =
            self.view().place(AT).migration.clone()
        else {
            return false;
        };
        assert_eq!(stopped, None);
        self.cluster.host(PlaceCommand::MigrateStep { since, step }.at(AT));
        true
    }

    /// Runs the job that is due first.
    pub fn run_job(&mut self) {
        let id = self.view().place(AT).first_job.clone().expect("a job waits");
        self.cluster.host(PlaceCommand::RunJob(id).at(AT));
    }

    /// Returns the reason why the steps of a migration have stopped.
    pub fn stopped(&self) -> Option<String> {
        self.view().place(AT).migration.clone()?.stopped
    }

    /// Returns the outcome of the latest activation.
    pub fn last_attempt(&self) -> Result<(), String> {
        done(self.view().whole_history().unwrap().pop().unwrap().0.outcome)
    }

    pub fn put(&mut self, id: u32, account: Account) -> Result<(), String> {
        let Account { cents, team, state, note } = account;
        self.run(format!("CALL put({id}, {cents}, {team}, {state}, {note})").into())
    }

    pub fn run(&mut self, payload: bytes::Bytes) -> Result<(), String> {
        let digest = self.view().place(AT).digest().ok_or("no version is active")?;
        let [outcome] = self.cluster.run([crate::types::Action::Module { digest, payload }]);
        done(outcome)
    }

    pub fn rows(&self, request: &Request) -> Vec<Vec<Value>> {
        let view = self.view();
        let active = view.module(AT).unwrap();
        let deadline = Instant::now() + Duration::from_secs(60);
        let call = view.read_call_of(active, Caller::root(), deadline, &Cancel::default());
        let session = ClientSession { id: 1, database: None };
        match active.module.evaluate(call, &session, request, &[]) {
            Ok(Evaluation::Reply(quorate_wire::Reply { body: Body::Rows(rows), .. })) => rows.rows,
            other => panic!("{request:?}: {other:?}"),
        }
    }

    /// Returns the accounts that a query finds.
    pub fn call(&self, query: &str) -> Accounts {
        let account = |row: Vec<Value>| {
            let Value::Text(text) = &row[0] else { panic!("{row:?}") };
            let numbers: Vec<i64> = text.split(' ').map(|number| number.parse().unwrap()).collect();
            let [id, cents, team, state, note] = numbers[..] else { panic!("{text}") };
            (id as u32, Account { cents, team, state, note })
        };
        self.rows(&Request::Text(format!("CALL {query}"))).into_iter().map(account).collect()
    }

    /// Returns the ids that `SELECT` finds in a team, or `None` if the table is hidden.
    pub fn select(&self, team: i64) -> Option<Vec<u32>> {
        let view = self.view();
        let relation = view.module(AT)?.module.description().relations.first()?;
        let column = relation.columns.iter().position(|column| column.name == "team")?;
        let value = Value::UInt(team as u64);
        let wanted =
            Constraint { column: column as u32, operator: Operator::Eq, value: value.clone() };
        let rows = self.rows(&Request::Bytes(vec![wanted].pack()));
        let id = |row: &Vec<Value>| match row[0] {
            Value::UInt(id) => id as u32,
            _ => panic!("{row:?}"),
        };
        Some(rows.iter().filter(|row| row[column] == value).map(id).collect())
    }
}
