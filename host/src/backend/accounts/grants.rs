//! The privileges that users and roles have, on the cluster and on objects of the module, as
//! statements and as rows.

use std::collections::BTreeMap;
use std::time::Instant;

use quorate_sql::{
    Account, AccountStatement, DatabaseName, GrantObject, GrantTarget, Grantee, ObjectName,
    ObjectPrivilege, SystemPrivilege, quote_string,
};
use quorate_wire::{Constraint, Failure, Operator, Value};

use crate::contract::{GRANT_COLUMNS, ModuleTable};
use crate::state_machine::{ALL_USERS, Accounts, MachineView, system_privileges};
use crate::types::{AccountName, Caller, Cancel, Granted, Rejection};

/// The number of rows of the module's grants after which a part ends at the next object. A part
/// has at most twice as many rows.
const PART_ROWS: usize = 100_000;

/// An object of the module, or all of a type in a place.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Object {
    /// `CATALOG`, `DATABASE`, `TABLE` or `VIEW`.
    pub kind: String,
    pub catalog: Option<String>,
    pub database: Option<String>,
    pub name: Option<String>,
}

/// The privileges on objects, by the number of their owner, the object, and whether the owner may
/// grant them to others.
pub type ObjectGrants = BTreeMap<u64, BTreeMap<(Object, bool), Vec<String>>>;

/// The beginning of a part: the module's cursor of a page, and the rows to skip in that page.
pub type Position = (Option<Vec<u8>>, u64);

/// Reads a part of the privileges on objects from the active module, and returns the position of
/// the next part too. There are no privileges if the module does not offer them. `wanted` has the
/// names of a catalog, a database and an object; the result may have others too. Blocks.
///
/// # Errors
/// The error of the module.
pub fn object_grants(
    view: &MachineView,
    (grantee, wanted): (Option<u64>, [Option<&Value>; 3]),
    (mut cursor, mut skipped): Position,
    deadline: Instant,
    cancel: &Cancel,
) -> Result<(ObjectGrants, Option<Position>), Failure> {
    let mut grants = ObjectGrants::new();
    let Some(active) = view.active() else { return Ok((grants, None)) };
    // The module hides rows from most users. Here, the callers choose the rows for their client.
    let new_call = || {
        let call = view.read_call(Caller::root(), deadline, cancel);
        call.ok_or_else(|| Rejection::NoModule.failure())
    };
    let name = ModuleTable::Grants.name();
    let relation = active.module.relation(new_call()?, &name);
    let Some(relation) = relation.map_err(|error| error.failure())? else {
        return Ok((grants, None));
    };
    let position = |name: &str| {
        relation.columns.iter().position(|column| column.name.eq_ignore_ascii_case(name))
    };
    let columns = GRANT_COLUMNS.map(position);
    let constraint = |(at, value): (&Option<usize>, Option<&Value>)| {
        let column = at.filter(|at| relation.columns[*at].constrainable)? as u32;
        Some(Constraint { column, operator: Operator::Eq, value: value?.clone() })
    };
    let number = grantee.map(|id| Value::Int(id.cast_signed()));
    let wanted = [number.as_ref()].into_iter().chain(wanted);
    let constraints: Vec<_> = columns.iter().zip(wanted).filter_map(constraint).collect();
    let (mut count, mut last) = (0, Vec::new());
    let next = 'pages: loop {
        let page = active.module.scan(new_call()?, &relation, &constraints, cursor.as_deref());
        let (rows, next) = page.map_err(|error| error.failure())?;
        for (number, row) in (0..).zip(rows).skip(skipped as usize) {
            // The first five columns name the grantee and the object.
            let is_next = || columns[..5].iter().flatten().any(|at| row.get(*at) != last.get(*at));
            if count >= PART_ROWS && (is_next() || count == 2 * PART_ROWS) {
                break 'pages Some((cursor, number));
            }
            let cell = |column: usize| columns[column].and_then(|at| row.get(at));
            add(&mut grants, std::array::from_fn(cell));
            (count, last) = (count + 1, row);
        }
        (cursor, skipped) = (next, 0);
        if cursor.is_none() {
            break None;
        }
    };
    grants.retain(|id, _| grantee.is_none_or(|grantee| grantee == *id));
    Ok((grants, next))
}

