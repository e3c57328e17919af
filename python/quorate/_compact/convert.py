"""Gives the values of a file the type of their column, if that changes none of them."""

import pyarrow as pa
from pyiceberg import types

from quorate._compact.pipe import Refused

is_a = pa.types
BYTES = (
    is_a.is_binary,
    is_a.is_binary_view,
    is_a.is_fixed_size_binary,
    is_a.is_large_binary,
    is_a.is_large_string,
    is_a.is_string,
    is_a.is_string_view,
)


def too_fine(column: str) -> Refused:
    return Refused(f"the column {column} has times finer than a microsecond, which would be lost")


def wrong_type(column: str, kind: types.IcebergType, given: pa.DataType) -> Refused:
    return Refused(f"the column {column} has the type {kind}, but a file holds it as {given}")


def convert(values: pa.Array, column: str, kind: types.IcebergType, to: pa.DataType) -> pa.Array:
    """Returns primitive values as `to`, which is Arrow's type for `kind`."""
    if is_a.is_dictionary(values.type):
        values = values.dictionary_decode()
    if isinstance(values, pa.ExtensionArray):
        values = values.storage
    given = values.type
    if not has_meaning(given, kind):
        raise wrong_type(column, kind, given)
    try:
        if isinstance(kind, types.UUIDType):
            return pa.ExtensionArray.from_storage(to, values.cast(to.storage_type))
        if is_a.is_integer(given) and is_a.is_decimal(to):
            values = values.cast(pa.decimal128(38, 0))
        values = values.cast(to)
        # Arrow's reader takes a file's word for UTF-8 and for the digits of a decimal.
        values.validate(full=True)
    except pa.ArrowInvalid, pa.ArrowNotImplementedError:
        # Arrow's own text quotes the value.
        if getattr(given, "unit", None) == "ns":
            raise too_fine(column) from None
        if isinstance(kind, types.StringType):
            raise Refused(f"the column {column} has text that is not UTF-8") from None
        label = "unsigned numbers" if is_a.is_unsigned_integer(given) else "values"
        raise Refused(f"the column {column} has {label} ({given}) that do not fit {kind}") from None
    return values


def has_meaning(given: pa.DataType, kind: types.IcebergType) -> bool:
    """Tells whether it is beyond doubt what a value in a file means in a column."""
    match kind:
        case types.BooleanType():
            return bool(is_a.is_boolean(given))
        case types.IntegerType() | types.LongType():
            return bool(is_a.is_integer(given))
        case types.FloatType():
            return bool(is_a.is_floating(given) and not is_a.is_float64(given))
        case types.DoubleType():
            return bool(is_a.is_floating(given))
        case types.DecimalType() if is_a.is_decimal(given):
            return bool(given.scale == kind.scale)
        case types.DecimalType():
            return bool(is_a.is_integer(given) and kind.scale == 0)
        case types.DateType():
            return bool(is_a.is_date(given))
        case types.TimeType():
            return bool(is_a.is_time(given))
        case types.TimestampType() | types.TimestamptzType():
            return bool(is_a.is_timestamp(given))
        case types.TimestampNanoType() | types.TimestamptzNanoType():
            return bool(is_a.is_timestamp(given) and given.unit == "ns")
        case types.StringType() | types.BinaryType() | types.FixedType() | types.UUIDType():
            return any(is_one(given) for is_one in BYTES)
    return False
