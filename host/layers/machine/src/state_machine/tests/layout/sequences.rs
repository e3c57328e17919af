//! Random statements on random versions, with writes between them: each row reads as it was written.

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::bank::{Accounts, Approval, Bank};
use super::versions::{Account, NAMES};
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
    Deactivate,
    Migrate,
    Restart,
}

/// Returns a version, with a preference for those whose mistakes need several steps.
fn version() -> impl Strategy<Value = &'static str> {
    // Only its author knows which rows a migration by hand can read.
    let checked: Vec<_> = NAMES.iter().copied().filter(|name| *name != "rewritten").collect();
    let related = ["pausable", "noteless", "signed_note", "by_team", "by_cents", "stepped"];
    prop_oneof![select(checked), select(related.to_vec())]
}

fn step() -> impl Strategy<Value = Step> {
    let approval = || select(vec![Approval::None, Approval::Token, Approval::Rollback]);
    let cents = select(vec![1, 1001, 1 << 31]);
    let account = (cents, 0..TEAMS, 0..3i64, 1..2000i64)
        .prop_map(|(cents, team, state, note)| Account { cents, team, state, note });
    prop_oneof![
        6 => (0..ROWS, account).prop_map(|(id, account)| Step::Put { id, account }),
        1 => (0..TEAMS).prop_map(|team| Step::Fill { team }),
        10 => (version(), approval()).prop_map(|(version, approval)| Step::Activate { version, approval }),
        1 => (version(), approval()).prop_map(|(version, approval)| Step::Schedule { version, approval }),
        1 => Just(Step::RunScheduled),
        1 => Just(Step::Deactivate),
        3 => Just(Step::Migrate),
        1 => Just(Step::Restart),
    ]
}

/// The rows as they were written.
#[derive(Default)]
struct Written {
    accounts: Accounts,
    /// True once the loss of a field may have been approved. That field then reads as 0.
    may_lack_field: bool,
}

impl Written {
    fn put(&mut self, bank: &mut Bank, id: u32, account: Account) {
        if bank.put(id, account).is_ok() {
            let stored = bank.call(&format!("get({id})"))[&id];
            assert!(stored == account || stored == Account { note: 0, ..account }, "{stored:?}");
            self.accounts.insert(id, stored);
        }
    }

    fn approve(&mut self, approval: Approval) {
        self.may_lack_field |= approval != Approval::None;
    }

    fn assert_read_by(&self, bank: &Bank) {
        let all = bank.call("all()");
        assert!(all.keys().eq(self.accounts.keys()), "{all:?}");
        for (id, read) in &all {
            let mut expected = self.accounts[id];
            if self.may_lack_field && read.cents == 0 {
                expected.cents = 0;
            }
            if self.may_lack_field && read.note == 0 {
                expected.note = 0;
            }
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
        cases: 100,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn each_row_reads_as_it_was_written(first in version(), steps in prop::collection::vec(step(), 1..40)) {
        let mut bank = Bank::at(Level::EIGHTH);
        let mut written = Written::default();
        bank.activate(first, Approval::None).unwrap();
        for step in steps {
            match step {
                Step::Put { id, account } => written.put(&mut bank, id, account),
                Step::Fill { team } => (0..ROWS).for_each(|id| {
                    written.put(&mut bank, id, Account { cents: 1001, team, state: 1, note: 7 });
                }),
                Step::Activate { version, approval } => {
                    if bank.activate(version, approval).is_ok() {
                        written.approve(approval);
                    }
                }
                Step::Schedule { version, approval } => {
                    if bank.schedule(version, approval).is_ok() {
                        written.approve(approval);
                    }
                }
                Step::RunScheduled => bank.run_scheduled(),
                Step::Deactivate => bank.deactivate(),
                Step::Migrate => _ = bank.step(),
                Step::Restart => bank = bank.restart(),
            }
            if bank.is_active() {
                written.assert_read_by(&bank);
            }
        }
    }
}
