//! Finds the stored keys that the conditions of a SELECT allow.
//!
//! An equality may ignore ASCII case, and the store orders bytes. So its text stands for all its
//! spellings. The search jumps from a stored key to the next spelling after it, and so passes only
//! spellings that begin like a stored key. The host sends a bound only if it compares by bytes.

use quorate_wire::api::FROM_THE_END;
use quorate_wire::{ColumnType, Constraint, Operator, Value};
use uuid::Uuid;

use super::data::{u128_of, uuid_of};
use crate::key::Key;
use crate::store::{KEY_BYTES_MAX, Page, ReadStore, prefix_end};

/// The number of keys that one page has at most.
const PAGE_ROWS: u32 = 256;
/// The same for the first page. A statement with a `LIMIT` often needs no more, and each key of an
/// index costs a read of its row.
const FIRST_PAGE_ROWS: u32 = 32;
/// The number of spellings that one page tries.
const SPELLINGS_MAX: usize = 256;

/// A part of a key, as a column.
#[derive(Clone, Copy)]
pub struct KeyColumn {
    pub(super) column_type: ColumnType,
    /// The name of the type in Rust.
    pub(super) stored_as: &'static str,
    matching: Matching,
    encoding: Encoding,
}

/// The way from a value of SQL to the bytes of a part.
#[derive(Clone, Copy)]
enum Encoding {
    Function(fn(&Value) -> Option<Vec<u8>>),
    /// The position among these names.
    Choice(&'static [&'static str]),
    /// The value itself, which has this number of bytes.
    Array(usize),
}

/// The relation between the comparisons of SQL and those of a part's encodings.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Matching {
    /// Both have the same equality and the same order.
    Ordered,
    /// Equal values have the same encoding, but the orders differ.
    Unordered,
    /// Both have the same order, but an equality ignores the case of letters.
    AnyCase,
}

impl KeyColumn {
    /// Returns the column of an enum without fields.
    pub const fn of_choice(names: &'static [&'static str]) -> Self {
        Self {
            column_type: ColumnType::Text,
            stored_as: "enum",
            matching: Matching::Unordered,
            encoding: Encoding::Choice(names),
        }
    }

    /// Returns the column of a fixed number of bytes.
    pub const fn of_array(bytes: usize) -> Self {
        Self {
            column_type: ColumnType::Bytes,
            stored_as: "[u8; N]",
            matching: Matching::Ordered,
            encoding: Encoding::Array(bytes),
        }
    }

    /// Returns the encoding of a value, if the part can have that value.
    fn encode(&self, value: &Value) -> Option<Vec<u8>> {
        match (self.encoding, value) {
            (Encoding::Function(encode), _) => encode(value),
            (Encoding::Choice(names), _) => position_of(value, names),
            (Encoding::Array(length), Value::Bytes(bytes)) => {
                (bytes.len() == length).then(|| bytes.clone())
            }
            (Encoding::Array(_), _) => None,
        }
    }
}

/// Returns the encoding of the only variant that a text can mean.
fn position_of(value: &Value, names: &[&str]) -> Option<Vec<u8>> {
    let Value::Text(text) = value else { return None };
    let all = (0..=u8::MAX).zip(names).filter(|(_, name)| name.eq_ignore_ascii_case(text));
    Some(all.map(|(position, _)| position).collect::<Vec<_>>()).filter(|found| found.len() == 1)
}

/// A key whose parts are columns.
#[diagnostic::on_unimplemented(
    message = "SELECT cannot show a key of the type `{Self}`",
    note = "use bool, an integer, String, Uuid, Vec<u8>, [u8; N], a type with `#[derive(Key)]`, \
            or a tuple of up to four of them"
)]
pub trait KeyColumns: Key {
    const COLUMNS: &'static [KeyColumn];

    fn cells(&self) -> Vec<Value>;
}

/// A key with one part.
pub trait KeyPart: Key {
    const COLUMN: KeyColumn;

    fn cell(&self) -> Value;
}

fn encoded(key: impl Key) -> Vec<u8> {
    let mut bytes = Vec::new();
    key.encode_key(&mut bytes);
    bytes
}

fn number<T: TryFrom<i128> + Key>(value: &Value) -> Option<Vec<u8>> {
    let wide: i128 = match value {
        Value::Int(number) => (*number).into(),
        Value::UInt(number) => (*number).into(),
        _ => return None,
    };
    T::try_from(wide).ok().map(encoded)
}

