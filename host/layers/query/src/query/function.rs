//! The SQL functions that a query can call.
//!
//! Clients can call only the functions in these tables, even if SQLite has others. Functions on
//! text count characters, not bytes. As in MySQL, some of them ignore case (`LOCATE`, `FIELD`,
//! `STRCMP`) and others do not (`REPLACE`). Each that does has a second form for a module's data,
//! whose name ends in `by bytes`. To add a function, write it in the file of its family (`logic`,
//! `number`, `session`, `text` or `time`) and list it in that file's table.

mod logic;
mod missing;
mod number;
mod session;
mod text;
mod time;

use std::sync::Arc;
use std::time::Duration;

pub(super) use missing::is_missing;
pub(super) use number::unhex;
use quorate_wire::{ColumnType, Failure, Value};
use rusqlite::functions::{Aggregate, Context, FunctionFlags};
use rusqlite::{Connection, Result};

use super::guard::Guard;
use super::memory::Held;
use super::regexp::Pattern;
use super::table::{self, Cell};
use super::{Scope, failure};

/// The maximum length of a text or row in a query, in bytes. A longer one makes the query fail.
pub(super) const VALUE_BYTES_MAX: usize = 16 << 20;
/// The maximum number of arguments of functions that take any number.
const MANY: usize = 1000;
/// The size of the arguments of a call, in bytes, from which on they are charged to the query and
/// the query's limits are checked. SQLite's own checks suffice for shorter ones.
const LONG_BYTES: usize = 4 << 10;
/// The number of times that a function may hold its arguments: the arguments and one copy.
const COPIES: usize = 2;
/// The position of the pattern among the arguments of `REGEXP`.
const PATTERN: i32 = 1;
/// The maximum time of a `SLEEP`. The deadline of the query usually ends it earlier.
const SLEEP_MAX: Duration = Duration::from_secs(3600);
/// The name of `match(prefix, column)`, which is always true. SQLite offers a call with this name
/// to the column's table, which so learns the prefix of a `LIKE`. Clients cannot call it.
pub(super) const PREFIX_HINT: &str = "match";

type Answer = std::result::Result<Value, Failure>;

/// An SQL function.
pub(super) struct Function {
    /// The name in lower case. Names with a space belong to operators; clients cannot call them.
    pub(super) name: &'static str,
    /// The minimum and maximum number of arguments.
    pub(super) least: usize,
    pub(super) most: usize,
    pub(super) returns: Returns,
    pub(super) body: Body,
}

/// The type of a function's result.
#[derive(Clone, Copy)]
pub(super) enum Returns {
    Fixed(ColumnType),
    /// The common type of the arguments from this position on. The first argument has position 0.
    Arguments(usize),
    /// Unknown before the query runs. The column gets the type of the values that it returns.
    Observed,
}

/// The implementation of a function.
#[derive(Clone, Copy)]
pub(super) enum Body {
    /// A value that is known when the query begins. It becomes a parameter.
    Session(fn(&Scope) -> Value),
    /// SQLite's own function with this name.
    Native(&'static str),
    /// The first function is used without arguments. The second is used with arguments, as with
    /// [`Zoned`](Self::Zoned).
    Either(fn(&Scope) -> Value, fn(&[Value]) -> Answer),
    /// As [`Strict`](Self::Strict), with the name of the session's time zone as an additional first
    /// argument.
    Zoned(fn(&[Value]) -> Answer),
    /// A function in Rust. The result is NULL if an argument is NULL.
    Strict(fn(&[Value]) -> Answer),
    /// A function in Rust that also gets NULL arguments.
    Loose(fn(&[Value]) -> Answer),
    /// `DATE_ADD` (+1) or `DATE_SUB` (-1), whose last argument is an interval. SQLite passes date,
    /// amount and unit.
    Shift(i64),
    /// A function that can run for long, and therefore gets the limits of the query. The result is
    /// NULL if an argument is NULL.
    Guarded(fn(&Guard, &[Value]) -> Answer),
    Regexp(Case),
}

/// The way in which a function compares letters.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Case {
    Ignored,
    Exact,
}

impl Case {
    /// Returns a value as a text in which equal letters have equal bytes.
    fn folded(self, value: &Value) -> String {
        match self {
            Self::Ignored => string(value).to_lowercase(),
            Self::Exact => string(value),
        }
    }

    fn are_equal(self, one: &str, other: &str) -> bool {
        match self {
            Self::Ignored => one.eq_ignore_ascii_case(other),
            Self::Exact => one == other,
        }
    }
}

