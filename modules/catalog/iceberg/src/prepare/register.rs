//! Prepares the REST API's `register`: makes a table or view of a metadata file (*document*) that
//! exists already, such as one from another catalog.
//!
//! The file is checked like a request. If it can be used as it is, the catalog points at it.
//! Otherwise the table gets a corrected copy. With `overwrite`, the file replaces the whole history
//! of an existing table.
//!
//! A *swap* is the part of the command that points the table at its file. A *client setting*, such
//! as `s3.endpoint`, is a property that steers the clients which load the table.

use std::borrow::Cow;

use super::evidence::Cause;
use super::metadata::{Before, Metadata, NextDocument, SHRINK};
use super::rows::RowChange;
use super::{DOCUMENT_BYTES_MAX, Place, Prepared, Scope, in_warehouse, no_file};
use crate::format::folders::is_in;
use crate::format::metadata::checked::Checked;
use crate::format::metadata::json::limited;
use crate::format::metadata::{
    Column, Effects, Field, Need, Origin, Primitive, Schema, Type, plain,
};
use crate::format::names::{check_name, document_number};
use crate::format::refusal::{Reason, Refusal};
use crate::shared::digest::digest;
use crate::state::client_settings;
use crate::state::command::{Action, Swap, Target};
use crate::state::given::given;
use crate::state::keys;
use crate::state::model::{Kind, Object, Pointer, Properties};
use crate::state::rules::{self, Switches};

/// The greatest number of JSON values in a registered document. Real documents of the largest
/// allowed size have about two thirds as many.
const VALUES_MAX: usize = 24_000_000;

