"""Spark reads moments and cannot harm them, and works beside restores and expiries."""

import time
from contextlib import suppress

import pyarrow as pa
import pyarrow.parquet as pq
from clients import rows
from pyarrow.fs import FileSelector
from spark import SparkError, session
from test_spark import ALL_FILES, ALL_ORPHANS, FUTURE, Case, catalog, values
from tools import SqlError, becomes_true, sql

# A commit and the expiry after it must take less time.
SNAPSHOT_AGE_SECONDS = 8


def files(table):
    """Returns the paths of all files in the location of a table."""
    scheme, host, path = table.io.parse_location(table.location())
    listed = table.io.fs_by_scheme(scheme, host).get_file_info(FileSelector(path, recursive=True))
    return {file.path for file in listed if file.is_file}


class Moments(Case):
    def assert_nothing_deletes(self, moment):
        """Runs all that deletes files on the table `t` of a moment. Spark may fail or not."""
        past, table = catalog(moment), self.load()
        before, t = files(table), f"table => '{self.t}'"
        self.assertEqual(len(past(f"SELECT * FROM {self.t}")), 2)
        location = f"location => '{table.location()}'"
        for statement in (
            f"CALL system.expire_snapshots({t}, older_than => {FUTURE})",
            f"CALL system.rewrite_data_files({t}, {ALL_FILES})",
            f"CALL system.rewrite_position_delete_files({t}, {ALL_FILES})",
            f"CALL system.rewrite_manifests({t})",
            f"CALL system.remove_orphan_files({t}, {ALL_ORPHANS})",
            f"CALL system.remove_orphan_files({t}, {ALL_ORPHANS}, {location})",
            f"DELETE FROM {self.t}",
            f"CREATE OR REPLACE TABLE {self.t} AS SELECT 1 AS id",
            f"DROP TABLE {self.t} PURGE",
        ):
            with suppress(SparkError):
                past(statement)
            self.assertEqual(before - files(table), set(), statement)
        self.assertEqual(self.load().metadata_location, table.metadata_location)
        self.assert_rows("t", [1, 2], moment)

    def create_with_deletes(self):
        """Creates the table `t` with the rows 1 and 2, and with work for each procedure."""
        self.create("t", 0, 1, properties={"write.delete.mode": "merge-on-read"}).append(rows(2))
        self.spark(f"DELETE FROM {self.t} WHERE id = 0")
        return self.load()

    def test_no_file_of_a_changed_table_is_deleted(self):
        table, moment = self.create_with_deletes(), self.tag()
        table.append(rows(3))
        self.assert_nothing_deletes(moment)
        self.assert_rows("t", [1, 2, 3])

    def test_no_file_of_an_unchanged_table_is_deleted(self):
        table, moment = self.create_with_deletes(), self.tag()
        with table.transaction() as writer:
            writer.append(rows(3))
            self.assert_nothing_deletes(moment)
        self.assert_rows("t", [1, 2, 3])

    def test_metadata_tables_show_the_moment(self):
        table = self.create("t", 1, 2)
        first, past = table.metadata.current_snapshot_id, catalog(self.tag())
        table.append(rows(3))
        for name, column, expected in (
            ("snapshots", "snapshot_id", first),
            ("history", "snapshot_id", first),
            ("refs", "snapshot_id", first),
            ("metadata_log_entries", "max(latest_snapshot_id)", first),
            ("entries", "snapshot_id", first),
            ("manifests", "added_snapshot_id", first),
            ("all_manifests", "added_snapshot_id", first),
            ("partitions", "record_count", 2),
            ("files", "record_count", 2),
            ("all_files", "record_count", 2),
        ):
            with self.subTest(name):
                self.assertEqual(past(f"SELECT {column} FROM {self.t}.{name}"), [(expected,)])

    def test_a_tag_outlives_the_maintenance_of_spark(self):
        table, moment = self.create("t", 1), self.tag()
        table.overwrite(rows(2))
        table.overwrite(rows(3))
        (expired,) = self.call("expire_snapshots", f"older_than => {FUTURE}")
        self.assertEqual(expired.deleted_data_files_count, 1, "only the file with row 2 goes")
        self.call("remove_orphan_files", ALL_ORPHANS)
        self.assert_rows("t", [1], moment)
        self.assertEqual(len(catalog(moment)(f"SELECT * FROM {self.t}.snapshots")), 1)
        self.assert_rows("t", [3])

    def test_a_purged_table_does_not_replace_its_successor(self):
        self.create("t", 1)
        self.tag()
        self.spark(f"DROP TABLE {self.t} PURGE")
        self.create("t", 2)
        for target in (f"TABLE lake.{self.t}", "CATALOG lake"):
            with self.assertRaisesRegex(SqlError, "its files are gone"):
                sql(f"RESTORE {target} TO 'good'")
        self.assert_rows("t", [2])


