"""The catalog counts the rows that DuckDB's delete files remove, and undoes a DELETE."""

from clients import Case, duck
from tools import sql


class Counts(Case):
    def test_counts_follow_delete_files(self) -> None:
        self.delete_and_roll_back(2)

    def test_counts_follow_deletion_vectors(self) -> None:
        self.delete_and_roll_back(3)

    def delete_and_roll_back(self, version: int) -> None:
        connection, table = duck(0), f"lake.{self.name('t')}"

        def assert_rows(rows: int) -> None:
            self.assertEqual(connection.sql(f"SELECT count(*) FROM {table}").fetchall(), [(rows,)])
            [status] = sql(f"SHOW TABLE STATUS FROM lake.{self.space}")
            self.assertEqual(status["Rows"], str(rows))

        def column(name: str, relation: str) -> list[str]:
            rows = sql(f"SELECT {name} FROM lake.{self.space}.`t${relation}`")
            return [row[name] for row in rows]

        connection.sql(f"CREATE TABLE {table} (id bigint) WITH ('format-version' = '{version}')")
        connection.sql(f"INSERT INTO {table} FROM range(800)")
        connection.sql(f"UPDATE {table} SET id = -id WHERE id < 5")
        assert_rows(800)
        [good] = column("snapshot_id", "refs")
        connection.sql(f"DELETE FROM {table} WHERE id >= 10")
        assert_rows(10)
        self.assertEqual(column("deleted_rows", "snapshots"), ["0", "5", "790"])

        sql(f"ALTER TABLE {table} EXECUTE rollback_to_snapshot({good})")
        connection.sql(f"INSERT INTO {table} VALUES (800)")
        assert_rows(801)
        self.assertEqual(column("is_current_ancestor", "history"), ["1", "1", "0", "1", "1"])
