//! The types of expressions, by StarRocks' rules. A type for which no rule is here is unknown.

use quorate_sql::DataType::{
    self, Array, BigInt, Bitmap, Boolean, Char, Date, Datetime, Decimal, Double, Float, Hll, Int,
    Json, LargeInt, Map, Percentile, SmallInt, Struct, TinyInt, Varchar,
};

/// The integers, the smallest first.
const INTEGERS: [DataType; 5] = [TinyInt, SmallInt, Int, BigInt, LargeInt];
/// The maximum number of digits of a decimal.
const DIGITS_MAX: u8 = DataType::DECIMAL_PRECISION_MAX;
/// The maximum nesting of a type that an expression builds. Views of views could nest without end.
const NESTING_MAX: usize = 16;

/// The functions whose type does not depend on their arguments.
const FIXED: [(DataType, &str); 13] = [
    (
        BigInt,
        "count count_if ndv approx_count_distinct multi_distinct_count row_number rank dense_rank \
         ntile bitmap_count bitmap_union_count hll_union_agg hll_cardinality unix_timestamp \
         timestampdiff date_diff years_diff months_diff weeks_diff days_diff hours_diff \
         minutes_diff seconds_diff floor ceil ceiling grouping grouping_id get_json_int",
    ),
    (
        Int,
        "length char_length character_length ascii instr locate datediff dayofweek dayofyear \
         dayofmonth week weekofyear quarter to_days array_length cardinality map_size json_length",
    ),
    (SmallInt, "year"),
    (TinyInt, "month day hour minute second"),
    (
        Double,
        "rand random pi sqrt pow power exp ln log log2 log10 sin cos tan percentile_approx \
         percent_rank cume_dist get_json_double",
    ),
    (
        DataType::STRING,
        "concat concat_ws lower upper lcase ucase trim ltrim rtrim substr substring left right \
         lpad rpad repeat replace regexp_replace regexp_extract split_part group_concat md5 sha2 \
         hex uuid date_format from_unixtime dayname monthname get_json_string array_join \
         current_user user database version",
    ),
    (Date, "date to_date curdate current_date str2date last_day from_days makedate"),
    (
        Datetime,
        "now current_timestamp localtime localtimestamp utc_timestamp date_add date_sub adddate \
         subdate years_add months_add weeks_add days_add days_sub hours_add minutes_add \
         seconds_add timestampadd convert_tz time_slice timestamp",
    ),
    (Boolean, "starts_with ends_with array_contains isnull isnotnull like regexp json_exists"),
    (Json, "parse_json json_object json_array json_query to_json"),
    (Bitmap, "to_bitmap bitmap_hash bitmap_union bitmap_agg bitmap_and bitmap_or bitmap_empty"),
    (Hll, "hll_hash hll_union hll_raw_agg hll_empty"),
    (Percentile, "percentile_hash percentile_union"),
];
/// The functions that return the type of their first argument.
const AS_FIRST: &str = "min max any_value max_by min_by first_value last_value lead lag nullif \
                        array_distinct array_sort array_slice";

/// The type of an expression.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Type {
    /// A type that could not be derived.
    Unknown,
    /// The type of `NULL`, which fits each other one.
    Null,
    /// The type of `INTERVAL`, which is added to a time.
    Interval,
    /// A type that a column can have.
    Known(DataType),
}

impl From<DataType> for Type {
    fn from(data_type: DataType) -> Self {
        Self::Known(data_type)
    }
}

impl From<Option<DataType>> for Type {
    fn from(data_type: Option<DataType>) -> Self {
        data_type.map_or(Self::Unknown, Self::Known)
    }
}

fn weight(data_type: &DataType) -> usize {
    /// The bytes of a nested type, the same on every platform.
    const PART_BYTES: usize = 16;
    let part = |inner: &DataType| PART_BYTES + weight(inner);
    match data_type {
        Array(element) => part(element),
        Map(key, value) => part(key) + part(value),
        Struct(fields) => fields.iter().map(|it| it.name.len() + part(&it.data_type)).sum(),
        _ => 0,
    }
}

