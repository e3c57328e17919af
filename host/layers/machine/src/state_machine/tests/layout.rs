//! Tests of the check of a version against the layout of the stored rows.

mod bank;
mod caution;
mod chain_versions;
mod chains;
mod conversions;
mod edges;
mod random_types;
mod random_versions;
mod sequences;
pub(super) mod service;
mod versions;

use self::bank::{Accounts, Approval, Bank};
use self::versions::Account;
use crate::state_machine::Weight;
use crate::types::Level;

const ANN: Account = Account { cents: 1001, team: 7, state: 1, note: 1001 };
const PAUSED: Account = Account { state: 2, ..ANN };

impl Bank {
    fn changes(&mut self, version: &str, weight: Weight) -> Vec<String> {
        let changes = self.plan(version).changes.into_iter();
        changes.filter(|change| change.weight == weight).map(|change| change.text).collect()
    }

    #[track_caller]
    fn assert_refused(&mut self, version: &str, reason: &str) {
        for approval in [Approval::None, Approval::Token, Approval::Rollback] {
            let refusal = self.activate(version, approval).expect_err(version);
            assert!(refusal.contains(reason), "{version}: {refusal}");
        }
    }

    #[track_caller]
    fn assert_has(&self, account: Account) {
        assert_eq!(self.call("all()"), Accounts::from([(1, account)]));
    }

    fn fill(&mut self, team: i64) -> Accounts {
        let accounts: Accounts = (1..=100).map(|id| (id, Account { team, ..ANN })).collect();
        accounts.iter().for_each(|(id, account)| self.put(*id, *account).unwrap());
        accounts
    }
}

#[test]
fn no_approval_lets_a_version_misread_a_hidden_table() {
    let mut bank = Bank::with("plain", ANN);
    bank.assert_refused("signed", "row.cents changes from u64 to i64");
    bank.assert_refused("long_key", "changes from u32 to u64");
    bank.assert_refused("moved", "its rows have number 1, not 3");
    bank.assert_has(ANN);
    bank.deactivate();
    bank.assert_refused("signed", "row.cents changes from u64 to i64");
}

#[test]
fn a_harmless_change_needs_no_approval() {
    let mut bank = Bank::with("small", ANN);
    let harmless = bank.changes("plain", Weight::Harmless);
    assert_eq!(harmless, ["table rows: row.cents changes from u32 to u64"]);
    for version in ["plain", "renamed", "plain", "accounts", "plain", "small", "pausable"] {
        assert_eq!(bank.activate(version, Approval::None), Ok(()), "{version}");
        bank.assert_has(ANN);
    }
    bank.put(1, Account { cents: 1 << 32, ..ANN }).unwrap();
    bank.assert_refused("small", "a stored row is unreadable");
}

#[test]
fn a_new_schema_counts_only_if_each_row_is_rewritten() {
    Bank::with("plain", ANN).assert_refused("idle_migration", "only if it rewrites every row");
    for version in ["rewritten", "converted", "converted_key"] {
        let mut bank = Bank::with("plain", ANN);
        assert_eq!(bank.activate(version, Approval::None), Ok(()), "{version}");
        assert_eq!(bank.call("members(7)"), Accounts::from([(1, ANN)]), "{version}");
    }
    Bank::with("moved", ANN).assert_refused("stepped", "no constant in the `mod` serves its rows");
    Bank::with("signed", ANN).assert_refused("converted", "row.cents changes from i64 to u64");
}

#[test]
fn a_rollback_is_possible_until_a_row_has_a_new_variant() {
    let mut bank = Bank::with("plain", ANN);
    let warning = bank.plan("pausable").unreadable_on_rollback;
    assert_eq!(warning.as_deref(), Some("table rows: row.state.Paused is gone"));
    bank.activate("pausable", Approval::None).unwrap();
    bank.put(1, PAUSED).unwrap();
    bank.assert_refused("plain", "row.state.Paused is gone, and a stored row is unreadable");
    bank.put(1, ANN).unwrap();
    assert_eq!(bank.activate("plain", Approval::Rollback), Ok(()));
}

#[test]
fn a_scheduled_activation_is_checked_against_the_rows_of_its_time() {
    let mut bank = Bank::with("pausable", ANN);
    bank.schedule("plain", Approval::Token).unwrap();
    bank.put(1, PAUSED).unwrap();
    bank.run_scheduled();
    bank.assert_has(PAUSED);
}

