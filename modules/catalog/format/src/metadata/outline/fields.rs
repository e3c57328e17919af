//! The facts about cold schemas that a change of the columns needs.

use std::collections::BTreeSet;

use quorate_guest::codec;

use crate::metadata::schema::Index;
use crate::metadata::{Result, Schema, Table};
use crate::shared::digest::digest;

/// The number of former names that an outline keeps.
const FORMER_MAX: usize = 256;
/// The size of the schemas that one commit reads to learn these facts, in bytes.
const READ_BYTES_MAX: usize = 32 << 20;

/// Facts about the fields of all schemas of a table. The default knows nothing.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Fields {
    /// No field has a higher id.
    pub last_id: Option<i64>,
    /// Short digests of the names that columns have in any schema, but not in the current one.
    pub former: Option<Vec<u64>>,
}
codec!(struct Fields { last_id, former });

impl Fields {
    /// Returns the facts about `new`. With those about `old`, it reads only the schemas that the
    /// commit concerns. A commit that removes schemas reads all, and so forgets their names.
    pub fn after(known: Option<&Self>, old: &Table<'_>, new: &Table<'_>) -> Self {
        let grows = new.schemas.starts_with(&old.schemas);
        let (known, from) = match known.filter(|_| grows) {
            Some(known) => (known.clone(), old.schemas.len()),
            None => (Self { last_id: Some(0), former: Some(Vec::new()) }, 0),
        };
        if from == new.schemas.len() && old.current_schema_id == new.current_schema_id {
            return known;
        }
        let (earlier, added) = new.schemas.split_at(from);
        let former = earlier.iter().filter(|schema| schema.id == old.current_schema_id);
        let texts: Vec<_> = former.chain(added).map(|schema| &*schema.json).collect();
        if texts.iter().map(|text| text.len()).sum::<usize>() > READ_BYTES_MAX {
            return Self::default();
        }
        known.with(&texts, new).unwrap_or_default()
    }

    fn with(self, texts: &[&str], table: &Table<'_>) -> Result<Self> {
        let current = table.schema()?;
        let present: BTreeSet<_> = current.fields.iter().map(|one| (one.id, &*one.name)).collect();
        let mut former = self.former.map(BTreeSet::from_iter);
        let mut last_id = self.last_id;
        for text in texts {
            let schema = Schema::parse(text)?;
            let highest = Index::new(&schema)?.highest_id();
            last_id = last_id.map(|last| last.max(highest.into()));
            let lost = schema.fields.iter().filter(|one| !present.contains(&(one.id, &*one.name)));
            if let Some(names) = &mut former {
                names.extend(lost.map(|column| key(&column.name)));
            }
            former = former.filter(|names| names.len() <= FORMER_MAX);
        }
        Ok(Self { last_id, former: former.map(Vec::from_iter) })
    }

    /// Returns whether a column may have had this name, in any case, and lost it.
    pub fn may_be_former(&self, name: &str) -> bool {
        self.former.as_ref().is_none_or(|names| names.contains(&key(name)))
    }

    /// Returns whether a schema has a field that no other one has.
    pub(super) fn is_new(&self, json: &str) -> bool {
        let highest = Schema::parse(json).and_then(|schema| Ok(Index::new(&schema)?.highest_id()));
        highest.ok().zip(self.last_id).is_some_and(|(highest, last)| i64::from(highest) > last)
    }
}

fn key(name: &str) -> u64 {
    let [a, b, c, ..] = digest(name.to_lowercase().as_bytes());
    u32::from_be_bytes([0, a, b, c]).into()
}
