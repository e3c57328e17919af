//! The outcomes of requests that clients may repeat. If a leader fails or an answer is late, a
//! client sends its command again, and the log may contain it twice. Only the first one runs. The
//! second one returns the outcome of the first. A client here is one start of a frontend, which
//! proposes commands for its own clients.
//!
//! Each row belongs to one client and one entry. It contains the outcomes of the client's requests
//! in that entry, and the client's floor: the lowest sequence number whose outcome the client may
//! still need. A row is removed when the floor is above all its requests. The newest row of a
//! client always stays, because it contains the floor. So a table that is loaded from the rows
//! makes the same decisions as the table that wrote them.
//!
//! The number of clients, the number of outcomes and the size of replies are limited. Only the log
//! decides which outcomes are removed at a limit, so all frontends remove the same ones.

use std::collections::{BTreeMap, BTreeSet};

use quorate_wire::{Codec, Reader, Reply, codec, errors};

use super::keys;
use super::rows;
use crate::types::{Lsn, Outcome, RequestId, View, ViewError};
use crate::wasm::Overlay;

/// Maximum number of clients that are remembered. Beyond it the client unused for the longest (by
/// LSN) is forgotten, and a repeated request of that client runs again. This is safe in practice: a
/// client is one start of one frontend, and repeats requests within seconds.
pub const CLIENTS_MAX: usize = 1024;

/// Maximum number of outcomes that are remembered per client. Beyond it the outcome with the lowest
/// sequence number is forgotten, and its request is rejected as stale if it is repeated. A frontend
/// must therefore never have this many requests under way.
pub const OUTCOMES_PER_CLIENT_MAX: usize = 8192;

/// Maximum number of outcomes that are remembered in total. Beyond it whole clients are forgotten,
/// as for [`CLIENTS_MAX`].
pub const OUTCOMES_MAX: usize = 1 << 18;

/// Longest reply that is remembered, in bytes. The repetition of a request with a longer reply
/// returns a warning instead of the reply.
pub const REPLY_BYTES_KEPT_MAX: usize = 4 << 10;

/// The outcomes of the requests that clients may repeat, and each client's floor.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Requests {
    clients: BTreeMap<u64, Client>,
    /// All clients, sorted by the LSN of the entry that used them last.
    clients_by_last_use: BTreeSet<(Lsn, u64)>,
    outcomes: usize,
    /// The clients with requests in the current entry.
    touched: BTreeSet<u64>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Client {
    floor: u64,
    /// The LSN of the last entry with a request of this client.
    used: Lsn,
    outcomes: BTreeMap<u64, (Lsn, Outcome)>,
    /// The LSNs of the client's rows, each with the number of outcomes that are still remembered.
    rows: BTreeMap<Lsn, usize>,
    /// The LSNs of rows whose last outcome was forgotten in the current entry.
    emptied: Vec<Lsn>,
    /// The sequence numbers of requests that ran in the current entry.
    ran: Vec<u64>,
}

/// The requests of a client that ran in one entry, with their outcomes.
pub struct RequestsRow {
    /// The client's floor as of that entry.
    floor: u64,
    /// The sequence numbers of the requests, with their outcomes.
    pub outcomes: Vec<(u64, Outcome)>,
}
codec!(struct RequestsRow { floor, outcomes });

/// The decision about a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Admission {
    /// The request has not run yet. The caller must run it, then call [`Requests::remember`].
    Run,
    /// The request ran before, at this LSN and with this outcome.
    Repeated(Lsn, Outcome),
    /// The outcome was forgotten, because the client has received it or has too many.
    Stale,
}

impl Requests {
    /// Rebuilds the table from its rows.
    pub fn load(view: &dyn View) -> Result<Self, ViewError> {
        let mut table = Self::default();
        let read_key = |key: &mut Reader<'_>| Ok((rows::number(key)?, Lsn(rows::number(key)?)));
        for ((id, lsn), row) in rows::map(view, keys::REQUESTS, read_key)? {
            table.clients.entry(id).or_default().add_row(lsn, row);
        }
        for (id, client) in &mut table.clients {
            client.forget_below(client.floor);
            client.emptied.clear();
            table.clients_by_last_use.insert((client.used, *id));
            table.outcomes += client.outcomes.len();
        }
        Ok(table)
    }

    /// Decides whether a request runs, was run before or is stale. Before that, raises its client's
    /// floor to `floor` and forgets all outcomes below it.
    pub fn admit(&mut self, request: RequestId, floor: u64) -> Admission {
        self.touched.insert(request.client);
        let client = self.clients.entry(request.client).or_default();
        self.outcomes -= client.forget_below(floor);
        if request.sequence < client.floor {
            return Admission::Stale;
        }
        match client.outcomes.get(&request.sequence) {
            Some((lsn, outcome)) => Admission::Repeated(*lsn, outcome.clone()),
            None => Admission::Run,
        }
    }

