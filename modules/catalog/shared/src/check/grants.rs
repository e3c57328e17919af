//! Checks the privileges on objects.

use quorate_guest::Table;

use super::{Audit, Verdict, decoded, decoded_key, ensure};
use crate::grants::{ALL, Grant, INTERNAL, Securable};
use crate::keys::{GRANTS_OF, tag};

/// The grants without their index, for look-ups that do not panic on damaged data.
const GRANTS: Table<(Securable, u64), Grant> = Table::new(tag::GRANTS);

impl Audit<'_> {
    /// Checks a grant or a key of its index. `stored` is the key with the tag, `key` the same
    /// without. The object may be gone: its grants are removed later.
    pub(super) fn grants(&self, stored: &[u8], key: &[u8], value: &[u8]) -> Verdict {
        match stored.starts_with(&[tag::GRANTS]) {
            true => self.grant(decoded_key(key)?, decoded(value)?),
            false => self.index_key(&GRANTS_OF, &GRANTS, stored),
        }
    }

    fn grant(&self, (on, grantee): (Securable, u64), grant: Grant) -> Verdict {
        ensure(grantee > 0, || "a grant to nobody".to_owned())?;
        for id in [on.catalog, on.database, on.object] {
            if ![ALL, INTERNAL].contains(&id) {
                self.id(id)?;
            }
        }
        let Grant { privileges, grantable } = grant;
        let is_possible = !privileges.is_empty()
            && on.object_type.storable().contains(privileges.without(privileges.marks()))
            && privileges.contains(grantable);
        ensure(is_possible, || format!("a grant to {grantee} has impossible privileges"))?;
        self.indexed(&GRANTS_OF, &(on, grantee), &grant)
    }
}
