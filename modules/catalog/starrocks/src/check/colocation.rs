//! Checks the rows of colocation groups.

use quorate_guest::Codec;
use quorate_guest::store::prefix_end;

use super::Check;
use crate::colocation::{self, Group};
use crate::keys::{GROUPS, MEMBERS, OBJECTS, REMOVALS};
use crate::model::Object;
use crate::removal::{ALL_TABLES, Removal};
use crate::shared::check::{Verdict, decoded, decoded_key, ensure};
use crate::shared::keys::tag;

impl Check<'_> {
    /// Checks a row of a group. `stored` is its key, which begins with `tag`.
    pub fn colocation_row(&mut self, tag: u8, stored: &[u8], value: &[u8]) -> Verdict {
        let (database, verdict) = if tag == tag::MEMBERS {
            let place: (u64, u64) = decoded_key(&stored[1..])?;
            (place.0, self.member(place, &decoded(value)?))
        } else {
            let key: (u64, String, u64) = decoded_key(&stored[1..])?;
            (key.0, self.listed_member(&key, decoded(value)?))
        };
        verdict.or_else(|note| {
            let key = REMOVALS.stored_key(&(database, ALL_TABLES));
            ensure(self.audit.read::<Removal>(&key)?.is_some(), || note)
        })
    }

    fn member(&mut self, place @ (database, id): (u64, u64), group: &Group) -> Verdict {
        let name = &group.name;
        self.audit.id(group.id)?;
        let listed = self.audit.read(&GROUPS.stored_key(&(database, name.clone(), id)))?;
        ensure(listed == Some(group.id), || format!("group '{name}' lacks its member {id}"))?;
        let low = GROUPS.prefix(&(database, name.clone()));
        let is_one = self.audit.first(&low, &prefix_end(&low)) == Some(group.id.pack());
        ensure(is_one, || format!("there are two groups '{name}'"))?;
        let fits = match self.audit.read(&OBJECTS.stored_key(&place))? {
            Some(Object::Table(table)) => {
                colocation::wanted(&table) == Some(name) && group.admit(&table).is_ok()
            }
            _ => self.is_kept(place)?,
        };
        ensure(fits, || format!("member {id} of group '{name}' is no table that matches it"))
    }

    fn listed_member(&self, (database, name, table): &(u64, String, u64), id: u64) -> Verdict {
        let group: Option<Group> = self.audit.read(&MEMBERS.stored_key(&(*database, *table)))?;
        let is_member = group.is_some_and(|group| group.id == id && group.name == *name);
        ensure(is_member, || format!("group '{name}' lists {table}, which is no member"))
    }
}
