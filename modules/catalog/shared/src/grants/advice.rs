//! Ends a refusal with the `GRANT` that is missing.

use quorate_guest::ReadStore;
use quorate_guest::roles::PUBLIC;
use quorate_sql::limits::OBJECT_CHARS_MAX;
use quorate_sql::{SystemPrivilege, quote_ident, quote_string};

use super::{Access, Denied, Names, ObjectType, Securable};

/// The built-in roles except `public`. Their privileges are fixed.
pub const FIXED_ROLES: std::ops::RangeInclusive<u64> = 1..=5;
/// The length of a refusal with a statement, in bytes. A longer refusal could be cut on its way.
const MESSAGE_BYTES_MAX: usize = 1500;

/// Returns the names that lead a `GRANT` to exactly this object, if there are any. Only the catalog
/// of an object knows them.
pub type Namer = fn(&dyn ReadStore, Securable) -> Option<Names>;

/// Returns `privilege ON object` for a refusal that calls the object `name`. Without `wanted`, any
/// privilege would do.
pub(super) fn on_object(
    access: &Access<'_>,
    wanted: Option<&str>,
    on: Securable,
    name: &str,
) -> Option<String> {
    let home = Securable::catalog(on.catalog);
    // A stranger to the catalog gets the same refusal for names that exist and for others.
    if on != home && !access.sees(home) {
        return None;
    }
    let Names { catalog, database, object } = (access.namer)(access.store, on)?;
    let (own, least) = match on.object_type {
        ObjectType::Catalog => (&catalog, "USAGE"),
        ObjectType::Database => (&database, "READER"),
        _ => (&object, "SELECT"),
    };
    // The advice must not name an object whose name the refusal withholds.
    if own.as_deref()? != name && !access.sees(on) {
        return None;
    }
    let parts = [catalog, database, object].into_iter().flatten();
    let parts: Vec<_> = parts.map(|part| quoted(&part)).collect::<Option<_>>()?;
    let privilege = wanted.unwrap_or(least);
    Some(format!("{privilege} ON {}", on.called(&parts.join("."))))
}

/// Returns `privilege ON SYSTEM`, unless only built-in roles can have the privilege.
pub(super) fn on_system(wanted: SystemPrivilege) -> Option<String> {
    let is_fixed = matches!(wanted, SystemPrivilege::Grant | SystemPrivilege::Node);
    (!is_fixed).then(|| format!("{} ON SYSTEM", wanted.keyword()))
}

/// Quotes a name, unless it is too long for SQL. Only strings have escapes for line breaks.
fn quoted(name: &str) -> Option<String> {
    let quote = if name.contains(char::is_control) { quote_string } else { quote_ident };
    (name.chars().count() <= OBJECT_CHARS_MAX).then(|| quote(name))
}

impl Access<'_> {
    /// Adds the statement that grants `missing` to the caller.
    pub(super) fn advised(&self, Denied(text): Denied, missing: Option<String>) -> Denied {
        let whole = missing.and_then(|missing| {
            Some(format!("{text} An admin can run: GRANT {missing} TO {};", self.grantee()?))
        });
        Denied(whole.filter(|whole| whole.len() <= MESSAGE_BYTES_MAX).unwrap_or(text))
    }

    /// Returns the caller as `GRANT` names it. A user of an identity provider has only roles.
    fn grantee(&self) -> Option<String> {
        let caller = &self.context.caller;
        let Some(account) = self.context.name_of(caller.id) else {
            let is_own = |role: &&u64| **role != PUBLIC && !FIXED_ROLES.contains(role);
            let role = caller.roles.iter().filter(is_own).find_map(|id| self.context.name_of(*id));
            return Some(format!("ROLE {}", quote_string(&role?)));
        };
        let host = account.strip_prefix(&format!("'{}'@'", caller.name))?.strip_suffix('\'')?;
        Some(format!("USER {}@{}", quote_string(&caller.name), quote_string(host)))
    }
}
