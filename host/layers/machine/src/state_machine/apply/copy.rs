//! Fills the [copy](quorate_wire::migration) of a module's converted tables, keeps it up to date,
//! and moves it into the place of the tables.
//!
//! The copy always has the converted form of exactly the rows below the key at which filling goes
//! on. So it equals a conversion within one command at the moment of the last step.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::Codec;
use quorate_wire::migration::{COPY, CopyStep, Relocation, SchemaWay};

use super::entry::entry_run;
use super::host::{Halt, Host};
use super::indexes::ROW_FUEL;
use super::migration::ended;
use crate::state_machine::keys;
use crate::state_machine::layout::CopyProgress;
use crate::state_machine::registry::Installed;
use crate::types::{Outcome, Range, Rejection, Scan, ViewError};
use crate::wasm::{EntryContext, EntryRun, Module};

// These limits change outcomes, so they belong to level 9.

/// The number of rows that one step converts, moves or removes.
const STEP_ROWS_MAX: usize = if cfg!(test) { 3 } else { 1024 };
/// The same in bytes. One larger row is a step too.
const STEP_BYTES_MAX: usize = 1 << 20;

/// Stored keys and rows, without the prefix of the module.
type Rows = Vec<(Vec<u8>, Vec<u8>)>;

/// The version that converts rows into the copy.
struct Converter {
    module: Arc<Module>,
    from_schema: u32,
    rows_max: usize,
}

/// Returns the key with which the next of some tags begins, after that of `key`.
fn next_table(tags: &BTreeSet<u8>, key: &[u8]) -> Option<Vec<u8>> {
    tags.iter().find(|tag| Some(*tag) > key.first()).map(|tag| vec![*tag])
}

/// Returns the key after the last one of a scan that is not done.
fn rest_of(rows: &Rows, done: bool) -> Option<Vec<u8>> {
    let (last, _) = rows.last()?;
    (!done).then(|| [last, &[0][..]].concat())
}

