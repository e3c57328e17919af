"""Gives values a form in which DuckDB takes them for equal exactly if they are equal.

By itself, DuckDB cuts off the nanoseconds of a time with a zone, takes -0.0 for 0.0, ignores the
case of field names, and minds the order of a map's entries.
"""

import math
import struct
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from typing import Protocol

import pyarrow as pa
import pyarrow.compute as compute
from duckdb import DuckDBPyConnection
from pyiceberg import types

from quorate._compact.read import as_list, offsets
from quorate._diff.metadata import inner
from quorate._diff.schemas import DOUBLE, FLOATING, TEXT, digits, have_one_nesting, meeting

# All bits of a double but its sign.
MAGNITUDE = (1 << 63) - 1
# From this number on, doubles skip integers.
DENSE_MAX = 1 << 53
ZONED_NANOS = pa.timestamp("ns", "UTC")


class Form(Protocol):
    def encode(self, values: pa.Array) -> pa.Array:
        """Returns the values of either side in this form."""

    def decode(self, value: pa.Scalar) -> object:
        """Returns a value for the sample. It is not NULL."""


def form_of(old: types.IcebergType, new: types.IcebergType, database: DuckDBPyConnection) -> Form:
    """Returns the form for two types of one column of `Shapes`."""
    if have_one_nesting(old, new):
        pairs = zip(inner(old).fields, inner(new).fields, strict=True)
        parts = {now.name: form_of(was.field_type, now.field_type, database) for was, now in pairs}
        if isinstance(new, types.ListType):
            return Lists(*parts.values())
        if isinstance(new, types.MapType):
            return Maps(database, Structs(parts))
        return Structs(parts)
    if str(old) != str(new):
        common = meeting(old, new)
        if common == TEXT and digits(old) and digits(new):
            return WideNumbers(database)
        return MixedNumbers() if common == DOUBLE else Cast(database, common)
    if isinstance(new, FLOATING):
        return Floats()
    return Plain(database, isinstance(new, types.TimestamptzNanoType))


def decoded(form: Form, value: pa.Scalar) -> object:
    return form.decode(value) if value.is_valid else None


def with_nanoseconds(values: pa.Array) -> pa.Array:
    """DuckDB keeps the nanoseconds only of a time without a zone."""
    return values.view(pa.timestamp("ns")) if values.type == ZONED_NANOS else values


def _computed(database: DuckDBPyConnection, expression: str, values: pa.Array) -> pa.Array:
    database.register("given", pa.table({"v": values, "place": pa.arange(0, len(values))}))
    found = database.sql(f"SELECT {expression} FROM given ORDER BY place").to_arrow_table()
    return found.column(0).combine_chunks()


@dataclass(frozen=True)
class Plain:
    database: DuckDBPyConnection
    has_zoned_nanos: bool

    def encode(self, values: pa.Array) -> pa.Array:
        return with_nanoseconds(values)

    def decode(self, value: pa.Scalar) -> object:
        try:
            own = value.as_py()
        except OverflowError, ValueError:
            # Python has no dates after the year 9999, and no nanoseconds.
            text = _computed(self.database, "v::VARCHAR", pa.repeat(value, 1))[0].as_py()
            return f"{text}+00" if self.has_zoned_nanos else text
        is_zoned = self.has_zoned_nanos and isinstance(own, datetime)
        return own.replace(tzinfo=UTC) if is_zoned else own


@dataclass(frozen=True)
class Cast:
    """Values of two types, as a decimal that holds both, or as text."""

    database: DuckDBPyConnection
    to: str

    def encode(self, values: pa.Array) -> pa.Array:
        zone = " || '+00'" if values.type == ZONED_NANOS else ""
        return _computed(self.database, f"v::{self.to}{zone}", with_nanoseconds(values))

    def decode(self, value: pa.Scalar) -> object:
        return value.as_py()


@dataclass(frozen=True)
class WideNumbers:
    """Exact numbers of two types that no decimal holds both, as text without needless zeros."""

    database: DuckDBPyConnection

    def encode(self, values: pa.Array) -> pa.Array:
        texts = _computed(self.database, "v::VARCHAR", values)
        texts = compute.replace_substring_regex(texts, r"^(-?)\.", r"\10.")
        return compute.replace_substring_regex(texts, r"\.0*$|(\.\d*[1-9])0+$", r"\1")

    def decode(self, value: pa.Scalar) -> object:
        return value.as_py()


class Floats:
    """The bits of a double as an integer of the same order. All NaNs are one value."""

    def encode(self, values: pa.Array) -> pa.Array:
        doubles = values.cast(pa.float64())
        bits = compute.if_else(compute.is_nan(doubles), math.nan, doubles).view(pa.int64())
        return compute.if_else(compute.less(bits, 0), compute.bit_wise_xor(bits, MAGNITUDE), bits)

    def decode(self, value: pa.Scalar) -> object:
        bits = value.as_py()
        return struct.unpack("d", struct.pack("q", bits ^ MAGNITUDE if bits < 0 else bits))[0]


class MixedNumbers:
    """Floats beside exact numbers. An exact number that no double holds keeps its text."""

    def encode(self, values: pa.Array) -> pa.Array:
        lost = pa.nulls(len(values), pa.string())
        if not pa.types.is_floating(values.type):
            texts = values.cast(pa.string())
            lost = pa.array(map(_unless_double, texts.to_pylist()), pa.string())
            values = texts.cast(pa.float64())
        parts = [Floats().encode(values), lost]
        return pa.StructArray.from_arrays(parts, ["double", "lost"], mask=values.is_null())

    def decode(self, value: pa.Scalar) -> object:
        if (lost := value["lost"].as_py()) is None:
            return Floats().decode(value["double"])
        return int(lost) if lost.lstrip("-").isdecimal() else Decimal(lost)


def _unless_double(text: str | None) -> str | None:
    """The double 0.1 stands for the decimal 0.10, but a large double only for its own value."""
    if text is None:
        return None
    near = float(text)
    meant = Decimal(repr(near)) if abs(near) < DENSE_MAX else Decimal(near)
    return None if meant == Decimal(text) else text


@dataclass(frozen=True)
class Structs:
    fields: dict[str, Form]

    def encode(self, values: pa.Array) -> pa.Array:
        pairs = zip(self.fields.values(), values.flatten(), strict=True)
        # DuckDB has no struct without fields.
        parts = [form.encode(part) for form, part in pairs] or [values.is_null()]
        names = [f"c{at}" for at in range(len(parts))]
        return pa.StructArray.from_arrays(parts, names, mask=values.is_null())

    def decode(self, value: pa.Scalar) -> dict[str, object]:
        fields = enumerate(self.fields.items())
        return {name: decoded(form, value[at]) for at, (name, form) in fields}


@dataclass(frozen=True)
class Lists:
    element: Form

    def encode(self, values: pa.Array) -> pa.Array:
        items = self.element.encode(values.flatten())
        starts = offsets(values, pa.int64())
        return pa.LargeListArray.from_arrays(starts, items, mask=values.is_null())

    def decode(self, value: pa.Scalar) -> object:
        return [decoded(self.element, one) for one in value.values]


@dataclass(frozen=True)
class Maps:
    database: DuckDBPyConnection
    entry: Structs

    def encode(self, values: pa.Array) -> pa.Array:
        return _computed(self.database, "list_sort(v)", Lists(self.entry).encode(as_list(values)))

    def decode(self, value: pa.Scalar) -> object:
        return [tuple(self.entry.decode(one).values()) for one in value.values]
