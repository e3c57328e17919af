//! Tests of the bank, with the SDK's harness.

#![allow(clippy::unwrap_used)]

use quorate_guest::errors;
use quorate_guest::testing::{Harness, json};

use super::{OPENED_ACCOUNTS_MAX, ledger};

type Bank = Harness<ledger::Module>;

/// Returns the number of the error, if the bank refuses.
fn open(bank: &mut Bank, first: u32, count: u32, cents: u64) -> Result<(), u16> {
    let arguments = json!({"first": first, "count": count, "cents": cents.to_string()});
    bank.call("open", arguments).map(drop).map_err(|failure| failure.code)
}

/// Returns the number of the error, if the bank refuses.
fn transfer(bank: &mut Bank, from: u32, to: u32, cents: u64) -> Result<(), u16> {
    let arguments = json!({"from": from, "to": to, "cents": cents});
    bank.call("transfer", arguments).map(drop).map_err(|failure| failure.code)
}

/// Returns the sum of the page that begins with an account.
fn cents_from(bank: &mut Bank, first: u32) -> u128 {
    let page = bank.call("subtotal", json!({"first": first})).unwrap();
    page["cents"].as_str().unwrap().parse().unwrap()
}

#[test]
fn a_transfer_moves_money_and_creates_none() {
    let mut bank = Bank::new();
    open(&mut bank, 0, 2, 100).unwrap();
    transfer(&mut bank, 0, 1, 30).unwrap();
    transfer(&mut bank, 1, 1, 130).unwrap();
    assert_eq!([0, 1].map(|first| cents_from(&mut bank, first)), [200, 130]);
    bank.assert_replays();
}

#[test]
fn a_refused_command_changes_no_account() {
    let mut bank = Bank::new();
    open(&mut bank, 0, 1, 100).unwrap();
    open(&mut bank, 1, 1, u64::MAX).unwrap();
    let out_of_range = Err(errors::OUT_OF_RANGE.number);
    assert_eq!(transfer(&mut bank, 0, 2, 1), Err(errors::NOT_FOUND.number));
    assert_eq!(transfer(&mut bank, 2, 0, 1), Err(errors::NOT_FOUND.number));
    assert_eq!(transfer(&mut bank, 0, 0, 101), out_of_range);
    assert_eq!(transfer(&mut bank, 0, 1, 1), out_of_range);
    assert_eq!(open(&mut bank, 1, 2, 5), Err(errors::DUPLICATE.number));
    assert_eq!(open(&mut bank, 2, OPENED_ACCOUNTS_MAX + 1, 5), out_of_range);
    assert_eq!(open(&mut bank, u32::MAX, 2, 5), out_of_range);
    let full = u128::from(u64::MAX);
    assert_eq!([0, 1].map(|first| cents_from(&mut bank, first)), [full + 100, full]);
}

#[test]
fn pages_count_each_account_once() {
    let mut bank = Bank::new();
    for part in 0..3 {
        open(&mut bank, part * OPENED_ACCOUNTS_MAX, OPENED_ACCOUNTS_MAX, 2).unwrap();
    }
    let mut page = |first: u32| bank.call("subtotal", json!({"first": first})).unwrap();
    assert_eq!(page(0), json!({"accounts": 1000, "cents": "2000", "next": 1000}));
    assert_eq!(page(1000), json!({"accounts": 500, "cents": "1000", "next": null}));
}
