//! Runs a batch of calls, and moves the progress of its import in the same step.

use quorate_wire::Codec;

use super::Run;
use super::entry::{Ended, Guest};
use crate::state_machine::imports::ImportRows;
use crate::types::{BatchCommand, BatchResults, Outcome};
use crate::wasm::{EntryContext, Fault};

impl Run<'_> {
    /// Runs a batch, unless it belongs to an import that stands at another row.
    pub(super) fn batch_of_calls(
        &mut self,
        context: EntryContext,
        BatchCommand { digest, batch, .. }: &BatchCommand,
        guest: &mut Guest,
    ) -> Result<Ended, Fault> {
        let payload = batch.pack();
        let work = (&payload[..], Some(batch));
        let (Some(step), Some(active)) = (&batch.import, self.registry.find_active(*digest)) else {
            return self.module(context, *digest, work, guest);
        };

        let (module, user) = (active.name().to_owned(), context.caller.id);
        let import = ImportRows { module: &module, step };
        if let Some(refusal) = import.refusal(&self.overlay, user)? {
            return Ok(Ended::unrun(Outcome::Refused(refusal)));
        }

        let ended = self.module(context, *digest, work, guest)?;
        if let Some(BatchResults::Each(outcomes)) = BatchResults::of_outcome(&ended.outcome) {
            import.advance(&mut self.overlay, user, outcomes.len() as u64)?;
        }
        Ok(ended)
    }
}
