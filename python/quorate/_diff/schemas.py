"""Chooses the columns and types in which the rows of both sides are compared.

The columns are those of the later side. So a column that was dropped, renamed or widened changes
no row, and a new one changes only the rows that have a value in it. A column that takes the name of
a dropped one is compared with that one.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import date, datetime, time

from pyiceberg import types
from pyiceberg.schema import Schema

from quorate._diff.metadata import identity, inner

# No file has a field with so high an id, so a field that is moved there reads as NULL.
ABSENT_IDS = 1 << 30
DECIMAL_DIGITS_MAX = 38
INTEGER_DIGITS = {types.IntegerType: 10, types.LongType: 19}
FLOATING = (types.FloatType, types.DoubleType)
DOUBLE = "DOUBLE"
TEXT = "VARCHAR"
PROMOTIONS = (
    (types.IntegerType, types.LongType),
    FLOATING,
    (types.DateType, types.TimestampType),
    (types.DateType, types.TimestampNanoType),
)

Kinds = tuple[types.IcebergType, types.IcebergType]


@dataclass(frozen=True)
class Shapes:
    """The schemas in which the files of each side are read. They have the same names."""

    before: Schema
    after: Schema
    #: DuckDB's type for each column whose two types have no common one in Iceberg.
    casts: dict[str, str]


def shapes(old: Schema, new: Schema, by_id: bool) -> Shapes:
    pairs = fields(old.as_struct(), new.as_struct(), by_id)
    before = Schema(*(was for was, _ in pairs))
    after = Schema(*(now for _, now in pairs))
    return Shapes(before, after, dict(casts(before.as_struct(), after.as_struct())))


def casts(old: types.IcebergType, new: types.IcebergType, *path: str) -> Iterator[tuple[str, str]]:
    if have_one_nesting(old, new):
        for was, now in zip(inner(old).fields, inner(new).fields, strict=True):
            yield from casts(was.field_type, now.field_type, *path, now.name)
    elif str(old) != str(new):
        yield ".".join(path), meeting(old, new)


def have_one_nesting(old: types.IcebergType, new: types.IcebergType) -> bool:
    return type(old) is type(new) and not new.is_primitive


def fields(
    old: types.StructType, new: types.StructType, by_id: bool
) -> list[tuple[types.NestedField, types.NestedField]]:
    had, pairs = {identity(one, by_id): one for one in old.fields}, []
    kept = {identity(one, by_id) for one in new.fields}
    dropped = {one.name: one for key, one in had.items() if key not in kept}
    for now in new.fields:
        if (was := had.get(identity(now, by_id), dropped.get(now.name))) is None:
            was = absent(now)
        before, after = common(was.field_type, now.field_type, by_id)
        pairs.append((optional(was, now.name, before), optional(now, now.name, after)))
    return pairs


def absent(field: types.NestedField) -> types.NestedField:
    kind = field.field_type
    if not kind.is_primitive:
        kind = nested(kind, [absent(one) for one in inner(kind).fields])
    return types.NestedField(field.field_id + ABSENT_IDS, field.name, kind)


def optional(field: types.NestedField, name: str, kind: types.IcebergType) -> types.NestedField:
    default = field.initial_default
    if type(default) is date and not isinstance(kind, types.DateType):
        default = datetime.combine(default, time())
    changes = {"name": name, "field_type": kind, "required": False, "initial_default": default}
    return field.model_copy(update=changes)


def common(old: types.IcebergType, new: types.IcebergType, by_id: bool) -> Kinds:
    if have_one_nesting(old, new):
        pairs = fields(inner(old), inner(new), by_id)
        return nested(new, [was for was, _ in pairs]), nested(new, [now for _, now in pairs])
    for narrow, wide in (old, new), (new, old):
        if widens(narrow, wide):
            return wide, wide
    return old, new


def nested(like: types.IcebergType, parts: list[types.NestedField]) -> types.IcebergType:
    if isinstance(like, types.ListType):
        return types.ListType(parts[0].field_id, parts[0].field_type, False)
    if isinstance(like, types.MapType):
        key, value = parts
        return types.MapType(key.field_id, key.field_type, value.field_id, value.field_type, False)
    return types.StructType(*parts)


def widens(narrow: types.IcebergType, wide: types.IcebergType) -> bool:
    if isinstance(narrow, types.DecimalType) and isinstance(wide, types.DecimalType):
        return narrow.scale == wide.scale and narrow.precision <= wide.precision
    is_unknown = isinstance(narrow, types.UnknownType) and wide.is_primitive
    return is_unknown or (type(narrow), type(wide)) in PROMOTIONS


def meeting(old: types.IcebergType, new: types.IcebergType) -> str:
    """Compares numbers as numbers, and all other values of different types as text."""
    exact = [found for kind in (old, new) if (found := digits(kind))]
    if len(exact) == 2:
        whole, scale = (max(both) for both in zip(*exact, strict=True))
        if whole + scale <= DECIMAL_DIGITS_MAX:
            return f"DECIMAL({whole + scale}, {scale})"
    elif exact and (isinstance(old, FLOATING) or isinstance(new, FLOATING)):
        return DOUBLE
    return TEXT


def digits(kind: types.IcebergType) -> tuple[int, int] | None:
    """Returns the digits before and after the point of an exact number."""
    if isinstance(kind, types.DecimalType):
        return kind.precision - kind.scale, kind.scale
    return next(((n, 0) for one, n in INTEGER_DIGITS.items() if isinstance(kind, one)), None)