impl Function {
    const fn new(name: &'static str, arity: (usize, usize), returns: Returns, body: Body) -> Self {
        Self { name, least: arity.0, most: arity.1, returns, body }
    }

    const fn strict(
        name: &'static str,
        arity: (usize, usize),
        returns: ColumnType,
        body: fn(&[Value]) -> Answer,
    ) -> Self {
        Self::new(name, arity, Returns::Fixed(returns), Body::Strict(body))
    }

    const fn loose(
        name: &'static str,
        arity: (usize, usize),
        returns: Returns,
        body: fn(&[Value]) -> Answer,
    ) -> Self {
        Self::new(name, arity, returns, Body::Loose(body))
    }

    const fn native(
        name: &'static str,
        arity: (usize, usize),
        returns: Returns,
        sqlite: &'static str,
    ) -> Self {
        Self::new(name, arity, returns, Body::Native(sqlite))
    }

    const fn session(
        name: &'static str,
        most: usize,
        returns: ColumnType,
        value: fn(&Scope) -> Value,
    ) -> Self {
        Self::new(name, (0, most), Returns::Fixed(returns), Body::Session(value))
    }
}

const FAMILIES: [&[Function]; 5] =
    [session::FUNCTIONS, logic::FUNCTIONS, text::FUNCTIONS, number::FUNCTIONS, time::FUNCTIONS];

/// Returns the function with this lower-case name.
pub(super) fn find(name: &str) -> Option<&'static Function> {
    FAMILIES.into_iter().flatten().find(|function| function.name == name)
}

/// Registers the function that [`find`] returns for `name` in `connection`. Does nothing if there
/// is none.
pub(super) fn register(connection: &Connection, name: &str, guard: &Arc<Guard>) -> Result<()> {
    if name == PREFIX_HINT {
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
        return connection.create_scalar_function(name, 2, flags, |_| Ok(Cell(Value::Int(1))));
    }
    let Some(function) = find(name) else { return Ok(()) };
    let body = function.body;
    let least = function.least;
    let guard = guard.clone();
    let pure = !["sleep", "rand"].contains(&name);
    let flags = if pure { FunctionFlags::SQLITE_DETERMINISTIC } else { FunctionFlags::empty() };
    connection.create_scalar_function(
        name,
        -1,
        FunctionFlags::SQLITE_UTF8 | flags,
        move |context| {
            let _held = begin(&guard, context).map_err(|failure| guard.stop(failure))?;
            let arguments: Vec<Value> = context.iter().map(table::value).collect();
            assert!(arguments.len() >= least, "the rewriter counts arguments");
            let strict = !matches!(body, Body::Loose(_));
            if strict && arguments.contains(&Value::Null) {
                return Ok(Cell(Value::Null));
            }
            let answer = match body {
                Body::Strict(body)
                | Body::Loose(body)
                | Body::Either(_, body)
                | Body::Zoned(body) => body(&arguments),
                Body::Shift(sign) => time::shift(sign, &arguments),
                Body::Guarded(body) => body(&guard, &arguments),
                Body::Regexp(case) => return regexp(context, &guard, &arguments, case).map(Cell),
                Body::Session(_) | Body::Native(_) => Ok(Value::Null),
            };
            answer.map(Cell).map_err(|failure| guard.stop(failure))
        },
    )
}

/// Checks the limits of the query before a call with long arguments, and charges their memory until
/// the returned value is dropped. Does nothing if the arguments are short.
fn begin(guard: &Guard, context: &Context<'_>) -> std::result::Result<Option<Held>, Failure> {
    let bytes: usize = context.iter().map(table::bytes).sum();
    if bytes < LONG_BYTES {
        return Ok(None);
    }
    guard.check()?;
    guard.hold(bytes.saturating_mul(COPIES)).map(Some)
}

/// Executes `SLEEP`, which returns 0 when the time has passed, as in MySQL.
fn sleep(guard: &Guard, arguments: &[Value]) -> Answer {
    let seconds = double(&arguments[0]).clamp(0.0, SLEEP_MAX.as_secs_f64());
    guard.sleep(Duration::from_secs_f64(seconds))?;
    Ok(Value::Int(0))
}

