//! Keeps a key whose answer is forgotten from running again.
//!
//! A *dated* key begins with the second in which its client has made it, as in
//! `quorate-1799496000-f81d4fae.17`. The *horizon* of a user is the latest date of the user's keys
//! that the state has forgotten. An unknown key that is not later than the horizon may be one of
//! them, and is refused.
//!
//! No user's date is compared with the cluster's time, so no wrong clock lets a command run twice.
//! A client whose clock lies behind the horizon learns the horizon from the refusal, and dates its
//! next keys later. Each user has a horizon of its own, so that no other user can move it.
//!
//! All of this belongs to level 10. Below that level no row exists.

use bytes::Bytes;
use quorate_wire::Codec;
use quorate_wire::roles::VISITOR;

use super::{HORIZONS, KeptAnswers, Layout};
use crate::state_machine::rows;
use crate::types::{Feature, ViewError};
use crate::wasm::Overlay;

/// The beginning of a dated key.
const DATED_PREFIX: &str = "quorate-";
/// Maximum number of digits of a date, so that each client can calculate with a horizon.
const DATE_DIGITS_MAX: usize = 12;
/// The least age of the horizon that all visitors share, in seconds. A client uses a date for an
/// hour, so no visitor can move the horizon over the keys that others make.
const VISITOR_HORIZON_AGE_MIN: u64 = 2 * 3600;

/// Returns the date of a key, or of the client in a numbered key, in seconds since 1970.
pub(super) fn date_of(key: &str) -> Option<u64> {
    let (digits, _) = key.strip_prefix(DATED_PREFIX)?.split_once('-')?;
    if digits.len() > DATE_DIGITS_MAX {
        return None;
    }
    digits.parse().ok()
}

impl Layout {
    fn horizon(&self, user: u64) -> Bytes {
        self.key(HORIZONS, &[&user.to_be_bytes()])
    }

    /// Returns the horizon of a user, if a key is dated and not later.
    pub(super) fn horizon_over(
        &self,
        state: &Overlay,
        user: u64,
        key: &str,
    ) -> Result<Option<u64>, ViewError> {
        let Some(date) = date_of(key) else { return Ok(None) };
        let row = self.horizon(user);
        let Some(value) = state.get(&row)? else { return Ok(None) };
        let horizon: u64 = rows::unpack(&row, &value)?;
        Ok((date <= horizon).then_some(horizon))
    }
}

impl KeptAnswers<'_> {
    /// Notes that the state forgets a key, or an answer or the floor of a client.
    pub(super) fn raise_horizon(&mut self, user: u64, key: &str) -> Result<(), ViewError> {
        if self.level.has(Feature::KeyHorizons)
            && let Some(date) = date_of(key)
            && (user != VISITOR
                || date + VISITOR_HORIZON_AGE_MIN <= self.context.time_us / 1_000_000)
            && self.layout.horizon_over(self.overlay, user, key)?.is_none()
        {
            self.overlay.put(self.layout.horizon(user), date.pack().into());
        }
        Ok(())
    }
}
