//! Copies a state of release df14fc4, with the rows of the host in the layout of the second level.
//! The keys here are those of that level; a later level changes rows by its own commands.

use bytes::Bytes;
use quorate_wire::{Codec, DecodeError, Description, Reader};

use super::catalog;
use super::entries::{manifest, optional_digest, order};
use super::{ConvertError, Progress, Report};
use crate::format2::modules::CATALOG_SCHEMAS;
use crate::state_machine::{Activation, Migration, Scheduled, key_name};
use crate::storage::StateStore;
use crate::types::{Level, Lsn, ModuleDigest, Pages, Range, View, Writes};

/// The first byte of the keys that are local to a frontend.
pub const LOCAL: u8 = 0x0c;
/// The key of the scheduled activation.
pub const SCHEDULED: &[u8] = &[0x03, 4];
const ACTIVE: &[u8] = &[0x03, 1];
const MANIFESTS: &[u8] = &[0x02, 0];
const LEVEL: &[u8] = &[0x00, 5];
const QUARANTINE: &[u8] = &[LOCAL, 2];
/// Limits for the rows that are read or written at once.
const PAGE_ROWS: usize = 4096;
const PAGE_BYTES: usize = 4 << 20;

/// Returns the rows with `low <= key < high`.
pub fn between<'a>(view: &'a dyn View, low: &[u8], high: &[u8]) -> Pages<'a> {
    Pages::new(view, Range { low, high, reverse: false }, PAGE_ROWS, PAGE_BYTES)
}

/// Writes rows to a state in portions.
pub struct Portions<'a> {
    state: &'a dyn StateStore,
    report: Report<'a>,
    writes: Writes,
    bytes: usize,
}

impl<'a> Portions<'a> {
    pub fn new(state: &'a dyn StateStore, report: Report<'a>) -> Self {
        Self { state, report, writes: Writes::new(), bytes: 0 }
    }

    pub fn put(
        &mut self,
        key: impl Into<Bytes>,
        row: impl Into<Bytes>,
    ) -> Result<(), ConvertError> {
        let (key, row) = (key.into(), row.into());
        self.bytes += key.len() + row.len();
        self.writes.insert(key, Some(row));
        if self.bytes < PAGE_BYTES { Ok(()) } else { self.commit() }
    }

    pub fn commit(&mut self) -> Result<(), ConvertError> {
        (self.report)(Progress::Advanced(self.writes.len() as u64));
        self.bytes = 0;
        Ok(self.state.commit(std::mem::take(&mut self.writes))?)
    }
}

/// Copies all replicated rows to an empty state.
pub fn copy(old: &dyn View, new: &dyn StateStore, report: Report<'_>) -> Result<(), ConvertError> {
    if old.get(QUARANTINE)?.is_some() {
        return Err(ConvertError::damaged("the state is quarantined"));
    }
    let active_offset = if is_catalog_active(old)? { CATALOG_SCHEMAS } else { 0 };
    let mut out = Portions::new(new, report);
    for pair in between(old, &[], &[0xff]) {
        let (key, row) = pair?;
        if key.first() != Some(&LOCAL) {
            let (key, row) = converted(key.clone(), row, active_offset).map_err(|error| {
                ConvertError::damaged(format!("cannot read the row '{}': {error}", key_name(&key)))
            })?;
            out.put(key, row)?;
        }
    }
    // The modules of that release run from this level on.
    out.put(LEVEL, Level::SECOND.pack())?;
    out.commit()
}

fn is_catalog_active(old: &dyn View) -> Result<bool, ConvertError> {
    let Some(active) = old.get(ACTIVE)? else { return Ok(false) };
    let row = old.get(&[MANIFESTS, active.get(..32).unwrap_or_default()].concat())?;
    let description = row.and_then(|row| {
        Description::unpack(&manifest(&mut Reader::new(&row)).ok()?.description).ok()
    });
    Ok(description.is_some_and(|description| description.name == catalog::NAME))
}

/// Converts a row. The schema numbers of the old catalog get the offset with which it runs now;
/// `active_offset` is that of the active module.
fn converted(key: Bytes, row: Bytes, active_offset: u32) -> Result<(Bytes, Bytes), DecodeError> {
    let shifted = |schema: u32, offset| schema.checked_add(offset).ok_or(DecodeError::Range);
    let mut input = Reader::new(&row);
    let packed = match &key[..] {
        [0x02, 0, ..] => manifest(&mut input)?.pack(),
        [0x03, 0, place @ ..] => {
            let mut place = Reader::new(place);
            let lsn = Lsn(u64::from_be_bytes(place.array()?));
            let index = u32::from_be_bytes(place.array()?);
            let key = [&key[..10], &index.wrapping_add(1).to_be_bytes()[..]].concat();
            return Ok((key.into(), activation(lsn, index, input)?.pack().into()));
        }
        ACTIVE => {
            let (digest, schema, since) = <(ModuleDigest, u32, Lsn)>::decode(&mut input)?;
            (digest, shifted(schema, active_offset)?, since).pack()
        }
        catalog::SCHEMA => shifted(u32::decode(&mut input)?, CATALOG_SCHEMAS)?.pack(),
        [0x03, 3] => {
            let old = Migration::decode(&mut input)?;
            Migration { from: shifted(old.from, active_offset)?, ..old }.pack()
        }
        SCHEDULED => {
            let (since, caller) = Codec::decode(&mut input)?;
            let (order, time_us) = (order(&mut input)?, padded(&mut input)?);
            Scheduled { since, caller, order, time_us }.pack()
        }
        // A recovery has its LSN in the row too.
        [0x07, lsn @ ..] => {
            let lsn = u64::from_be_bytes(Codec::unpack(lsn)?);
            return Ok((key, [&lsn.pack()[..], &row[..]].concat().into()));
        }
        // A join nonce.
        [0x08, ..] => u64::from_be_bytes(input.array()?).pack(),
        [0x00, 0..=5] | [0x02, 1..=5, ..] | [0x03, 2, ..] => return Ok((key, row)),
        [0x01 | 0x04..=0x06 | 0x09 | 0x10, ..] => return Ok((key, row)),
        other => return Err(DecodeError::Unknown(other.first().copied().unwrap_or_default())),
    };
    input.finish()?;
    Ok((key, packed.into()))
}

fn activation(lsn: Lsn, index: u32, mut input: Reader<'_>) -> Result<Activation, DecodeError> {
    let (time_us, caller) = Codec::decode(&mut input)?;
    let (from, to) = (optional_digest(&mut input)?, Codec::decode(&mut input)?);
    let (schema_from, schema_to) = (padded(&mut input)?, padded(&mut input)?);
    let outcome = input.whole()?;
    Ok(Activation { lsn, index, time_us, caller, from, to, schema_from, schema_to, outcome })
}

/// Decodes an optional number, for which a 0 is stored if it is absent.
fn padded<T: Codec>(input: &mut Reader<'_>) -> Result<Option<T>, DecodeError> {
    let (is_present, number) = <(bool, T)>::decode(input)?;
    Ok(is_present.then_some(number))
}