/// Adds a row of the relation. Ignores one without owner or privilege.
fn add(grants: &mut ObjectGrants, row: [Option<&Value>; 7]) {
    let [grantee, catalog, database, name, kind, privilege, grantable] = row;
    let owner = match grantee {
        Some(Value::Int(number)) => u64::try_from(*number).ok(),
        Some(Value::UInt(number)) => Some(*number),
        _ => None,
    };
    let text = |value: Option<&Value>| match value {
        Some(Value::Text(text)) if !text.is_empty() => Some(text.clone()),
        _ => None,
    };
    let (Some(owner), Some(kind), Some(privilege)) = (owner, text(kind), text(privilege)) else {
        return;
    };
    let object =
        Object { kind, catalog: text(catalog), database: text(database), name: text(name) };
    let is_grantable = match grantable {
        Some(Value::Int(flag)) => *flag != 0,
        Some(Value::Text(flag)) => flag.eq_ignore_ascii_case("YES"),
        _ => false,
    };
    let of_owner = grants.entry(owner).or_default();
    of_owner.entry((object, is_grantable)).or_default().push(privilege);
}

/// Returns the privileges on the cluster: first those that the owner may only use, then those that
/// it may also grant. Each list is left out if it is empty.
pub fn on_system(granted: &Granted) -> impl Iterator<Item = (Vec<SystemPrivilege>, bool)> {
    let grantable = granted.system & granted.system_grantable;
    let lists = [(granted.system & !grantable, false), (grantable, true)];
    let list = |(bits, grantable)| (system_privileges(bits).collect::<Vec<_>>(), grantable);
    lists.map(list).into_iter().filter(|(privileges, _)| !privileges.is_empty())
}

/// Returns the users as whom an owner may continue (`EXECUTE AS`). `None` stands for all users.
pub fn impersonated(accounts: &Accounts, granted: &Granted) -> Vec<Option<AccountName>> {
    let name = |user: &u64| match *user {
        ALL_USERS => Some(None),
        user => accounts.users().get(&user).map(|user| Some(user.name.clone())),
    };
    granted.impersonates.iter().filter_map(name).collect()
}

/// Returns statements that give an owner everything that it has, each with the catalog to which it
/// applies.
pub fn statements(
    accounts: &Accounts,
    (id, grantee): (u64, &Grantee),
    granted: &Granted,
    objects: Option<&BTreeMap<(Object, bool), Vec<String>>>,
) -> Vec<(Option<String>, String)> {
    let mut statements = Vec::new();
    let roles = granted.roles.iter().filter_map(|role| accounts.roles().get(role));
    let roles: Vec<_> = roles.map(|role| quote_string(&role.name)).collect();
    if !roles.is_empty() {
        let receiver = match grantee {
            Grantee::User(user) => user.to_string(),
            Grantee::Role(_) => grantee.to_string(),
        };
        statements.push((None, format!("GRANT {} TO {receiver}", roles.join(", "))));
    }
    for (privileges, grantable) in on_system(granted) {
        let grantee = grantee.clone();
        let grant = AccountStatement::GrantSystem { revoke: false, privileges, grantee, grantable };
        statements.push((None, grant.to_string()));
    }
    for (module, grantable) in accounts.modules_of(id) {
        let grantee = grantee.clone();
        let grant = AccountStatement::GrantModule { revoke: false, module, grantee, grantable };
        statements.push((None, grant.to_string()));
    }
    let impersonated = impersonated(accounts, granted);
    if !impersonated.is_empty() {
        let is_all = impersonated.contains(&None);
        let users = impersonated.into_iter().flatten().filter(|_| !is_all);
        let users = users.map(|AccountName { name, host }| Account { name, host }).collect();
        let grantee = grantee.clone();
        let grant =
            AccountStatement::GrantImpersonate { revoke: false, users, grantee, grantable: false };
        statements.push((None, grant.to_string()));
    }
    for ((object, grantable), privileges) in objects.into_iter().flatten() {
        // `CREATE BRANCH` has a line of its own, as `GRANT ALL` does not give it.
        let (branching, others): (Vec<_>, Vec<_>) = (privileges.iter())
            .filter_map(|name| privilege(name))
            .partition(|privilege| *privilege == ObjectPrivilege::CreateBranch);
        // Without a known privilege, the statement would grant all.
        for privileges in [others, branching].into_iter().filter(|list| !list.is_empty()) {
            let grant = GrantObject {
                revoke: false,
                privileges,
                objects: target(object),
                grantee: grantee.clone(),
                grantable: *grantable,
            };
            statements.push((object.catalog.clone(), grant.to_string()));
        }
    }
    statements
}

