"""Writes the types and values of rows in the SQL of each engine."""

from typing import NamedTuple

import pyarrow as pa
from pyarrow import types
from values import record

SHARED = {
    pa.bool_(): "BOOLEAN",
    pa.int32(): "INT",
    pa.int64(): "BIGINT",
    pa.float32(): "REAL",
    pa.float64(): "DOUBLE",
    pa.decimal128(38, 9): "DECIMAL(38, 9)",
    pa.date32(): "DATE",
    pa.uuid(): "UUID",
}


class Dialect(NamedTuple):
    # The names of the types without a time zone, with one, of a time, a text and bytes.
    names: tuple
    # The forms of the types of a struct, a list and a map.
    nested: tuple
    # The forms of their values, and of bytes.
    values: tuple = ("ROW({})", "ARRAY[{}]", "map({}, {})", "from_hex('{}')")

    def type(self, kind):
        if types.is_struct(kind):
            return self.nested[0].format(self.columns(kind))
        if types.is_list(kind):
            return self.nested[1].format(self.type(kind.value_type))
        if types.is_map(kind):
            return self.nested[2].format(self.type(kind.key_type), self.type(kind.item_type))
        own = [pa.timestamp("us"), pa.timestamp("us", "UTC"), pa.time64("us"), pa.string()]
        return (SHARED | dict(zip(own, self.names, strict=False))).get(kind, self.names[-1])

    def columns(self, fields):
        return ", ".join(
            f"{one.name} {self.type(one.type)}{'' if one.nullable else ' NOT NULL'}"
            for one in fields
        )

    def literal(self, value, kind):
        def listed(items, kinds):
            return ", ".join(map(self.literal, items, kinds))

        def array(items, kind):
            text = self.values[1].format(listed(items, [kind] * len(items)))
            return f"CAST({text} AS {self.type(pa.list_(kind))})"

        if value is None:
            text = "NULL"
        elif types.is_struct(kind):
            text = self.values[0].format(listed(value.values(), [one.type for one in kind]))
        elif types.is_list(kind):
            return array(value, kind.value_type)
        elif types.is_map(kind):
            keys, items = ([pair[at] for pair in value] for at in (0, 1))
            text = self.values[2].format(array(keys, kind.key_type), array(items, kind.item_type))
        elif isinstance(value, bytes):
            text = self.values[3].format(value.hex())
        elif types.is_floating(kind):
            text = f"'{value}'".replace("nan", "NaN").replace("inf", "Infinity")
        else:
            text = f"'{value:f}'" if types.is_decimal(kind) else f"'{value}'"
        return f"CAST({text} AS {self.type(kind)})"

    def select(self, rows, schema):
        """Returns a query for these rows. Its `v` is wide."""
        kinds = dict(zip(schema.names, schema.types, strict=True)) | {"v": pa.int64()}

        def one(values):
            return ", ".join(f"{self.literal(values[at], kinds[at])} AS {at}" for at in kinds)

        return " UNION ALL ".join(f"SELECT {one(record(*row))}" for row in sorted(rows))


ANGLES = ("STRUCT<{}>", "ARRAY<{}>", "MAP<{}, {}>")
DUCKDB = Dialect(
    ("TIMESTAMP", "TIMESTAMPTZ", "TIME", "VARCHAR", "BLOB"), ("STRUCT({})", "{}[]", "MAP({}, {})")
)
SPARK = Dialect(
    ("TIMESTAMP_NTZ", "TIMESTAMP", "TIME", "STRING", "BINARY"),
    ANGLES,
    ("struct({})", "array({})", "map_from_arrays({}, {})", "unhex('{}')"),
)
TRINO = Dialect(
    ("TIMESTAMP(6)", "TIMESTAMP(6) WITH TIME ZONE", "TIME(6)", "VARCHAR", "VARBINARY"),
    ("ROW({})", "ARRAY({})", "MAP({}, {})"),
)
