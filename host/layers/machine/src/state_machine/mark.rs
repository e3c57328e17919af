//! Reads cluster, position, membership and digest of a state from any view, such as that of a
//! snapshot that no [`Machine`](super::Machine) has opened.

use super::position::Position;
use super::{FORMAT, OpenError, keys, registry, rows};
use crate::storage::StateMark;
use crate::types::{View, ViewError};

/// Returns the cluster, position, membership and digest of a state.
///
/// # Errors
/// Fails if the view cannot be read or the state has another format.
pub fn read_mark(view: &dyn View) -> Result<StateMark, ViewError> {
    match view.get(&keys::FORMAT)?.as_deref() {
        Some([FORMAT]) | None => {}
        Some(other) => {
            let found = other.first().copied().unwrap_or(0);
            return Err(ViewError(OpenError::Format(found).to_string()));
        }
    }
    let position = Position::load(view)?;
    Ok(StateMark {
        cluster: rows::find(view, &keys::CLUSTER)?,
        last: position.log_id,
        membership: registry::read_membership(view)?,
        digest: position.digest,
    })
}
