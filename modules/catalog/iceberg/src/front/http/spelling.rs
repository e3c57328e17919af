//! Finds the names that a client means by its path and its query.
//!
//! The path `../tables/a+b` can mean the table `a b` or the table `a+b`: clients write a blank as
//! `+` or `%20`, and proxies turn `%2B` into `+`. Some clients also encode a name twice. A
//! *reading* is one way to decode such a text. This file tries the readings that the client may
//! mean, and takes the one whose names exist. A request that changes something is refused if two
//! readings name different things that both exist.
//!
//! `http.rs` calls `Call::names` once for each request, before it runs the operation.
//!
//! A *warehouse* is a catalog, and the *prefix* is the part of the path that names it. `Shown` is
//! the store of a point in time (*moment*), such as `lake@month_end`.

use quorate_guest::{HttpRequest, ReadStore};

use super::routes::{self, Operation};
use super::{Call, path};
use crate::format::names::is_possible;
use crate::format::refusal::{Reason, Refusal};
use crate::state::branches;
use crate::state::keys::{self, STAGED};
use crate::state::model::Kind;
use crate::state::moments::shown::Shown;

/// A way to decode a name.
#[derive(Clone, Copy)]
enum Reading {
    /// `+` is a blank.
    Blank,
    /// `+` is itself.
    Plus,
    /// The name was encoded twice.
    Twice,
}
use Reading::{Blank, Plus, Twice};

impl Reading {
    fn of(self, text: &str) -> Result<String, Refusal> {
        match self {
            Blank => path::decode(text),
            Plus => path::unescape(text),
            Twice => path::decode(text).map(|once| path::unescape(&once).unwrap_or(once)),
        }
    }
}

/// Returns the readings that a client may mean, the likeliest first: those for the path, and those
/// for the parameter `parent`. Known clients are recognised by their headers.
fn readings(request: &HttpRequest, reads: bool) -> (&'static [Reading], &'static [Reading]) {
    let agent = request.header("user-agent").unwrap_or_default().to_ascii_lowercase();
    let version = request.header("x-client-version").unwrap_or_default();
    let all_readings = &[Blank, Plus, Twice];

    if version.starts_with("Apache Iceberg") {
        (&[Blank], &[Blank, Twice])
    } else if version.starts_with("PyIceberg") {
        (&[Plus], &[Twice, Blank, Plus])
    } else if ["pyiceberg", "duckdb", "iceberg-rs"].iter().any(|name| agent.starts_with(name)) {
        (&[Plus], all_readings)
    } else if reads {
        (all_readings, all_readings)
    } else {
        // A change from an unknown client is never decoded twice. Otherwise a correct client that
        // drops a missing table with the literal name `a%20b` would drop the table `a b`.
        (&[Blank, Plus], all_readings)
    }
}

impl Call<'_> {
    /// Returns the warehouse, the namespace and the name of the request, as far as it has them.
    pub(super) fn names(&self, operation: Operation) -> Result<Vec<String>, Refusal> {
        let parameter = |name| path::raw_parameter(self.request, name).unwrap_or_default();
        let (in_path, in_parent) = readings(self.request, operation.reads());
        // The parts of the path that are names, still encoded. Only `GET /v1/config` has none.
        let variables = routes::variables(self.request);
        let (warehouse, rest, ways) = match (operation, variables.split_first()) {
            (_, None) => (parameter("warehouse"), Vec::new(), in_path),
            (Operation::ListNamespaces, Some((first, _))) => {
                (*first, vec![parameter("parent")], in_parent)
            }
            (_, Some((first, rest))) => (*first, rest.to_vec(), in_path),
        };

        // The warehouse is decoded first, because the other names are looked up in it. A client has
        // its prefix from this catalog's `/v1/config`, which never writes `+` for a blank. So in a
        // prefix, `Plus` is the likeliest reading.
        let is_prefix = !variables.is_empty();
        let order = if is_prefix { [Plus, Blank, Twice] } else { [Blank, Plus, Twice] };
        let may_guess = operation.reads() || !warehouse.contains('+');
        let mut names = best(&order, &[warehouse], may_guess, |names| {
            let Self { scope, .. } = self;
            let is_moment =
                || matches!(Shown::open(scope.context, scope.store, &names[0]), Ok(Some(_)));
            let is_url = || !is_prefix && self.find_warehouse(&names[0]).is_ok();
            let exists = keys::warehouse_id(scope.store, &names[0]).is_some();
            let is_branch = || !is_prefix && branches::named(scope.store, &names[0]).is_some();
            usize::from(exists || is_branch() || is_moment() || is_url())
        })?;

        let rest = best(ways, &rest, operation.reads(), |rest| self.existing(&names[0], rest))?;
        names.extend(rest);
        Ok(names)
    }

    /// Counts the `names` that exist: 0 without the namespace, 1 with only the namespace, 2 with
    /// the table or view too. Returns 0 to a caller without privileges in the catalog, who must not
    /// learn which names exist.
    fn existing(&self, warehouse: &str, names: &[String]) -> usize {
        let context = self.scope.context;
        let shown = Shown::open(context, self.scope.store, warehouse).ok().flatten();
        let store = shown.as_ref().map_or(self.scope.store, |shown| shown as &dyn ReadStore);

        let id = keys::warehouse_id(store, warehouse).filter(|id| !self.scope.is_stranger(*id));
        let id = id.and_then(|id| keys::namespace_id(store, id, &path::levels(&names[0])));
        let Some(namespace) = id else { return 0 };

        // A name that is too long for any table cannot be looked up, and counts as missing.
        let Some(name) = names.get(1).filter(|name| is_possible(&[], name)) else { return 1 };
        // The path is `/v1/{prefix}/namespaces/{namespace}/views/..`.
        let is_view = self.request.path.split('/').nth(5) == Some("views");
        let kind = if is_view { Kind::View } else { Kind::Table };
        // A table also counts if the caller has *staged* it: its creation is begun, but not
        // committed.
        let staging = (namespace, name.clone(), context.caller.id);
        let exists = keys::entry(store, namespace, name).is_some_and(|entry| entry.kind == kind)
            || !is_view && shown.is_none() && STAGED.scan_prefix(store, &staging).next().is_some();
        1 + usize::from(exists)
    }
}

/// Decodes `texts` in each of the `ways`, and returns the first result with the most existing
/// names. If `may_guess` is false, fails when two results tie and differ in the names that exist.
fn best(
    ways: &[Reading],
    texts: &[&str],
    may_guess: bool,
    existing: impl Fn(&[String]) -> usize,
) -> Result<Vec<String>, Refusal> {
    let read = |way: &Reading| texts.iter().map(|text| way.of(text)).collect();
    let mut candidates: Vec<Vec<String>> = ways.iter().map(read).collect::<Result<_, Refusal>>()?;
    candidates.dedup();

    // Most requests have one reading, and need no look-up.
    if candidates.len() > 1 {
        let most = candidates.iter().map(|names| existing(names)).max().unwrap_or(0);
        candidates.retain(|names| existing(names) == most);
        if !may_guess && candidates.iter().any(|names| names[..most] != candidates[0][..most]) {
            let message = "The + in the path can mean a blank or a plus, and both names exist. \
                           Write %20 or %2B, and let proxies pass on the path unchanged";
            return Err(Refusal::new(Reason::Invalid, message));
        }
    }
    Ok(candidates.swap_remove(0))
}
