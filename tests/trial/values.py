"""Gives each row a value of each type. The values follow from the id, so the model needs none."""

from base64 import b64decode
from datetime import UTC, date, datetime, time
from decimal import Decimal
from math import inf, nan
from uuid import UUID

import pyarrow as pa
from pyarrow import types

# The rows of files with Hive's INT96 timestamps have higher ids.
HIVE_IDS = 1_000_000
SHOWN_CHARACTERS = 60
# Nanoseconds since 1970 reach only from 1677 to 2262.
TIMES = [
    datetime(9999, 12, 31, 23, 59, 59, 999_999),
    datetime(1, 1, 2),
    datetime(1600, 2, 29, 12),
    datetime(1965, 12, 30, 23, 59, 59, 999_000),
    datetime(2026, 3, 29, 2, 30, 0, 1),
]
LARGEST = Decimal("9" * 29 + "." + "9" * 9)
# The type and the values of each column. NULL is one more value.
USUAL = {
    "flag": (pa.bool_(), [True, False]),
    "small": (pa.float32(), [0.5, nan, -inf, 2.0**100]),
    "large": (pa.float64(), [nan, inf, -0.0, 0.1, 1.7976931348623157e308, -2.5e-300]),
    "money": (pa.decimal128(38, 9), [LARGEST, LARGEST.copy_negate(), Decimal("1e-9"), Decimal(0)]),
    "born": (pa.date32(), [date.min, date(1582, 10, 10), date(1969, 12, 31), date.max]),
    "ended": (pa.timestamp("us"), TIMES),
    "sent": (pa.timestamp("us", "UTC"), [one.replace(tzinfo=UTC) for one in TIMES]),
    "words": (pa.string(), ["", " é😀 ", "z" * 5000, "NULL"]),
    "bytes": (pa.binary(), [b"", b"\x00\xff"]),
    "place": (
        pa.struct([("n", pa.int32()), ("since", pa.timestamp("us"))]),
        [{"n": -(2**31), "since": TIMES[0]}, {"n": None, "since": None}],
    ),
    "numbers": (pa.list_(pa.int64()), [[], [2**63 - 1, None], [0]]),
    "counts": (pa.map_(pa.string(), pa.int64()), [[], [("a", 1), ("b", None)]]),
}
# Only some engines load a table with these types.
RARE = {
    "clock": (pa.time64("us"), [time.min, time.max]),
    "key": (pa.uuid(), [UUID(int=1), UUID(int=2**128 - 1)]),
    "code": (pa.binary(4), [bytes(4), b"\xff\x00ab"]),
}
VALUES = USUAL | RARE
# `p` is for partitions. `v` begins narrow and required, so that it can be widened.
KEYS = [pa.field("id", pa.int64()), pa.field("p", pa.int32()), pa.field("v", pa.int32(), False)]


def schema(is_rare=False):
    columns = VALUES if is_rare else USUAL
    return pa.schema([*KEYS, *((name, kind) for name, (kind, _) in columns.items())])


def record(id, v):
    """Returns all values of a row."""
    chosen = {name: [*some, None][id % (len(some) + 1)] for name, (_, some) in VALUES.items()}
    return {"id": id, "p": id % 2, "v": v} | chosen


def arrow(rows, schema):
    records = [record(*row) for row in sorted(rows)]
    for one in records:
        one["key"] = one["key"] and one["key"].bytes
    return pa.Table.from_pylist(records, schema)


def plain(value, kind):
    """Returns one form for the ways in which the clients give a value."""
    if value is None:
        return None
    if isinstance(value, dict):
        value = value.values() if types.is_struct(kind) else value.items()
    if types.is_struct(kind):
        return [plain(item, field.type) for item, field in zip(value, kind, strict=True)]
    if types.is_map(kind):
        return sorted(tuple(item.values() if isinstance(item, dict) else item) for item in value)
    if types.is_floating(kind):
        return repr(pa.scalar(float(value), kind).as_py())
    if types.is_decimal(kind):
        return Decimal(value)
    if types.is_timestamp(kind):
        read = datetime.fromisoformat(str(value).removesuffix(" UTC"))
        return read.astimezone(UTC).replace(tzinfo=None) if read.tzinfo else read
    if types.is_time(kind):
        return time.fromisoformat(str(value))
    if kind == pa.uuid():
        return UUID(bytes=value) if isinstance(value, bytes) else UUID(str(value))
    if types.is_binary(kind) or types.is_fixed_size_binary(kind):
        return b64decode(value) if isinstance(value, str) else bytes(value)
    return str(value) if types.is_date(kind) else value


def row_of(found):
    """Returns `(id, v)` for a record. Each wrong value adds a text, which no model's row has."""
    wanted, wrong = record(found["id"], found["v"]), []
    for name in [*USUAL, *(RARE.keys() & found.keys())]:
        kind = VALUES[name][0]
        if plain(found[name], kind) != plain(wanted[name], kind):
            shown = (str(one[name])[:SHOWN_CHARACTERS] for one in (found, wanted))
            wrong.append("{} is {} instead of {}".format(name, *shown))
    return found["id"], found["v"], *wrong


def rows_of(table):
    return [row_of(found) for found in table.to_pylist()]
