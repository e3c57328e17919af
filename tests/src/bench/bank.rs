//! Three frontends with the service `bank`, whose clients move money between its accounts.

mod clients;
pub mod flood;
pub(super) mod picture;

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
pub use clients::Protocol;
use futures_util::FutureExt;
use quorate_cli::load::Plan;
use serde_json::{Value, json};

use super::load::{Counters, measure};
use super::quorate::counters;
use super::{Operation, Running, System};
use crate::application::Application;
use crate::{Cluster, Frontend, eventually, modules};

/// The name of the module.
const MODULE: &str = "bank";
/// Maximum number of accounts that the module opens in one command.
const OPENED_ACCOUNTS_MAX: u32 = 500;
/// The first balance of each account. A transfer moves one cent, so no account runs out of money.
const OPENING_CENTS: u64 = 1_000_000_000;

/// The place of the bank in its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Placement {
    /// The bank is the default module, and the only one.
    Alone,
    /// The bank runs beside the catalog, and so has a quota.
    Beside,
}

/// A running cluster with open accounts. Killed when dropped.
pub struct Bank {
    cluster: Cluster,
    leader: usize,
    placement: Placement,
    accounts: u32,
}

/// A bank whose clients use one protocol.
pub struct Entrance<'a> {
    bank: &'a Bank,
    protocol: Protocol,
    /// The name in the report.
    pub name: &'static str,
}

impl Bank {
    /// Starts three frontends with their defaults, and opens at least two accounts.
    ///
    /// # Errors
    /// If the cluster does not form, or an account cannot be opened.
    pub async fn start(dir: PathBuf, placement: Placement, accounts: u32) -> Result<Self> {
        Self::start_with(modules::BANK.to_owned(), dir, placement, accounts).await
    }

    /// Works as [`start`](Self::start), with another component that has the calls of the bank.
    pub(super) async fn start_with(
        component: String,
        dir: PathBuf,
        placement: Placement,
        accounts: u32,
    ) -> Result<Self> {
        ensure!(accounts >= 2, "a transfer needs two accounts");
        let start = move || {
            let first_module = (placement == Placement::Alone).then_some(&*component);
            let cluster = Cluster::start_in(&dir, 3, first_module);
            let leader = cluster.leader(0);
            if placement == Placement::Beside {
                activate_beside(&cluster.frontends[leader], &component);
            }
            let bank = Self { cluster, leader, placement, accounts };
            bank.open_accounts()?;
            bank.cluster.assert_agreement(leader);
            anyhow::Ok(bank)
        };
        tokio::task::spawn_blocking(start).await?
    }

    /// Returns the cluster as a system whose clients use this protocol.
    pub fn by(&self, protocol: Protocol) -> Entrance<'_> {
        Entrance { bank: self, protocol, name: protocol.name(self.placement) }
    }

    /// Checks that the transfers have neither created nor lost money. No load may run meanwhile.
    ///
    /// # Errors
    /// If the number of the accounts or their sum has changed.
    ///
    /// # Panics
    /// If the frontends have different states.
    pub fn check_sum(&self) -> Result<()> {
        self.cluster.assert_agreement(self.leader);
        let (mut accounts, mut cents, mut next) = (0_u64, 0_u128, Some(0_u64));
        while let Some(first) = next {
            let page = self.call("subtotal", &json!({"first": first}))?;
            accounts += page["accounts"].as_u64().context("a page counts its accounts")?;
            cents += page["cents"].as_str().context("a page has a sum")?.parse::<u128>()?;
            next = page["next"].as_u64();
        }
        let opened = u64::from(self.accounts);
        let deposited = u128::from(opened) * u128::from(OPENING_CENTS);
        ensure!(
            (accounts, cents) == (opened, deposited),
            "{accounts} accounts have {cents} cents, but {opened} were opened with {deposited}"
        );
        Ok(())
    }

    fn open_accounts(&self) -> Result<()> {
        for first in (0..self.accounts).step_by(OPENED_ACCOUNTS_MAX as usize) {
            let count = OPENED_ACCOUNTS_MAX.min(self.accounts - first);
            self.call("open", &json!({"first": first, "count": count, "cents": OPENING_CENTS}))?;
        }
        Ok(())
    }

    /// Makes a call outside of the measurement, and returns its result.
    fn call(&self, name: &str, arguments: &Value) -> Result<Value> {
        let client = Application::new(&self.cluster.frontends[self.leader], MODULE);
        let answer = client.call(name, arguments);
        ensure!(answer.status == 200, "the call '{name}' has failed: {}", answer.body);
        Ok(answer.body)
    }

    /// Returns one address of each frontend, beginning with the leader.
    fn addresses(&self, address: fn(&Frontend) -> String) -> Vec<String> {
        let mut addresses: Vec<_> = self.cluster.frontends.iter().map(address).collect();
        addresses.rotate_left(self.leader);
        addresses
    }
}

fn activate_beside(frontend: &Frontend, component: &str) {
    let root = frontend.mariadb();
    root.ok(&format!("INSTALL MODULE FROM '{component}'"));
    let activation = format!("ACTIVATE MODULE '{MODULE}@1.0.0' BESIDE");
    eventually("all voters have acknowledged the bank", || root.run(&activation).ok());
}

impl System for Entrance<'_> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn processes(&self) -> Vec<u32> {
        self.bank.cluster.processes()
    }

    fn counters(&self) -> Counters {
        counters(&self.bank.cluster, self.bank.leader)
    }

    fn client_count(&self, wanted: usize) -> usize {
        self.protocol.clients(wanted)
    }

    /// Makes a transfer for each put. The rate counts transfers, and the latency is that of a
    /// whole request.
    fn run(&self, operation: Operation, clients: usize, plan: Plan) -> Running<'_> {
        async move {
            ensure!(operation == Operation::Put, "these clients only make transfers");
            let clients = clients::connect(self.bank, self.protocol, clients).await?;
            let mut measured = measure(self, plan, clients).await?;
            let transfers = self.protocol.transfers_per_request() as u64;
            measured.report.done *= transfers;
            measured.report.failed *= transfers;
            measured.report.per_second *= transfers as f64;
            Ok(measured)
        }
        .boxed_local()
    }
}
