//! Reads the member `import` of a batch, which `quorate module import` sends.
//!
//! A batch that does not continue its import gets the progress as its answer. So a client needs no
//! other request to learn where to begin, or whether a batch without an answer has run.

use hex::FromHex;
use quorate_wire::{Failure, HttpAnswer, Reply, errors, roles};
use serde::Deserialize;
use serde_json::json;

use super::resolve::ResolvedRequest;
use crate::backend::permission::check_call;
use crate::types::{Caller, Feature, ImportStep};

/// The place of a batch in an import, with the digests in hexadecimal.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ImportBody {
    names: (String, String),
    before: String,
    after: String,
}

impl ImportBody {
    /// Returns the step for a batch whose first call names `command`.
    pub fn step(&self, command: &str) -> Result<ImportStep, Failure> {
        let digest = |text: &str| {
            let message = "each digest of an import has 64 hexadecimal digits";
            <[u8; 32]>::from_hex(text).map_err(|_| Failure::of(errors::INVALID_ARGUMENT, message))
        };
        let (first, second) = &self.names;
        let keys = (ImportStep::key_of(command, first), ImportStep::key_of(command, second));
        Ok(ImportStep { keys, before: digest(&self.before)?, after: digest(&self.after)? })
    }
}

/// Returns the answer to a batch that does not continue its import, or `None` if it may run.
pub(super) fn progress_reply(
    caller: &Caller,
    resolved: &ResolvedRequest,
    command: &str,
    step: &ImportStep,
) -> Result<Option<Reply>, Failure> {
    let ResolvedRequest { view, active, .. } = resolved;
    if !view.level().has(Feature::Imports) {
        let level = Feature::Imports.level();
        let message = format!("imports need cluster version {level}; run `quorate upgrade`");
        return Err(Failure::of(errors::UNSUPPORTED, message));
    }
    // The progress stays for good, so somebody must answer for its room.
    if caller.id == roles::VISITOR {
        return Err(Failure::of(errors::ACCESS_DENIED, "an import needs a login"));
    }

    // The calls are checked only later, and the progress tells of the rows of others.
    check_call(view, caller, active, command)?;

    let progress = view.import_progress(active.name(), step);
    let progress = progress.map_err(|error| Failure::of(errors::BUSY, error.to_string()))?;
    if progress.digest == step.before {
        return Ok(None);
    }
    let answer = json!({
        "error": "CONFLICT",
        "code": errors::CONFLICT.number,
        "message": "the import stands at another row; nothing was changed",
        "progress": {"rows": progress.rows, "digest": hex::encode(progress.digest)},
    });
    Ok(Some(Reply::http(HttpAnswer::json(409, answer.to_string()))))
}
