//! Finds the partitions of `DROP PARTITIONS WHERE`: those in which each possible row fulfils the
//! condition.
//!
//! All comparisons become tests whether values are below a constant. Such a test compares the
//! encoded bounds of a range, and a value of a list counts as a range of its own.

use quorate_guest::{Failure, ReadStore};
use quorate_sql::{Comparison, DataType, Filter, Operand, PartitionTerm, RelativeTime, TimeUnit};

use super::expressions::{range_type, step};
use crate::clock::{DAY_SECONDS, floor, shift};
use crate::keys::{PARTITIONS, ROWS, SPANS};
use crate::model::{Extent, Table};
use crate::scalar::{Scalar, packed};
use crate::schedule::{is_time, zone};
use crate::shared::refusal;

/// The maximum number of intervals in a time. With their amounts, it keeps the sum in range.
const SHIFTS_MAX: usize = 16;

/// A condition on the keys of a partition, which it names by their positions.
enum Test {
    Below(usize, Vec<u8>),
    IsNull(usize),
    All(Vec<Test>),
    Not(Box<Test>),
    /// A comparison with NULL.
    Unknown,
}

/// The encoded bounds of one key's values, the upper one exclusive. `None` stands for NULL.
type Values = Option<(Vec<u8>, Vec<u8>)>;

impl Test {
    /// Returns the result for all these values, or `None` if it is unknown or not always the same.
    /// The parser limits the depth of this recursion.
    fn decide(&self, keys: &[Values]) -> Option<bool> {
        match self {
            Test::Below(at, constant) => {
                let (lower, upper) = keys.get(*at)?.as_ref()?;
                if upper <= constant { Some(true) } else { (lower >= constant).then_some(false) }
            }
            Test::IsNull(at) => Some(keys.get(*at)?.is_none()),
            Test::All(parts) => {
                let mut result = Some(true);
                for part in parts {
                    match part.decide(keys) {
                        Some(false) => return Some(false),
                        Some(true) => {}
                        None => result = None,
                    }
                }
                result
            }
            Test::Not(inner) => inner.decide(keys).map(|decided| !decided),
            Test::Unknown => None,
        }
    }

    fn not_if(self, negated: bool) -> Self {
        if negated { Test::Not(Box::new(self)) } else { self }
    }

    fn any(parts: impl Iterator<Item = Result<Test, Failure>>) -> Result<Self, Failure> {
        let negated = parts.map(|part| Ok(part?.not_if(true))).collect::<Result<_, Failure>>()?;
        Ok(Test::All(negated).not_if(true))
    }
}

/// Returns the lower-case names of the partitions that a condition chooses at the time `now_us`.
///
/// # Errors
/// Fails if the condition does not compare partition columns with constants.
pub fn chosen(
    store: &dyn ReadStore,
    place: (u64, u64, u8),
    table: &Table,
    filter: &Filter,
    now_us: u64,
) -> Result<Vec<String>, Failure> {
    let keys = table.partitioning.as_ref().map_or(&[][..], |by| &by.keys);
    let listed = ROWS.scan_prefix(store, &place).next().is_some();
    let test = Reading { table, keys, listed, now_us }.test(filter)?;
    if !listed {
        let ranged = SPANS.scan_prefix(store, &place).next().is_some();
        if ranged && range_type(table).is_none() {
            return Err(refusal::unsupported("DROP PARTITIONS WHERE on ranges of several columns"));
        }
        let spans = SPANS.scan_prefix(store, &place).filter_map(|((.., lower), span)| {
            (test.decide(&[Some((lower.0, span.upper))]) == Some(true)).then_some(span.name)
        });
        return Ok(spans.collect());
    }
    let types: Vec<_> = keys.iter().map(|key| super::key_type(key, table)).collect();
    let lists = PARTITIONS.scan_prefix(store, &place).filter_map(|((.., name), partition)| {
        let Extent::In(rows) = partition.extent else { return None };
        let fulfils = rows.iter().all(|row| {
            let values = row.iter().zip(&types).map(|(literal, data_type)| {
                Some(alone(&Scalar::parse(literal.text()?, data_type)?))
            });
            test.decide(&values.collect::<Vec<_>>()) == Some(true)
        });
        fulfils.then_some(name)
    });
    Ok(lists.collect())
}

/// Returns the encoding of a value, and the lowest bytes above it.
fn alone(value: &Scalar) -> (Vec<u8>, Vec<u8>) {
    let lower = packed(value);
    let upper = [&lower[..], &[0]].concat();
    (lower, upper)
}

/// Turns a condition into a [`Test`].
struct Reading<'a> {
    table: &'a Table,
    keys: &'a [PartitionTerm],
    /// True if the partitions are lists.
    listed: bool,
    now_us: u64,
}

