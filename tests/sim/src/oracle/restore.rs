//! Passes the surviving history on to the oracle of a restored cluster.

use bytes::Bytes;
use quorate::storage::log::unseal_entry;
use quorate::types::{Entry, EntryPayload, StateDigest};

use super::Oracle;

impl Oracle {
    /// Returns the committed entries up to an LSN, and the digest of the state after them.
    pub fn backup(&self, last: u64) -> (Vec<Entry>, Option<StateDigest>) {
        let entries = (0..=last).map(|index| entry_of(index, &self.record(index)));
        (entries.collect(), self.committed[&last].digest)
    }

    /// Takes the entries up to `kept` from the oracle of the lost history, and the later ones up to
    /// `last` from the log of the first host. No majority has committed those, and no legal step
    /// leads to their membership, so only the model checks them.
    pub fn inherit(&mut self, lost: &Self, kept: u64, last: u64) {
        for index in 0..=last {
            let (record, outcomes) = if index <= kept {
                (lost.record(index), lost.committed[&index].outcomes.clone())
            } else {
                let record = self.disk(0).log.synced(index).expect("the restore has written it");
                (record, Vec::new().into())
            };

            let entry = entry_of(index, &record);
            let leader = entry.log_id.leader_id;
            self.records.insert((index, leader), record.clone());
            if let EntryPayload::Membership(membership) = &entry.payload {
                self.memberships.entry(index).or_default().insert(leader, membership.clone());
            }
            self.commit(&entry, record, outcomes, || None);
        }
    }
}

fn entry_of(index: u64, record: &Bytes) -> Entry {
    unseal_entry(index, record).expect("a committed record is whole")
}
