"""Trino breaks each rule of the manual, and then makes the nearest allowed change."""

from ruled import Ruled
from trino import Trino


class TrinoRules(Ruled):
    def test_rules(self) -> None:
        """Trino writes no tags, own properties or comments of nested fields."""
        self.engine, table = Trino(), self.name("t")
        self.attempt_common_sql(table)
        add, create = f"ALTER TABLE {table} ADD COLUMN", f"CREATE TABLE {table}"
        self.attempt("tagged_columns", f"{add} email VARCHAR %s", "", "COMMENT '[pii]'")
        self.attempt("tagged_fields", f"{add} buyer ROW(%s VARCHAR)", "phone", "city")
        self.attempt("zoned_times", f"{add} seen TIMESTAMP(6) %s", "", "WITH TIME ZONE")
        layout = "(id INT) WITH (%s = ARRAY['id'])"
        self.attempt("has_partitions", f"{create}1 {layout}", "sorted_by", "partitioning")
        self.attempt("has_order", f"{create}2 {layout}", "partitioning", "sorted_by")
        self.create("t3", properties={"owner": "ann"})
        self.attempt("has_owner", "COMMENT ON TABLE %s IS 'orders'", table, f"{table}3")
