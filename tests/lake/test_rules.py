"""PyIceberg and DuckDB break each rule of the manual, and then make the nearest allowed change."""

from clients import duck, rows
from pyiceberg.partitioning import PartitionField, PartitionSpec
from pyiceberg.schema import Schema
from pyiceberg.table import Table
from pyiceberg.table.sorting import SortField, SortOrder
from pyiceberg.transforms import IdentityTransform
from pyiceberg.types import (
    IcebergType,
    NestedField,
    StringType,
    StructType,
    TimestampType,
    TimestamptzType,
)
from ruled import ALWAYS_CLOSED, NEVER_CLOSED, Ruled

TEXT = StringType()


class PyIceberg(Ruled):
    def table(self) -> Table:
        return self.lakes[0].load_table(self.name("t"))

    def add(self, name: str, kind: IcebergType = TEXT, doc: str | None = None) -> None:
        self.table().update_schema().add_column(name, kind, doc).commit()

    def test_schemas(self) -> None:
        self.create("t")
        with self.rule("keep_columns"):
            with self.refused():
                self.table().update_schema().delete_column("total").commit()
            self.add("note")
        with self.rule("tagged_columns"):
            with self.refused():
                self.add("email")
            self.add("email", doc="[pii]")
        with self.rule("tagged_fields"):
            with self.refused():
                self.add("buyer", StructType(NestedField(1, "phone", TEXT)))
            self.add("buyer", StructType(NestedField(1, "phone", TEXT, doc="[pii]")))
        with self.rule("zoned_times"):
            with self.refused():
                self.add("seen", TimestampType())
            self.add("seen", TimestamptzType())
        with self.rule("monthly_close", ALWAYS_CLOSED), self.refused():
            self.add("late")
        with self.rule("monthly_close", NEVER_CLOSED):
            self.add("late")

    def test_new_tables(self) -> None:
        schema, same = Schema(NestedField(1, "id", TEXT)), IdentityTransform()
        spec = PartitionSpec(PartitionField(1, 1000, same, "id"))
        for rule, options in [
            ("has_owner", {"properties": {"owner": "ann"}}),
            ("has_partitions", {"partition_spec": spec}),
            ("has_order", {"sort_order": SortOrder(SortField(1, same))}),
        ]:
            with self.rule(rule):
                with self.refused():
                    self.lakes[0].create_table(self.name(rule), schema)
                self.lakes[0].create_table(self.name(rule), schema, **options)

    def test_rows_and_references(self) -> None:
        first = self.create("t", *range(1500)).metadata.current_snapshot_id
        with self.rule("few_deletes"):
            with self.refused():
                self.table().delete("id < 1001")
            self.table().delete("id < 1000")
        with self.rule("keep_releases"):
            for tag in ["release-1", "draft-1"]:
                self.table().manage_snapshots().create_tag(first, tag).commit()
            with self.refused():
                self.table().manage_snapshots().remove_tag("release-1").commit()
            self.table().manage_snapshots().remove_tag("draft-1").commit()
        with self.rule("guarded_main"):
            with self.refused():
                self.table().append(rows(1))
            self.table().manage_snapshots().create_branch(first, "work").commit()
            self.table().append(rows(1), branch="work")
        self.assertEqual(self.ids("t"), list(range(1000, 1500)))


class DuckDb(Ruled):
    def test_rules(self) -> None:
        """DuckDB writes no comments, tags or sort orders."""
        self.engine, table = duck(0).execute, f"lake.{self.name('t')}"
        self.attempt_common_sql(table)
        add, create = f"ALTER TABLE {table} ADD COLUMN %s", f"CREATE TABLE {table}"
        self.attempt("tagged_columns", add, "email TEXT", "city TEXT")
        self.attempt("zoned_times", add, "seen TIMESTAMP", "seen TIMESTAMPTZ")
        self.attempt("tagged_fields", f"{create}1 (buyer STRUCT(%s TEXT))", "phone", "city")
        self.attempt("has_owner", f"{create}2 (id INT) WITH ('%s' = 'ann')", "team", "owner")
        self.attempt("has_partitions", f"{create}3 (id INT) %s", "", "PARTITIONED BY (id)")
        self.attempt("has_order", "%s", f"{create}4 (id INT)", f"INSERT INTO {table}2 VALUES (1)")