impl Type {
    /// Returns the type, if a column can have it.
    pub fn known(&self) -> Option<&DataType> {
        match self {
            Self::Known(data_type) => Some(data_type),
            _ => None,
        }
    }

    /// Returns about the bytes that a copy allocates.
    pub(super) fn weight(&self) -> usize {
        self.known().map_or(0, weight)
    }

    /// Returns the type of a number as written.
    pub(super) fn of_number(text: &str) -> Self {
        if let Ok(number) = text.parse::<i128>() {
            let sizes = [7, 15, 31, 63].into_iter().filter(|bits| number >> bits != 0).count();
            return INTEGERS[sizes].clone().into();
        }
        if text.contains(['x', 'X']) {
            return Self::Unknown;
        }
        let digits = |text: &str| u8::try_from(text.len()).ok().filter(|n| *n <= DIGITS_MAX);
        let parts = text.split_once('.').filter(|_| !text.contains(['e', 'E']));
        let digits =
            parts.and_then(|(whole, rest)| digits(whole.trim_start_matches('0')).zip(digits(rest)));
        digits.map_or(Double, |(whole, scale)| decimal(whole, scale)).into()
    }

    /// Returns the type of a function's result. `name` is in lower case.
    pub(super) fn of_function(name: &str, arguments: &[Self]) -> Self {
        let is_in = |names: &str| names.split(' ').any(|known| known == name);
        let first = arguments.first().unwrap_or(&Self::Unknown);
        let rest = arguments.get(1..).unwrap_or_default();
        match (name, first.known()) {
            ("coalesce" | "ifnull" | "nvl" | "greatest" | "least", _) => Self::common_of(arguments),
            ("if", _) => Self::common_of(rest),
            ("date_trunc", _) => match rest.first().and_then(Self::known) {
                Some(time @ (Date | Datetime)) => time.clone().into(),
                _ => Self::Unknown,
            },
            ("array_agg", _) => first.array(),
            ("split", _) => Self::from(DataType::STRING).array(),
            ("element_at" | "array_min" | "array_max", _) => first.element(),
            ("sum", Some(Decimal { scale, .. })) => decimal(DIGITS_MAX, *scale).into(),
            ("sum", Some(LargeInt)) => LargeInt.into(),
            ("sum", Some(Float | Double)) => Double.into(),
            ("sum", Some(other)) if rank(other).is_some() => BigInt.into(),
            ("avg", Some(_)) => first.combined("/", &BigInt.into()),
            ("abs", Some(Float | Double | Decimal { .. })) => first.clone(),
            ("round" | "truncate", Some(Float | Double)) if !rest.is_empty() => Double.into(),
            _ if is_in(AS_FIRST) => first.clone(),
            _ => FIXED.into_iter().find(|(_, names)| is_in(names)).map(|(of, _)| of).into(),
        }
    }

    /// Returns the type that can hold the values of both types.
    pub(super) fn common(&self, other: &Self) -> Self {
        let (one, other) = match (self, other) {
            (Self::Null, any) | (any, Self::Null) => return any.clone(),
            (Self::Known(one), Self::Known(other)) if one != other => (one, other),
            (one, other) if one == other => return one.clone(),
            _ => return Self::Unknown,
        };
        let common = match (one, other) {
            (Char(one) | Varchar(one), Char(other) | Varchar(other)) => Varchar(*one.max(other)),
            (Date | Datetime, Date | Datetime) => Datetime,
            (Float | Double, Float | Double) => Double,
            (Double, exact) | (exact, Double) if digits(exact).is_some() => Double,
            _ => match (rank(one).zip(rank(other)), digits(one).zip(digits(other))) {
                (Some((one, other)), _) => INTEGERS[one.max(other)].clone(),
                (_, Some((one, other))) => decimal(one.0.max(other.0), one.1.max(other.1)),
                _ => return Self::Unknown,
            },
        };
        common.into()
    }

