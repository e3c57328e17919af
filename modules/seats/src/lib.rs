//! A service that reserves seats, in five versions, for the tests of applications.

pub mod by_hand;
pub mod journal;
#[cfg(test)]
mod tests;
pub mod wrapped;

use std::collections::BTreeMap;

use quorate_guest::*;

/// A reserved seat.
#[derive(Debug, Clone, PartialEq, Data)]
pub struct Seat {
    /// The name of the guest.
    pub guest: String,
    /// The number of the user who has reserved the seat.
    pub user: u64,
}
// The version that is written by hand has stored this layout.
versioned!(struct Seat { 1 = { guest, user } });

#[derive(Debug, Clone, PartialEq, Data, Codec)]
pub struct Show {
    pub genre: Genre,
    pub cents: BTreeMap<String, i64>,
    pub is_open: bool,
    pub note: Option<String>,
    pub parts: Vec<Self>,
}

#[derive(Debug, Clone, Copy, PartialEq, Data, Codec)]
pub enum Genre {
    Opera,
    Play,
}

#[derive(Debug, Clone, PartialEq, Data, Codec)]
pub enum Change {
    Reserved { show: String, seat: u32 },
    Cleared,
}

/// Reserves seats for shows.
#[service]
pub mod first {
    use super::*;

    #[index(guest)]
    const BY_GUEST: Index<(String, u32), Seat, String> = Index::new(2);
    #[table(show, seat)]
    pub const SEATS: IndexedTable<(String, u32), Seat> = IndexedTable::new(1, &[&BY_GUEST]);
    #[table(name, visible = |context, _, show| show.is_open || context.may("OPERATE"))]
    const SHOWS: Table<String, Show> = Table::new(3);

    /// Each change of the seats.
    const CHANGES: LiveTopic<Change> = LiveTopic::new("changes");
    /// A seat that the user has reserved.
    const TICKETS: LiveTopic<Seat> = LiveTopic::new("tickets");
    const NOTICES: LiveTopic<String> = LiveTopic::new("notices");

    /// Reserves a free seat.
    #[command]
    fn reserve(
        context: &Context,
        store: &mut dyn WriteStore,
        show: String,
        seat: u32,
        guest: String,
    ) -> Result<Seat, Failure> {
        let (place, ticket) = ((show.clone(), seat), Seat { guest, user: context.caller.id });
        if SEATS.contains(store, &place) {
            return Err(Failure::of(errors::DUPLICATE, format!("seat {seat} is taken")));
        }
        SEATS.put(store, &place, &ticket);
        CHANGES.publish(store, &Change::Reserved { show, seat });
        TICKETS.publish_to(store, &[ticket.user], &ticket);
        Ok(ticket)
    }

    /// Reserves seats from `first` on, each for a guest of its own.
    #[command]
    fn fill(store: &mut dyn WriteStore, show: String, first: u32, count: u16) {
        for seat in (first..=u32::MAX).take(count.into()) {
            let ticket = Seat { guest: format!("guest {seat}"), user: 0 };
            SEATS.put(store, &(show.clone(), seat), &ticket);
        }
    }

    /// Frees all seats of a show, in the background.
    #[command(frees_space)]
    fn clear(store: &mut dyn WriteStore, show: String) {
        store.put_job(&Job { key: show.into_bytes(), due_us: 0, payload: Vec::new() });
    }

    #[run_job]
    fn clear_some(
        _: &Context,
        store: &mut dyn WriteStore,
        key: &[u8],
        _: &[u8],
    ) -> Result<(), Failure> {
        const STEP_ROWS: usize = 200;
        let show = String::from_utf8_lossy(key).into_owned();
        let places: Vec<_> = SEATS.scan_prefix(store, &show).take(STEP_ROWS).collect();
        for (place, _) in &places {
            SEATS.delete(store, place);
        }
        if places.len() == STEP_ROWS {
            clear(store, show);
        } else {
            CHANGES.publish(store, &Change::Cleared);
        }
        Ok(())
    }

    /// Stores a show, and returns the show that had the name before.
    #[command]
    fn announce(store: &mut dyn WriteStore, name: String, show: Show) -> Option<Show> {
        let before = SHOWS.get(store, &name);
        SHOWS.put(store, &name, &show);
        before
    }

    /// Sends a text to all users, or to those with a role.
    #[command]
    fn notify(context: &Context, store: &mut dyn WriteStore, text: String, role: Option<String>) {
        match role.map(|role| context.find_role(&role)) {
            Some(role) => NOTICES.publish_to(store, role.as_slice(), &text),
            None => NOTICES.publish(store, &text),
        }
    }

    /// Returns the reserved seats of a show.
    #[query]
    fn taken(store: &dyn ReadStore, show: String) -> Vec<u32> {
        SEATS.scan_prefix(store, &show).map(|((_, seat), _)| seat).collect()
    }
}

#[service(version = "2.0.0")]
pub mod second {
    use super::*;

    #[index(user, show)]
    const BY_USER: Index<(String, u32), Seat, (u64, String)> = Index::new(4);
    #[table(show, seat)]
    const SEATS: IndexedTable<(String, u32), Seat> = IndexedTable::new(1, &[&BY_USER]);

    const CHANGES: LiveTopic<Change> = LiveTopic::new("changes");

    #[command]
    fn reserve(store: &mut dyn WriteStore, show: String, seat: u32, cents: i64) -> i64 {
        SEATS.put(store, &(show.clone(), seat), &Seat { guest: String::new(), user: 0 });
        CHANGES.publish(store, &Change::Reserved { show, seat });
        cents
    }

    /// Returns the seats of a user in a show. Panics if there is none.
    #[command]
    fn claim(store: &mut dyn WriteStore, user: u64, show: String) -> Vec<u32> {
        seats_of(store, user, show)
    }

    #[query]
    fn seats_of(store: &dyn ReadStore, user: u64, show: String) -> Vec<u32> {
        let seats = Vec::from_iter(BY_USER.keys(store, &(user, show)).map(|(_, seat)| seat));
        assert!(!seats.is_empty(), "the user has no seat");
        seats
    }

    #[query]
    fn taken(store: &dyn ReadStore, show: String, from: Option<u32>) -> Vec<u32> {
        let seats = SEATS.scan_prefix(store, &show).map(|((_, seat), _)| seat);
        seats.filter(|seat| Some(*seat) >= from).collect()
    }
}

#[cfg(not(any(feature = "by-hand", feature = "journal", feature = "v2", feature = "wrapped")))]
export!(first::Module);
#[cfg(all(
    feature = "journal",
    not(any(feature = "by-hand", feature = "v2", feature = "wrapped"))
))]
export!(journal::Module);
#[cfg(all(feature = "wrapped", not(any(feature = "by-hand", feature = "v2"))))]
export!(wrapped::Module);
#[cfg(all(feature = "by-hand", not(feature = "v2")))]
export!(by_hand::Module);
#[cfg(feature = "v2")]
export!(second::Module);
