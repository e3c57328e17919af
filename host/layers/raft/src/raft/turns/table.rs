//! The leader's table of turns: for each key, the requests in the order in which they have asked.
//!
//! Each place has a lease, which its frontend renews by asking again. So the places of a frontend
//! that has died or is cut off end by themselves, and a call may be lost or repeated.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tonic::Status;

use crate::proto::peer::{TurnReply, TurnRequest, TurnStep};
use crate::types::{Lsn, NodeId};

/// Time for which a place lasts after the last call for it.
pub(super) const LEASE: Duration = Duration::from_secs(2);
/// Longest time that a call waits for the turn. The frontend then asks again, and keeps its place.
pub(super) const POLL_TIME: Duration = Duration::from_millis(500);
/// Maximum length of a key, in bytes.
const KEY_BYTES_MAX: usize = 256;
/// Maximum number of keys with places.
const KEYS_MAX: usize = 1 << 14;
/// Maximum number of places for one key. A frontend needs one.
const PLACES_MAX: usize = 1024;

/// The frontend and its number for a request.
type Ticket = (NodeId, u64);

/// The turns that this frontend grants.
#[derive(Default)]
pub(in crate::raft) struct Table(Mutex<Lines>);

#[derive(Default)]
struct Lines {
    by_key: BTreeMap<Bytes, Line>,
    /// The highest LSN of all turns. It stands for that of a key without places.
    lsn: Lsn,
}

struct Line {
    /// The tickets, and the ends of their leases. The first one has the turn.
    places: VecDeque<(Ticket, Instant)>,
    /// The LSN of the last turn. Its receivers are told when a place ends.
    lsn: watch::Sender<Lsn>,
}

impl Line {
    fn expire(&mut self, now: Instant) {
        self.places.retain(|(_, end)| *end > now);
    }
}

impl Table {
    /// Answers a call of a frontend, or of this one.
    pub async fn answer(&self, sender: NodeId, request: TurnRequest) -> Result<TurnReply, Status> {
        let ticket = (sender, request.ticket);
        let granted = match request.step() {
            TurnStep::Ask => {
                self.enter(&request.key, ticket)?;
                self.wait(&request.key, ticket).await
            }
            TurnStep::Renew => self.renew(&request.key, ticket).then_some(Lsn(0)),
            TurnStep::End => {
                self.end(&request.key, ticket, Lsn(request.lsn));
                None
            }
        };
        Ok(TurnReply { is_granted: granted.is_some(), lsn: granted.unwrap_or_default().0 })
    }

    /// Renews the place of a ticket, or adds one at the end.
    fn enter(&self, key: &[u8], ticket: Ticket) -> Result<(), Status> {
        if key.len() > KEY_BYTES_MAX {
            return Err(Status::invalid_argument("the key of the advisory lock is too long"));
        }
        let full = || Status::resource_exhausted("too many requests wait for advisory locks");
        let (mut lines, now) = (self.0.lock(), Instant::now());
        if lines.by_key.len() >= KEYS_MAX && !lines.by_key.contains_key(key) {
            lines.by_key.retain(|_, line| line.places.iter().any(|(_, end)| *end > now));
            if lines.by_key.len() >= KEYS_MAX {
                return Err(full());
            }
        }
        let lsn = lines.lsn;
        let new = || Line { places: VecDeque::new(), lsn: watch::Sender::new(lsn) };
        // The key of a message would keep the buffer of its connection.
        let line = lines.by_key.entry(Bytes::copy_from_slice(key)).or_insert_with(new);
        line.expire(now);
        match line.places.iter().position(|(other, _)| *other == ticket) {
            Some(at) => line.places[at].1 = now + LEASE,
            None if line.places.len() >= PLACES_MAX => return Err(full()),
            None => line.places.push_back((ticket, now + LEASE)),
        }
        Ok(())
    }

