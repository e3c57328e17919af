//! Follows the changes of the file with keys, and keeps the last usable keys through a mistake.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::choice::Choice;
use super::keys::sections::Content;
use super::keys::{Keys, titles};
use super::stores::refused;
use super::{Location, StoreError};

/// Time after which changed keys are noticed.
const KEYS_FRESH: Duration = Duration::from_secs(5);

/// The last usable keys, and their stores.
#[derive(Default)]
pub(super) struct LoadedKeys {
    /// The time of the last look at the file, unless the next call must look again.
    pub checked: Option<Instant>,
    /// `None` until the file has been usable once.
    content: Option<Content>,
    pub choice: Arc<Choice>,
    /// The mistake in the present file.
    pub slip: Option<KeysSlip>,
}

/// A mistake that makes the file unusable.
pub(super) struct KeysSlip {
    pub reason: String,
    /// The titles that the last usable file did not have. `None` if its keys no longer count,
    /// because there was no such file, or because the file was deleted.
    new_titles: Option<Vec<String>>,
}

impl LoadedKeys {
    /// Takes usable keys. The stores are new ones, without open clients, if the keys have changed.
    pub fn take(&mut self, content: Content) {
        if self.content.as_ref() != Some(&content) {
            self.choice = Arc::new(Choice::new(&content));
            self.content = Some(content);
        }
        self.slip = None;
    }

    pub fn is_stale(&self) -> bool {
        self.checked.is_none_or(|checked| checked.elapsed() >= KEYS_FRESH)
    }

    /// Reads the keys again, unless that was done lately.
    pub async fn refresh(&mut self, keys: &Keys) {
        if !self.is_stale() {
            return;
        }
        let reason = match keys.read().await {
            Ok(content) => {
                self.checked = Some(Instant::now());
                return self.take(content);
            }
            Err(reason) => reason,
        };

        let new_titles =
            keys.titles().await.zip(self.content.as_ref()).map(|(mut titles, last)| {
                titles.retain(|title| !last.titles.contains(title));
                titles
            });
        // While no store works, each call looks whether the file is mended.
        self.checked = new_titles.is_some().then(Instant::now);
        if new_titles.is_some() && self.slip.as_ref().is_none_or(|known| known.reason != reason) {
            crate::logging::warn!("{reason}; the last usable keys stay in force");
        }
        self.slip = Some(KeysSlip { reason, new_titles });
    }

    /// Returns the stores, unless a mistake leaves open which of them has `place`.
    pub fn choice_for(&self, place: Option<&Location>) -> Result<Arc<Choice>, StoreError> {
        if let Some(KeysSlip { reason, new_titles }) = &self.slip {
            let Some(new_titles) = new_titles else { return Err(refused(reason)) };
            if let Some(place) = place {
                let section = self.choice.of(place).folder.as_ref();
                if new_titles.iter().any(|title| titles::may_cover(title, place, section)) {
                    return Err(refused(reason));
                }
            }
        }
        Ok(Arc::clone(&self.choice))
    }
}
