"""Finds a table's columns in Parquet files for the proof, as expressions of DuckDB.

The expressions name columns by position, so no name from a table or a file gets into a query.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from duckdb.sqltypes import DuckDBPyType
from pyiceberg import types
from pyiceberg.schema import Schema
from pyiceberg.table.name_mapping import MappedField

from quorate._compact.pipe import Refused

# Name, number of children, field id and type of each element of a file's schema, depth first.
Element = tuple[str, int | None, int | None, str]
Elements = tuple[Element, ...]

INTEGERS = {
    sign + size for sign in ("", "u") for size in ("tinyint", "smallint", "integer", "bigint")
}
TIMESTAMPS = {"timestamp", "timestamp with time zone", "timestamp_ms", "timestamp_s"}
# The digits of a decimal that fits into 64 bits, and of any decimal.
LONG_DIGITS, DIGITS_MAX = 18, 38
MICROS_MAX = (1 << 63) - 1


@dataclass
class Node:
    """An element of a file's schema."""

    name: str
    id: int | None
    children: list[Node]


@dataclass
class Column:
    """A primitive column, a list, a map, or whether a struct is there."""

    kind: types.IcebergType
    # Times are numbers, and UUIDs are bytes.
    value: str

    @property
    def digest(self) -> str:
        return digest(self.value, self.kind)


def sql_type(kind: types.IcebergType) -> str:
    match kind:
        case types.BooleanType() | types.StructType():
            return "BOOLEAN"
        case types.FloatType() | types.DoubleType():
            return "DOUBLE"
        case types.DecimalType():
            digits = LONG_DIGITS if kind.precision <= LONG_DIGITS else DIGITS_MAX
            return f"DECIMAL({digits}, {int(kind.scale)})"
        case types.StringType():
            return "VARCHAR"
        case types.BinaryType() | types.FixedType() | types.UUIDType():
            return "BLOB"
        case types.ListType() | types.MapType():
            return "UBIGINT[]"
    return "BIGINT"


def digest(value: str, kind: types.IcebergType) -> str:
    """Returns 64 bits for a value. DuckDB's `hash` alone mixes up some values, such as ±0.0."""
    if isinstance(kind, types.DecimalType) and kind.precision <= LONG_DIGITS:
        return f"hash({value}, {value} IS NULL)"
    match sql_type(kind):
        case "BOOLEAN" | "BIGINT":
            return f"hash({value}, {value} IS NULL)"
        case "DOUBLE":
            return f"hash({value}, signbit({value}) AND {value} = 0)"
        case "VARCHAR" | "BLOB":
            return f"hash(md5_number({value}))"
    return f"hash(md5_number({value}::VARCHAR))"


def primitive(value: str, given: DuckDBPyType, kind: types.IcebergType) -> str | None:
    """Returns the value as `sql_type(kind)`, unless DuckDB reads it as something else."""
    to = sql_type(kind)
    match kind, given.id:
        case types.DateType(), "date":
            return f"({value} - DATE '1970-01-01')"
        case types.TimeType(), "time" | "time with time zone" | "time_ns":
            return f"epoch_us({value}::TIME)"
        case types.TimestampType() | types.TimestamptzType(), "timestamp_ns":
            return f"if(epoch_ns({value}) % 1000 = 0, epoch_ns({value}) // 1000, NULL)"
        case types.TimestampType() | types.TimestamptzType(), found if found in TIMESTAMPS:
            ends = f"WHEN 'infinity' THEN {MICROS_MAX} WHEN '-infinity' THEN {-MICROS_MAX}"
            return f"(CASE {value} {ends} ELSE epoch_us({value}) END)"
        case types.StringType(), "blob":
            return f"decode({value})"
        case _, "varchar" if to == "BLOB":
            return f"encode({value}::VARCHAR)"
        case _, "uuid" if to == "BLOB":
            return f"unhex(replace({value}::VARCHAR, '-', ''))"
        case types.IntegerType() | types.LongType() | types.DecimalType(), one if one in INTEGERS:
            return f"{value}::{to}"
        case types.DecimalType() as wanted, "decimal":
            return f"{value}::{to}" if dict(given.children)["scale"] == wanted.scale else None
        case _, "float" if to == "DOUBLE":
            return f"{value}::DOUBLE"
        case _, "boolean" | "double" | "varchar" | "blob" if given.id == to.lower():
            return f"{value}::{to}"
    return None


