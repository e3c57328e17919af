//! `quorate.colocation_groups`, with the columns of StarRocks' `SHOW PROC '/colocation_group'`.
//!
//! A caller sees the members on which it has a privilege, and all of them with `OPERATE`. A member
//! in the recycle bin has a star after its id.

use quorate_guest::store::prefix_end;
use quorate_guest::{ColumnType, Relation, RelationColumn, RelationName, RelationPage, Value};
use quorate_sql::SystemPrivilege;

use crate::keys::{DATABASES, GROUPS, MEMBERS, OBJECTS};
use crate::shared::changes::DATABASE;
use crate::shared::grants::{Access, INTERNAL, ObjectType, Securable};
use crate::shared::sql::page::Row;

/// The name of the relation.
pub const NAME: &str = quorate_guest::contract::table::COLOCATION_GROUPS;
/// The maximum number of members that a row lists. A page ends once it has read so many.
const MEMBERS_MAX: usize = 1000;
/// The maximum number of groups of a page.
const PAGE_GROUPS_MAX: usize = 100;

/// Returns the description for the host.
pub fn describe() -> Relation {
    let names = "GroupId GroupName TableIds TableNames BucketsNum ReplicationNum DistCols IsStable";
    let column = |name: &str| {
        let column_type = if name.ends_with("Num") { ColumnType::Int } else { ColumnType::Text };
        RelationColumn::new(name, column_type)
    };
    let columns = names.split(' ').map(column).collect();
    Relation { name: RelationName::new(DATABASE, NAME), columns }
}

/// Returns one page. The cursor is the key at which it begins.
pub fn scan(access: &Access<'_>, cursor: Option<&[u8]>) -> RelationPage {
    let (mut rows, mut next, mut read) = (Vec::new(), cursor.map(<[u8]>::to_vec), 0);
    for _ in 0..PAGE_GROUPS_MAX {
        let first = GROUPS.page(access.store, next.take().as_deref(), 1).entries.pop();
        let Some(((database, name, _), _)) = first else { break };
        let group = (database, name);
        let members = GROUPS.scan_prefix(access.store, &group).take(MEMBERS_MAX + 1);
        let members: Vec<u64> = members.map(|((.., table), _)| table).collect();
        rows.extend(row(access, database, &members));
        next = Some(prefix_end(&GROUPS.prefix(&group)));
        read += members.len();
        if read >= MEMBERS_MAX {
            break;
        }
    }
    RelationPage { rows, next }
}

/// Returns the row of a group, unless its database was dropped or the caller sees no member.
fn row(access: &Access<'_>, database: u64, members: &[u64]) -> Option<Row> {
    DATABASES.contains(access.store, &database).then_some(())?;
    let group = MEMBERS.get(access.store, &(database, *members.first()?))?;
    let sees_all = access.may_system(SystemPrivilege::Operate);
    let (mut ids, mut names) = (Vec::new(), Vec::new());
    for &table in members.iter().take(MEMBERS_MAX) {
        if sees_all || access.sees(Securable::object(INTERNAL, database, ObjectType::Table, table))
        {
            let object = OBJECTS.get(access.store, &(database, table));
            ids.push(format!("{table}{}", if object.is_some() { "" } else { "*" }));
            names.push(object.as_ref().map_or("[deleted]", |object| object.name()).to_owned());
        }
    }
    let more = if members.len() > MEMBERS_MAX { ", .." } else { "" };
    (!ids.is_empty()).then(|| {
        vec![
            format!("{database}.{}", group.id).into(),
            format!("{database}_{}", group.name).into(),
            (ids.join(", ") + more).into(),
            (names.join(", ") + more).into(),
            Value::Int(group.buckets.map_or(0, i64::from)),
            Value::Int(group.replicas.into()),
            group.type_names().into(),
            "true".into(),
        ]
    })
}
