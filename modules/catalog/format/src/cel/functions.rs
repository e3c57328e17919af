//! The operators and functions: their types, and their values. Each has one or two arguments.

use super::types::ExpressionType;
use super::value::{self, ExpressionValue, Lazy};
use super::{Error, ITEM_STEPS, Result, Steps, shown, time};

const OPERATORS: &[&str] = &["==", "!=", "in", "!", "<", "<=", ">", ">=", "+", "-", "*", "/", "%"];
const FUNCTIONS: &[&str] = &["size", "int", "double", "string", "timestamp", "duration"];
const METHODS: &[&str] = &[
    "size",
    "contains",
    "startsWith",
    "endsWith",
    "lowerAscii",
    "upperAscii",
    "trim",
    "split",
    "sum",
    "orValue",
    "hasValue",
];
/// The steps for reading a time, and for finding a time zone.
const TIME_STEPS: usize = 20;
const ZONE_STEPS: usize = 2000;

/// Returns the name of an operator, function or method that exists.
pub(super) fn find(name: &str, is_method: bool) -> Result<&'static str> {
    let lists = if is_method { [METHODS, time::PARTS] } else { [OPERATORS, FUNCTIONS] };
    lists.into_iter().flatten().copied().find(|known| *known == name).ok_or_else(|| {
        let (kind, macros, others) = match is_method {
            true => ("method", "all, exists, exists_one, filter, map, matches", lists.concat()),
            false => ("function", "has", FUNCTIONS.to_vec()),
        };
        let (name, others) = (shown(name), others.join(", "));
        Error::new(format!("unknown {kind} '{name}'; there are {macros}, {others}"))
    })
}

/// Returns the error for arguments of the wrong types.
pub(super) fn misuse(name: &str, types: impl IntoIterator<Item = String>) -> Error {
    Error::new(format!("'{name}' does not take ({})", Vec::from_iter(types).join(", ")))
}

/// Returns the type of a call, or `None` if the arguments are wrong.
pub(super) fn result(name: &str, arguments: &[ExpressionType]) -> Option<ExpressionType> {
    use ExpressionType::{Any, Bool, Double, Duration, Int, List, Map, Optional, Text, Time};
    let is_ordered = |it: &ExpressionType| matches!(it, Any | Bool | Text(_) | Time | Duration);
    Some(match (name, arguments) {
        ("==" | "!=", [a, b]) if a.fits(b) => Bool,
        ("<" | "<=" | ">" | ">=", [Any | Int | Double, Any | Int | Double]) => Bool,
        ("<" | "<=" | ">" | ">=", [a, b]) if is_ordered(a) && is_ordered(b) && a.fits(b) => Bool,
        ("in", [a, List(item)]) if a.fits(item) => Bool,
        ("in", [Any | Text(_), Map(_)] | [_, Any]) | ("!", [Any | Bool]) => Bool,
        ("-", [a @ (Any | Int | Double)]) => a.clone(),
        ("+" | "-", [Time, Duration]) | ("+", [Duration, Time]) => Time,
        ("+" | "-", [Duration, Duration]) | ("-", [Time, Time]) => Duration,
        ("+" | "-" | "*" | "/", [a @ (Any | Int | Double), b])
        | ("+", [a @ (Text(_) | List(_)), b])
        | ("%", [a @ (Any | Int), b]) => a.join(b)?,
        ("size", [Any | Text(_) | List(_) | Map(_)]) => Int,
        ("int", [Any | Int | Double | Text(_) | Time]) => Int,
        ("double", [Any | Int | Double | Text(_)]) => Double,
        ("string", [Any | Bool | Int | Text(_)]) => ExpressionType::TEXT,
        ("timestamp", [Any | Int | Text(_)]) => Time,
        ("duration", [Any | Text(_)]) => Duration,
        ("contains" | "startsWith" | "endsWith", [Any | Text(_), Any | Text(_)]) => Bool,
        ("lowerAscii" | "upperAscii" | "trim", [Any | Text(_)]) => ExpressionType::TEXT,
        ("split", [Any | Text(_), Any | Text(_)]) => List(ExpressionType::TEXT.into()),
        ("sum", [List(item)]) if item.fits(&Int) => Int,
        ("orValue", [Optional(content), default]) => content.join(default)?,
        ("hasValue", [Optional(_)]) => Bool,
        (_, [Time] | [Time, Any | Text(_)]) if time::PARTS.contains(&name) => Int,
        _ => return None,
    })
}