def tree(elements: Iterator[Element]) -> Node:
    name, children, id, _ = next(elements)
    return Node(name, id, [tree(elements) for _ in range(children or 0)])


@dataclass
class Columns:
    """The table's columns in files that have the same schema."""

    schema: Schema
    # The values of identity partitions, by the ids of their columns.
    constants: dict[int, Any]
    by_id: dict[int, Column] = field(default_factory=dict)
    # The values of the parameters in each expression that has one.
    parameters: dict[str, Any] = field(default_factory=dict)

    def find(
        self, elements: Elements, given: list[DuckDBPyType], mapping: list[MappedField]
    ) -> None:
        """Fills `by_id` for a relation whose columns are named c0, c1 and so on."""
        parts = [(f"c{at}", kind) for at, kind in enumerate(given)]
        self._struct(self.schema.as_struct(), tree(iter(elements)).children, parts, mapping, "true")

    def constant(self, value: object, kind: types.IcebergType) -> str:
        """Returns an expression for a value of the table's metadata."""
        if value is None:
            return f"NULL::{sql_type(kind)}"
        name = f"p{len(self.parameters)}"
        self.parameters[name] = value
        if isinstance(kind, types.FloatType):
            return f"${name}::FLOAT::DOUBLE"
        if isinstance(value, int) or sql_type(kind) not in ("BIGINT", "BLOB"):
            return f"${name}::{sql_type(kind)}"
        # PyIceberg has parsed a default into a date, a time or a UUID.
        own = {"date": "DATE", "time": "TIME", "uuid": "UUID", "timestamp": "TIMESTAMP"}
        given = (own | {"timestamptz": "TIMESTAMPTZ"}).get(str(kind), "BLOB")
        return str(primitive(f"(${name}::{given})", DuckDBPyType(given), kind))

    def _struct(
        self,
        kind: types.StructType,
        nodes: list[Node],
        parts: list[tuple[str, DuckDBPyType]],
        mapping: list[MappedField],
        is_there: str,
    ) -> None:
        sources = {}
        for node, part in zip(nodes, parts, strict=True):
            named = (one.field_id for one in mapping if node.name in one.names)
            sources[next(named, None) if node.id is None else node.id] = (node, *part)
        for wanted in kind.fields:
            id, inner = wanted.field_id, wanted.field_type
            if id not in sources:
                value = self.constant(self.constants.get(id, wanted.initial_default), inner)
                self.by_id[id] = Column(inner, f"(CASE WHEN {is_there} THEN {value} END)")
                if isinstance(inner, types.StructType):
                    self._struct(inner, [], [], [], "false")
                continue
            node, value, given = sources[id]
            if isinstance(inner, types.StructType) and given.id == "struct":
                self.by_id[id] = Column(inner, f"nullif({value} IS NOT NULL, false)")
                below = [
                    (f"struct_extract_at({value}, {at})", DuckDBPyType(part))
                    for at, (_, part) in enumerate(given.children, 1)
                ]
                names = next((one.fields for one in mapping if one.field_id == id), [])
                self._struct(inner, node.children, below, names, f"{value} IS NOT NULL")
                continue
            self.by_id[id] = Column(inner, self._value(value, given, wanted))
            if isinstance(inner, types.StructType):
                self._struct(inner, [], [], [], "false")

    def _value(self, value: str, given: DuckDBPyType, wanted: types.NestedField) -> str:
        kind = wanted.field_type

        def item(text: str, at: int, inner: types.NestedField) -> str:
            found = self._value(text, DuckDBPyType(given.children[at][1]), inner)
            return digest(found, inner.field_type)

        if isinstance(kind, types.ListType) and given.id == "list":
            return f"list_transform({value}, lambda e: {item('e', 0, kind.element_field)})"
        if isinstance(kind, types.MapType) and given.id == "map":
            key, other = item("(e).key", 0, kind.key_field), item("(e).value", 1, kind.value_field)
            return f"list_transform(map_entries({value}), lambda e: hash({key}, {other}))"
        if (found := primitive(value, given, kind)) is not None:
            return found
        if given.id in ("integer", "null"):
            # So DuckDB reads Parquet's type that has only NULL.
            return f"(CASE WHEN {value} IS NOT NULL THEN error('no NULL') END)::{sql_type(kind)}"
        name = self.schema.find_column_name(wanted.field_id)
        raise Refused(f"the column {name} has the type {kind}, but DuckDB reads it as {given.id}")
