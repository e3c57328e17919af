//! The functions that the SDK in TypeScript calls. `guest-sdk/typescript/src/host.ts` has their
//! types.

pub mod chance;
pub mod cursors;
mod rows;

use quorate_guest::api::Audience;
use quorate_guest::service::{ValueBytes, emit_live};
use quorate_guest::{Context, glue, trace};

use crate::engine::{self, Caught, Native, Value};
use crate::service::scope::{self, ScopeStore};
use crate::service::values::{Converted, Unfit};
use crate::service::{declare, program};
use crate::types::read_whole;

/// The last millisecond that a `Date` can have.
const TIME_MS_MAX: f64 = 8.64e15;

/// Makes a native function of one whose errors become exceptions.
macro_rules! throwing {
    ($function:path) => {
        |arguments| $function(arguments).map_err(Unfit::throw)
    };
}

pub static NATIVES: &[Native] = &[
    (c"declare", 4, declare),
    (c"get", 2, throwing!(rows::get)),
    (c"has", 2, throwing!(rows::has)),
    (c"put", 3, throwing!(rows::put)),
    (c"delete", 2, throwing!(rows::delete)),
    (c"clear", 1, throwing!(rows::clear)),
    (c"page", 3, throwing!(rows::page)),
    (c"open", 4, throwing!(cursors::open)),
    (c"next", 1, throwing!(cursors::next)),
    (c"close", 1, cursors::close),
    (c"publish", 3, throwing!(publish)),
    (c"putJob", 4, throwing!(put_job)),
    (c"deleteJob", 2, throwing!(delete_job)),
    (c"send", 4, throwing!(send)),
    (c"lsn", 0, |_| Value::of_u64(with_context(|it| it.lsn))),
    (c"schema", 0, |_| Ok(Value::of_number(with_context(|it| it.schema).into()))),
    (c"caller", 0, |_| with_context(caller)),
    (c"findUser", 2, find_user),
    (c"findRole", 1, find_role),
    (c"nameOf", 1, throwing!(name_of)),
    (c"may", 1, may),
    (c"inactiveRoles", 0, inactive_roles),
    (c"validUntil", 1, throwing!(valid_until)),
    (c"random", 0, chance::random),
    (c"randomUUID", 0, chance::random_uuid),
    (c"randomBytes", 1, chance::random_bytes),
    (c"trace", 2, trace_line),
    (c"encodeText", 1, |it| Value::of_bytes(it[0].shown()?.as_bytes())),
    (c"decodeText", 2, decode_text),
    (c"parseJson", 1, |it| Value::of_json(it[0].bytes().unwrap_or_default())),
    (c"clone", 1, |it| it[0].deep_copy()),
    (c"abort", 1, |it| engine::abort(&it[0].shown()?)),
];