    /// Remembers the outcome of a request that ran in entry `lsn`.
    pub fn remember(&mut self, request: RequestId, lsn: Lsn, outcome: &Outcome) {
        let client = self.clients.entry(request.client).or_default();
        let earlier = client.outcomes.insert(request.sequence, (lsn, kept(lsn, outcome)));
        assert!(earlier.is_none(), "request {request} ran twice");
        *client.rows.entry(lsn).or_default() += 1;
        client.ran.push(request.sequence);
        self.outcomes += 1;
        if client.outcomes.len() > OUTCOMES_PER_CLIENT_MAX
            && let Some(lowest) = client.outcomes.keys().next().copied()
        {
            self.outcomes -= client.forget_below(lowest + 1);
        }
    }

    /// Ends entry `lsn`: writes its rows, removes rows without outcomes, and enforces the limits.
    pub fn end_entry(&mut self, lsn: Lsn, overlay: &mut Overlay) {
        for id in std::mem::take(&mut self.touched) {
            let Some(client) = self.clients.get_mut(&id) else { continue };
            self.clients_by_last_use.remove(&(client.used, id));
            self.clients_by_last_use.insert((lsn, id));
            client.write_row(id, lsn, overlay);
        }
        while self.clients.len() > CLIENTS_MAX
            || (self.outcomes > OUTCOMES_MAX && self.clients.len() > 1)
        {
            let Some((_, id)) = self.clients_by_last_use.pop_first() else { break };
            let Some(client) = self.clients.remove(&id) else { break };
            self.outcomes -= client.outcomes.len();
            client.rows.keys().for_each(|lsn| overlay.delete(keys::requests(id, *lsn)));
        }
    }
}

impl Client {
    /// Raises the client's floor (the lowest sequence number whose outcome it may still ask for)
    /// and returns the number of outcomes that were forgotten.
    fn forget_below(&mut self, floor: u64) -> usize {
        self.floor = self.floor.max(floor);
        let mut forgotten = 0;
        while let Some(lowest) = self.outcomes.first_entry()
            && *lowest.key() < self.floor
        {
            let (lsn, _) = lowest.remove();
            forgotten += 1;
            if let Some(left) = self.rows.get_mut(&lsn) {
                *left -= 1;
                if *left == 0 {
                    self.emptied.push(lsn);
                }
            }
        }
        forgotten
    }

    fn write_row(&mut self, id: u64, lsn: Lsn, overlay: &mut Overlay) {
        self.rows.entry(lsn).or_default();
        // The row that was the newest until now may have no outcomes.
        self.emptied.push(self.used);
        for emptied in std::mem::take(&mut self.emptied) {
            if emptied != lsn && self.rows.get(&emptied) == Some(&0) {
                self.rows.remove(&emptied);
                overlay.delete(keys::requests(id, emptied));
            }
        }
        self.used = lsn;
        let ran = std::mem::take(&mut self.ran);
        let kept = ran.iter().filter_map(|seq| Some((*seq, self.outcomes.get(seq)?.1.clone())));
        let row = RequestsRow { floor: self.floor, outcomes: kept.collect() };
        overlay.put(keys::requests(id, lsn), row.pack().into());
    }

    fn add_row(&mut self, lsn: Lsn, row: RequestsRow) {
        self.floor = self.floor.max(row.floor);
        self.used = lsn;
        self.rows.insert(lsn, row.outcomes.len());
        let outcomes = row.outcomes.into_iter();
        self.outcomes.extend(outcomes.map(|(sequence, outcome)| (sequence, (lsn, outcome))));
    }
}

/// Returns what is remembered of an outcome. An applied command stays applied: a reply that is too
/// long becomes a warning, never an error. State digests cover its words at all levels.
pub fn kept(lsn: Lsn, outcome: &Outcome) -> Outcome {
    match outcome {
        Outcome::Applied(reply) if reply.len() > REPLY_BYTES_KEPT_MAX => without_reply(lsn),
        other => other.clone(),
    }
}

/// Returns the outcome that stands for a command of this entry whose reply was too long.
pub fn without_reply(lsn: Lsn) -> Outcome {
    let message =
        format!("the command was applied at LSN {lsn}, but its reply is no longer stored");
    Outcome::Applied(Reply::done().with_warning(errors::OTHER.number, message).pack().into())
}

#[cfg(test)]
mod tests;