    /// Returns the type that can hold the values of all types.
    pub(super) fn common_of(types: &[Self]) -> Self {
        types.iter().fold(Self::Null, |all, one| all.common(one))
    }

    /// Returns the type of `self operator right`.
    pub(super) fn combined(&self, operator: &str, right: &Self) -> Self {
        if *self == Self::Interval || *right == Self::Interval {
            return Datetime.into();
        }
        let Some((one, other)) = self.known().zip(right.known()) else { return Self::Unknown };
        let is_number = |of: &DataType| matches!(of, Float | Double) || digits(of).is_some();
        let result = match (operator, rank(one).zip(rank(other)), digits(one).zip(digits(other))) {
            ("+" | "-" | "*", Some((one, other)), _) => {
                let larger = one.max(other);
                INTEGERS[if INTEGERS[larger] == BigInt { larger } else { 4.min(larger + 1) }]
                    .clone()
            }
            ("/", Some(_), _) => Double,
            (_, Some((one, other)), _) => INTEGERS[one.max(other)].clone(),
            ("+" | "-", _, Some((a, b))) => decimal(a.0.max(b.0) + 1, a.1.max(b.1)),
            ("*", _, Some((a, b))) => decimal(a.0 + b.0, a.1 + b.1),
            ("/", _, Some(((_, scale), _))) => decimal(DIGITS_MAX, scale.max(12.min(scale + 6))),
            ("+" | "-" | "*" | "/", ..) if is_number(one) && is_number(other) => Double,
            _ => return Self::Unknown,
        };
        result.into()
    }

    /// Returns the type of an array's items or of a map's values.
    pub(super) fn element(&self) -> Self {
        match self.known() {
            Some(Array(item) | Map(_, item)) => (**item).clone().into(),
            _ => Self::Unknown,
        }
    }

    /// Returns the type of an array with such items.
    pub(super) fn array(&self) -> Self {
        self.inner().map(Array).into()
    }

    /// Returns the type of a map.
    pub(super) fn map(keys: &Self, values: &Self) -> Self {
        let keys = keys.inner().filter(|keys| keys.may_be_key());
        keys.zip(values.inner()).map(|(keys, values)| Map(keys, values)).into()
    }

    /// Returns the type for use in another one, unless it is unknown or too deep.
    fn inner(&self) -> Option<Box<DataType>> {
        self.known().filter(|known| nesting(known) < NESTING_MAX).cloned().map(Box::new)
    }
}

/// Returns the position of an integer in [`INTEGERS`]. A boolean counts as the smallest.
fn rank(data_type: &DataType) -> Option<usize> {
    INTEGERS
        .iter()
        .position(|integer| integer == data_type)
        .or((*data_type == Boolean).then_some(0))
}

/// Returns the numbers of digits before and after the point of an integer or decimal.
fn digits(data_type: &DataType) -> Option<(u8, u8)> {
    match data_type {
        Decimal { precision, scale } => Some((precision.saturating_sub(*scale), *scale)),
        other => rank(other).map(|rank| ([3, 5, 10, 19, DIGITS_MAX][rank], 0)),
    }
}

/// Returns the decimal with these digits before and after the point, or as many as it can have.
fn decimal(whole: u8, scale: u8) -> DataType {
    Decimal { precision: (whole + scale).clamp(1, DIGITS_MAX), scale: scale.min(DIGITS_MAX) }
}

fn nesting(data_type: &DataType) -> usize {
    match data_type {
        Array(item) | Map(_, item) => 1 + nesting(item),
        Struct(fields) => 1 + fields.iter().map(|f| nesting(&f.data_type)).max().unwrap_or(0),
        _ => 0,
    }
}
