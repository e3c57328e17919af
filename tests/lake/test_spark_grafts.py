"""Java's expiry, validation and incremental reads after the merge of a branch."""

from collections.abc import Callable
from typing import Any

import test_spark
from branched import DEV, FOLDING, Case
from clients import rows
from spark import session
from test_spark import ALL_FILES, FUTURE, catalog, values

NEVER_MS = 2**62


class Grafts(Case, test_spark.Case):
    def java(self) -> Any:
        """Returns the lake's table in Iceberg's Java library."""
        tools = session()._jvm.org.apache.iceberg.spark.Spark3Util
        return tools.loadIcebergTable(session()._jsparkSession, f"{self.spark.name}.{self.t}")

    def expire_by_library(self) -> None:
        """Unlike Spark's procedure, the library cleans up incrementally where it sees no harm."""
        self.java().expireSnapshots().expireOlderThan(NEVER_MS).commit()

    def merge_over_compactions(self, version: int, expire: Callable[[], object]) -> None:
        self.spark(
            f"""CREATE TABLE {self.t} (id bigint, total double) TBLPROPERTIES
                ('format-version' = '{version}', 'write.delete.mode' = 'merge-on-read')"""
        )
        for ids in ((1, 2), (3, 4)):
            self.spark(f"INSERT INTO {self.t} {values(*ids)}")
        self.branch()
        dev = catalog(DEV)
        dev(f"INSERT INTO {self.t} {values(5, 6)}")
        dev(f"DELETE FROM {self.t} WHERE id IN (1, 5)")
        for _ in range(3):
            self.call("rewrite_data_files", ALL_FILES)
        expire()
        self.merge()
        expire()
        self.assert_rows("t", [2, 3, 4, 6])
        self.release()
        for id in (7, 8):
            self.spark(f"INSERT INTO {self.t} {values(id)}")
            expire()
        self.assertEqual(len(self.load().snapshots()), 1)
        self.assert_rows("t", [2, 3, 4, 6, 7, 8])

    def test_the_library_expires_no_file_that_an_undone_compaction_had_removed(self) -> None:
        self.merge_over_compactions(2, self.expire_by_library)

    def test_the_procedure_expires_none_either_and_row_ids_stay_unique(self) -> None:
        older = f"older_than => {FUTURE}"
        self.merge_over_compactions(3, lambda: self.call("expire_snapshots", older))
        self.assertEqual(self.spark(f"SELECT count(DISTINCT _row_id) FROM {self.t}"), [(6,)])

    def test_folded_appends_are_one_increment_with_new_row_ids(self) -> None:
        spark, t = self.spark, self.t
        folding = ", ".join(f"'{name}' = '{value}'" for name, value in FOLDING.items())
        spark(
            f"""CREATE TABLE {t} (id bigint, total double) PARTITIONED BY (truncate(2, id))
                TBLPROPERTIES ('format-version' = '3', {folding})"""
        )
        spark(f"INSERT INTO {t} {values(1, 2)}")
        self.branch()
        for ids in ((5, 6), (7,)):
            catalog(DEV)(f"INSERT INTO {t} {values(*ids)}")
        spark(f"INSERT INTO {t} {values(3, 4)}")
        spark(f"DELETE FROM {t} WHERE id = 1")
        before = self.load().metadata.current_snapshot_id
        self.merge("WITH APPENDS")
        later = session().read.option("start-snapshot-id", before).table(f"{spark.name}.{t}")
        self.assertEqual(sorted(row.id for row in later.collect()), [5, 6, 7])
        self.release()
        spark(f"INSERT INTO {t} {values(8)}")
        self.expire_by_library()
        self.assert_rows("t", [2, 3, 4, 5, 6, 7, 8])
        self.assertEqual(spark(f"SELECT count(DISTINCT _row_id) FROM {t}"), [(7,)])

    def assert_overwrite_fails(self, reason: str) -> None:
        """Merges after a writer has read the lake's table, and before the writer's commit."""
        from py4j.protocol import Py4JJavaError

        table = self.java()
        everything = session()._jvm.org.apache.iceberg.expressions.Expressions.alwaysTrue()
        writer = table.newOverwrite().overwriteByRowFilter(everything).validateNoConflictingData()
        writer.validateFromSnapshot(table.currentSnapshot().snapshotId())
        self.merge("WITH APPENDS")
        with self.assertRaisesRegex(Py4JJavaError, reason):
            writer.commit()

    def test_a_running_writer_sees_each_kind_of_merge(self) -> None:
        table, fork = self.create("t", 1), self.branch()
        fork.append(rows(2))
        self.assert_overwrite_fails("Found conflicting files")
        table.refresh().append(rows(3))
        fork.refresh().append(rows(4))
        self.assert_overwrite_fails("Found conflicting files")
        self.call("rewrite_data_files", ALL_FILES)
        fork.refresh().delete("id = 1")
        self.assert_overwrite_fails("Cannot determine history")
        self.assert_rows("t", [2, 3, 4])
