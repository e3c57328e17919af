"""Checks of rows on the manifests that each engine writes. Each class needs its own engine."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

import duckdb
import pyarrow as pa
from clients import URIS, Case, duck, rows
from pyiceberg.types import LongType

SCHEMA = pa.schema(
    {
        "id": pa.int32(),
        "total": pa.decimal128(20, 2),
        "price": pa.decimal128(5, 2),
        "weight": pa.float64(),
        "sold": pa.date32(),
        "paid": pa.timestamp("us"),
        "note": pa.string(),
    }
)
# For each column: its condition, the last value that passes, and the first value that fails.
LIMITS = {
    "id": ("> 0", "1", "0"),
    "total": (">= -1.28", "-1.28", "-1.29"),
    "price": ("<= 1.28", "1.28", "1.29"),
    "weight": ("< 0.1", "0.099e0", "0.1e0"),
    "sold": (">= '1969-12-31'", "DATE '1969-12-31'", "DATE '1969-12-30'"),
    "paid": (
        "<= '2030-01-01 00:00:00.000001'",
        "TIMESTAMP '2030-01-01 00:00:00.000001'",
        "TIMESTAMP '2030-01-01 00:00:00.000002'",
    ),
    "note": ("IS NOT NULL", "'a'", "NULL"),
}
CONDITION = " AND ".join(f"{name} {limit[0]}" for name, limit in LIMITS.items())


def row(**values: str) -> str:
    """Returns a row in SQL. The other columns have their last value that passes."""
    return f"({', '.join(values.get(name, limit[1]) for name, limit in LIMITS.items())})"


class Checked(Case):
    """A database in which a commit passes only if its statistics prove the condition."""

    execute: Callable[[str], Any]

    def setUp(self) -> None:
        super().setUp()
        self.table = self.name("t")
        self.set_rules({"rows": CONDITION, "not-null": "on", "unknown-rows": "refuse"})

    def set_rules(self, rules: dict[str, str]) -> None:
        updates = {f"rule.{name}": value for name, value in rules.items()}
        self.lakes[0].update_namespace_properties(self.space, updates=updates)

    def breaks(self, column: str) -> AbstractContextManager:
        return self.assertRaisesRegex(Exception, f"change of {self.table}: rows break {column} ")

    def insert(self, *values: str) -> None:
        self.execute(f"INSERT INTO {self.table} VALUES {', '.join(values)}")

    def check_limits(self) -> None:
        self.lakes[0].create_table(self.table, SCHEMA)
        self.insert(row(), row(id="2"))
        self.insert("(3, NULL, NULL, NULL, NULL, NULL, 'a')")
        for column, (_, _, wrong) in LIMITS.items():
            with self.subTest(column), self.breaks(column):
                self.insert(row(), row(**{column: wrong}))
        self.assertEqual(self.ids("t"), [1, 2, 3])

    def check_statements(self, create: str = "CREATE TABLE {} AS") -> None:
        """Ends with the ids -1, which is from a time without the rule, 3, 4 and 11."""
        create = create.format(self.table) + " SELECT * FROM (VALUES ({}), (2), (3)) AS given (id)"
        with self.breaks("id"):
            self.execute(create.format(0))
        self.execute(create.format(1))
        self.set_rules({"rows": "off"})
        self.insert("(-1)")
        self.set_rules({"rows": CONDITION})
        with self.breaks("id"):
            self.execute(f"UPDATE {self.table} SET id = 0 WHERE id = 1")
        self.execute(f"UPDATE {self.table} SET id = 11 WHERE id = 1")
        self.execute(f"DELETE FROM {self.table} WHERE id = 2")
        self.insert("(4)")
        self.assertEqual(self.ids("t"), [-1, 3, 4, 11])


class ByPyIceberg(Checked):
    def insert(self, *values: str) -> None:
        data = pa.table(duckdb.sql(f"VALUES {', '.join(values)}")).to_pylist()
        named = [dict(zip(SCHEMA.names, one.values(), strict=True)) for one in data]
        self.lakes[0].load_table(self.table).append(pa.Table.from_pylist(named, SCHEMA))

    def test_limits(self) -> None:
        self.check_limits()

    def test_changes_of_columns(self) -> None:
        table = self.lakes[0].create_table(self.table, SCHEMA)
        self.insert(row(), row(id="2", total="NULL"))
        table.refresh().update_schema().update_column("id", LongType()).commit()
        with self.breaks("id"):
            self.insert(row(id="0"))
        with self.assertRaisesRegex(Exception, "the condition names column id"):
            table.update_schema().rename_column("id", "number").commit()

        def require(column: str) -> None:
            update = table.update_schema(allow_incompatible_changes=True)
            update.update_column(column, required=True).commit()

        with self.breaks("total"):
            require("total")
        require("price")

    def test_overwrites_and_missing_statistics(self) -> None:
        table = self.create("t", 1, 2)
        with self.breaks("id"):
            table.overwrite(rows(0))
        table.delete("id = 1")
        with table.transaction() as change:
            change.set_properties({"write.metadata.metrics.default": "counts"})
        with self.assertRaisesRegex(Exception, "unknown.*lacks the statistics for id > 0"):
            table.append(rows(3))
        self.assertEqual(self.ids("t"), [2])


class ByDuckDb(Checked):
    def setUp(self) -> None:
        super().setUp()
        self.execute = duck(0).execute(f"USE lake.{self.space}").execute

    def test_limits(self) -> None:
        self.check_limits()

    def test_statements(self) -> None:
        self.check_statements()
        with self.breaks("id"):
            self.execute("BEGIN; INSERT INTO t VALUES (0); DELETE FROM t WHERE id = 3; COMMIT")


class BySpark(Checked):
    def setUp(self) -> None:
        from spark import Spark

        super().setUp()
        self.execute = Spark(URIS[0])

    def test_limits(self) -> None:
        self.check_limits()

    def test_statements_with_folded_manifests_and_a_branch(self) -> None:
        folding = "'commit.manifest.min-count-to-merge' = '2'"
        self.check_statements(f"CREATE TABLE {{}} USING iceberg TBLPROPERTIES ({folding}) AS")
        options = "options => map('rewrite-all', 'true')"
        self.execute(f"CALL system.rewrite_data_files(table => '{self.table}', {options})")
        self.execute(f"ALTER TABLE {self.table} CREATE BRANCH audit")
        self.execute(f"INSERT INTO {self.table}.branch_audit VALUES (0), (5)")
        publish = f"CALL system.fast_forward('{self.table}', 'main', 'audit')"
        with self.breaks("id"):
            self.execute(publish)
        self.execute(f"UPDATE {self.table}.branch_audit SET id = 6 WHERE id = 0")
        self.execute(publish)
        self.assertEqual(self.ids("t"), [-1, 3, 4, 5, 6, 11])


class ByTrino(Checked):
    def setUp(self) -> None:
        from trino import Trino

        super().setUp()
        self.execute = Trino()

    def test_limits(self) -> None:
        self.check_limits()

    def test_statements(self) -> None:
        self.check_statements()
        self.execute(f"ALTER TABLE {self.table} EXECUTE optimize")
        self.assertEqual(self.ids("t"), [-1, 3, 4, 11])
