"""Spark breaks each rule of the manual, and then makes the nearest allowed change."""

from clients import URIS
from ruled import Ruled
from spark import Spark


class SparkRules(Ruled):
    def test_rules(self) -> None:
        self.engine, table = Spark(URIS[0]), self.name("t")
        self.attempt_common_sql(table)
        alter, create, tag = f"ALTER TABLE {table}", f"CREATE TABLE {table}", "COMMENT '[pii]'"
        self.attempt("tagged_columns", f"{alter} ADD COLUMN email STRING %s", "", tag)
        self.attempt("tagged_fields", f"{alter} ADD COLUMN buyer STRUCT<phone: STRING %s>", "", tag)
        self.attempt("zoned_times", f"{alter} ADD COLUMN seen %s", "TIMESTAMP_NTZ", "TIMESTAMP")
        # Spark gives each table that it creates an owner.
        of_team = f"{alter} SET TBLPROPERTIES ('team' = 'a')"
        self.attempt("has_owner", "%s", of_team, f"{create}1 (id INT)")
        self.attempt("has_partitions", f"{create}2 (id INT) %s", "", "PARTITIONED BY (id)")
        self.engine(f"{alter} WRITE ORDERED BY id")
        self.attempt("has_order", f"{alter} WRITE %s", "UNORDERED", "ORDERED BY total")
        for name in ["release-1", "draft-1"]:
            self.engine(f"{alter} CREATE TAG `{name}`")
        self.attempt("keep_releases", f"{alter} DROP TAG `%s`", "release-1", "draft-1")
