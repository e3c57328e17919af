//! Schema 2.

use std::collections::BTreeMap;

use quorate_guest::*;

/// The goods of one kind in one aisle.
#[derive(Clone, Data, Codec)]
struct Stock {
    /// The number of pieces.
    count: i64,
    #[renamed_from(label)]
    brand: String,
    keeper: Option<u64>,
}

#[derive(Codec)]
struct OldStock {
    count: u32,
    label: String,
}

#[derive(Data, Codec)]
struct Supplier {
    since: u32,
}

#[derive(Clone, Copy, PartialEq, Data, Codec, Key)]
enum Stage {
    Open,
    #[renamed_from(Late)]
    Overdue,
}

#[derive(Clone, Copy, Data, Codec, Key)]
struct OrderId(Uuid);

/// An order of a user.
///
/// Only that user sees it.
#[derive(Clone, Data, Codec)]
struct Order {
    user: u64,
    stage: Stage,
    priority: i32,
    placed_ms: u64,
    parcel: Parcel,
}

#[derive(Clone, Data, Codec)]
enum Parcel {
    Envelope,
    Crate { tags: BTreeMap<String, u128>, note: Option<Option<String>>, within: Vec<Parcel> },
    Sealed { seal: Vec<u8>, is_fragile: bool, layers: u8 },
}

#[derive(Data)]
struct Moved {
    item: String,
    count: i64,
}

const PAGE_ROWS: usize = 20;

/// Keeps goods and their orders.
#[service(schema = 2, migrates_from = [1], guarded = true)]
pub mod depot {
    use super::*;

    /// The macro does not read the source of an index with this type. So the layout has none, as
    /// that of a script has none.
    type ByUrgency = Index<OrderId, Order, (i32, u64)>;

    #[index(brand, aisle)]
    const BY_BRAND: Index<(u16, String), Stock, (String, u16)> = Index::new(2);
    #[index(keeper)]
    const BY_KEEPER: Index<(u16, String), Stock, u64> = Index::new(3);
    #[table(aisle, item, visible = |_, _, _| true)]
    #[renamed_from(SHELVES)]
    const STOCK: IndexedTable<(u16, String), Stock> =
        IndexedTable::new(1, &[&BY_BRAND, &BY_KEEPER]);
    #[table(code, visible = |_, _, _| true)]
    const SUPPLIERS: Table<String, Supplier> = Table::new(4);
    #[table(name, visible = |_, _, _| true)]
    const COUNTERS: Table<String, i64> = Table::new(5);

    #[index(stage)]
    const BY_STAGE: Index<OrderId, Order, Stage> = Index::new(7);
    const BY_URGENCY: ByUrgency = Index::new(8, |_, order| {
        (order.stage == Stage::Open).then_some((order.priority, order.placed_ms))
    });
    #[table(id, visible = |context, _, order| order.user == context.caller.id)]
    const ORDERS: IndexedTable<OrderId, Order> = IndexedTable::new(6, &[&BY_STAGE, &BY_URGENCY]);

    /// Goods that have moved.
    const MOVES: LiveTopic<Moved> = LiveTopic::new("moves");
    const REMINDERS: LiveTopic<OrderId> = LiveTopic::new("reminders");
    const DEADLINES: JobQueue<(u64, OrderId), i32> = JobQueue::new("deadlines");

    fn stock_of(store: &dyn ReadStore, aisle: u16, item: &str) -> Result<Stock, Failure> {
        let missing = || Failure::of(errors::NOT_FOUND, format!("aisle {aisle} has no '{item}'"));
        STOCK.get(store, &(aisle, item.to_owned())).ok_or_else(missing)
    }

    /// Sets the stock of an item. The caller needs the privilege OPERATE.
    #[command]
    fn receive(
        context: &Context,
        store: &mut dyn WriteStore,
        aisle: u16,
        item: String,
        stock: Stock,
    ) -> Result<(), Failure> {
        if !context.may("OPERATE") {
            let name = context.name_of(context.caller.id).unwrap_or_default();
            return Err(Failure::of(errors::DENIED, format!("{name} may not receive goods")));
        }
        STOCK.put(store, &(aisle, item), &stock);
        Ok(())
    }

    /// Moves pieces to another aisle, and returns how many are left.
    #[command]
    fn shift(
        store: &mut dyn WriteStore,
        item: String,
        from: u16,
        to: u16,
        count: i64,
    ) -> Result<i64, Failure> {
        let mut source = stock_of(store, from, &item)?;
        source.count -= count;
        STOCK.put(store, &(from, item.clone()), &source);
        if source.count < 0 {
            return Err(Failure::of(
                errors::OUT_OF_RANGE,
                format!("{} pieces are missing", -source.count),
            ));
        }
        let mut target = stock_of(store, to, &item)?;
        target.count += count;
        STOCK.put(store, &(to, item.clone()), &target);
        MOVES.publish(store, &Moved { item, count });
        Ok(source.count)
    }