/// Returns the value of a call.
pub(super) fn call(
    name: &str,
    arguments: &[ExpressionValue],
    steps: &mut Steps,
) -> Result<ExpressionValue> {
    use ExpressionValue::{Bool, Double, Duration, Int, List, Map, Null, Text, Time};
    let wrong = || misuse(name, arguments.iter().map(ExpressionValue::type_name));
    let bytes = |argument: &ExpressionValue| if let Text(text) = argument { text.len() } else { 0 };
    steps.take_bytes(2 * arguments.iter().map(bytes).sum::<usize>())?;
    if ["size", "+"].contains(&name) {
        arguments.iter().try_for_each(ExpressionValue::check_whole)?;
    }
    Ok(match (name, arguments) {
        ("==" | "!=", [a, b]) => Bool(a.equals(b, steps)? == (name == "==")),
        ("<" | "<=" | ">" | ">=", [a, b]) => Bool(match a.compare(b).ok_or_else(wrong)? {
            std::cmp::Ordering::Less => name.starts_with('<'),
            std::cmp::Ordering::Equal => name.ends_with('='),
            std::cmp::Ordering::Greater => name.starts_with('>'),
        }),
        ("!", [Bool(flag)]) => Bool(!flag),
        ("in", [Text(key), Map(entries)]) => Bool(value::find(entries, key, steps)?.is_some()),
        ("in", [wanted, List(items)]) => {
            for item in items.iter() {
                if wanted.equals(item.get(steps)?, steps)? {
                    return Ok(Bool(true));
                }
            }
            Bool(false)
        }
        ("hasValue", [optional]) => Bool(!matches!(optional, Null)),
        ("size", [List(items)]) => Int(items.len() as i64),
        ("size", [Map(entries)]) => Int(entries.len() as i64),
        ("+", [List(a), List(b)]) => {
            steps.take(ITEM_STEPS * (a.len() + b.len()))?;
            List(a.iter().chain(b.iter()).cloned().collect())
        }
        ("sum", [List(items)]) => items
            .iter()
            .try_fold(Int(0), |sum, item| call("+", &[sum, item.get(steps)?.clone()], steps))?,
        ("-", [Int(number)]) => Int(whole("-", 0, *number)?),
        ("-", [Double(number)]) => Double(-number),
        ("+" | "-" | "*" | "/" | "%", [Int(a), Int(b)]) => Int(whole(name, *a, *b)?),
        ("+", [Double(a), Double(b)]) => Double(a + b),
        ("-", [Double(a), Double(b)]) => Double(a - b),
        ("*", [Double(a), Double(b)]) => Double(a * b),
        ("/", [Double(a), Double(b)]) => Double(a / b),
        ("+" | "-", [Time(a), Duration(b)]) | ("+", [Duration(a), Time(b)]) => {
            Time(whole(name, *a, *b)?)
        }
        ("+" | "-", [Duration(a), Duration(b)]) | ("-", [Time(a), Time(b)]) => {
            Duration(whole(name, *a, *b)?)
        }
        ("int", [same @ Int(_)]) | ("double", [same @ Double(_)]) => same.clone(),
        ("int", [Double(number)]) if number.abs() < i64::MAX as f64 => Int(*number as i64),
        ("int", [Double(_)]) => return Err(overflow()),
        ("int", [Time(us)]) => Int(us.div_euclid(time::SECOND_US)),
        ("double", [Int(number)]) => Double(*number as f64),
        ("string", [Int(number)]) => ExpressionValue::text(&number.to_string()),
        ("string", [Bool(flag)]) => ExpressionValue::text(&flag.to_string()),
        ("timestamp", [Int(seconds)]) => Time(whole("*", *seconds, time::SECOND_US)?),
        (_, [Time(us)]) => Int(time::part(name, *us, None).ok_or_else(wrong)?),
        (_, [Time(us), Text(zone)]) => {
            steps.take(ZONE_STEPS)?;
            Int(time::part(name, *us, Some(time::zone(zone)?)).ok_or_else(wrong)?)
        }
        (_, [Text(text), rest @ ..]) => of_text(name, text, rest, steps)?.ok_or_else(wrong)?,
        _ => return Err(wrong()),
    })
}

/// Returns the value of a call whose first argument is a string, if the call takes one.
fn of_text(
    name: &str,
    text: &value::Text,
    rest: &[ExpressionValue],
    steps: &mut Steps,
) -> Result<Option<ExpressionValue>> {
    use ExpressionValue::{Bool, Double, Duration, Int, List, Text, Time};
    let no = |wanted: &str| Error::new(format!("the text is no {wanted}"));
    Ok(Some(match (name, rest) {
        ("+", [Text(other)]) => ExpressionValue::text(&[&**text, other].concat()),
        ("contains", [Text(part)]) => Bool(text.contains(&**part)),
        ("startsWith", [Text(part)]) => Bool(text.starts_with(&**part)),
        ("endsWith", [Text(part)]) => Bool(text.ends_with(&**part)),
        ("split", [Text(separator)]) => {
            let parts = text.split(&**separator).filter(|it| it.len() + separator.len() > 0);
            let item = |part| steps.take(ITEM_STEPS).map(|()| Lazy::of(Text(text.part(part))));
            List(parts.map(item).collect::<Result<_>>()?)
        }
        ("size", []) => Int(text.chars().count() as i64),
        ("lowerAscii", []) => ExpressionValue::text(&text.to_ascii_lowercase()),
        ("upperAscii", []) => ExpressionValue::text(&text.to_ascii_uppercase()),
        ("trim", []) => Text(text.part(text.trim())),
        ("string", []) => Text(text.clone()),
        ("int", []) => Int(text.parse().map_err(|_| no("int"))?),
        ("double", []) => Double(text.parse().map_err(|_| no("double"))?),
        ("timestamp", []) => {
            steps.take(TIME_STEPS)?;
            Time(time::timestamp(text).ok_or_else(|| no("time like 2030-12-31T23:59:00Z"))?)
        }
        ("duration", []) => {
            steps.take(TIME_STEPS + text.len())?;
            Duration(time::duration(text).ok_or_else(|| no("duration like 1h30m"))?)
        }
        _ => return Ok(None),
    }))
}

/// Computes with whole numbers.
fn whole(operator: &str, a: i64, b: i64) -> Result<i64> {
    let result = match operator {
        "+" => a.checked_add(b),
        "-" => a.checked_sub(b),
        "*" => a.checked_mul(b),
        _ if b == 0 => return Err(Error::new("division by zero")),
        "/" => a.checked_div(b),
        _ => a.checked_rem(b),
    };
    result.ok_or_else(overflow)
}

fn overflow() -> Error {
    Error::new("the result does not fit into 64 bits")
}
