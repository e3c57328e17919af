//! The quarantine mark: it shows that a state must not be used. It is stored in that state, but no
//! digest covers it.

use quorate_wire::codec;

use super::{keys, rows};
use crate::types::{Lsn, StateDigest, View, ViewError};

/// The quarantine mark. A frontend marks its state if a majority of the voters has another state
/// digest, or if no digest can get a majority. A marked state must not be used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Quarantine {
    /// The difference and what an operator can do, as text.
    pub reason: String,
    /// The digest that a majority has, and its LSN, if known.
    pub agreed: Option<(Lsn, StateDigest)>,
}
codec!(struct Quarantine { reason, agreed });

impl Quarantine {
    /// Reads the quarantine mark of a state, if there is one.
    ///
    /// # Errors
    /// Fails if the state cannot be read.
    pub fn load(view: &dyn View) -> Result<Option<Self>, ViewError> {
        rows::find(view, &keys::QUARANTINE)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::collections::BTreeMap;

    use quorate_wire::Codec;

    use super::*;
    use crate::storage::state::{MemoryState, StateStore};

    #[test]
    fn a_mark_comes_back_and_so_does_one_without_what_the_others_have() {
        let state = MemoryState::new();
        assert_eq!(Quarantine::load(&*state.view()).unwrap(), None);
        for agreed in [None, Some((Lsn(300), StateDigest([7; 32])))] {
            let mark = Quarantine { reason: "differs".to_owned(), agreed };
            let row = BTreeMap::from([(keys::QUARANTINE, Some(mark.pack().into()))]);
            state.commit(row).unwrap();
            assert_eq!(Quarantine::load(&*state.view()).unwrap(), Some(mark));
        }
    }
}
