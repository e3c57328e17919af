//! Schema 1: the rows that the second version converts and migrates. It has no index.

use quorate_guest::*;

#[derive(Data, Codec)]
struct Stock {
    count: u32,
    label: String,
}

#[derive(Data, Codec)]
struct Supplier {
    since: u32,
}

#[service(version = "1.0.0", guarded = true)]
pub mod depot {
    use super::*;

    #[table(aisle, item)]
    const SHELVES: Table<(u16, String), Stock> = Table::new(1);
    #[table(id)]
    const SUPPLIERS: Table<u32, Supplier> = Table::new(4);
    #[table(name)]
    const COUNTERS: Table<String, u32> = Table::new(5);

    /// Adds the rows with these numbers to each table.
    #[command]
    fn fill(store: &mut dyn WriteStore, first: u32, count: u32) {
        for id in first..first + count {
            let stock = Stock { count: id, label: format!("label {}", id % 7) };
            SHELVES.put(store, &((id % 3) as u16, format!("item {id}")), &stock);
            SUPPLIERS.put(store, &id, &Supplier { since: 1900 + id % 100 });
            COUNTERS.put(store, &format!("counter {id}"), &id);
        }
    }
}