fn bytes(value: &Value) -> Option<Vec<u8>> {
    match value {
        Value::Text(text) => Some(encoded(text.clone())),
        Value::Bytes(bytes) => Some(encoded(bytes.clone())),
        _ => None,
    }
}

fn text(value: &Value) -> Option<&str> {
    if let Value::Text(text) = value { Some(text) } else { None }
}

macro_rules! parts {
    ($($type:ty: $column:ident, $matching:ident, $encode:expr, $cell:expr;)*) => {$(
        impl KeyPart for $type {
            const COLUMN: KeyColumn = KeyColumn {
                column_type: ColumnType::$column,
                stored_as: stringify!($type),
                matching: Matching::$matching,
                encoding: Encoding::Function($encode),
            };

            fn cell(&self) -> Value {
                Value::$column($cell(self).into())
            }
        }

        impl KeyColumns for $type {
            const COLUMNS: &'static [KeyColumn] = &[Self::COLUMN];

            fn cells(&self) -> Vec<Value> {
                vec![self.cell()]
            }
        }
    )*};
}

parts! {
    bool: Int, Ordered, number::<u8>, Clone::clone;
    u8: UInt, Ordered, number::<u8>, Clone::clone;
    u16: UInt, Ordered, number::<u16>, Clone::clone;
    u32: UInt, Ordered, number::<u32>, Clone::clone;
    u64: UInt, Ordered, number::<u64>, Clone::clone;
    i32: Int, Ordered, number::<i32>, Clone::clone;
    i64: Int, Ordered, number::<i64>, Clone::clone;
    u128: Text, Unordered, |value| u128_of(text(value)?).map(encoded), u128::to_string;
    String: Text, AnyCase, bytes, Clone::clone;
    Uuid: Text, Ordered, |value| uuid_of(text(value)?).map(encoded), Uuid::to_string;
    Vec<u8>: Bytes, Ordered, bytes, Clone::clone;
}

impl<const N: usize> KeyPart for [u8; N] {
    const COLUMN: KeyColumn = KeyColumn::of_array(N);

    fn cell(&self) -> Value {
        Value::Bytes(self.to_vec())
    }
}

impl<const N: usize> KeyColumns for [u8; N] {
    const COLUMNS: &'static [KeyColumn] = &[Self::COLUMN];

    fn cells(&self) -> Vec<Value> {
        vec![self.cell()]
    }
}

macro_rules! tuple {
    ($($part:ident $index:tt),*) => {
        impl<$($part: KeyPart),*> KeyColumns for ($($part,)*) {
            const COLUMNS: &'static [KeyColumn] = &[$($part::COLUMN),*];

            fn cells(&self) -> Vec<Value> {
                vec![$(self.$index.cell()),*]
            }
        }
    };
}

tuple!(A 0, B 1);
tuple!(A 0, B 1, C 2);
tuple!(A 0, B 1, C 2, D 3);

/// The column of an index with one column. No condition matches NULL, so the index can omit it.
#[diagnostic::on_unimplemented(
    message = "an index of `{I}` cannot hold a column of the type `{Self}`",
    note = "the third parameter of `Index` must be the type of the column"
)]
pub trait IndexPart<I> {
    fn part(&self) -> Option<I>;
}

impl<I: Clone> IndexPart<I> for I {
    fn part(&self) -> Option<I> {
        Some(self.clone())
    }
}

impl<I: Clone> IndexPart<I> for Option<I> {
    fn part(&self) -> Option<I> {
        self.clone()
    }
}

/// The keys of a table or index that conditions allow.
pub(super) struct Lookup {
    /// The lower and the higher value of each byte with which the keys begin.
    pattern: Vec<[u8; 2]>,
    /// The number of columns in `pattern`.
    equal_columns: usize,
    /// The conditions on the next column, with their encoded values.
    bounds: Vec<(Operator, Vec<u8>)>,
}

