//! The part of the internal catalog in a pause of deletion, and in `MEND TIMES`.

use quorate_guest::{Job, WriteStore};

use super::bin::{self, AWAITED, BIN, Dropped, Kept};
use super::keys::SCHEDULES;
use super::model::{Database, Entry, Object, Partition, Table, View};
use super::schedule::Schedule;
use crate::shared::check::decoded_key;
use crate::shared::keys::tag;
use crate::shared::times::{Dated, Redating, dated};

/// Returns whether a job deletes something because of its age.
pub fn deletes_by_age(key: &[u8]) -> bool {
    key == [tag::BIN_JOB]
}

/// Mends a row of the internal catalog, and plans its job anew. Leaves any other row.
pub fn mend(store: &mut dyn WriteStore, (key, value): (&[u8], &[u8]), to: Redating) {
    const DECODE: &str = "stored keys decode";
    let new = match key[0] {
        tag::DATABASES => to.row::<Database>(value),
        tag::OBJECTS => to.row::<Object>(value),
        tag::OBJECT_NAMES => to.row::<Entry>(value),
        tag::SYNCHRONOUS => to.row::<View>(value),
        tag::PARTITIONS => to.row::<Partition>(value),
        tag::KEPT => to.row::<Kept>(value),
        tag::BIN => {
            let slot = decoded_key(&key[1..]).expect(DECODE);
            if let Some(new) = BIN.get(store, &slot).and_then(|old| to.value(&old)) {
                BIN.put(store, &slot, &new);
                // The job begins at the awaited time, and so would miss an earlier entry.
                let awaited_us = AWAITED.get(store, &0).unwrap_or(u64::MAX);
                bin::wait_for(store, awaited_us.min(new.at.time_us));
            }
            None
        }
        tag::SCHEDULES => {
            let place = decoded_key(&key[1..]).expect(DECODE);
            if let Some(mut new) = SCHEDULES.get(store, &place).and_then(|old| to.value(&old)) {
                (new.due_us, new.filled) = (Some(to.now_us), None);
                SCHEDULES.put(store, &place, &new);
                store.put_job(&Job { key: key.to_vec(), due_us: to.now_us, payload: Vec::new() });
            }
            None
        }
        _ => None,
    };
    new.iter().for_each(|new| store.put(key, new));
}

dated! {
    Database: created;
    Table: created, changed;
    View: created, changed;
    Entry: created_us, changed_us;
    Partition: created;
    Dropped: at;
    Schedule: set_us, ran_us;
}

impl Dated for Object {
    fn redate(&mut self, to: Redating) {
        match self {
            Self::Table(table) => table.redate(to),
            Self::View(view) => view.redate(to),
        }
    }
}

impl Dated for Kept {
    fn redate(&mut self, to: Redating) {
        match self {
            Self::Database(database) => database.redate(to),
            Self::Object(object) => object.redate(to),
            Self::Partition(partition) => partition.redate(to),
        }
    }
}