    #[command]
    fn order(
        context: &Context,
        store: &mut dyn WriteStore,
        parcel: Parcel,
        priority: Option<i32>,
        due_ms: u32,
    ) -> OrderId {
        let (id, user, placed_ms) =
            (OrderId(context.uuid(0)), context.caller.id, context.time_us / 1000);
        let priority = priority.unwrap_or(0);
        ORDERS.put(store, &id, &Order { user, stage: Stage::Open, priority, placed_ms, parcel });
        DEADLINES.put(store, &(user, id), (placed_ms + u64::from(due_ms)) * 1000, &priority);
        COUNTERS.put(store, &"last order".to_owned(), &context.lsn.cast_signed());
        id
    }

    #[job(DEADLINES)]
    fn remind(
        _: &Context,
        store: &mut dyn WriteStore,
        (user, id): (u64, OrderId),
        priority: i32,
    ) -> Result<(), Failure> {
        if let Some(order) = ORDERS.get(store, &id) {
            ORDERS.put(store, &id, &Order { stage: Stage::Overdue, priority: -priority, ..order });
            REMINDERS.publish_to(store, &[user], &id);
        }
        Ok(())
    }

    /// Removes some orders in a stage, and returns their number.
    #[command(frees_space)]
    fn purge(store: &mut dyn WriteStore, stage: Stage) -> u32 {
        let ids: Vec<_> = BY_STAGE.keys(store, &stage).take(PAGE_ROWS).collect();
        for id in &ids {
            let order = ORDERS.delete(store, id).expect("the index names an order");
            DEADLINES.delete(store, &(order.user, *id));
        }
        ids.len() as u32
    }

    /// Returns the open orders with at least this priority, the most urgent one first.
    #[query]
    fn urgent(store: &dyn ReadStore, priority: i32) -> Vec<Order> {
        let ids = BY_URGENCY.keys_range(store, priority..).rev().take(PAGE_ROWS);
        ids.filter_map(|id| ORDERS.get(store, &id)).collect()
    }

    /// Returns the items of an aisle that follow an item.
    #[query]
    fn items(store: &dyn ReadStore, aisle: u16, after: String) -> Vec<String> {
        let later = (std::ops::Bound::Excluded((aisle, after)), std::ops::Bound::Unbounded);
        let own = STOCK.scan_range(store, later).take_while(|((found, _), _)| *found == aisle);
        own.take(PAGE_ROWS).map(|((_, item), _)| item).collect()
    }

    /// Counts the pieces of a brand in each aisle.
    #[query]
    fn pieces(store: &dyn ReadStore, brand: String) -> BTreeMap<String, i64> {
        let mut sums = BTreeMap::new();
        for key in BY_BRAND.keys_prefix(store, &brand) {
            let count = STOCK.get(store, &key).map_or(0, |stock| stock.count);
            *sums.entry(key.0.to_string()).or_default() += count;
        }
        sums
    }

    /// Returns a stock that a user keeps.
    #[query]
    fn kept(context: &Context, store: &dyn ReadStore, user: String) -> Option<Stock> {
        STOCK.get(store, &BY_KEEPER.first(store, &context.find_user(&user, "%")?)?)
    }

    #[convert(STOCK, from = 1)]
    fn with_debts(old: OldStock) -> Stock {
        Stock { count: old.count.into(), brand: old.label, keeper: None }
    }

    #[convert(SUPPLIERS, from = 1)]
    fn with_codes(id: u32, supplier: Supplier) -> (String, Supplier) {
        (format!("S-{id}"), supplier)
    }

    #[migrate]
    fn negate_counters(
        store: &mut dyn WriteStore,
        _: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        let page = Table::<String, u32>::new(5).page(store, cursor, 100);
        for (name, count) in page.entries {
            COUNTERS.put(store, &name, &-i64::from(count));
        }
        Ok(page.next)
    }

    #[check]
    fn has_no_debts(store: &dyn ReadStore, cursor: Option<&[u8]>) -> Result<CheckPage, Failure> {
        let page = STOCK.page(store, cursor, 100);
        let short = page.entries.into_iter().filter(|(_, stock)| stock.count < 0);
        let findings = short.map(|((_, item), _)| Finding {
            severity: Severity::Error,
            key: Vec::new(),
            note: format!("'{item}' is short"),
        });
        Ok(CheckPage { findings: findings.collect(), next: page.next })
    }
}