/// Returns the item of a list that the SDK has named by its position.
fn item_at<T>(list: fn() -> &'static [T], position: &Value) -> &'static T {
    scope::require_loaded("tables, events or jobs");
    &list()[position.number().expect("the SDK passes a position") as usize]
}

fn with_context<T>(read: impl FnOnce(&Context) -> T) -> T {
    scope::with_context("a context", read)
}

fn account(id: &Value) -> Converted<u64> {
    id.u64().ok_or_else(|| Unfit::expected("a bigint", id).within("the number of a user or role"))
}

fn time_ms(time: &Value, place: &'static str) -> Converted<f64> {
    let valid = time.number().filter(|time_ms| time_ms.abs() <= TIME_MS_MAX);
    valid.ok_or_else(|| Unfit::expected("a valid Date, or its milliseconds", time).within(place))
}

fn publish(arguments: &[Value]) -> Converted<Value> {
    let [topic, event, accounts] = arguments else { unreachable!() };
    let topic = item_at(|| &program().declared.topics, topic);
    let of_event = program().declared.type_at(topic.event);
    let event = of_event.of_script(event, "the event")?;
    let json = read_whole(&event, |input| of_event.read_as_json(input))?;

    // Only the SDK passes `null`, so an author's `undefined` never reaches all users.
    let audience = if accounts.is_null() {
        Audience::All
    } else {
        Audience::Only(accounts.items()?.map(|id| account(&id?)).collect::<Converted<_>>()?)
    };
    emit_live(&mut { ScopeStore::UNTYPED }, &topic.name, audience, json);
    Ok(Value::UNDEFINED)
}

fn put_job(arguments: &[Value]) -> Converted<Value> {
    let [queue, key, due, payload] = arguments else { unreachable!() };
    let queue = item_at(|| &program().queues, queue);
    let due_ms = time_ms(due, "the due time")?;
    let key = queue.types.key.of_script(key)?;
    let payload = ValueBytes(queue.types.value.of_script(payload, "the payload")?);
    queue.jobs().put(&mut { ScopeStore::UNTYPED }, &key, due_ms as u64 * 1000, &payload);
    Ok(Value::UNDEFINED)
}

fn delete_job(arguments: &[Value]) -> Converted<Value> {
    let queue = item_at(|| &program().queues, &arguments[0]);
    queue.jobs().delete(&mut { ScopeStore::UNTYPED }, &queue.types.key.of_script(&arguments[1])?);
    Ok(Value::UNDEFINED)
}

fn send(arguments: &[Value]) -> Converted<Value> {
    let [outbox, key, payload, request] = arguments else { unreachable!() };
    item_at(|| &program().outboxes, outbox).send(key, payload, request)
}

fn caller(context: &Context) -> Caught<Value> {
    let (caller, object) = (&context.caller, Value::object()?);
    object.insert("isVisitor", Value::of_bool(caller.is_visitor()))?;
    // All visitors share one number, which a script must not take for that of a user.
    if !caller.is_visitor() {
        object.insert("id", Value::of_u64(caller.id)?)?;
        object.insert("name", Value::of_text(&caller.name)?)?;
    }
    object.insert("roles", Value::of_items(caller.roles.iter().copied().map(Value::of_u64))?)?;

    let claims = Value::dictionary()?;
    for name in &program().declared.claims {
        if let Some(value) = context.claim(name) {
            claims.insert(name, Value::of_text(&value)?)?;
        }
    }
    object.insert("claims", claims)?;
    Ok(object)
}

fn find_user(arguments: &[Value]) -> Caught<Value> {
    let (name, host) = (arguments[0].shown()?, arguments[1].shown()?);
    with_context(|it| it.find_user(&name, &host)).map_or(Ok(Value::UNDEFINED), Value::of_u64)
}

fn find_role(arguments: &[Value]) -> Caught<Value> {
    let name = arguments[0].shown()?;
    with_context(|it| it.find_role(&name)).map_or(Ok(Value::UNDEFINED), Value::of_u64)
}

fn name_of(arguments: &[Value]) -> Converted<Value> {
    let id = account(&arguments[0])?;
    Ok(with_context(|it| it.name_of(id)).map_or(Ok(Value::UNDEFINED), |it| Value::of_text(&it))?)
}

fn may(arguments: &[Value]) -> Caught<Value> {
    let privilege = arguments[0].shown()?;
    Ok(Value::of_bool(with_context(|it| it.may(&privilege))))
}

fn inactive_roles(_: &[Value]) -> Caught<Value> {
    Value::of_items(with_context(|it| it.inactive_roles()).iter().map(|it| Value::of_text(it)))
}

fn valid_until(arguments: &[Value]) -> Converted<Value> {
    scope::require_loaded("a context");
    // `Date` has whole milliseconds, so a run within the last one would have the old result.
    let end_ms = time_ms(&arguments[0], "the time of validUntil")?.ceil();
    glue::valid_until(end_ms as u64 * 1000);
    Ok(Value::UNDEFINED)
}

fn trace_line(arguments: &[Value]) -> Caught<Value> {
    let levels = [trace::debug, trace::info, trace::warn, trace::error];
    levels[arguments[0].number().unwrap_or_default() as usize](&arguments[1].shown()?);
    Ok(Value::UNDEFINED)
}

fn decode_text(arguments: &[Value]) -> Caught<Value> {
    let bytes = arguments[0].bytes().unwrap_or_default();
    if arguments[1].bool() == Some(true) && str::from_utf8(&bytes).is_err() {
        return Err(Value::throw_type_error("the bytes are not valid UTF-8"));
    }
    Value::of_text(&String::from_utf8_lossy(&bytes))
}
