//! Applies the updates of a commit to the document of a view.

use std::collections::BTreeSet;

use super::{
    FORMAT_VERSION, Json, Numbered, Object, Result, Schema, View, ViewVersion, ensure, find,
};
use crate::metadata::additions::{Additions, LAST_ADDED};
use crate::metadata::commit::Update;
use crate::metadata::error::{Error, invalid};
use crate::metadata::properties::{check_codec, restored};
use crate::metadata::table::{FORMAT_VERSION_MAX, without_slash};
use crate::metadata::{Need, Restored};

/// The property with the number of versions that a view keeps, and its default.
const HISTORY: (&str, usize) = ("version.history.num-entries", 10);
/// The property that allows a replacement without a dialect that the view has.
const DROP_DIALECT: &str = "replace.drop-dialect.allowed";

/// A view that is being changed.
pub(in super::super) struct ViewChange<'a> {
    view: View<'a>,
    now_ms: i64,
    is_changed: bool,
    /// The version that readers had before, unless the view is new.
    previous: Option<i32>,
    schemas: Additions,
    versions: Additions,
}

impl<'a> View<'a> {
    /// Returns the successor of this document with the query and the properties of `then`.
    ///
    /// # Errors
    /// Fails if a document is invalid.
    pub fn restored(&self, then: &'a View<'_>, now_ms: i64) -> Result<Restored<Self>> {
        let (mut change, mut warnings) = (ViewChange::of(self.clone(), now_ms), Vec::new());
        let version = then.current_version()?;
        change.add_schema(find(&then.schemas, version.schema_id, "schema")?)?;
        let json = Object::parse(find(&then.versions, version.id, "view version")?)?;
        change.add_version(&json.with_numbers(&[("schema-id", LAST_ADDED)]))?;
        change.set_current(LAST_ADDED)?;
        let view = &mut change.view;
        view.properties = restored(&self.properties, &then.properties, &mut warnings);
        let current = view.current_version_id;
        if current != self.current_version_id {
            let last = view.version_log.last().map_or(now_ms, |(time, _)| *time);
            view.version_log.push((last.max(now_ms), current));
        }
        let parts = [
            ("query", current != self.current_version_id),
            ("properties", view.properties != self.properties),
        ];
        let parts: Vec<_> = parts.into_iter().filter_map(|(name, is)| is.then_some(name)).collect();
        change.expire(current)?;
        let document = (!parts.is_empty()).then_some(change.view);
        Ok(Restored { document, needs: vec![Need::Alter], warnings, parts })
    }
}

impl<'a> ViewChange<'a> {
    /// Begins to change a view.
    pub(in super::super) fn of(view: View<'a>, now_ms: i64) -> Self {
        let previous = (!view.versions.is_empty()).then_some(view.current_version_id);
        Self {
            view,
            now_ms,
            is_changed: false,
            previous,
            schemas: Additions::default(),
            versions: Additions::default(),
        }
    }