impl Host<'_> {
    /// Takes a step towards a complete copy for a version, and returns whether it is complete.
    pub fn prepare_copy(&mut self, target: &Installed) -> Result<bool, Halt> {
        let name = &target.description.name;
        let converter = self.converter(target)?;
        let Some(CopyProgress::Filling { tags, next }) = CopyProgress::find(self.overlay, name)?
        else {
            if self.clear_copy(name)? {
                let way = SchemaWay { from: converter.from_schema, to: target.description.schema };
                let layout = target.api.as_ref().and_then(|api| api.layout.as_ref());
                let conversions = layout.into_iter().flat_map(|it| it.conversions_on(way));
                let tags = conversions.map(|conversion| conversion.tag).collect();
                CopyProgress::Filling { tags, next: Vec::new() }.keep(self.overlay, name);
            }
            return Ok(false);
        };

        let mut rest = None;
        if !next.is_empty() {
            let rows;
            (rows, rest) = self.page_from(name, &[], &next, converter.rows_max)?;
            self.convert(&converter, rows, false)?;
        }
        let Some(next) = rest.or_else(|| next_table(&tags, &next)) else { return Ok(true) };
        CopyProgress::Filling { tags, next }.keep(self.overlay, name);
        Ok(false)
    }

    /// Converts the rows again that the newest savepoint has changed and that are in the copy.
    pub fn update_copy(&mut self, target: &Installed) -> Result<(), Halt> {
        let name = &target.description.name;
        let Some(CopyProgress::Filling { tags, next }) = CopyProgress::find(self.overlay, name)?
        else {
            return Ok(());
        };
        let space = keys::space(name);
        let copied = space.clone()..Bytes::from([&space, &next[..]].concat());
        let (mut removed, mut added) = (Rows::new(), Rows::new());
        for (stored, value) in self.overlay.top().range(copied) {
            let key = &stored[space.len()..];
            if key.first().is_some_and(|tag| tags.contains(tag)) {
                removed.extend(self.overlay.before(stored)?.map(|old| (key.to_vec(), old.into())));
                added.extend(value.as_ref().map(|new| (key.to_vec(), new.to_vec())));
            }
        }
        if removed.is_empty() && added.is_empty() {
            return Ok(());
        }

        // All old rows leave first, because a new row may get the key of any of them.
        let converter = self.converter(target)?;
        self.convert(&converter, removed, true)?;
        self.convert(&converter, added, false)
    }

    fn converter(&self, target: &Installed) -> Result<Converter, Halt> {
        let description = &target.description;
        let from_schema = self.registry.schemas.get(&description.name).copied();
        Ok(Converter {
            module: self.ready(target)?,
            from_schema: from_schema.expect("only stored rows are converted"),
            rows_max: (description.limits.fuel / ROW_FUEL).clamp(1, STEP_ROWS_MAX as u64) as usize,
        })
    }

    /// Lets the version add rows to the copy, or take them out. The rows are in key order.
    fn convert(&mut self, converter: &Converter, rows: Rows, is_removal: bool) -> Result<(), Halt> {
        let mut steps: Vec<CopyStep> = Vec::new();
        let mut bytes = 0;
        for (key, value) in rows {
            let (tag, from_schema) = (key[0], converter.from_schema);
            bytes += key.len() + value.len();
            let has_room =
                |step: &CopyStep| step.tag == tag && step.rows.len() < converter.rows_max;
            match steps.last_mut() {
                Some(step) if has_room(step) && bytes <= STEP_BYTES_MAX => {
                    step.rows.push((key, value))
                }
                _ => {
                    bytes = key.len() + value.len();
                    steps.push(CopyStep { from_schema, tag, is_removal, rows: vec![(key, value)] });
                }
            }
        }

        let mut run = entry_run(&converter.module, self.tracer.clone());
        let schema = converter.module.description().schema;
        steps.into_iter().try_for_each(|step| self.run_copy_step(&mut run, schema, step))
    }

    fn run_copy_step(
        &mut self,
        run: &mut EntryRun,
        schema: u32,
        mut step: CopyStep,
    ) -> Result<(), Halt> {
        let context = EntryContext { schema, ..self.context.clone() };
        match run.migrate(self.overlay, context, schema, Some(&step.pack()))? {
            Ok(_) => Ok(()),
            // A costly function still has the fuel of a whole command for each row.
            Err(Outcome::Rejected(Rejection::OutOfFuel)) if step.rows.len() > 1 => {
                let rest = CopyStep { rows: step.rows.split_off(step.rows.len() / 2), ..step };
                self.run_copy_step(run, schema, step)?;
                self.run_copy_step(run, schema, rest)
            }
            Err(outcome) => Err(ended(outcome)),
        }
    }

    /// Removes some keys of a copy that nobody needs, and returns whether none is left.
    pub fn clear_copy(&mut self, name: &str) -> Result<bool, ViewError> {
        let low = [&keys::space(name), COPY].concat();
        Ok(self.overlay.delete_step(&low, &keys::end(&low), STEP_ROWS_MAX)?.next.is_none())
    }

    /// Replaces some keys of the tables by those of the copy. Returns the rest of the work.
    pub fn move_copy(
        &mut self,
        name: &str,
        Relocation { tags, next }: Relocation,
    ) -> Result<Option<Relocation>, ViewError> {
        let mut rest = None;
        if !next.is_empty() {
            let (old_rows, old_rest) = self.page_from(name, &[], &next, STEP_ROWS_MAX)?;
            let (new_rows, new_rest) = self.page_from(name, COPY, &next, STEP_ROWS_MAX)?;

            // The step ends where the shorter of the two pages ends.
            rest = old_rest.into_iter().chain(new_rest).min();
            let is_taken =
                |(key, _): &(Vec<u8>, Vec<u8>)| rest.as_ref().is_none_or(|end| key < end);
            let space = keys::space(name);
            let stored = |prefix: &[u8], key: &[u8]| Bytes::from([&space, prefix, key].concat());
            for (key, _) in old_rows.into_iter().take_while(is_taken) {
                self.overlay.delete(stored(&[], &key));
            }
            for (key, value) in new_rows.into_iter().take_while(is_taken) {
                self.overlay.delete(stored(COPY, &key));
                self.overlay.put(stored(&[], &key), value.into());
            }
        }
        Ok(rest.or_else(|| next_table(&tags, &next)).map(|next| Relocation { tags, next }))
    }

    /// Returns the next rows with the tag of the key `low`, from the tables or from the copy, and
    /// the key at which the rest of these rows begins.
    fn page_from(
        &self,
        name: &str,
        prefix: &[u8],
        low: &[u8],
        rows_max: usize,
    ) -> Result<(Rows, Option<Vec<u8>>), ViewError> {
        let start = [&keys::space(name), prefix].concat();
        let high = keys::end(&[&start, &low[..1]].concat());
        let range = Range { low: &[&start, low].concat(), high: &high, reverse: false };
        let Scan { pairs, done } = self.overlay.scan(range, rows_max, STEP_BYTES_MAX)?;
        let plain = |(key, value): (Bytes, Bytes)| (key[start.len()..].to_vec(), value.into());
        let rows = pairs.into_iter().map(plain).collect();
        let rest = rest_of(&rows, done);
        Ok((rows, rest))
    }
}