class Restores(Case):
    def insert_across_a_restore(self, change, value):
        """Changes a column, and takes that back while Spark writes a value that needs it."""
        spark, t = self.spark, self.t
        spark(f"CREATE TABLE {t} (id bigint, v int NOT NULL)")
        spark(f"INSERT INTO {t} VALUES (1, 1)")
        self.tag()
        spark(f"ALTER TABLE {t} ALTER COLUMN v {change}")
        spark(f"INSERT INTO {t} VALUES (9, 9)")

        def restore():
            sql(f"RESTORE TABLE lake.{t} TO 'good'")
            return 2

        session().udf.register("restore", restore, "bigint")
        spark(f"INSERT INTO {t} SELECT restore(), {value}")

    def test_a_running_writer_keeps_its_wider_type(self):
        self.insert_across_a_restore("TYPE bigint", 2**40)
        self.assert_values([(1, 1), (2, 2**40)])

    def test_a_running_writer_keeps_its_null(self):
        self.insert_across_a_restore("DROP NOT NULL", "NULL")
        self.assert_values([(1, 1), (2, None)])
        self.assertEqual(self.spark(f"SELECT id FROM {self.t} WHERE v IS NULL"), [(2,)])

    def test_files_that_were_added_later_keep_their_columns(self):
        spark, t = self.spark, self.t
        spark(f"CREATE TABLE {t} AS SELECT 1L AS debit, 100L AS credit")
        self.tag()
        spark(f"DELETE FROM {t}")
        pq.write_table(pa.table({"credit": [200], "debit": [2]}), f"{self.scratch}/part-0.parquet")
        self.call("add_files", f"source_table => '`parquet`.`{self.scratch}`'")
        added = self.load().metadata.current_snapshot_id
        sql(f"RESTORE TABLE lake.{t} TO 'good'")
        self.assertEqual(spark(f"SELECT * FROM {t} VERSION AS OF {added}"), [(2, 200)])
        self.call("cherrypick_snapshot", f"snapshot_id => {added}")
        self.assert_values([(1, 100), (2, 200)])

    def test_a_table_of_format_1_can_be_partitioned_again(self):
        self.create("t", 1, properties={"format-version": "1"})
        self.tag()
        self.spark(f"ALTER TABLE {self.t} ADD PARTITION FIELD bucket(2, id)")
        sql(f"RESTORE TABLE lake.{self.t} TO 'good'")
        self.spark(f"ALTER TABLE {self.t} ADD PARTITION FIELD truncate(10, id)")
        self.spark(f"INSERT INTO {self.t} {values(2)}")
        self.assert_rows("t", [1, 2])


class Streams(Case):
    def stream(self, source, target):
        """Lets a streaming query copy the rows that are new since the last call."""
        source, target = (f"{self.spark.name}.{self.name(table)}" for table in (source, target))
        writer = session().readStream.table(source).writeStream.trigger(processingTime="1 second")
        query = writer.toTable(target, checkpointLocation=self.scratch)
        query.processAllAvailable()
        query.stop()

    def test_a_stream_goes_on_after_a_commit_to_a_quiet_table(self):
        age = {"history.expire.max-snapshot-age-ms": str(1000 * SNAPSHOT_AGE_SECONDS)}
        table = self.create("t", 1, properties=age)
        table.append(rows(2))
        old_from = time.time() + SNAPSHOT_AGE_SECONDS + 1
        self.create("copy")
        self.stream("t", "copy")
        self.assertTrue(becomes_true(lambda: time.time() > old_from))
        table.append(rows(3))
        (expiry,) = sql(f"ALTER TABLE lake.{self.t} EXECUTE expire_snapshots()")
        self.stream("t", "copy")
        self.assert_rows("copy", [1, 2, 3])
        self.assertEqual(expiry["Snapshots"], "1", "only the first was replaced long ago")
