//! Versions of one service. All have the same calls, and differ in how they store an account.
#![allow(clippy::unnecessary_cast, clippy::useless_conversion)]

use std::sync::Arc;

use quorate_guest::*;

use super::service::{Sdk, Service};
use crate::wasm::Native;

/// An account as clients see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Account {
    pub cents: i64,
    pub team: i64,
    /// The position of a variant of [`Wide`].
    pub state: i64,
    /// Zero in a version without this field.
    pub note: i64,
}

#[derive(Clone, Copy, Data, Codec)]
enum Narrow {
    Open,
    Closed,
}

#[derive(Clone, Copy, Data, Codec)]
enum Wide {
    Open,
    Closed,
    Paused,
}

impl Narrow {
    const ALL: &[Self] = &[Self::Open, Self::Closed];
}

impl Wide {
    const ALL: &[Self] = &[Self::Open, Self::Closed, Self::Paused];
}

trait Row: Sized {
    /// Returns `None` if the row cannot have the state.
    fn of(account: Account) -> Option<Self>;

    fn account(&self) -> Account;
}

macro_rules! row {
    (
        $(#[$derive:meta])* $name:ident {
            $(#[$renamed:meta])* $cents:ident: $number:ident, $state:ident $(, note: $note:ident)?
        }
    ) => {
        #[derive(Data)]
        $(#[$derive])*
        struct $name {
            $(#[$renamed])*
            $cents: $number,
            team: u64,
            state: $state,
            $(note: $note,)?
        }

        impl Row for $name {
            fn of(account: Account) -> Option<Self> {
                Some(Self {
                    $cents: account.cents as $number,
                    team: account.team as u64,
                    state: *$state::ALL.get(account.state as usize)?,
                    $(note: account.note as $note,)?
                })
            }

            fn account(&self) -> Account {
                Account {
                    cents: self.$cents as i64,
                    team: self.team as i64,
                    state: self.state as i64,
                    note: [$(self.note as $note as i64,)? 0][0],
                }
            }
        }
    };
}

row!(
    #[derive(Codec)]
    Plain { cents: u64, Narrow, note: u64 }
);
row!(
    #[derive(Codec)]
    Small { cents: u32, Narrow, note: u64 }
);
row!(
    #[derive(Codec)]
    Signed { cents: i64, Narrow, note: u64 }
);
row!(
    #[derive(Codec)]
    Pausable { cents: u64, Wide, note: u64 }
);
row!(
    #[derive(Codec)]
    Noteless { cents: u64, Narrow }
);
row!(
    #[derive(Codec)]
    SignedNote { cents: u64, Narrow, note: i64 }
);
row!(
    #[derive(Codec)]
    Amount { amount: u64, Narrow, note: u64 }
);
row!(
    #[derive(Codec)]
    Renamed {
        #[renamed_from(cents)]
        amount: u64,
        Narrow,
        note: u64
    }
);
row!(Fixed { cents: u64, Narrow, note: u64 });
codec!(struct Fixed { cents, team, state, note });
row!(Reordered { cents: u64, Narrow, note: u64 });
codec!(struct Reordered { team, cents, state, note });
row!(Shorter { cents: u64, Narrow });
codec!(struct Shorter { cents, team, state });

fn convert<Old: Row, New: Row>(old: &Old) -> New {
    New::of(old.account()).unwrap()
}

fn text(id: impl Into<u64>, row: &impl Row) -> String {
    let Account { cents, team, state, note } = row.account();
    format!("{} {cents} {team} {state} {note}", id.into())
}

/// Each version has its options, the name of its table, its index on `team`, and its items.
macro_rules! versions {
    ($($name:ident ($($option:tt)*) $table:ident $($index:ident)? { $($item:tt)* })*) => {
        $(#[service($($option)*)]
        pub mod $name {
            use super::*;

            $($item)*

            #[command]
            fn put(
                store: &mut dyn WriteStore,
                id: u32,
                cents: i64,
                team: i64,
                state: i64,
                note: i64,
            ) -> Result<(), Failure> {
                let row = Row::of(Account { cents, team, state, note });
                let row = row.ok_or_else(|| Failure::of(errors::INVALID_ARGUMENT, "no such state"))?;
                $table.put(store, &id.into(), &row);
                Ok(())
            }

            #[query]
            fn get(store: &dyn ReadStore, id: u32) -> Option<String> {
                $table.get(store, &id.into()).map(|row| text(id, &row))
            }

            #[query]
            fn all(store: &dyn ReadStore) -> Vec<String> {
                $table.iter(store).map(|(id, row)| text(id, &row)).collect()
            }

            #[query]
            fn members(store: &dyn ReadStore, team: u64) -> Vec<String> {
                let scanned = $table.iter(store).filter(|(_, row)| row.team == team);
                let ids = [$($index.keys(store, &team).collect(),)? scanned.map(|it| it.0).collect()];
                let [ids, ..]: [Vec<_>; _] = ids;
                ids.iter().map(|id| text(*id, &$table.get(store, id).unwrap())).collect()
            }
        })*

        pub const NAMES: &[&str] = &[$(stringify!($name)),*];

        /// Returns a version as the module `module`.
        pub fn native(name: &str, module: &'static str, sdk: Sdk) -> Arc<dyn Native> {
            match name {
                $(stringify!($name) => Arc::new(Service::<$name::Module>::new(module, name, sdk)),)*
                _ => panic!("there is no version {name}"),
            }
        }
    };
}

versions! {
    plain () ROWS { const ROWS: Table<u32, Plain> = Table::new(1); }
    small () ROWS { const ROWS: Table<u32, Small> = Table::new(1); }
    signed () ROWS { const ROWS: Table<u32, Signed> = Table::new(1); }
    pausable () ROWS { const ROWS: Table<u32, Pausable> = Table::new(1); }
    noteless () ROWS { const ROWS: Table<u32, Noteless> = Table::new(1); }
    signed_note () ROWS { const ROWS: Table<u32, SignedNote> = Table::new(1); }
    amount () ROWS { const ROWS: Table<u32, Amount> = Table::new(1); }
    renamed () ROWS { const ROWS: Table<u32, Renamed> = Table::new(1); }
    fixed () ROWS { #[table(id)] const ROWS: Table<u32, Fixed> = Table::new(1); }
    reordered () ROWS { #[table(id)] const ROWS: Table<u32, Reordered> = Table::new(1); }
    shorter () ROWS { #[table(id)] const ROWS: Table<u32, Shorter> = Table::new(1); }
    long_key () ROWS { const ROWS: Table<u64, Plain> = Table::new(1); }
    moved () ROWS { const ROWS: Table<u32, Plain> = Table::new(3); }
    accounts () ACCOUNTS {
        #[renamed_from(ROWS)]
        const ACCOUNTS: Table<u32, Plain> = Table::new(1);
    }
    visible () ROWS { #[table(id)] const ROWS: Table<u32, Plain> = Table::new(1); }
    by_team () ROWS BY_TEAM {
        #[index(team)]
        const BY_TEAM: Index<u32, Plain, u64> = Index::new(2);
        #[table(id)]
        const ROWS: IndexedTable<u32, Plain> = IndexedTable::new(1, &[&BY_TEAM]);
    }
    by_cents () ROWS {
        #[index(cents)]
        const BY_CENTS: Index<u32, Plain, u64> = Index::new(2);
        #[table(id)]
        const ROWS: IndexedTable<u32, Plain> = IndexedTable::new(1, &[&BY_CENTS]);
    }
    by_helper () ROWS BY_TEAM {
        const BY_TEAM: Index<u32, Plain, u64> = Index::new(2, |_, row| Some(group(row)));
        const ROWS: IndexedTable<u32, Plain> = IndexedTable::new(1, &[&BY_TEAM]);
        fn group(row: &Plain) -> u64 {
            row.team
        }
    }
    by_other_helper () ROWS {
        const BY_TEAM: Index<u32, Plain, u64> = Index::new(2, |_, row| Some(group(row)));
        const ROWS: IndexedTable<u32, Plain> = IndexedTable::new(1, &[&BY_TEAM]);
        fn group(row: &Plain) -> u64 {
            row.cents
        }
    }
    by_field () ROWS BY_TEAM {
        const BY_TEAM: Index<u32, Plain, u64> = Index::new(2, |_, row| Some(row.team));
        const ROWS: IndexedTable<u32, Plain> = IndexedTable::new(1, &[&BY_TEAM]);
    }
    idle_migration (schema = 2, migrates_from = [1]) ROWS {
        const ROWS: Table<u32, Signed> = Table::new(1);
        #[migrate]
        fn nothing(_: &mut dyn WriteStore, _: u32, _: Option<&[u8]>) -> Stepped {
            Ok(None)
        }
    }
    stepped (schema = 2, migrates_from = [1], serves = [1]) ROWS BY_TEAM {
        #[index(team)]
        const BY_TEAM: Index<u32, Plain, u64> = Index::new(2);
        #[table(id)]
        const ROWS: IndexedTable<u32, Plain> = IndexedTable::new(1, &[&BY_TEAM]);
        #[migrate]
        fn twice(_: &mut dyn WriteStore, _: u32, cursor: Option<&[u8]>) -> Stepped {
            Ok(cursor.is_none().then(|| vec![1]))
        }
    }
    converted (schema = 2) ROWS BY_TEAM {
        #[index(team)]
        const BY_TEAM: Index<u32, Signed, u64> = Index::new(2);
        #[table(id)]
        const ROWS: IndexedTable<u32, Signed> = IndexedTable::new(1, &[&BY_TEAM]);
        #[convert(ROWS, from = 1)]
        fn with_sign(old: Plain) -> Signed {
            convert(&old)
        }
    }
    converted_back () ROWS {
        const ROWS: Table<u32, Plain> = Table::new(1);
        #[convert(ROWS, from = 2)]
        fn without_sign(old: Signed) -> Plain {
            convert(&old)
        }
    }
    converted_key (schema = 2) ROWS {
        const ROWS: Table<u64, Plain> = Table::new(1);
        #[convert(ROWS, from = 1)]
        fn widened(id: u32, row: Plain) -> (u64, Plain) {
            (id.into(), row)
        }
    }
    rewritten (schema = 2, migrates_from = [1]) ROWS {
        const ROWS: Table<u32, Signed> = Table::new(1);
        #[migrate]
        fn by_hand(store: &mut dyn WriteStore, _: u32, _: Option<&[u8]>) -> Stepped {
            let old: Vec<_> = Table::<u32, Plain>::new(1).iter(store).collect();
            old.iter().for_each(|(id, row)| ROWS.put(store, id, &convert(row)));
            Ok(None)
        }
    }
}

type Stepped = Result<Option<Vec<u8>>, Failure>;