    /// Waits up to [`POLL_TIME`] for the turn. With the turn, returns the LSN of the last one.
    async fn wait(&self, key: &[u8], ticket: Ticket) -> Option<Lsn> {
        let latest = Instant::now() + POLL_TIME;
        loop {
            let (mut changes, lease_end) = {
                let mut lines = self.0.lock();
                let line = lines.by_key.get_mut(key)?;
                line.expire(Instant::now());
                let (first, lease_end) = *line.places.front()?;
                if first == ticket {
                    return Some(*line.lsn.borrow());
                }
                (line.lsn.subscribe(), lease_end)
            };
            if Instant::now() >= latest {
                return None;
            }
            let _ = timeout_at(latest.min(lease_end), changes.changed()).await;
        }
    }

    /// Renews the lease of a ticket. Returns whether it still has the turn.
    fn renew(&self, key: &[u8], ticket: Ticket) -> bool {
        let mut lines = self.0.lock();
        let first = lines.by_key.get_mut(key).and_then(|line| line.places.front_mut());
        let Some((_, end)) = first.filter(|(first, _)| *first == ticket) else { return false };
        *end = Instant::now() + LEASE;
        true
    }

    fn end(&self, key: &[u8], ticket: Ticket, lsn: Lsn) {
        let mut lines = self.0.lock();
        lines.lsn = lines.lsn.max(lsn);
        let Some(line) = lines.by_key.get_mut(key) else { return };
        line.places.retain(|(other, _)| *other != ticket);
        line.expire(Instant::now());
        line.lsn.send_modify(|last| *last = lsn.max(*last));
        if line.places.is_empty() {
            lines.by_key.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Calls for the key `t`, and returns the LSN of a grant.
    async fn call(table: &Table, node: u64, step: TurnStep, lsn: u64) -> Option<u64> {
        let request = TurnRequest { key: "t".into(), ticket: 7, step: step.into(), lsn };
        let reply = table.answer(NodeId(node), request).await.unwrap();
        reply.is_granted.then_some(reply.lsn)
    }

    #[tokio::test(start_paused = true)]
    async fn turns_come_in_the_order_of_the_first_calls_and_name_the_last_lsn() {
        let table = Table::default();
        assert_eq!(call(&table, 1, TurnStep::Ask, 0).await, Some(0));
        assert_eq!(call(&table, 3, TurnStep::Ask, 0).await, None);
        assert_eq!(call(&table, 2, TurnStep::Ask, 0).await, None);
        let began = Instant::now();
        let (third, _) =
            tokio::join!(call(&table, 3, TurnStep::Ask, 0), call(&table, 1, TurnStep::End, 40));
        assert_eq!((third, began.elapsed()), (Some(40), Duration::ZERO));
        assert_eq!(call(&table, 2, TurnStep::Ask, 0).await, None);
        call(&table, 3, TurnStep::End, 0).await;
        assert_eq!(call(&table, 2, TurnStep::Ask, 0).await, Some(40));
        call(&table, 2, TurnStep::End, 41).await;
        assert!(table.0.lock().by_key.is_empty());
        assert_eq!(call(&table, 1, TurnStep::Ask, 0).await, Some(41));
    }

    #[tokio::test(start_paused = true)]
    async fn a_turn_lasts_while_it_is_renewed_and_one_lease_longer() {
        let table = Table::default();
        call(&table, 1, TurnStep::Ask, 0).await.unwrap();
        for _ in 0..10 {
            assert_eq!(call(&table, 2, TurnStep::Ask, 0).await, None);
            call(&table, 1, TurnStep::Renew, 0).await.unwrap();
        }
        let silent = Instant::now();
        while call(&table, 2, TurnStep::Ask, 0).await.is_none() {
            assert!(silent.elapsed() <= LEASE);
        }
        assert!(silent.elapsed() >= LEASE);
        assert_eq!(call(&table, 1, TurnStep::Renew, 0).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_table_refuses_further_keys_until_leases_end() {
        let (table, ticket) = (Table::default(), (NodeId(1), 1));
        assert!(table.enter(&[0; KEY_BYTES_MAX + 1], ticket).is_err());
        for key in 0..KEYS_MAX {
            table.enter(&key.to_be_bytes(), ticket).unwrap();
        }
        assert!(table.enter(b"more", ticket).is_err());
        tokio::time::sleep(LEASE).await;
        table.enter(b"more", ticket).unwrap();
    }
}