impl Scope<'_> {
    /// Prepares the registration of a document under a name. With `overwrite`, an object of the
    /// same kind that has this name gets the document.
    ///
    /// A document that is compressed, that lacks something, or that is not in the folder of its
    /// table is copied there. So deleting the files of another table does no harm to this one.
    ///
    /// With `is_import`, the table loses each rule property that is weaker than the rules of its
    /// new place. That holds even if the caller may make such exceptions, because the users of
    /// another catalog have set those properties, and not the caller.
    ///
    /// # Errors
    /// Fails if the document does not exist or is invalid, or if it or its table are not in the
    /// warehouse.
    pub(crate) fn register_as(
        &self,
        kind: Kind,
        place: &Place,
        name: String,
        location: &str,
        (overwrite, is_import): (bool, bool),
    ) -> Result<Prepared, Refusal> {
        self.check_creation(kind, place)?;
        check_name(&name)?;
        let Place { warehouse, namespace } = place;
        let existing = keys::object(self.store, namespace.id, &name);
        if let Some(object) = &existing
            && !(overwrite && object.kind == kind)
        {
            return Err(Refusal::taken(kind, object.kind, &place.full_name(&name)));
        }
        if let Some(object) = &existing {
            let on = object.securable(warehouse.id);
            Need::check(Need::of_replacement(kind), &self.access(), on, &name)?;
        }

        let location = in_warehouse(warehouse, location)?;
        let number = document_number(&location).unwrap_or(0);
        let target = match &existing {
            Some(object) => Target::Replaced { id: object.id, version: object.version },
            None => Target::New { kind, namespace: namespace.id, name, version: number },
        };

        // Rules compare the new metadata with the old, so the old file is read too if a rule
        // applies. `is_bound`: a rule of `CREATE COMMIT RULE` judges this object.
        let is_bound = self.is_bound(warehouse, &target);
        let ruled =
            existing.as_ref().filter(|object| is_bound || self.keeps_columns(place, object));
        let read = |url: &String| self.documents.iter().find(|document| document.location == *url);
        let mut wanted = vec![location.clone()];
        wanted.extend(ruled.map(|object| object.metadata.location.clone()));
        wanted.dedup();
        wanted.retain(|url| read(url).is_none());
        if !wanted.is_empty() {
            for url in &wanted {
                // Leave the content with the host until it is needed.
                self.hold(url);
            }
            // A frontend may remember a file that was deleted or replaced.
            quorate_guest::parts::read_anew(self.store, &location);
            return Ok(Prepared::Read(wanted));
        }

        let Some(document) = &read(&location).and_then(|read| self.bytes_of(read)) else {
            return Err(no_file(&location));
        };
        if document.len() > DOCUMENT_BYTES_MAX {
            let message = format!("{location} has more than {DOCUMENT_BYTES_MAX} bytes; {SHRINK}");
            return Err(Refusal::new(Reason::TooLarge, message));
        }

        // `plain` decompresses a file, and borrows one that is not compressed.
        let json = plain(document, DOCUMENT_BYTES_MAX)?;
        // As in requests, a deeply nested value would make the table unreadable for some clients.
        limited(&json, VALUES_MAX)?;
        let mut metadata = Metadata::parse(kind, &json)?;
        let mut random = self.random();
        let left_out = self.leave_out(place, metadata.properties_mut(), is_import);

        // As in a commit, the values that the table has already are not checked. So they are taken
        // out for the check, and put back after it.
        let kept = existing.as_ref().map(|object| self.kept(object, &location, &metadata));
        let kept = kept.unwrap_or_default();
        metadata.properties_mut().retain(|name, _| !kept.contains_key(name));
        let mut is_complete = metadata.complete(&json, &mut random)?;
        metadata.properties_mut().extend(kept.clone());
        let before = Before::Replaced(&kept);

        // A new table gets the rules that the catalog forces on all tables. If that changes a
        // value, the file must be copied.
        if let (Metadata::Table(table), None) = (&mut metadata, &existing) {
            // `given` has the catalog's `table-default.*` and `table-override.*` properties.
            let [_, overrides] = given(warehouse);
            for (name, value) in
                overrides.into_iter().filter(|(one, _)| one.starts_with(rules::PREFIX))
            {
                is_complete &= table.properties.insert(name, value.clone()) == Some(value);
            }
        }

        let folder = in_warehouse(warehouse, metadata.location())?;
        let is_plain = matches!(json, Cow::Borrowed(_));
        let is_usable = is_complete && left_out.is_empty() && is_plain && is_in(&location, &folder);
        let mut next = if is_usable {
            let pointer = Pointer { location, digest: digest(document) };
            let next = metadata.swap_to(warehouse, target, pointer, folder, before)?;
            NextDocument { size: metadata.measure(document.len()), ..next }
        } else {
            metadata.swap(warehouse, target, number + 1, before, &mut random)?
        };

        // A lost or damaged old file is no obstacle, because registering is the way to repair such
        // a table.
        let old = existing.as_ref().and_then(|object| self.metadata(&object.metadata).ok()?);
        let old = old.as_ref().and_then(|json| Metadata::parse(kind, json).ok());
        let sides = (old.as_ref(), &metadata);
        if let Some(object) = &existing {
            self.compare(object, sides, &mut next.swap)?;
        }
        self.add_rule_facts(warehouse, sides, Cause::Document, &mut next.swap);

        if let Metadata::Table(table) = &metadata {
            let object = existing.as_ref();
            match self.check_rows(&RowChange { object, ..RowChange::creating(place, table, 1) }) {
                Ok(findings) => findings.attach(&mut next.swap.summary),
                Err(halt) => return halt.into_step(),
            }
        }

        let effects = Effects { origin: Origin::Registered, ..Effects::default() };
        // `Checked` tells `apply` that the file has no client setting, and which properties were
        // left out.
        let (swap, copy) = next.carrying(&Checked::without(&left_out)).finish(effects);
        let documents =
            if is_usable { Vec::new() } else { vec![(swap.metadata.location.clone(), copy)] };
        Ok(Prepared::Write(documents, Action::Commit(Box::new(swap))))
    }

    /// Removes the properties that a registration does not take over, and returns their names.
    fn leave_out(&self, place: &Place, all: &mut Properties, is_import: bool) -> Vec<String> {
        let Place { warehouse, namespace } = place;
        let mut names = client_settings::remove(warehouse, all);
        let switches = Switches::of(self.store, warehouse, Some(namespace.clone()));
        let [defaults, _] = given(warehouse);
        let is_exception = |name: &String, value: &mut String| {
            is_import
                && name.starts_with(rules::PREFIX)
                && rules::is_weaker(name, Some(value), switches.value(&defaults, name))
        };
        names.extend(all.extract_if(.., is_exception).map(|(name, _)| name));
        names
    }

    /// Returns the properties of the new document at `location` that the table or view has already,
    /// with the same values. If `location` is the table's present document, those are all of them.
    fn kept(&self, object: &Object, location: &str, new: &Metadata<'_>) -> Properties {
        let stored = keys::definition(self.store, object).properties;
        let mut kept = new.properties().clone();
        if location != object.metadata.normal() {
            kept.retain(|name, value| stored.get(name) == Some(value));
        }
        kept
    }

    /// Returns whether a commit rule keeps the columns of a table or view.
    fn keeps_columns(&self, Place { warehouse, namespace }: &Place, object: &Object) -> bool {
        let own = keys::definition(self.store, object).properties;
        // `inherited` is the namespace with the rule properties that it has from its parents.
        let around = Switches::of(self.store, warehouse, Some(namespace.clone())).inherited();
        let around = around.as_ref().unwrap_or(namespace);
        rules::keeps_columns(&[&own, &around.properties, &warehouse.properties])
    }

    /// Notes in the swap the columns that a table or view loses when it is replaced. The old
    /// document may be gone, because registering is the way to repair such a table. The old columns
    /// then come from the definition in the state, and are compared by name alone.
    fn compare(
        &self,
        object: &Object,
        (old, new): (Option<&Metadata<'_>>, &Metadata<'_>),
        swap: &mut Swap,
    ) -> Result<(), Refusal> {
        let schema = old.and_then(|old| old.schema().ok());
        let has_ids = schema.is_some();
        let old = schema.unwrap_or_else(|| {
            let columns = keys::definition(self.store, object).columns;
            let kind = Type::Primitive(Primitive::Unknown);
            let field = |column: &Column| Field::new(0, &column.name, false, kind.clone());
            Schema::numbered(columns.iter().map(field).collect())
        });
        Ok(swap.summary.compare_names(&old, &new.schema()?, has_ids)?)
    }
}
