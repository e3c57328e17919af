//! The keys under which schema 1 of the catalog files the ranges and values of partitions.

use quorate_sql::{DataType, Literal, PartitionTerm, PartitionValue};
use quorate_wire::calendar::days_from_civil;

const DAY_SECONDS: i64 = 86_400;

/// Returns the type of a partition key. `column` returns the type of a column of its table.
pub fn key_type(key: &PartitionTerm, column: impl Fn(&str) -> Option<DataType>) -> DataType {
    if let PartitionTerm::Call { function, .. } = key {
        match function.to_ascii_lowercase().as_str() {
            "str2date" => return DataType::Date,
            "from_unixtime" | "from_unixtime_ms" => return DataType::Datetime,
            "date_trunc" | "time_slice" => {}
            _ => return DataType::STRING,
        }
    }
    key.columns().first().and_then(|name| column(name)).unwrap_or(DataType::STRING)
}

/// Encodes a bound of a range. Returns `None` if it does not fit the types.
pub fn bound(values: &[PartitionValue], types: &[DataType]) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    for (value, data_type) in values.iter().zip(types) {
        match value {
            PartitionValue::Literal(literal) => push_value(literal, data_type, &mut out)?,
            PartitionValue::MaxValue => out.push(2),
        }
    }
    (values.len() == types.len()).then_some(out)
}

/// Encodes a row of a list. Returns `None` if it does not fit the types.
pub fn row(values: &[Literal], types: &[DataType]) -> Option<Vec<u8>> {
    let values: Vec<_> = values.iter().cloned().map(PartitionValue::Literal).collect();
    bound(&values, types)
}

/// Appends a text so that keys sort as their texts do.
pub fn push_text(text: &str, out: &mut Vec<u8>) {
    for byte in text.bytes() {
        out.push(byte);
        if byte == 0 {
            out.push(0xff);
        }
    }
    out.extend([0, 0]);
}

/// Appends a value. The old catalog stored each one as text, in the normal form of its type.
fn push_value(literal: &Literal, data_type: &DataType, out: &mut Vec<u8>) -> Option<()> {
    use DataType::{BigInt, Boolean, Date, Datetime, Int, LargeInt, SmallInt, TinyInt};
    let Some(text) = literal.text() else {
        out.push(0);
        return Some(());
    };
    let sortable = |number: i64| (number.cast_unsigned() ^ (1 << 63)).to_be_bytes();
    out.push(1);
    match data_type {
        Boolean | TinyInt | SmallInt | Int | BigInt | LargeInt => {
            out.extend((text.parse::<i128>().ok()?.cast_unsigned() ^ (1 << 127)).to_be_bytes());
        }
        Date => out.extend(sortable(seconds(text)?.div_euclid(DAY_SECONDS))),
        Datetime => out.extend(sortable(seconds(text)?)),
        _ => push_text(text, out),
    }
    Some(())
}

/// Parses `YYYY-MM-DD`, with or without `HH:MM:SS`, as seconds since 1970.
fn seconds(text: &str) -> Option<i64> {
    let parts = text.split(['-', ' ', ':']).map(|part| part.parse::<u16>().ok().map(i64::from));
    let parts: Vec<i64> = parts.collect::<Option<_>>()?;
    let ([year, month, day], clock) = parts.split_first_chunk::<3>()?;
    let clock = match clock {
        [] => 0,
        [hour, minute, second] => (hour * 60 + minute) * 60 + second,
        _ => return None,
    };
    Some(days_from_civil(*year, *month, *day) * DAY_SECONDS + clock)
}
