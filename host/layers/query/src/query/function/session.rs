//! Functions that return facts of the session or the current time. Their values are known before
//! the query runs.

use quorate_wire::ColumnType::{Date, DateTime, Int, Text};
use quorate_wire::Value;

use super::{Function, Scope};
use crate::query::calendar::CivilTime;

pub(super) const FUNCTIONS: &[Function] = &[
    Function::session("database", 0, Text, |scope| scope.place().database.into()),
    Function::session("schema", 0, Text, |scope| scope.place().database.into()),
    Function::session("catalog", 0, Text, |scope| scope.place().catalog_name().into()),
    Function::session("user", 0, Text, user),
    Function::session("session_user", 0, Text, user),
    Function::session("system_user", 0, Text, user),
    Function::session("current_user", 0, Text, |scope| scope.account.as_str().into()),
    Function::session("current_role", 0, Text, |scope| scope.roles.as_str().into()),
    Function::session("connection_id", 0, Int, |scope| scope.connection_id.into()),
    Function::session("version", 0, Text, |scope| scope.version.as_str().into()),
    Function::session("current_version", 0, Text, |scope| scope.current_version.as_str().into()),
    Function::session("last_query_id", 0, Text, |scope| scope.last_query_id.as_str().into()),
    Function::session("last_insert_id", 0, Int, |_| Value::Int(0)),
    Function::session("found_rows", 0, Int, |_| Value::Int(0)),
    Function::session("row_count", 0, Int, |_| Value::Int(-1)),
    Function::session("now", 1, DateTime, now),
    Function::session("sysdate", 1, DateTime, now),
    Function::session("current_timestamp", 1, DateTime, now),
    Function::session("localtime", 1, DateTime, now),
    Function::session("localtimestamp", 1, DateTime, now),
    Function::session("utc_timestamp", 1, DateTime, |scope| {
        CivilTime::at(scope.now_us).date_time().into()
    }),
    Function::session("curdate", 0, Date, |scope| local(scope).date().into()),
    Function::session("current_date", 0, Date, |scope| local(scope).date().into()),
    Function::session("utc_date", 0, Date, |scope| CivilTime::at(scope.now_us).date().into()),
    Function::session("curtime", 1, Text, |scope| local(scope).time().into()),
    Function::session("current_time", 1, Text, |scope| local(scope).time().into()),
    Function::session("utc_time", 1, Text, |scope| CivilTime::at(scope.now_us).time().into()),
];

/// Returns the user in StarRocks' form `'user'@'host'`. MySQL's form has no quotes.
fn user(scope: &Scope) -> Value {
    format!("'{}'@'{}'", scope.user, scope.host).into()
}

fn now(scope: &Scope) -> Value {
    local(scope).date_time().into()
}

/// Returns the time of the query in the session's time zone.
fn local(scope: &Scope) -> CivilTime {
    scope.zone().local(scope.now_us)
}
