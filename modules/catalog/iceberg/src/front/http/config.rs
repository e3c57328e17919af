//! Answers `GET /v1/config?warehouse=lake`, the first request of each REST client.
//!
//! The parameter names a catalog by its name or URL, a branch (`lake@dev`) or a point in time
//! (*moment*). The answer has the *prefix* that the client puts into all later paths, the
//! properties for the client and its new tables, and the offered endpoints.
//!
//! A *warehouse* is a catalog. `Branched` is the store of a branch, and `Shown` that of a point in
//! time; `open` returns `None` for any other name. A caller *sees* a catalog in which it has any
//! privilege.

use quorate_guest::{HttpAnswer, percent_encode};

use super::{Call, Evaluated, reply, routes};
use crate::format::folders;
use crate::format::metadata::json::Output;
use crate::format::refusal::{Reason, Refusal};
use crate::format::versions::unescaped;
use crate::prepare::{TABLE_DEFAULT, TABLE_OVERRIDE, given};
use crate::shared::grants::Securable;
use crate::state::branches::{self, Branched};
use crate::state::client_settings::STORAGE;
use crate::state::keys::{self, WAREHOUSES};
use crate::state::model::{Properties, Warehouse};
use crate::state::moments::shown::Shown;
use crate::state::outcome;

/// The maximum number of warehouses that an error message lists.
const NAMES_MAX: usize = 20;

impl Call<'_> {
    pub(super) fn config(&self) -> Evaluated {
        let wanted = self.warehouse();
        let (context, store) = (self.scope.context, self.scope.store);
        if let Some(Branched { warehouse, branch, .. }) = Branched::open(context, store, wanted)? {
            // A client can name a branch with its id, as in `lake@dev~17`. The prefix then keeps
            // the id, so that the client never reaches a later branch with the same name. `pinned`
            // appends the id to a name, so `pinned("")` is the ending `~17`.
            let name = match unescaped(wanted).ends_with(&branch.pinned("")) {
                true => branches::prefix(&branch.pinned(&warehouse.name)),
                false => branches::prefix(&warehouse.name),
            };
            return Ok(reply(config(&Warehouse { name, ..warehouse }, None)));
        }

        if let Some(shown) = Shown::open(context, store, wanted)? {
            return Ok(reply(config(&shown.warehouse, Some(shown.prefix()))));
        }

        let warehouse = match wanted {
            "" => self.only_warehouse()?,
            name => self.find_warehouse(name)?,
        };
        Ok(reply(config(&warehouse, None)))
    }

    /// Returns the warehouse with this name or URL. A URL leads only to one that the caller sees,
    /// so that nobody can try out URLs to learn the folder and the name of a warehouse.
    pub(super) fn find_warehouse(&self, name: &str) -> Result<Warehouse, Refusal> {
        let store = self.scope.store;
        let by_url = || {
            let url = folders::resolve(name).ok()?;
            let found = WAREHOUSES
                .iter(store)
                .map(|(_, warehouse)| warehouse)
                .find(|warehouse| warehouse.location == url);
            found.filter(|warehouse| self.scope.access().sees(Securable::catalog(warehouse.id)))
        };

        let found = keys::warehouse(store, name).or_else(by_url);
        let found = found.ok_or_else(|| Refusal::no_warehouse(name))?;
        self.scope.access().check_seen(Securable::catalog(found.id), &found.name)?;
        Ok(found)
    }

    /// Returns the warehouse for a client that names none. Fails unless the caller sees exactly
    /// one.
    fn only_warehouse(&self) -> Result<Warehouse, Refusal> {
        let access = self.scope.access();
        let all = WAREHOUSES.iter(self.scope.store);
        let seen = all.filter(|(id, _)| access.sees(Securable::catalog(*id)));
        let mut warehouses: Vec<_> = seen.map(|(_, warehouse)| warehouse).take(NAMES_MAX).collect();

        if warehouses.len() == 1
            && let Some(only) = warehouses.pop()
        {
            return Ok(only);
        }
        if warehouses.is_empty() {
            let message = "There is no warehouse for you. Create one with CREATE EXTERNAL CATALOG, or \
                           ask for privileges on one";
            return Err(Refusal::new(Reason::NoWarehouse, message));
        }
        let names: Vec<_> = warehouses.iter().map(|warehouse| warehouse.name.as_str()).collect();
        let message = format!("Set the property warehouse to one of: {}", names.join(", "));
        Err(Refusal::new(Reason::Invalid, message))
    }
}

/// Returns the configuration of a warehouse, or of the moment with the prefix `moment`.
fn config(warehouse: &Warehouse, moment: Option<String>) -> HttpAnswer {
    let prefixed = |start: &str, given: Properties| -> Properties {
        given.into_iter().map(|(name, value)| (format!("{start}{name}"), value)).collect()
    };
    // The properties that the catalog gives to new tables: those that a client may replace, and
    // those that it may not.
    let [defaults, overrides] = given(warehouse);
    let mut defaults = prefixed(TABLE_DEFAULT, defaults);

    // The settings of the storage have other names for clients than in the catalog.
    for (own, name) in STORAGE {
        if let Some(value) = warehouse.properties.get(own) {
            defaults.insert(name.to_owned(), value.clone());
        }
    }

    let mut overrides = prefixed(TABLE_OVERRIDE, overrides);
    let prefix = moment.as_ref().unwrap_or(&warehouse.name);
    overrides.insert("prefix".to_owned(), percent_encode(prefix.as_bytes()));

    let mut out = Output::default();
    out.open('{');
    out.field("defaults").map(&defaults);
    out.field("overrides").map(&overrides);
    out.field("endpoints").strings(routes::endpoints(moment.is_some()));
    // The time for which the catalog answers a repeated request with its recorded answer.
    out.field("idempotency-key-lifetime").string(outcome::LIFETIME);
    out.close('}');
    HttpAnswer::json(200, out.into_bytes())
}