    /// Applies the updates in their order.
    pub(in super::super) fn apply(&mut self, updates: &[Update<'a>]) -> Result<()> {
        updates.iter().try_for_each(|update| self.apply_one(update))
    }

    fn apply_one(&mut self, update: &Update<'a>) -> Result<()> {
        let fields = &update.fields;
        match update.action {
            "assign-uuid" => {
                let uuid: String = fields.need("uuid")?;
                let is_same = uuid.eq_ignore_ascii_case(&self.view.uuid);
                ensure(is_same, || "Cannot reassign uuid".to_owned())
            }
            "upgrade-format-version" => {
                let version: i32 = fields.need("format-version")?;
                ensure(version >= FORMAT_VERSION, || {
                    format!("Cannot downgrade v{FORMAT_VERSION} view to v{version}")
                })?;
                ensure(version == FORMAT_VERSION, || {
                    format!("Unsupported format version: {version}")
                })
            }
            "add-schema" => self.add_schema(fields.need_raw("schema")?),
            "set-location" => {
                let location = without_slash(&fields.need::<String>("location")?);
                ensure(!location.is_empty(), || "Invalid location: empty".to_owned())?;
                self.is_changed |= self.view.location != location;
                self.view.location = location;
                Ok(())
            }
            "set-properties" => {
                let properties = update.properties()?;
                check_codec(&properties)?;
                self.is_changed |= !properties.is_empty();
                self.view.properties.extend(properties);
                Ok(())
            }
            "remove-properties" => {
                for name in update.removals()? {
                    self.is_changed |= self.view.properties.remove(&name).is_some();
                }
                Ok(())
            }
            "add-view-version" => self.add_version(fields.need_raw("view-version")?),
            "set-current-view-version" => self.set_current(fields.need("view-version-id")?),
            _ => update.misplaced("view"),
        }
    }

    /// Adds a schema. Its text is kept, with another id.
    pub(super) fn add_schema(&mut self, json: &'a str) -> Result<()> {
        let schema = Schema::parse(json)?;
        schema.check(FORMAT_VERSION_MAX)?;
        let fingerprint = |old: &str| Ok(Schema::parse(old)?.fingerprint());
        let added = self.schemas.add(&self.view.schemas, 0, schema.fingerprint(), fingerprint)?;
        if let Some(id) = added {
            let json = Json::Owned(Object::parse(json)?.with_numbers(&[("schema-id", id)]));
            self.view.schemas.push(Numbered { id, json });
            self.is_changed = true;
        }
        Ok(())
    }

    /// Adds the version of a new view. It has the schema that was just added, whatever it says.
    pub(super) fn add_first_version(&mut self, json: &'a str) -> Result<()> {
        let numbers = [("version-id", 1), ("schema-id", LAST_ADDED)];
        self.add_version(&Object::parse(json)?.with_numbers(&numbers))?;
        self.set_current(LAST_ADDED)
    }

    /// Adds a version, unless there is one that behaves alike.
    fn add_version(&mut self, json: &str) -> Result<()> {
        let mut version = ViewVersion::parse(json)?;
        let Some(schema) = self.schemas.resolve(version.schema_id) else {
            return invalid("Cannot set last added schema: no schema has been added");
        };
        ensure(self.view.schemas.iter().any(|known| known.id == schema), || {
            format!("Cannot add version with unknown schema: {schema}")
        })?;
        version.schema_id = schema;
        let (wanted, added) = (version.id.max(1), version.fingerprint());
        let fingerprint = |old: &str| Ok(ViewVersion::parse(old)?.fingerprint());
        if let Some(id) = self.versions.add(&self.view.versions, wanted, added, fingerprint)? {
            let numbers = [("version-id", id), ("schema-id", schema)];
            let json = Json::Owned(Object::parse(json)?.with_numbers(&numbers));
            self.view.versions.push(Numbered { id, json });
            self.is_changed = true;
        }
        Ok(())
    }

    fn set_current(&mut self, id: i32) -> Result<()> {
        let Some(id) = self.versions.resolve(id) else {
            return invalid("Cannot set last version id: no current version id has been set");
        };
        ensure(self.view.versions.iter().any(|version| version.id == id), || {
            format!("Cannot set current version to unknown version: {id}")
        })?;
        self.is_changed |= self.view.current_version_id != id;
        self.view.current_version_id = id;
        Ok(())
    }

    /// Ends the change. Returns `None` if nothing was changed.
    pub(in super::super) fn finish(mut self) -> Result<Option<View<'a>>> {
        if !self.is_changed {
            return Ok(None);
        }
        let current = self.view.current_version()?;
        if self.previous != Some(current.id) {
            let is_new = self.versions.new.contains(&current.id);
            let time = if is_new { current.timestamp_ms } else { self.now_ms };
            self.view.version_log.push((time, current.id));
        }
        if let Some(previous) = self.previous {
            self.check_dialects(previous, &current)?;
        }
        self.expire(current.id)?;
        Ok(Some(self.view))
    }

    /// Fails if engines could no longer use the view, unless its properties allow that.
    fn check_dialects(&self, previous: i32, current: &ViewVersion) -> Result<()> {
        let allowed = self.view.properties.get(DROP_DIALECT);
        if allowed.is_some_and(|allowed| allowed.eq_ignore_ascii_case("true")) {
            return Ok(());
        }
        let previous = ViewVersion::parse(find(&self.view.versions, previous, "view version")?)?;
        let names =
            |version: &ViewVersion| version.queries.keys().cloned().collect::<Vec<_>>().join(", ");
        let is_kept = previous.queries.keys().all(|name| current.queries.contains_key(name));
        ensure(is_kept, || {
            format!(
                "Cannot replace view due to loss of view dialects ({DROP_DIALECT}=false):\n\
                 Previous dialects: [{}]\nNew dialects: [{}]",
                names(&previous),
                names(current)
            )
        })
    }

    /// Removes the oldest versions if there are too many, but neither the current one nor new ones.
    /// The log then begins after the last entry of a removed version.
    fn expire(&mut self, current: i32) -> Result<()> {
        let (name, default) = HISTORY;
        let limit = match self.view.properties.get(name) {
            Some(text) => text.parse::<i32>().ok().and_then(|limit| usize::try_from(limit).ok()),
            None => Some(default),
        };
        let limit = limit.filter(|limit| *limit > 0).ok_or_else(|| {
            let found = &self.view.properties[name];
            Error::Invalid(format!("{name} must be positive but was {found}"))
        })?;
        let mut ids: Vec<_> = self.view.versions.iter().map(|version| version.id).collect();
        ids.sort_unstable_by(|one, other| other.cmp(one));
        let mut kept: BTreeSet<_> = self.versions.new.iter().copied().chain([current]).collect();
        let older = limit.saturating_sub(kept.len());
        let older = ids.into_iter().filter(|id| !kept.contains(id)).take(older).collect::<Vec<_>>();
        kept.extend(older);
        self.view.versions.retain(|version| kept.contains(&version.id));
        let gap = self.view.version_log.iter().rposition(|(_, id)| !kept.contains(id));
        self.view.version_log.drain(..gap.map_or(0, |gap| gap + 1));
        Ok(())
    }
}