impl Lookup {
    /// Uses the conditions on the first parts of a key. `parts` has the position of each part among
    /// the columns of the relation.
    pub fn new<'p>(
        tag: u8,
        parts: impl Iterator<Item = (usize, &'p KeyColumn)>,
        constraints: &[Constraint],
    ) -> Self {
        let mut lookup = Self { pattern: vec![[tag; 2]], equal_columns: 0, bounds: Vec::new() };
        for (position, part) in parts {
            let own = constraints.iter().filter(|it| it.column as usize == position);
            let usable = own.filter_map(|it| Some((it.operator, part.encode(&it.value)?)));
            let (equal, bounds): (Vec<_>, Vec<_>) = usable.partition(|it| it.0 == Operator::Eq);
            let Some((_, value)) = equal.first() else {
                lookup.bounds =
                    if part.matching == Matching::Unordered { Vec::new() } else { bounds };
                lookup.bounds.retain(|it| lookup.pattern.len() + it.1.len() <= KEY_BYTES_MAX);
                break;
            };
            lookup.pattern.extend(value.iter().map(|byte| match part.matching {
                Matching::AnyCase => [byte.to_ascii_uppercase(), byte.to_ascii_lowercase()],
                Matching::Ordered | Matching::Unordered => [*byte; 2],
            }));
            lookup.equal_columns += 1;
        }
        lookup
    }

    /// Returns a value that is higher for a lookup that probably reads fewer keys.
    pub fn narrowness(&self) -> (usize, usize) {
        (self.equal_columns, self.bounds.len())
    }

    /// Returns the next keys with their values. A page may be empty although more follow.
    pub fn page(&self, store: &dyn ReadStore, cursor: Option<&[u8]>) -> Page {
        if self.pattern.len() > KEY_BYTES_MAX {
            return Page::default();
        }
        if let Some(end) = cursor.and_then(|cursor| cursor.strip_prefix(FROM_THE_END)) {
            return self.page_before(store, end);
        }
        let rows_max = if cursor.is_none() { FIRST_PAGE_ROWS } else { PAGE_ROWS };
        let (mut from, end) = (cursor.unwrap_or_default().to_vec(), [self.pattern[0][0] + 1]);
        for _ in 0..SPELLINGS_MAX {
            let Some(spelling) = self.spelling_from(&from) else { return Page::default() };
            let (low, high) = self.range(&spelling);
            let mut page = store.scan(&low.max(from), &high, false, rows_max);
            let after = prefix_end(&spelling);
            if page.next.is_none() && self.spelling_from(&after).is_some() {
                page.next = store.scan(&after, &end, false, 1).pairs.pop().map(|(key, _)| key);
            }
            match page.next.take_if(|_| page.pairs.is_empty()) {
                Some(next) => from = next,
                None => return page,
            }
        }
        Page { pairs: Vec::new(), next: Some(from) }
    }

    /// Returns the keys before `end`, or the last keys if that is empty, in descending order. The
    /// keys between the spellings of a text are among them.
    fn page_before(&self, store: &dyn ReadStore, end: &[u8]) -> Page {
        let spelling = |side: usize| Vec::from_iter(self.pattern.iter().map(|byte| byte[side]));
        let (low, _) = self.range(&spelling(0));
        let (_, high) = self.range(&spelling(1));
        let (high, rows_max) =
            if end.is_empty() { (&high[..], FIRST_PAGE_ROWS) } else { (end, PAGE_ROWS) };
        let page = store.scan(&low, high, true, rows_max);
        Page { next: page.next.map(|next| [FROM_THE_END, &next].concat()), ..page }
    }

    /// Returns the first spelling of the pattern with which a key from `from` on can begin.
    fn spelling_from(&self, from: &[u8]) -> Option<Vec<u8>> {
        let completed = |start: Vec<u8>| {
            let rest = self.pattern[start.len()..].iter().map(|[lower, _]| *lower);
            start.iter().copied().chain(rest).collect()
        };
        let same = self.pattern.iter().zip(from).take_while(|(own, byte)| own.contains(byte));
        let same = same.count();
        if same == self.pattern.len().min(from.len()) {
            return Some(completed(from[..same].to_vec()));
        }
        (0..=same).rev().find_map(|at| {
            let raised = self.pattern[at].into_iter().find(|byte| *byte > from[at])?;
            Some(completed([&from[..at], &[raised]].concat()))
        })
    }

    /// Returns the range of the keys with one spelling that are within the bounds.
    fn range(&self, spelling: &[u8]) -> (Vec<u8>, Vec<u8>) {
        let (mut low, mut high) = (spelling.to_vec(), prefix_end(spelling));
        for (operator, value) in &self.bounds {
            let at = [spelling, value].concat();
            match operator {
                Operator::Ge => low = low.max(at),
                Operator::Gt => low = low.max(prefix_end(&at)),
                Operator::Lt => high = high.min(at),
                Operator::Le => high = high.min(prefix_end(&at)),
                Operator::Eq => unreachable!("an equality is part of the pattern"),
            }
        }
        (low, high)
    }
}
