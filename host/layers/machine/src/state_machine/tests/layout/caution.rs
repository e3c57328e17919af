//! From level 10 on, wider access and each doubt about stored values need the token.

use super::bank::{Approval, Bank};
use crate::types::Level;

#[test]
fn a_version_that_widens_access_needs_the_token_also_in_a_rollback() {
    for (narrow, wide, reason) in [
        ("private", "shown", "table rows: it was private"),
        ("shown", "guarded", "the module is guarded now"),
        ("own_rows", "shown", "table rows: its `visible` is gone"),
        ("own_rows", "all_rows", "table rows: the source of its `visible` has changed"),
        ("guarded", "guarded_rows", "table rows: users without USE MODULE read"),
    ] {
        for approval in [Approval::None, Approval::Rollback] {
            let mut bank = Bank::filled_at(Level::TENTH, narrow);
            let reason = format!("wider access: {reason}");
            assert!(bank.plan(wide).breaks.concat().contains(&reason), "{wide}");
            bank.assert_asks(wide, approval, &reason);
        }
    }
}

#[test]
fn the_plan_names_narrower_access_whenever_the_way_back_needs_the_token() {
    for (wide, narrow, named) in [
        ("shown", "private", "table rows: SELECT may show fewer rows"),
        ("shown", "own_rows", "table rows: SELECT may show fewer rows"),
        ("guarded", "shown", "no longer guarded"),
    ] {
        let mut bank = Bank::filled_at(Level::TENTH, wide);
        let narrowings = bank.plan(narrow).narrowings;
        assert!(narrowings.concat().contains(named), "{narrow}: {narrowings:?}");
        assert_eq!(bank.activate(narrow, Approval::Token), Ok(()), "{narrow}");
        bank.assert_asks(wide, Approval::Rollback, "wider access");
    }

    let mut bank = Bank::filled_at(Level::TENTH, "private");
    assert_eq!(bank.plan("shown").narrowings, [""; 0]);
}

#[test]
fn a_deactivation_does_not_hide_that_access_widens() {
    let mut bank = Bank::filled_at(Level::TENTH, "shown");
    bank.deactivate();
    bank.assert_asks("guarded", Approval::None, "wider access");
}

#[test]
fn narrower_access_needs_no_token_and_level_9_asks_for_none() {
    let mut bank = Bank::filled_at(Level::TENTH, "guarded");
    for version in ["shown", "own_rows"] {
        assert_eq!(bank.activate(version, Approval::None), Ok(()), "{version}");
    }

    let mut bank = Bank::filled_at(Level::NINTH, "private");
    assert_eq!(bank.activate("guarded", Approval::None), Ok(()));
}

#[test]
fn stored_values_that_nothing_vouches_for_need_the_token() {
    for (first, next, reason) in [
        ("by_hand of 0.5.0", "by_hand", "whose source may have changed"),
        ("by_hand", "by_hand of 0.5.0", "whose source may have changed"),
        ("by_hand of 0.5.0", "rewrites_by_hand", "as #[migrate] reads it"),
        ("plain", "reads_old_type of 0.5.0", "update-sdk"),
        ("plain_outside of 0.5.0", "plain_inside of 0.5.0", "rows is not recorded"),
        ("plain_outside of 0.5.0", "signed_outside of 0.5.0", "no constant in the `mod`"),
        ("plain of 0.4.0", "totalled of 0.4.0", "declares no layout"),
        ("plain", "plain of 0.4.0", "does not say how it reads"),
    ] {
        Bank::filled_at(Level::TENTH, first).assert_asks(next, Approval::None, reason);
        let at_level_9 = Bank::filled_at(Level::NINTH, first).activate(next, Approval::None);
        assert_eq!(at_level_9, Ok(()), "{first} to {next}");
    }
}

#[test]
fn the_same_code_and_checked_rows_need_no_token() {
    let mut bank = Bank::filled_at(Level::TENTH, "by_hand of 0.5.0");
    bank.deactivate();
    assert_eq!(bank.activate("by_hand of 0.5.0", Approval::None), Ok(()));

    let mut bank = Bank::filled_at(Level::TENTH, "plain of 0.5.0");
    for version in ["plain", "reads_old_type"] {
        assert_eq!(bank.activate(version, Approval::None), Ok(()), "{version}");
    }
}
