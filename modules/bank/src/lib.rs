//! A service that moves money between accounts, for the benchmark of services.
//!
//! It is written as an author would write it, so that its figures hold for other services too.

#[cfg(test)]
mod tests;

use quorate_guest::*;

/// Maximum number of accounts that one command opens. They take less than half of the fuel of a
/// module beside the catalog.
const OPENED_ACCOUNTS_MAX: u32 = 500;
/// Maximum number of accounts that one query adds up.
const PAGE_ACCOUNTS_MAX: usize = 1000;

/// An account.
#[derive(Debug, Clone, PartialEq, Data, Codec)]
pub struct Account {
    /// The balance.
    pub cents: u64,
}

/// The sum of one page of accounts.
#[derive(Debug, Clone, PartialEq, Data)]
pub struct Subtotal {
    /// The number of accounts in the page.
    pub accounts: u32,
    /// The sum of their balances.
    pub cents: u128,
    /// The first account of the next page, if there is one.
    pub next: Option<u32>,
}

fn unknown_account(id: u32) -> Failure {
    Failure::of(errors::NOT_FOUND, format!("there is no account {id}"))
}

/// Moves money between accounts.
#[service]
pub mod ledger {
    use super::*;

    #[table(id)]
    const ACCOUNTS: Table<u32, Account> = Table::new(1);

    /// Opens `count` accounts from `first` on, each with the same balance.
    #[command]
    fn open(store: &mut dyn WriteStore, first: u32, count: u32, cents: u64) -> Result<(), Failure> {
        let Some(end) = first.checked_add(count).filter(|_| count <= OPENED_ACCOUNTS_MAX) else {
            let message =
                format!("open at most {OPENED_ACCOUNTS_MAX} accounts, with ids below {}", u32::MAX);
            return Err(Failure::of(errors::OUT_OF_RANGE, message));
        };
        if let Some((id, _)) = ACCOUNTS.scan_range(store, first..end).next() {
            return Err(Failure::of(errors::DUPLICATE, format!("account {id} is open already")));
        }
        for id in first..end {
            ACCOUNTS.put(store, &id, &Account { cents });
        }
        Ok(())
    }

    /// Moves money from one account to another.
    #[command]
    fn transfer(store: &mut dyn WriteStore, from: u32, to: u32, cents: u64) -> Result<(), Failure> {
        let payer = ACCOUNTS.get(store, &from).ok_or_else(|| unknown_account(from))?;
        let payee = ACCOUNTS.get(store, &to).ok_or_else(|| unknown_account(to))?;
        let Some(rest) = payer.cents.checked_sub(cents) else {
            let message = format!("account {from} has only {} cents", payer.cents);
            return Err(Failure::of(errors::OUT_OF_RANGE, message));
        };
        // The second put would overwrite the first, and so create money.
        if from == to {
            return Ok(());
        }
        let Some(raised) = payee.cents.checked_add(cents) else {
            let message = format!("account {to} cannot hold {cents} cents more");
            return Err(Failure::of(errors::OUT_OF_RANGE, message));
        };
        ACCOUNTS.put(store, &from, &Account { cents: rest });
        ACCOUNTS.put(store, &to, &Account { cents: raised });
        Ok(())
    }

    /// Adds up one page of the accounts from `first` on. The pages give the sum of all accounts
    /// only if no transfer runs between them.
    #[query]
    fn subtotal(store: &dyn ReadStore, first: u32) -> Subtotal {
        let mut rows = ACCOUNTS.scan_range(store, first..);
        let (mut accounts, mut cents) = (0, 0);
        for (_, account) in rows.by_ref().take(PAGE_ACCOUNTS_MAX) {
            accounts += 1;
            cents += u128::from(account.cents);
        }
        Subtotal { accounts, cents, next: rows.next().map(|(id, _)| id) }
    }
}

export!(ledger::Module);