impl Reading<'_> {
    fn test(&self, filter: &Filter) -> Result<Test, Failure> {
        Ok(match filter {
            Filter::Compare { left: constant, comparison, right: column @ Operand::Column(_) } => {
                let mirrored = match comparison {
                    Comparison::Less => Comparison::Greater,
                    Comparison::LessOrEqual => Comparison::GreaterOrEqual,
                    Comparison::Greater => Comparison::Less,
                    Comparison::GreaterOrEqual => Comparison::LessOrEqual,
                    same => *same,
                };
                self.compare(column, mirrored, constant)?
            }
            Filter::Compare { left, comparison, right } => {
                self.compare(left, *comparison, right)?
            }
            Filter::In { operand, negated, list } => {
                let constants = list.iter().cloned().map(Operand::Literal);
                Test::any(constants.map(|one| self.compare(operand, Comparison::Equal, &one)))?
                    .not_if(*negated)
            }
            Filter::IsNull { operand, negated } => {
                Test::IsNull(self.key(operand)?.0).not_if(*negated)
            }
            Filter::Like { .. } => return Err(refusal::unsupported("LIKE in DROP PARTITIONS")),
            Filter::And(parts) => {
                Test::All(parts.iter().map(|part| self.test(part)).collect::<Result<_, _>>()?)
            }
            Filter::Or(parts) => Test::any(parts.iter().map(|part| self.test(part)))?,
            Filter::Not(inner) => self.test(inner)?.not_if(true),
        })
    }

    /// Returns the position and type of the key whose values are those of a column.
    fn key(&self, operand: &Operand) -> Result<(usize, &DataType), Failure> {
        let Operand::Column(name) = operand else {
            return Err(refusal::invalid("Each comparison must name a partition column"));
        };
        let unknown = || refusal::unknown_column(name, "where clause");
        let column = self.table.column(name).ok_or_else(unknown)?;
        let uses = |key: &PartitionTerm| key.columns().contains(&column.name.as_str());
        let at = self.keys.iter().position(uses);
        let at = at.ok_or_else(|| refusal::invalid(format!("'{name}' is no partition column")))?;
        // The bounds of periods are values of the column, but other functions hide them.
        let is_plain = match &self.keys[at] {
            key @ PartitionTerm::Call { arguments, .. } => {
                let is_direct = arguments.contains(&PartitionTerm::Column(column.name.clone()));
                !self.listed && is_direct && step(key).is_some()
            }
            _ => !matches!(column.data_type, DataType::Decimal { .. }),
        };
        match is_plain {
            true => Ok((at, &column.data_type)),
            false => {
                Err(refusal::unsupported(&format!("DROP PARTITIONS WHERE on {}", self.keys[at])))
            }
        }
    }

    fn compare(
        &self,
        column: &Operand,
        comparison: Comparison,
        constant: &Operand,
    ) -> Result<Test, Failure> {
        let (at, data_type) = self.key(column)?;
        let value = match constant {
            Operand::Column(_) => return Err(refusal::unsupported("a comparison of two columns")),
            Operand::Time(time) if is_time(data_type) => Some(Scalar::Second(self.time(time)?)),
            Operand::Time(_) => None,
            Operand::Literal(literal) => {
                let Some(text) = literal.text() else { return Ok(Test::Unknown) };
                let is_text = matches!(Scalar::min(data_type), Scalar::Text(_));
                // SQL compares a text with a number as numbers, not in the order of texts.
                let fits = !is_text || matches!(literal, quorate_sql::Literal::String(_));
                let wide = if is_time(data_type) { &DataType::Datetime } else { data_type };
                Scalar::parse(text, wide).filter(|_| fits)
            }
        };
        // The values that equal the constant are those from `from` up to `to`.
        let (from, to) = match value {
            None => {
                let message = format!("{constant} is no value of {column}, of type {data_type}");
                return Err(refusal::invalid(message));
            }
            Some(Scalar::Second(time)) if *data_type == DataType::Date => {
                let day = |time: i64| packed(&Scalar::Day(time.div_euclid(DAY_SECONDS)));
                (day(time + DAY_SECONDS - 1), day(time + DAY_SECONDS))
            }
            Some(Scalar::Number(number)) if number < i128::MAX => {
                (packed(&Scalar::Number(number)), packed(&Scalar::Number(number + 1)))
            }
            Some(other) => alone(&other),
        };
        let (less, at_most) = (Test::Below(at, from), Test::Below(at, to));
        Ok(match comparison {
            Comparison::Less => less,
            Comparison::GreaterOrEqual => less.not_if(true),
            Comparison::LessOrEqual => at_most,
            Comparison::Greater => at_most.not_if(true),
            Comparison::Equal | Comparison::NotEqual => {
                Test::All(vec![less.not_if(true), at_most]).not_if(comparison != Comparison::Equal)
            }
        })
    }

    fn time(&self, RelativeTime { today, shifts }: &RelativeTime) -> Result<i64, Failure> {
        let now = zone(self.table)?.local(self.now_us);
        let mut time = if *today { floor(now, TimeUnit::Day) } else { now };
        for (back, every) in shifts {
            let amount = i32::try_from(every.amount).ok().filter(|_| shifts.len() <= SHIFTS_MAX);
            let Some((amount, unit)) = amount.map(i64::from).zip(every.unit) else {
                return Err(refusal::invalid(format!("The time with {every} is out of range")));
            };
            time = shift(time, if *back { -amount } else { amount }, unit);
        }
        Ok(time)
    }
}
