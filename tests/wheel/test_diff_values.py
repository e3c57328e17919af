"""The sample of a diff has exact values. `diff_cases.py` has the smallest step of each type."""

from datetime import date, datetime
from decimal import Decimal

import pyarrow as pa
import pytest
from quorate import RowChange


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
