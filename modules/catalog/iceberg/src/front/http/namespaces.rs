//! The REST operations on namespaces: list, create, load, drop, and set properties.
//!
//! `Call::run` in `http.rs` calls one method for each route. A `Call` is one request with the state
//! that it reads. A *warehouse* is a catalog, and *levels* are the parts of a namespace's name,
//! such as `raw` and `crm` in `raw.crm`.

use std::collections::BTreeSet;

use quorate_guest::HttpAnswer;
use quorate_sql::ObjectPrivilege::{self, Alter, CreateDatabase, Drop};

use super::pages::Page;
use super::{Call, Evaluated, reply};
use crate::format::metadata::json::{Object, request};
use crate::format::names::check_levels;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::Place;
use crate::shared::grants::{ALL, Securable};
use crate::state::answer;
use crate::state::command::Action;
use crate::state::keys::{self, NAMESPACE_NAMES};
use crate::state::model::{Namespace, Properties};
use crate::state::owners::databases;

impl Call<'_> {
    pub(super) fn list_namespaces(&self) -> Evaluated {
        let store = self.scope.store;
        let warehouse = self.warehouse_id()?;
        let parent = Some(self.levels()).filter(|levels| *levels != [""]).unwrap_or_default();
        let parent_id = match parent[..] {
            [] => warehouse,
            _ => self.listed_namespace(&parent)?,
        };
        let page = Page::of(self.request)?;
        let from = (warehouse, parent_id, page.after.clone().unwrap_or_default());
        let children = NAMESPACE_NAMES.prefix(&(warehouse, parent_id));
        let found = NAMESPACE_NAMES.scan_from(store, &from, &children);
        let access = self.scope.access();
        let sees_all = access.sees_databases(warehouse);
        let found = found.filter(|(_, id)| sees_all || self.leads_to_a_grant(warehouse, *id));
        let names = found.map(|((.., name), _)| name);
        let names = names.skip_while(|name| Some(name) == page.after.as_ref());
        let answer = page.answer("namespaces", names, |out, name| {
            out.strings([&parent[..], &[name.to_owned()]].concat());
        });
        answer.map(reply)
    }

    pub(super) fn create_namespace(&self) -> Evaluated {
        let (warehouse, access) = (self.warehouse_id()?, self.scope.access());
        access.check(CreateDatabase, Securable::catalog(warehouse), self.warehouse())?;
        let body = Object::parse(request(&self.request.body)?)?;
        let levels: Vec<String> = body.need("namespace")?;
        let properties: Properties = body.get("properties")?.unwrap_or_default();
        check_levels(&levels)?;
        self.log(Action::CreateNamespace { warehouse, levels, properties })
    }

    pub(super) fn load_namespace(&self) -> Evaluated {
        let Place { warehouse, mut namespace } = match self.place(None) {
            Ok(place) => place,
            Err(refusal) => return Ok(reply(answer::namespace(&self.ancestor().ok_or(refusal)?))),
        };
        databases::show_location(self.scope.store, &warehouse, &mut namespace);
        Ok(reply(answer::namespace(&namespace)))
    }

    pub(super) fn namespace_exists(&self) -> Evaluated {
        if let Err(refusal) = self.place(None) {
            self.ancestor().ok_or(refusal)?;
        }
        Ok(reply(HttpAnswer::new(204)))
    }

    /// Returns whether the caller has a privilege in a namespace, or in one below it. Clients walk
    /// down from the top, so a reader of `raw.crm` must find `raw`.
    fn leads_to_a_grant(&self, warehouse: u64, namespace: u64) -> bool {
        let access = self.scope.access();
        let mut unvisited = vec![namespace];
        while let Some(id) = unvisited.pop() {
            if access.has_in(warehouse, id) {
                return true;
            }
            let children = NAMESPACE_NAMES.scan_prefix(self.scope.store, &(warehouse, id));
            unvisited.extend(children.map(|(_, child)| child));
        }
        false
    }

    /// Returns the namespace in the path for a caller who has a privilege only further down, such
    /// as `raw` for a reader of `raw.crm`. Such a caller does not get the properties.
    fn ancestor(&self) -> Option<Namespace> {
        let warehouse = self.warehouse_id().ok()?;
        let namespace = keys::namespace(self.scope.store, warehouse, &self.levels())?;
        if !self.leads_to_a_grant(warehouse, namespace.id) {
            return None;
        }
        Some(Namespace { properties: Properties::new(), ..namespace })
    }

    /// Returns the namespace in the path, if the caller has the privilege `needed` on it. With
    /// `None`, any privilege on it or in it is enough.
    fn place(&self, needed: Option<ObjectPrivilege>) -> Result<Place, Refusal> {
        self.scope.place_for(needed, self.warehouse(), &self.levels())
    }

    pub(super) fn drop_namespace(&self) -> Evaluated {
        self.log(Action::DropNamespace { namespace: self.place(Some(Drop))?.namespace.id })
    }

    pub(super) fn set_properties(&self) -> Evaluated {
        let namespace = self.place(Some(Alter))?.namespace.id;
        let body = Object::parse(request(&self.request.body)?)?;
        let set: Properties = body.get("updates")?.unwrap_or_default();
        let remove: BTreeSet<String> =
            body.get::<Vec<String>>("removals")?.unwrap_or_default().into_iter().collect();
        if let Some(name) = remove.iter().find(|name| set.contains_key(*name)) {
            let message = format!(
                "Invalid namespace update, cannot simultaneously set and remove keys: [{name}]"
            );
            return Err(Refusal::new(Reason::Unprocessable, message));
        }
        self.log(Action::SetProperties { namespace, set, remove: remove.into_iter().collect() })
    }

    /// Returns the id of the warehouse in the path.
    pub(super) fn warehouse_id(&self) -> Result<u64, Refusal> {
        let id = keys::warehouse_id(self.scope.store, self.warehouse());
        id.ok_or_else(|| Refusal::no_warehouse(self.warehouse()))
    }

    /// Returns the id of a namespace whose content is listed. A caller without any privilege in the
    /// warehouse must not learn which names exist. For that caller, a missing namespace gets the
    /// stand-in id `ALL`, and so looks like an existing one whose content is hidden.
    pub(super) fn listed_namespace(&self, levels: &[String]) -> Result<u64, Refusal> {
        let warehouse = self.warehouse_id()?;
        let id = keys::namespace_id(self.scope.store, warehouse, levels);
        let id = id.or_else(|| self.scope.is_stranger(warehouse).then_some(ALL));
        id.ok_or_else(|| Refusal::no_namespace(levels))
    }
}
