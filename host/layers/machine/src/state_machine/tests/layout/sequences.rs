//! Random statements on versions that the macro has made, with writes between them: each row reads
//! as it was written, by call, scan, key and index.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::bank::{Approval, Bank};
use super::service::Sdk;
use super::versions::{Account, NAMES, native};
use crate::types::Level;

const TEAMS: i64 = 3;
/// More rows than an activation puts into an index itself.
const ROWS: u32 = 24;

#[derive(Debug, Clone)]
enum Step {
    Put { id: u32, account: Account },
    Fill { team: i64 },
    Activate { version: &'static str, approval: Approval },
    Schedule { version: &'static str, approval: Approval },
    RunScheduled,
    Cancel,
    Deactivate,
    Retire,
    Purge,
    Migrate,
    Restart,
}

/// Returns a version, with a preference for those whose mistakes need several steps.
fn version() -> impl Strategy<Value = &'static str> {
    // Only its author knows which rows a migration by hand can read.
    let checked: Vec<_> = NAMES.iter().copied().filter(|name| *name != "rewritten").collect();
    let related = ["pausable", "noteless", "signed_note", "by_team", "by_cents", "stepped"];
    let fixed = ["fixed", "reordered", "shorter"];
    prop_oneof![3 => select(checked), 4 => select(related.to_vec()), 1 => select(fixed.to_vec())]
}

fn step() -> impl Strategy<Value = Step> {
    let approval = || select(vec![Approval::None, Approval::Token, Approval::Rollback]);
    let cents = select(vec![1, 1001, 1 << 31]);
    let account = (cents, 0..TEAMS, 0..3i64, 1..2000i64)
        .prop_map(|(cents, team, state, note)| Account { cents, team, state, note });
    prop_oneof![
        6 => (0..ROWS, account).prop_map(|(id, account)| Step::Put { id, account }),
        2 => (0..TEAMS).prop_map(|team| Step::Fill { team }),
        10 => (version(), approval()).prop_map(|(version, approval)| Step::Activate { version, approval }),
        1 => (version(), approval()).prop_map(|(version, approval)| Step::Schedule { version, approval }),
        1 => Just(Step::RunScheduled),
        2 => select(vec![Step::Cancel, Step::Deactivate, Step::Retire, Step::Purge]),
        3 => Just(Step::Migrate),
        1 => Just(Step::Restart),
    ]
}

/// Returns the name under which a version stores the cents.
fn cents_field(version: &str) -> &'static str {
    if version == "amount" { "amount" } else { "cents" }
}

/// Returns an account with only the fields that a version has.
fn as_seen_by(version: &str, account: Account) -> Account {
    let has_note = !["noteless", "shorter"].contains(&version);
    Account { note: if has_note { account.note } else { 0 }, ..account }
}

#[derive(Clone, Copy)]
struct Row {
    account: Account,
    cents_field: &'static str,
}

impl Row {
    fn read_by(self, version: &str) -> Account {
        let cents = if self.cents_field == cents_field(version) { self.account.cents } else { 0 };
        as_seen_by(version, Account { cents, ..self.account })
    }
}

/// The rows as they were written.
#[derive(Default)]
struct Written {
    rows: BTreeMap<u32, Row>,
    /// The schema of the rows.
    schema: u32,
}

impl Written {
    fn put(&mut self, bank: &mut Bank, id: u32, account: Account) {
        if bank.put(id, account).is_ok() {
            let version = bank.active().unwrap();
            let account = as_seen_by(version, account);
            self.rows.insert(id, Row { account, cents_field: cents_field(version) });
        }
    }

    /// A conversion writes each row again, with the fields that it has read.
    fn follow(&mut self, version: &str, schema: u32) {
        if std::mem::replace(&mut self.schema, schema) != schema && version.starts_with("converted")
        {
            for row in self.rows.values_mut() {
                *row = Row { account: row.read_by(version), cents_field: cents_field(version) };
            }
        }
    }

    /// Asserts that each value which one version reads is there for another one.
    fn assert_no_loss(&self, before: &str, after: &str) {
        for row in self.rows.values() {
            let [old, new] = [before, after].map(|version| row.read_by(version));
            assert!(old.cents <= new.cents && old.note <= new.note, "{before} to {after}");
        }
    }

    fn assert_read_by(&self, bank: &Bank, version: &str) {
        let all = bank.call("all()");
        assert!(all.keys().eq(self.rows.keys()), "{all:?}");
        for (id, read) in &all {
            let expected = self.rows[id].read_by(version);
            assert_eq!(*read, expected, "account {id}");
            assert_eq!(bank.call(&format!("get({id})"))[id], expected);
        }
        for team in 0..TEAMS {
            let mut members = all.clone();
            members.retain(|_, account| account.team == team);
            assert_eq!(bank.call(&format!("members({team})")), members);
            if let Some(ids) = bank.select(team) {
                assert!(ids.iter().eq(members.keys()), "{ids:?}");
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 150,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn each_row_reads_as_it_was_written(level in select(vec![Level::EIGHTH, Level::NINTH]), first in version(), steps in prop::collection::vec(step(), 1..40)) {
        let mut bank = Bank::at(level);
        let mut written = Written::default();
        bank.activate(first, Approval::None).unwrap();
        let mut last = first.to_owned();
        for step in steps {
            match step {
                Step::Put { id, account } => written.put(&mut bank, id, account),
                Step::Fill { team } => (0..ROWS).for_each(|id| {
                    written.put(&mut bank, id, Account { cents: 1001, team, state: 1, note: 7 });
                }),
                Step::Activate { version, approval } => {
                    if bank.activate(version, approval).is_ok() && approval == Approval::None {
                        written.assert_no_loss(&last, version);
                    }
                }
                Step::Schedule { version, approval } => _ = bank.schedule(version, approval),
                Step::Cancel => bank.cancel(),
                Step::Retire => bank.retire(),
                Step::Purge if bank.purge() => written.rows.clear(),
                Step::Purge => {}
                Step::RunScheduled => bank.run_scheduled(),
                Step::Deactivate => bank.deactivate(),
                Step::Migrate => _ = bank.step(),
                Step::Restart => bank = bank.restart(),
            }
            if let Some(version) = bank.active() {
                version.clone_into(&mut last);
                written.follow(version, native(version, "", Sdk::Present).describe().schema);
                written.assert_read_by(&bank, version);
            }
        }
    }
}