/// Returns whether a text contains a match of a pattern.
///
/// SQLite keeps the compiled pattern as long as the pattern argument is the same for all rows.
fn regexp(
    context: &Context<'_>,
    guard: &Arc<Guard>,
    arguments: &[Value],
    case: Case,
) -> Result<Value> {
    let pattern = match context.get_aux::<Pattern>(PATTERN)? {
        Some(pattern) => pattern,
        None => {
            let pattern = Pattern::new(&string(&arguments[PATTERN as usize]), case, guard);
            context.set_aux(PATTERN, pattern.map_err(|failure| guard.stop(failure))?)?
        }
    };
    let found = pattern.is_match(&string(&arguments[0])).map_err(|failure| guard.stop(failure))?;
    Ok(found.into())
}

/// `GROUP_CONCAT` with one separator. SQLite has ordered and deduplicated the input.
struct Concatenation {
    separator: String,
    guard: Arc<Guard>,
}

/// Registers `GROUP_CONCAT` with `separator` in `connection`, as `name`.
pub(super) fn register_concat(
    connection: &Connection,
    name: &str,
    separator: &str,
    guard: &Arc<Guard>,
) -> Result<()> {
    let aggregate = Concatenation { separator: separator.to_owned(), guard: guard.clone() };
    connection.create_aggregate_function(name, 1, FunctionFlags::SQLITE_UTF8, aggregate)
}

impl Aggregate<Option<String>, Option<String>> for Concatenation {
    fn init(&self, _: &mut Context<'_>) -> Result<Option<String>> {
        Ok(None)
    }

    fn step(&self, context: &mut Context<'_>, joined: &mut Option<String>) -> Result<()> {
        let _held = begin(&self.guard, context).map_err(|failure| self.guard.stop(failure))?;
        let Some(next) = text(&table::value(context.get_raw(0))) else { return Ok(()) };
        let separator = if joined.is_none() { "" } else { &self.separator };
        let whole = joined.get_or_insert_default();
        let added = separator.len() + next.len();
        if whole.len() + added > VALUE_BYTES_MAX {
            return Err(self.guard.stop(failure::long_value(VALUE_BYTES_MAX)));
        }
        self.guard.charge(added).map_err(|failure| self.guard.stop(failure))?;
        whole.push_str(separator);
        whole.push_str(&next);
        Ok(())
    }

    fn finalize(
        &self,
        _: &mut Context<'_>,
        joined: Option<Option<String>>,
    ) -> Result<Option<String>> {
        let joined = joined.flatten();
        self.guard.release(joined.as_ref().map_or(0, String::len));
        Ok(joined)
    }
}

/// Returns a value as text, or `None` for NULL.
fn text(value: &Value) -> Option<String> {
    (*value != Value::Null).then(|| string(value))
}

/// Returns a value as text. NULL gives an empty text. Bytes that are not UTF-8 are replaced.
pub fn string(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Int(v) => v.to_string(),
        Value::UInt(v) => v.to_string(),
        Value::Double(v) => v.to_string(),
        Value::Text(v) => v.clone(),
        Value::Bytes(v) => String::from_utf8_lossy(v).into_owned(),
    }
}

/// Returns a value as a number. A text gives the number with which it begins, or 0, as in MySQL.
fn double(value: &Value) -> f64 {
    match value {
        Value::Null => 0.0,
        Value::Int(v) => *v as f64,
        Value::UInt(v) => *v as f64,
        Value::Double(v) => *v,
        Value::Text(_) | Value::Bytes(_) => {
            let text = string(value);
            let text = text.trim_start();
            text[..number_length(text.as_bytes())].parse().unwrap_or(0.0)
        }
    }
}

/// Returns the length of the number at the start of `text`, for example 4 for `1e-3em`, or 0 if
/// there is none.
fn number_length(text: &[u8]) -> usize {
    let sign = |at: usize| usize::from(matches!(text.get(at), Some(b'+' | b'-')));
    let digits = |from: usize| text[from..].iter().take_while(|byte| byte.is_ascii_digit()).count();
    let whole_from = sign(0);
    let whole = digits(whole_from);
    let mut end = whole_from + whole;
    let mut fraction = 0;
    if text.get(end) == Some(&b'.') {
        fraction = digits(end + 1);
        end += 1 + fraction;
    }
    if whole + fraction == 0 {
        return 0;
    }
    if let Some(b'e' | b'E') = text.get(end) {
        let from = end + 1 + sign(end + 1);
        let exponent = digits(from);
        if exponent > 0 {
            end = from + exponent;
        }
    }
    end
}

/// Returns a value as a rounded integer.
fn integer(value: &Value) -> i64 {
    match value {
        Value::Int(v) => *v,
        Value::Text(v) if v.parse::<i64>().is_ok() => v.parse().unwrap_or(0),
        // `as` saturates at the limits of the integer type.
        other => double(other).round() as i64,
    }
}
