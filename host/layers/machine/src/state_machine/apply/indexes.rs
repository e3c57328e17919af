//! Builds the indexes of a service, and removes the keys of those that it no longer has.
//!
//! The activation takes the first steps, so a small table never has an incomplete index. The other
//! steps run between commands, as those of a migration from the module's own schema. Meanwhile
//! commands keep the index up to date, and reads use the table.

use quorate_wire::layout::IndexStep;
use quorate_wire::{Codec, DecodeError, Description, Reader, versioned};

use super::host::Host;
use crate::state_machine::layout::{Record, StoredRows};
use crate::types::{Feature, Outcome, Rejection, Scan};
use crate::wasm::{EntryContext, EntryRun, Fault};

// These limits change outcomes, so they belong to level 8.

/// The number of rows in one step.
const STEP_ROWS_MAX: u32 = 512;
/// The fuel that a step may need for a row. A module with little fuel gets fewer rows.
pub const ROW_FUEL: u64 = 50_000;

/// From level 9 on, a step that runs out of fuel is repeated with this many times fewer rows.
const STEP_DIVISOR: u32 = 8;

/// The position of the work on one index: the cursor in the row of the migration.
struct IndexWork {
    tag: u8,
    /// False while the keys from earlier versions are removed.
    is_cleared: bool,
    at: Option<Vec<u8>>,
}
versioned!(struct IndexWork { 1 = { tag, is_cleared, at } });

impl IndexWork {
    /// Returns the cursor. The number of rows follows only if a step has run out of fuel, so the
    /// cursors of level 8 keep their bytes.
    fn cursor(&self, reduced_rows: Option<u32>) -> Vec<u8> {
        [self.pack(), reduced_rows.map(|rows| rows.pack()).unwrap_or_default()].concat()
    }

    fn of_cursor(cursor: &[u8]) -> Result<(Self, Option<u32>), DecodeError> {
        let mut input = Reader::new(cursor);
        let work = Self::decode(&mut input)?;
        Ok((work, if input.is_done() { None } else { Some(input.whole()?) }))
    }
}

/// Returns the cursor of the first step that a record asks for.
pub fn first_step(record: &Record) -> Option<Vec<u8>> {
    let tag = *record.incomplete.first().or(record.abandoned.first())?;
    Some(IndexWork { tag, is_cleared: false, at: None }.pack())
}

impl Host<'_> {
    /// Takes one step, and returns the cursor of the next. The inner error is the outcome of a call
    /// that failed.
    pub fn index_step(
        &mut self,
        run: &mut EntryRun,
        description: &Description,
        cursor: &[u8],
    ) -> Result<Result<Option<Vec<u8>>, Outcome>, Fault> {
        let Description { name, schema, limits, .. } = description;
        let (IndexWork { tag, is_cleared, at }, mut reduced_rows) = IndexWork::of_cursor(cursor)
            .map_err(|error| Fault(format!("cannot read the progress of an index: {error}")))?;
        let next = if is_cleared {
            let usual_rows = (limits.fuel / ROW_FUEL).clamp(1, STEP_ROWS_MAX.into()) as u32;
            loop {
                let rows_max = reduced_rows.unwrap_or(usual_rows);
                let step = IndexStep { tag, from: at.clone(), rows_max }.pack();
                let context = EntryContext { schema: *schema, ..self.context.clone() };
                match run.migrate(self.overlay, context, *schema, Some(&step))? {
                    Ok(next) => break next,
                    // A command has written each row, so a costly function still fits for one row.
                    Err(Outcome::Rejected(Rejection::OutOfFuel))
                        if rows_max > 1
                            && self.registry.level.has(Feature::ShrinkingIndexSteps) =>
                    {
                        reduced_rows = Some(rows_max.div_ceil(STEP_DIVISOR));
                    }
                    Err(outcome) => return Ok(Err(outcome)),
                }
            }
        } else {
            self.clear_some(name, tag, at.as_deref())?
        };
        if next.is_some() {
            return Ok(Ok(Some(IndexWork { tag, is_cleared, at: next }.cursor(reduced_rows))));
        }
        let mut record = Record::find(self.overlay, name)?.unwrap_or_default();
        if !is_cleared && record.incomplete.contains(&tag) {
            return Ok(Ok(Some(IndexWork { tag, is_cleared: true, at: None }.pack())));
        }
        record.incomplete.remove(&tag);
        record.abandoned.remove(&tag);
        record.keep(self.overlay, name)?;
        Ok(Ok(first_step(&record)))
    }

    /// Removes some keys of an index, and returns the last one if more may follow. A key with a
    /// value is a row, and stays whatever the record says.
    fn clear_some(
        &mut self,
        name: &str,
        tag: u8,
        after: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Fault> {
        let rows = StoredRows::new(self.overlay, name)?;
        let Scan { pairs, .. } = rows.page(tag, after, STEP_ROWS_MAX as usize)?;
        let last = pairs.last().map(|(key, _)| key.to_vec());
        for (key, _) in pairs.into_iter().filter(|(_, value)| value.is_empty()) {
            self.overlay.delete(key);
        }
        Ok(last)
    }
}
