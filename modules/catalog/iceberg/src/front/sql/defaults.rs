//! Converts the defaults of columns between constants of SQL and the JSON of Iceberg, appendix D of
//! the table specification. Engines cannot load a table with a default in another form.
//!
//! `CREATE TABLE` and `ALTER TABLE` write defaults with `set`, and `SHOW CREATE TABLE` reads them
//! with `get`. For example, `DEFAULT '2026-1-2'` of a `DATETIME` column becomes
//! `"2026-01-02T00:00:00"`. Iceberg has two defaults for each field, and a plain `DEFAULT` stands
//! for both.

use quorate_guest::Failure;
use quorate_sql::{DefaultValue, Literal};

use super::{json_text, unsupported, unsupported_but};
use crate::format::metadata::{Field, Primitive, Type};
use crate::format::random::parse_uuid;
use crate::shared::calendar::Date;
use crate::shared::refusal;

/// The attribute with the value of rows in files that do not have the field.
pub const INITIAL: &str = "initial-default";
/// The attribute with the value that writers use if a row has none.
pub const WRITE: &str = "write-default";

/// Returns the constants for [`WRITE`] and [`INITIAL`] that `DEFAULT` stands for.
///
/// # Errors
/// Fails if it is no constant, or needs a later format.
pub fn stated(default: &DefaultValue, format_version: u8) -> Result<(&Literal, &Literal), Failure> {
    let (write, initial) = match default {
        DefaultValue::Literal(both) => (both, both),
        // The statement has `INITIAL` with a value of its own for older rows.
        DefaultValue::WithInitial(write, initial) => (write, initial),
        _ => return Err(unsupported("a DEFAULT that is no constant")),
    };

    match format_version < 3 && *initial != Literal::Null {
        true => {
            Err(unsupported_but("DEFAULT before format version 3", "set 'format-version' = '3'"))
        }
        false => Ok((write, initial)),
    }
}

/// Sets [`WRITE`] or [`INITIAL`] of a field. `NULL` removes it.
///
/// # Errors
/// Fails if the field's type has no such value.
pub fn set(field: &mut Field, attribute: &str, value: &Literal) -> Result<(), Failure> {
    // `others` has the further attributes of the field, each with its value as JSON.
    field.others.retain(|(name, _)| name != attribute);
    let Some(text) = value.text() else { return Ok(()) };

    let json = match &field.kind {
        Type::Primitive(kind) => to_json(text, kind),
        _ => None,
    };
    let json = json.ok_or_else(|| refusal::bad_default(&field.name))?;
    field.others.push((attribute.to_owned(), json));
    Ok(())
}

/// Returns [`WRITE`] or [`INITIAL`] of a field, or `None` if SQL has no constant for it.
pub fn get(field: &Field, attribute: &str) -> Option<Literal> {
    let found = field.others.iter().find(|(name, _)| name == attribute);
    match found.map_or("null", |(_, json)| json.as_str()) {
        "null" => Some(Literal::Null),
        flag @ ("true" | "false") => Some(Literal::Boolean(flag == "true")),
        // The text is valid JSON, so the first character tells its type.
        number if number.starts_with(|c: char| c == '-' || c.is_ascii_digit()) => {
            Some(Literal::Number(number.to_owned()))
        }
        other => serde_json::from_str(other).ok().map(Literal::String),
    }
}