#[test]
fn a_field_goes_with_the_token_and_comes_back_only_with_its_type() {
    let mut bank = Bank::with("plain", ANN);
    let refusal = bank.activate("noteless", Approval::None).unwrap_err();
    assert!(refusal.contains("row.note is gone"), "{refusal}");
    bank.activate("noteless", Approval::Token).unwrap();
    let mut bank = bank.restart();
    bank.assert_refused("signed_note", "row.note changes from u64 to i64");
    bank.activate("plain", Approval::None).unwrap();
    bank.assert_has(ANN);
}

#[test]
fn the_plan_lists_each_change() {
    let mut bank = Bank::with("amount", ANN);
    assert_eq!(bank.changes("signed_note", Weight::Misread).len(), 1);
    assert_eq!(bank.changes("signed_note", Weight::Dropped).len(), 1);
    assert_eq!(bank.changes("signed_note", Weight::Harmless), ["table rows: row.cents is new"]);
}

#[test]
fn fixed_fields_keep_their_places_and_their_number() {
    Bank::with("fixed", ANN).assert_refused("reordered", "row.cents moves from place 0 to 1");
    Bank::with("shorter", ANN).assert_refused("fixed", "row.note is new");
    Bank::with("fixed", ANN).assert_refused("visible", "changes from a tuple or a struct");
}

#[test]
fn each_read_finds_all_rows_while_an_index_is_built() {
    for version in ["by_team", "stepped"] {
        let mut bank = Bank::with("visible", ANN);
        let mut members = bank.fill(7);
        bank.activate(version, Approval::None).unwrap();
        let mut steps = 0;
        while bank.step() {
            steps += 1;
            // One of these is behind the index's progress, and one is ahead.
            for id in [steps, 101 - steps].into_iter().filter(|id| id % 3 == 0) {
                bank.put(id, Account { team: 8, ..ANN }).unwrap();
                members.remove(&id);
            }
            assert_eq!(bank.call("members(7)"), members);
            assert_eq!(bank.select(7), Some(members.keys().copied().collect()));
        }
        assert!(steps > 10, "the index needed only {steps} steps");
    }
}

#[test]
fn an_index_that_a_version_has_not_kept_up_is_built_again() {
    for between in ["visible", "by_cents", "visible of 0.4.0"] {
        let mut bank = Bank::with("by_team", ANN);
        bank.activate(between, Approval::Token).unwrap();
        let members = bank.fill(8);
        bank.activate("by_team", Approval::Rollback).unwrap();
        while bank.step() {}
        assert_eq!((bank.call("members(8)"), bank.call("members(7)")), (members, Accounts::new()));
    }
}

#[test]
fn rows_from_before_the_eighth_level_are_kept_and_checked() {
    let mut bank = Bank::at(Level::SEVENTH);
    bank.activate("visible of 0.4.0", Approval::None).unwrap();
    bank.put(1, ANN).unwrap();
    bank.raise(Level::EIGHTH);
    bank.assert_refused("signed", "row.cents changes from u64 to i64");
    assert_eq!(bank.activate("by_team", Approval::None), Ok(()));
    assert_eq!(bank.call("members(7)"), Accounts::from([(1, ANN)]));
    assert_eq!(bank.activate("visible of 0.4.0", Approval::Rollback), Ok(()));
    bank.assert_has(ANN);
}

#[test]
fn an_unknown_layout_is_said_to_be_not_checked() {
    let mut bank = Bank::with("plain of 0.4.0", ANN);
    let unknown = bank.changes("plain", Weight::NotChecked);
    assert_eq!(unknown, ["table rows: the layout of its rows is not recorded"]);
    assert_eq!(bank.changes("small of 0.4.0", Weight::NotChecked).len(), 1);
    bank.activate("plain", Approval::None).unwrap();
    bank.assert_refused("signed", "row.cents changes from u64 to i64");
}

#[test]
fn an_index_is_built_again_if_code_outside_its_source_can_have_changed() {
    let mut bank = Bank::with("by_other_helper", ANN);
    bank.activate("by_helper", Approval::None).unwrap();
    assert_eq!(bank.call("members(7)"), Accounts::from([(1, ANN)]));
    let mut bank = Bank::with("by_field", ANN);
    bank.deactivate();
    assert_eq!(bank.changes("by_field", Weight::Harmless), [""; 0]);
}
