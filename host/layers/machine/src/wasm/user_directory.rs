//! The names and numbers of the external users that a service knows.
//!
//! Anyone can sign up at a provider, so these users have no accounts, and a login writes nothing. A
//! user gets two rows with the first command for which the service stores something. The rows are
//! in the service's store. So live queries follow them, they are removed with the module, and no
//! other module learns of its customers.

use bytes::Bytes;
use quorate_wire::{Api, Codec};

use super::imports::KEY_BYTES_MAX;
use super::overlay::Overlay;
use crate::types::ViewError;

/// The beginnings of the keys in the store. No table has a key that begins with 255.
const NAMES_BY_ID: &[u8] = b"\xff\xffquorate:user-name:";
const IDS_BY_NAME: &[u8] = b"\xff\xffquorate:user-id:";

/// The directory of one service.
pub(crate) struct UserDirectory {
    /// The prefix of the service's store.
    space: Bytes,
}

impl UserDirectory {
    /// Returns `None` for a module without a layout, because that may use any key of its store.
    pub fn of(api: Option<&Api>, space: Bytes) -> Option<Self> {
        api?.layout.as_ref()?;
        Some(Self { space })
    }

    /// Returns the name with which a user has last stored something.
    pub fn name_of(&self, state: &Overlay, id: u64) -> Result<Option<String>, ViewError> {
        let row = state.get(&self.name_key(id))?;
        Ok(row.and_then(|row| String::unpack(&row).ok()))
    }

    /// Returns the user who has last stored something with this name.
    pub fn find(&self, state: &Overlay, name: &str) -> Result<Option<u64>, ViewError> {
        if name.len() > KEY_BYTES_MAX {
            return Ok(None);
        }
        let row = state.get(&self.id_key(name))?;
        Ok(row.and_then(|row| u64::unpack(&row).ok()))
    }

    /// Records the present name of a user. Writes nothing if it is known.
    pub fn record(&self, state: &mut Overlay, id: u64, name: &str) -> Result<(), ViewError> {
        let old_name = self.name_of(state, id)?;
        if old_name.as_deref() != Some(name) {
            // The old name may belong to another user by now.
            if let Some(old_name) = old_name
                && self.find(state, &old_name)? == Some(id)
            {
                state.delete(self.id_key(&old_name));
            }
            state.put(self.name_key(id), name.to_owned().pack().into());
        }
        if self.find(state, name)? != Some(id) {
            state.put(self.id_key(name), id.pack().into());
        }
        Ok(())
    }

    fn name_key(&self, id: u64) -> Bytes {
        [&self.space[..], NAMES_BY_ID, &id.to_be_bytes()].concat().into()
    }

    fn id_key(&self, name: &str) -> Bytes {
        [&self.space[..], IDS_BY_NAME, name.as_bytes()].concat().into()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_name_leads_to_its_last_user_and_no_user_has_more_than_two_rows() {
        let directory = UserDirectory { space: Bytes::from_static(b"shop") };
        let mut state = Overlay::default();
        for (id, name) in [(1, "p:ada"), (1, "p:shared"), (2, "p:shared"), (1, "p:lovelace")] {
            directory.record(&mut state, id, name).unwrap();
        }

        let find = |name| directory.find(&state, name).unwrap();
        assert_eq!(["p:ada", "p:shared", "p:lovelace"].map(find), [None, Some(2), Some(1)]);
        assert_eq!(directory.name_of(&state, 1).unwrap().as_deref(), Some("p:lovelace"));
        assert_eq!(state.top().values().flatten().count(), 4);

        state.savepoint();
        directory.record(&mut state, 2, "p:shared").unwrap();
        assert!(state.top().is_empty());
    }
}
