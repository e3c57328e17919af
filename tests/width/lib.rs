//! The service of the benchmark of width. `service.ts` is its twin, and `services.py` derives the
//! later versions of both.

use quorate_guest::outbox::{Answer, Outbox, Request};
use quorate_guest::*;

const SHOP_COUNT: u32 = 1000;

#[derive(Clone, Data, Codec)]
struct Order {
    owner: u32,
    shop: u32,
    cents: u32,
    note: String,
}

#[derive(Data, Codec)]
struct Shop {
    region: u32,
}

#[derive(Clone, Data, Codec)]
struct Person {
    name: String,
    born: i64,
    biography: String,
}

#[derive(Default, Data, Codec)]
struct Tally {
    runs: u32,
    total: u32,
}

#[service]
mod width {
    use super::*;

    #[index(owner)]
    const BY_OWNER: Index<u32, Order, u32> = Index::new(2);
    #[table(id)]
    const ORDERS: IndexedTable<u32, Order> = IndexedTable::new(1, &[&BY_OWNER]);
    #[table(id)]
    const SHOPS: Table<u32, Shop> = Table::new(3);
    #[index(name)]
    const BY_NAME: Index<String, Person, String> = Index::new(8);
    #[table(email)]
    const PEOPLE: IndexedTable<String, Person> = IndexedTable::new(7, &[&BY_NAME]);
    const NOTES: Table<u32, String> = Table::new(4);
    const TALLY: Table<u8, Tally> = Table::new(5);
    const TIMERS: JobQueue<u32, u32> = JobQueue::new("timers");
    const PINGS: Outbox<u32, ()> = Outbox::new("pings", "sink");
    const TICKS: LiveTopic<u32> = LiveTopic::new("ticks");

    #[command]
    fn fill(store: &mut dyn WriteStore, low: u32, high: u32) -> u32 {
        for id in low..high {
            let owner = id.wrapping_mul(2_654_435_761);
            let note = format!("{id:080}");
            ORDERS.put(store, &id, &Order { owner, shop: id % SHOP_COUNT, cents: id % 997, note });
            if id < SHOP_COUNT {
                SHOPS.put(store, &id, &Shop { region: id % 10 });
            }
        }
        high
    }

    #[command]
    fn enrol(store: &mut dyn WriteStore, low: u32, high: u32) -> u32 {
        for id in low..high {
            let name = format!("n{:010}", id.wrapping_mul(2_654_435_761));
            let person = Person { name, born: -i64::from(id), biography: format!("é{id:0900}") };
            PEOPLE.put(store, &format!("p{id}@example.org"), &person);
        }
        high
    }

    #[query]
    fn by_key(store: &dyn ReadStore, low: u32, high: u32) -> Vec<Order> {
        ORDERS.scan_range(store, low..high).map(|(_, order)| order).collect()
    }

    #[query]
    fn by_index(store: &dyn ReadStore, rows: u32) -> Vec<Order> {
        BY_OWNER.all(store).take(rows as usize).filter_map(|id| ORDERS.get(store, &id)).collect()
    }

    #[query]
    fn scattered(store: &dyn ReadStore, ids: Vec<u32>) -> u32 {
        ids.iter().filter_map(|id| ORDERS.get(store, id)).map(|order| order.cents).sum()
    }

    /// Refuses a second run, which so cannot go unnoticed.
    #[command]
    fn put(store: &mut dyn WriteStore, id: u32, note: String) -> Result<u32, Failure> {
        if NOTES.contains(store, &id) {
            return Err(Failure::of(errors::DUPLICATE, format!("note {id} was put twice")));
        }
        NOTES.put(store, &id, &note);
        Ok(id)
    }

    /// Lets a visitor write a note, far from those of `put`.
    #[command(public)]
    fn sign(store: &mut dyn WriteStore, id: u16, note: String) {
        NOTES.put(store, &(u32::MAX - u32::from(id)), &note);
    }

    #[query(public)]
    fn note(store: &dyn ReadStore, id: u32) -> Option<String> {
        NOTES.get(store, &id)
    }

    #[command]
    fn schedule(store: &mut dyn WriteStore, low: u32, high: u32, due_ms: u64) {
        for id in low..high {
            TIMERS.put(store, &id, due_ms * 1000, &id);
        }
    }

    #[job(TIMERS)]
    fn ring(_: &Context, store: &mut dyn WriteStore, _: u32, amount: u32) -> Result<(), Failure> {
        count(store, amount);
        Ok(())
    }

    fn count(store: &mut dyn WriteStore, amount: u32) {
        let Tally { runs, total } = TALLY.get(store, &0).unwrap_or_default();
        TALLY.put(store, &0, &Tally { runs: runs + 1, total: total + amount });
    }

    #[command]
    fn ping(store: &mut dyn WriteStore, low: u32, high: u32) -> Result<(), Failure> {
        (low..high).try_for_each(|id| PINGS.send(store, &id, &(), Request::post("/ping")))
    }

    #[answer(PINGS)]
    fn pinged(store: &mut dyn WriteStore, _: u32, _: (), answer: Answer) {
        count(store, matches!(answer, Answer::Status(200, _)).into());
    }

    #[query]
    fn tally(store: &dyn ReadStore) -> Tally {
        TALLY.get(store, &0).unwrap_or_default()
    }

    #[command]
    fn tick(store: &mut dyn WriteStore, events: u32) {
        for number in 0..events {
            TICKS.publish(store, &number);
        }
    }
}

export!(width::Module);
