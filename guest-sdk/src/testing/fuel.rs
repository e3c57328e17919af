//! Counts the fuel that the calls of the host would cost on a cluster.
//!
//! A native test cannot count instructions. So a command that fails here fails on the cluster, and
//! one that comes near the limit may fail there too.

use std::cell::Cell;

use quorate_wire::fuel::{
    BESIDE_MAX, BYTE, CALL, JOB, RAISED_MAX, ROW, SEEK, WRITE, advice, of_command,
};
use quorate_wire::{Failure, errors};

use super::{Harness, MemoryStore};
use crate::Machine;
use crate::clock::Reset;
use crate::outbound::{Admission, OutboxEntry};
use crate::rules::Verdict;
use crate::store::{Deletion, Job, Page, ReadStore, WriteStore};

/// The limit on the fuel of a harness, and its last use.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fuel {
    /// The fuel that the description asks for.
    pub declared: u64,
    pub is_beside: bool,
    /// The maximum beside the default module.
    pub beside_max: u64,
    pub used: u64,
}

impl Fuel {
    /// Returns the cluster's failure if the last command has used too much. A job has no bytes.
    pub fn check(self, command_bytes: usize) -> Result<(), Failure> {
        let limit = if self.is_beside { self.declared.min(self.beside_max) } else { self.declared };
        let limit = of_command(limit, self.declared, command_bytes);
        if self.used <= limit {
            return Ok(());
        }
        let (used, advice) = (self.used, advice(limit, self.is_beside));
        let message =
            format!("the command's calls of the host cost {used} units of fuel. {advice}");
        Err(Failure::of(errors::OTHER, message))
    }
}

impl<M: Machine> Harness<M> {
    /// Gives each command and job only the fuel that a module has beside the catalog. A module with
    /// an [`api`](Machine::api) begins with this limit. Other modules begin with the limit of their
    /// description, as the default module of a cluster does.
    #[must_use]
    pub fn beside(mut self, is_beside: bool) -> Self {
        self.fuel.is_beside = is_beside;
        self
    }

    /// Raises the limit beside the catalog, as an operator does with the setting `module_fuel`.
    ///
    /// # Panics
    /// If the setting cannot have this value.
    #[must_use]
    pub fn module_fuel(mut self, units: u64) -> Self {
        let allowed = BESIDE_MAX..=RAISED_MAX;
        assert!(allowed.contains(&units), "module_fuel must be in {allowed:?}, not {units}");
        self.fuel.beside_max = units;
        self
    }

    /// Returns the fuel that the last command or job has used for calls of the host. On a cluster,
    /// each instruction costs one unit more.
    pub fn fuel_used(&self) -> u64 {
        self.fuel.used
    }
}

/// A store that adds up the prices of its calls.
pub(super) struct Metered<'s> {
    pub store: &'s mut MemoryStore,
    pub used: &'s Cell<u64>,
}

impl Metered<'_> {
    fn charge(&self, price: u64, bytes: usize) {
        self.used.set(self.used.get() + CALL + price + BYTE * bytes as u64);
    }
}

impl ReadStore for Metered<'_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        let value = self.store.get(key);
        self.charge(SEEK, key.len() + value.as_ref().map_or(0, Vec::len));
        value
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        let values = self.store.get_many(keys);
        let bytes = keys.iter().chain(values.iter().flatten()).map(Vec::len).sum();
        self.charge(SEEK * keys.len() as u64, bytes);
        values
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let page = self.store.scan(low, high, reverse, max_rows);
        let bytes = page.pairs.iter().map(|(key, value)| key.len() + value.len()).sum();
        self.charge(SEEK + ROW * page.pairs.len() as u64, bytes);
        page
    }

    fn native_judge(&self, rule: &str, change: &str, settings: &[(String, String)]) -> Verdict {
        self.store.native_judge(rule, change, settings)
    }

    fn native_clock(&self) -> (Option<u64>, Option<Reset>) {
        self.store.native_clock()
    }
}

impl WriteStore for Metered<'_> {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        self.charge(WRITE, key.len() + value.len());
        self.store.put(key, value);
    }

    fn delete(&mut self, key: &[u8]) {
        self.charge(WRITE, key.len());
        self.store.delete(key);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        let deletion = self.store.delete_some(low, high, rows_max);
        self.charge(SEEK + (ROW + WRITE) * deletion.rows, low.len() + high.len());
        deletion
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        self.charge(WRITE, topic.len() + key.len() + body.len());
        self.store.emit(topic, key, body);
    }

    fn put_job(&mut self, job: &Job) {
        self.charge(JOB, job.key.len() + job.payload.len());
        self.store.put_job(job);
    }

    fn delete_job(&mut self, key: &[u8]) {
        self.charge(JOB, key.len());
        self.store.delete_job(key);
    }

    fn native_send(&mut self, entry: &OutboxEntry) -> Admission {
        self.charge(quorate_wire::fuel::REQUEST, quorate_wire::Codec::pack(entry).len());
        self.store.native_send(entry)
    }

    fn native_retain(&mut self, rule: &str) -> Result<(), String> {
        self.store.native_retain(rule)
    }

    fn native_release(&mut self, rule: &str) {
        self.store.native_release(rule);
    }
}