fn privilege(name: &str) -> Option<ObjectPrivilege> {
    let mut all = ObjectPrivilege::ALL.into_iter();
    all.find(|privilege| privilege.keyword().eq_ignore_ascii_case(name))
}

/// Returns the objects as `GRANT` names them after `SET CATALOG`.
fn target(object: &Object) -> GrantTarget {
    let Object { kind, catalog, database, name } = object;
    let of_catalog = |database: &String| DatabaseName { catalog: None, name: database.clone() };
    match kind.as_str() {
        "CATALOG" => match catalog {
            Some(catalog) => GrantTarget::Catalogs(vec![catalog.clone()]),
            None => GrantTarget::AllCatalogs,
        },
        "DATABASE" => match database {
            Some(database) => GrantTarget::Databases(vec![of_catalog(database)]),
            None => GrantTarget::AllDatabases,
        },
        kind => {
            let (views, is_materialized) = (kind == "VIEW", kind == "MATERIALIZED VIEW");
            let names = name
                .clone()
                .map(|name| vec![ObjectName { catalog: None, database: database.clone(), name }]);
            let database = database.as_ref().map(of_catalog);
            match names {
                Some(names) if is_materialized => GrantTarget::Materialized(names),
                Some(names) => GrantTarget::Tables { views, names },
                None if is_materialized => GrantTarget::AllMaterialized(database),
                None => GrantTarget::AllTables { views, database },
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(name: &str) -> Grantee {
        Grantee::User(Account { name: name.into(), host: "%".into() })
    }

    fn texts(granted: &Granted, rows: &[[&str; 6]]) -> Vec<String> {
        let (mut objects, jack) = (ObjectGrants::new(), Value::Int(100));
        for row in rows {
            let values = row.map(|text| match text {
                "" => Value::Null,
                text => text.into(),
            });
            let [catalog, database, name, kind, privilege, grantable] = values.each_ref();
            let row = [&jack, catalog, database, name, kind, privilege, grantable];
            add(&mut objects, row.map(Some));
        }
        let statements =
            statements(&Accounts::default(), (100, &user("jack")), granted, objects.get(&100));
        statements.into_iter().map(|(_, text)| text).collect()
    }

    #[test]
    fn the_statements_of_show_grants_are_those_of_starrocks() {
        let granted = Granted {
            roles: vec![3, 4],
            system: 0b11,
            system_grantable: 0b10,
            impersonates: vec![1],
        };
        let rows = [
            ["default_catalog", "d", "t", "TABLE", "SELECT", "NO"],
            ["default_catalog", "d", "t", "TABLE", "INSERT", "NO"],
            ["lake", "", "", "CATALOG", "USAGE", "YES"],
            ["default_catalog", "", "", "TABLE", "SELECT", "NO"],
        ];
        assert_eq!(
            texts(&granted, &rows),
            [
                "GRANT 'db_admin', 'user_admin' TO 'jack'@'%'",
                "GRANT GRANT ON SYSTEM TO USER 'jack'@'%'",
                "GRANT NODE ON SYSTEM TO USER 'jack'@'%' WITH GRANT OPTION",
                "GRANT IMPERSONATE ON USER 'root'@'%' TO USER 'jack'@'%'",
                "GRANT USAGE ON CATALOG lake TO USER 'jack'@'%' WITH GRANT OPTION",
                "GRANT SELECT ON ALL TABLES IN ALL DATABASES TO USER 'jack'@'%'",
                "GRANT SELECT, INSERT ON TABLE `d`.`t` TO USER 'jack'@'%'",
            ]
        );
    }

    #[test]
    fn a_privilege_that_only_a_newer_module_knows_grants_nothing() {
        let rows = [["lake", "d", "t", "TABLE", "TELEPORT", "NO"]];
        assert!(texts(&Granted::default(), &rows).is_empty());
    }
}
