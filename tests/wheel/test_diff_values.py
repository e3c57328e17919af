"""A diff sees the smallest change of a value, for each type and depth, and invents none."""

import math
from datetime import date, datetime
from decimal import Decimal

import pyarrow as pa
import pytest
from by_hand import HandTable
from quorate import RowChange

NANOS = 1_767_323_045_123_456_001
VARIANT = pa.struct({"metadata": pa.binary(), "value": pa.binary(), "typed_value": pa.int64()})
STEPS = [
    ("BOOLEAN", pa.bool_(), False, True),
    ("INT", pa.int32(), None, 0),
    ("BIGINT", pa.int64(), 2**63 - 2, 2**63 - 1),
    ("FLOAT", pa.float32(), -1.0, -1 - 2**-23),
    ("DOUBLE", pa.float64(), 0.0, -0.0),
    ("DOUBLE", pa.float64(), math.nan, math.inf),
    ("DECIMAL(38, 2)", pa.decimal128(38, 2), *(Decimal(f"{10**35}.0{n}") for n in (1, 2))),
    ("DATE", pa.date32(), 4_000_000, 4_000_001),
    ("TIME", pa.time64("us"), 1, 2),
    ("TIMESTAMP", pa.timestamp("us"), -1, 0),
    ("TIMESTAMPTZ", pa.timestamp("us", "UTC"), -1, 0),
    ("TIMESTAMP_NS", pa.timestamp("ns"), NANOS, NANOS + 1),
    ("TIMESTAMPTZ_NS", pa.timestamp("ns", "UTC"), NANOS, NANOS + 1),
    ("STRING", pa.string(), "a", "a\0"),
    ("VARBINARY", pa.binary(), b"", b"\0"),
    ("FIXED(2)", pa.binary(2), b"ab", b"ac"),
    ("UUID", pa.binary(16), bytes(16), bytes(15) + b"\1"),
    ("GEOMETRY('srid:4326')", pa.binary(), b"\1\1" + bytes(19), b"\1\1" + bytes(18) + b"\1"),
    ("GEOGRAPHY", pa.binary(), b"\1\1" + bytes(19), b"\1\1" + bytes(18) + b"\1"),
    ("VARIANT", VARIANT, (b"\1\0\0", b"\x0c\1", None), (b"\1\0\0", b"\x0c\2", None)),
    ("VARIANT", VARIANT, (b"\1\0\0", None, 2**62), (b"\1\0\0", None, 2**62 + 1)),
]


def compared(lake, db, table, before, after):
    table.overwrite(before)
    tag = lake.tag(db)
    table.overwrite(after)
    diff = lake.diff(tag)
    assert diff.is_complete, str(diff)
    return diff


@pytest.mark.parametrize(("kind", "stored", "old", "new"), STEPS, ids=[one[0] for one in STEPS])
def test_the_smallest_step_of_a_value_differs_at_each_depth(lake, db, kind, stored, old, new):
    columns = {
        "plain": (kind, stored, lambda one: one),
        "inside": (f"STRUCT<x {kind}>", pa.struct({"x": stored}), lambda one: {"x": one}),
        "items": (
            f"ARRAY<STRUCT<x {kind}>>",
            pa.list_(pa.struct({"x": stored})),
            lambda one: [None, {"x": one}],
        ),
        "pairs": (f"MAP<INT, {kind}>", pa.map_(pa.int32(), stored), lambda one: [(1, one)]),
    }

    def rows(value):
        """Each row has the value in another column, and the last row in none."""
        return {
            name: pa.array([wrap(value if row == name else old) for row in [*columns, ""]], arrow)
            for name, (_, arrow, wrap) in columns.items()
        }

    definition = ", ".join(f"{name} {sql}" for name, (sql, *_) in columns.items())
    table = HandTable(lake, db, f"({definition}, nothing UNKNOWN)")
    (found,) = compared(lake, db, table, rows(old), rows(new)).tables
    assert (found.added, found.deleted) == (4, 4)
    assert len({repr(row.before or row.after) for row in found.sample}) == 5


def test_the_order_of_a_map_and_the_sign_of_nan_change_no_row(lake, db):
    def rows(pairs, nan):
        return {"m": pa.array([pairs, None], pa.map_(pa.string(), pa.int32())), "x": [nan, None]}

    table = HandTable(lake, db, "(m MAP<STRING, INT>, x DOUBLE)")
    pairs = [("a", 1), ("b", None)]
    assert compared(lake, db, table, rows(pairs, math.nan), rows(pairs[::-1], -math.nan)).is_empty


def test_fields_may_differ_only_in_case(lake, db):
    tag = lake.tag(db)
    rows = pa.table({"s": [{"a": 1, "A": 2}]})
    lake.catalog.create_table(f"{db}.t", rows.schema).append(rows)
    assert lake.diff(tag)[f"{db}.t"].sample == (RowChange(None, {"s": {"a": 1, "A": 2}}),)


@pytest.mark.parametrize(
    ("before", "after", "lost"),
    [
        ([2**60, 2**60 + 1, 7], [2.0**60, 2.0**60, 7.0], [2**60 + 1]),
        ([[2**60 + 1], [7]], [[2.0**60], [7.0]], [[2**60 + 1]]),
        ([Decimal("0.1"), Decimal(f"0.1{1:020}")], [0.1, 0.1], [Decimal(f"0.1{1:020}")]),
        ([date(2026, 1, 2)], [datetime(2026, 1, 2)], []),
        ([datetime(2026, 1, 2, 3)], [date(2026, 1, 2)], [datetime(2026, 1, 2, 3)]),
    ],
)
def test_only_a_value_that_does_not_survive_its_new_type_differs(lake, db, before, after, lost):
    def build(values):
        rows = pa.table({"x": values})
        lake.catalog.create_table(f"{db}.t", rows.schema).append(rows)

    build(before)
    tag = lake.tag(db)
    lake.sql(f"DROP TABLE {db}.t")
    build(after)
    (found,) = lake.diff(tag).tables
    assert (found.added, [row.before["x"] for row in found.sample if row.before]) == (
        len(lost),
        lost,
    )


def test_a_table_of_duckdb_with_a_variant_is_compared(lake, db):
    table = f"lake.{db}.t"
    lake.duckdb.sql(f"CREATE TABLE {table} (price INT, v VARIANT) WITH ('format-version' = 3)")
    lake.duckdb.sql(f"INSERT INTO {table} VALUES (1, {{a: [1, 2]}}::VARIANT), (2, 'x'::VARIANT)")
    branch = lake.branch(db)
    branch.duckdb.sql(f"UPDATE {table} SET price = 3 WHERE price = 1")
    branch.duckdb.sql(f"INSERT INTO {table} VALUES (4, DATE '2026-01-02'::VARIANT)")
    (found,) = branch.diff().tables
    assert (found.added, found.deleted, found.problem) == (2, 1, None)
    assert found.notes == ("column v is compared by its stored bytes",)