/// Returns the JSON for the constant `text` as a value of type `kind`, or `None` if it is no such
/// value.
fn to_json(text: &str, kind: &Primitive) -> Option<String> {
    // Booleans and numbers return early. The values of all other types are JSON strings.
    let string = match kind {
        Primitive::Boolean => {
            return match text.to_ascii_lowercase().as_str() {
                "true" | "1" => Some("true".to_owned()),
                "false" | "0" => Some("false".to_owned()),
                _ => None,
            };
        }
        Primitive::Int => return text.parse::<i32>().ok().map(|number| number.to_string()),
        Primitive::Long => return text.parse::<i64>().ok().map(|number| number.to_string()),
        Primitive::Float if !text.parse().is_ok_and(f32::is_finite) => return None,
        // This form has a point or an exponent, without which Java reads no float.
        Primitive::Float | Primitive::Double => {
            let number = text.parse::<f64>().ok().filter(|number| number.is_finite())?;
            return Some(format!("{number:?}"));
        }
        Primitive::Decimal(precision, scale) => {
            decimal(text, (*precision).into(), (*scale).into())?
        }
        Primitive::Date => Date::parse(text)?.to_string(),
        // 6 and 9 are the most decimal places of a second: microseconds and nanoseconds.
        Primitive::Time => time(text, 6)?.to_owned(),
        Primitive::Timestamp => timestamp(text, 6)?,
        Primitive::TimestampNs => timestamp(text, 9)?,
        Primitive::Timestamptz => in_utc(text, 6)?,
        Primitive::TimestamptzNs => in_utc(text, 9)?,
        Primitive::String => text.to_owned(),
        Primitive::Uuid => parse_uuid(text).map(|_| text.to_ascii_lowercase())?,
        // Bytes are written as two hexadecimal digits each.
        Primitive::Fixed(length) if text.len() as u64 != 2 * u64::from(*length) => return None,
        Primitive::Fixed(_) | Primitive::Binary => {
            let is_hex =
                text.len().is_multiple_of(2) && text.bytes().all(|b| b.is_ascii_hexdigit());
            if !is_hex {
                return None;
            }
            text.to_owned()
        }
        Primitive::Unknown
        | Primitive::Variant
        | Primitive::Geometry(_)
        | Primitive::Geography(_) => return None,
    };
    Some(json_text(&string))
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns a number with exactly `scale` decimal places, or `None` if it does not fit the type.
fn decimal(text: &str, precision: usize, scale: usize) -> Option<String> {
    let (sign, number) = text.strip_prefix('-').map_or(("", text), |number| ("-", number));
    let (whole, places) = number.split_once('.').unwrap_or((number, ""));
    let is_number = is_digits(whole) && is_digits(places) && whole.len() + places.len() > 0;

    let (whole, places) = (whole.trim_start_matches('0'), places.trim_end_matches('0'));
    let point = if scale > 0 { "." } else { "" };
    let fits = is_number && whole.len() + scale <= precision && places.len() <= scale;
    fits.then(|| format!("{sign}{whole:0>1}{point}{places:0<scale$}"))
}

/// Checks `HH:MM:SS[.fraction]`.
fn time(text: &str, places_max: usize) -> Option<&str> {
    let (clock, places) = text.split_once('.').unwrap_or((text, "0"));
    let parts: Vec<_> = clock.split(':').collect();
    // Texts of two digits compare as their numbers do.
    let fits = |(part, end): (&&str, &str)| part.len() == 2 && is_digits(part) && **part < *end;
    let is_clock = parts.len() == 3 && parts.iter().zip(["24", "60", "60"]).all(fits);
    (is_clock && is_digits(places) && (1..=places_max).contains(&places.len())).then_some(text)
}

/// Returns `date` or `date time` in the form `2026-01-02T03:04:05`.
fn timestamp(text: &str, places_max: usize) -> Option<String> {
    let (date, clock) = text.split_once([' ', 'T']).unwrap_or((text, "00:00:00"));
    Some(format!("{}T{}", Date::parse(date)?, time(clock, places_max)?))
}

/// Returns a timestamp with the offset `+00:00`. Accepts no other time zone.
fn in_utc(text: &str, places_max: usize) -> Option<String> {
    let local = text.strip_suffix("+00:00").or_else(|| text.strip_suffix('Z')).unwrap_or(text);
    Some(timestamp(local, places_max)? + "+00:00")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constants_get_the_form_that_engines_read() {
        for (kind, text, json) in [
            ("boolean", "1", Some("true")),
            ("int", "2147483648", None),
            ("double", "5", Some("5.0")),
            ("float", "1e39", None),
            ("decimal(5, 2)", "-.5", Some("\"-0.50\"")),
            ("decimal(5, 0)", "120", Some("\"120\"")),
            ("decimal(5, 2)", "1234", None),
            ("decimal(5, 2)", "1.234", None),
            ("date", "2026-2-30", None),
            ("time", "24:00:00", None),
            ("timestamp", "2026-1-2", Some("\"2026-01-02T00:00:00\"")),
            ("timestamptz", "2026-01-02 03:04:05.6", Some("\"2026-01-02T03:04:05.6+00:00\"")),
            ("timestamptz", "2026-01-02 03:04:05+01:00", None),
            ("fixed[2]", "00ff", Some("\"00ff\"")),
            ("fixed[2]", "00", None),
            ("variant", "1", None),
        ] {
            let found = to_json(text, &Primitive::parse(kind).unwrap());
            assert_eq!(found.as_deref(), json, "{kind} {text}");
        }
    }
}
