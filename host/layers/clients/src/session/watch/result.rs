//! The result of a live query, in the form in which all its subscribers get it.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_wire::Failure;
use quorate_wire::api::failure_json;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use tokio::sync::OnceCell;

use super::patch;
use crate::query::{Held, Memory};
use crate::session::{keep_with, shortened};

/// A smaller result fits into one packet, so a patch would not be worth a thread.
const PATCHED_BYTES_MIN: usize = 1 << 10;
/// Maximum number of patches that lead to one result. Subscribers that have skipped results need
/// other patches than those that have kept up.
const BASES_MAX: usize = 16;

/// The patch from one earlier result, for all streams that have sent that result. It has `None` if
/// they must send the whole.
type PatchSlot = Arc<OnceCell<Option<Bytes>>>;

/// One line of JSON: `{"result": ..}`, or an error with its `status`.
#[derive(Debug, Clone)]
pub struct LiveResult {
    pub(super) json: Bytes,
    /// A stream remembers only this, to tell whether the next result differs.
    pub(super) digest: blake3::Hash,
    /// The patches that lead to this result, each with the digest of its base.
    patches: Arc<Mutex<Vec<(blake3::Hash, PatchSlot)>>>,
}

impl LiveResult {
    fn new(json: Vec<u8>) -> Self {
        Self { digest: blake3::hash(&json), json: json.into(), patches: Arc::default() }
    }

    /// Returns the result for a module's answer, or `None` if its body is no JSON. A module must
    /// not be able to forge the results of other queries, or events.
    pub fn of_answer(status: u16, body: &[u8]) -> Option<Self> {
        if !(200..300).contains(&status) {
            let mut error: Map<String, Value> = serde_json::from_slice(body).ok()?;
            error.remove("result");
            error.insert("status".to_owned(), status.into());
            return Some(Self::new(Value::Object(error).to_string().into_bytes()));
        }
        serde_json::from_str::<IgnoredAny>(str::from_utf8(body).ok()?).ok()?;
        let mut json = [b"{\"result\":", body, b"}"].concat();
        // JSON has line ends only as white space. Here they would end the event.
        json.iter_mut().filter(|byte| b"\r\n".contains(byte)).for_each(|byte| *byte = b' ');
        Some(Self::new(json))
    }

    /// Returns the result for an error, with its HTTP status. Shortens a message beyond 4 KiB.
    pub fn of_failure(status: u16, failure: Failure) -> Self {
        let json = failure_json(&shortened(failure));
        Self::new(format!("{{\"status\":{status},{}", &json[1..]).into_bytes())
    }

    /// Returns the length of the result's JSON.
    pub fn bytes(&self) -> usize {
        self.json.len()
    }

    /// Keeps a charge until the last subscriber has received the result.
    #[must_use]
    pub fn charged(self, held: Held) -> Self {
        Self { json: keep_with(self.json, held), ..self }
    }

    /// Returns the place for the patch from `base`, or `None` if there shall be no such patch.
    pub fn patch_slot(&self, base: &Self) -> Option<PatchSlot> {
        if self.digest == base.digest || self.bytes().min(base.bytes()) < PATCHED_BYTES_MIN {
            return None;
        }
        let mut patches = self.patches.lock();
        if let Some((_, slot)) = patches.iter().find(|(digest, _)| *digest == base.digest) {
            return Some(Arc::clone(slot));
        }
        if patches.len() == BASES_MAX {
            return None;
        }
        let slot = PatchSlot::default();
        patches.push((base.digest, Arc::clone(&slot)));
        Some(slot)
    }

    /// Compares this result with `base`, and blocks meanwhile. Returns the patch if it is shorter
    /// than this result, and if `memory` can pay for it.
    pub fn make_patch(
        &self,
        base: &Self,
        deadline: Instant,
        memory: &Arc<Memory>,
    ) -> Option<Bytes> {
        let (old, new) = (str::from_utf8(&base.json).ok()?, str::from_utf8(&self.json).ok()?);
        let patch = patch::between(old, new, deadline)?;
        let mut held = Held::none(memory);
        held.resize(patch.capacity()).ok()?;
        Some(keep_with(patch.into(), held))
    }

    /// Returns the patch from the result with this digest, if one has been made.
    pub(super) fn patch_from(&self, base: blake3::Hash) -> Option<Bytes> {
        let patches = self.patches.lock();
        let (_, slot) = patches.iter().find(|(digest, _)| *digest == base)?;
        slot.get()?.clone()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    fn json(status: u16, body: &str) -> Option<Bytes> {
        LiveResult::of_answer(status, body.as_bytes()).map(|result| result.json)
    }

    #[test]
    fn an_answer_stays_one_value_on_one_line() {
        assert_eq!(json(200, "[1,\r\n2]"), Some(r#"{"result":[1,  2]}"#.into()));
        assert_eq!(json(404, r#"{"code":7}"#), Some(r#"{"code":7,"status":404}"#.into()));
        assert_eq!(json(200, r#"1},"other":{"result":2"#), None);
        assert_eq!(json(500, "no JSON"), None);
    }

    fn list_ending_with(last: usize) -> LiveResult {
        let body = format!("[{}{last}]", "0,".repeat(PATCHED_BYTES_MIN));
        LiveResult::of_answer(200, body.as_bytes()).unwrap()
    }

    #[test]
    fn subscribers_with_the_same_base_share_a_patch_and_the_bases_are_limited() {
        let result = list_ending_with(1000);
        let slot = |last| result.patch_slot(&list_ending_with(last));
        for last in 0..BASES_MAX {
            slot(last).unwrap().set(Some(last.to_string().into())).unwrap();
        }
        assert!(slot(3).unwrap().initialized() && slot(BASES_MAX).is_none());

        let of_another_stream = result.clone();
        let patch = |last| of_another_stream.patch_from(list_ending_with(last).digest);
        assert_eq!([patch(3), patch(BASES_MAX)], [Some(Bytes::from("3")), None]);
    }

    #[test]
    fn a_patch_is_charged_while_it_lives_and_is_left_out_without_memory() {
        let (base, result) = (list_ending_with(1), list_ending_with(2));
        let memory = Memory::of_frontend(1 << 20);
        let patch = result.make_patch(&base, Instant::now(), &memory).unwrap();
        assert!(memory.used() >= patch.len());
        drop(patch);
        assert_eq!(memory.used(), 0);
        assert_eq!(result.make_patch(&base, Instant::now(), &Memory::of_frontend(0)), None);
    }
}
