"""Spark changes tables, and PyIceberg and DuckDB read the same rows."""

import os
import shutil
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime

import pyarrow.parquet as pq
import test_moments
from clients import URIS, pyiceberg, rows
from spark import Spark, SparkError, send, session
from test_moments import local
from tools import sql

ON_MINIO = "MINIO_URL" in os.environ
FUTURE = "TIMESTAMP '2200-01-01 00:00:00'"
ALL_FILES = "options => map('rewrite-all', 'true')"
# Without `prefix_listing`, Spark lists through Hadoop, which does not get the catalog's keys.
ALL_ORPHANS = f"older_than => {FUTURE}, prefix_listing => {ON_MINIO}"
WRITERS = 4
MAX_APPENDS = 80


def catalog(warehouse="lake", **properties):
    """Returns a catalog of Spark. On MinIO it has only the keys that come with a table."""
    if ON_MINIO:
        properties["header.X-Iceberg-Access-Delegation"] = "vended-credentials"
        properties["s3.endpoint"] = os.environ["MINIO_URL"]
    return Spark(URIS[0], warehouse, **properties)


def values(*ids):
    """Returns the rows of `clients.rows` in SQL."""
    return "VALUES " + ", ".join(f"({id}L, {10 * id}D)" for id in ids)


class Case(test_moments.Case):
    """A test in which Spark reads and writes beside the other engines, mostly in the table `t`."""

    @classmethod
    def setUpClass(cls):
        cls.spark = catalog()
        # Otherwise Spark refuses to remove orphans that are younger than a day.
        session().conf.set("spark.sql.legacy.setCommandRejectsSparkCoreConfs", "false")
        session().conf.set("spark.testing", "true")

    def setUp(self):
        super().setUp()
        self.t = self.name("t")
        self.scratch = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.scratch)

    def read(self, name, warehouse):
        spark = self.spark if warehouse == "lake" else catalog(warehouse)
        found = list(map(tuple, spark(f"SELECT * FROM {name}")))
        return super().read(name, warehouse) | {"Spark": found}

    def assert_values(self, expected):
        read = {engine: sorted(found) for engine, found in self.read(self.t, "lake").items()}
        self.assertEqual(read, dict.fromkeys(read, expected))

    def load(self):
        return self.lakes[-1].load_table(self.t)

    def call(self, procedure, *arguments):
        """Runs a procedure on the table `t`, and returns its rows."""
        listed = ", ".join([f"table => '{self.t}'", *arguments])
        return self.spark(f"CALL system.{procedure}({listed})")


class Writes(Case):
    def change_rows(self, version, mode):
        spark, t = self.spark, self.t
        modes = [f"'write.{kind}.mode' = '{mode}'" for kind in ("delete", "update", "merge")]
        spark(
            f"""CREATE TABLE {t} (id bigint, total double) PARTITIONED BY (truncate(10, id))
                TBLPROPERTIES ('format-version' = '{version}', {", ".join(modes)})"""
        )
        spark(f"INSERT INTO {t} {values(1, 2, 3, 4, 11, 12)}")
        spark(f"UPDATE {t} SET id = 13, total = 130 WHERE id = 2")
        spark(f"DELETE FROM {t} WHERE id = 3")
        spark(
            f"""MERGE INTO {t} t USING (VALUES (4), (5), (11) AS s (id)) s ON t.id = s.id
                WHEN MATCHED AND s.id = 4 THEN DELETE
                WHEN MATCHED THEN UPDATE SET id = 14, total = 140
                WHEN NOT MATCHED THEN INSERT (id, total) VALUES (s.id, 10 * s.id)"""
        )
        self.assert_rows("t", [1, 5, 12, 13, 14])
        deletes = int(self.load().current_snapshot().summary["total-delete-files"])
        self.assertEqual(deletes > 0, mode == "merge-on-read")

    def maintain(self):
        self.assertEqual(self.call("rewrite_manifests")[0].added_manifests_count, 2)
        self.assertEqual(self.call("rewrite_data_files", ALL_FILES)[0].added_data_files_count, 2)
        self.call("compute_table_stats")
        self.call("compute_partition_stats")
        (expired,) = self.call("expire_snapshots", f"older_than => {FUTURE}")
        self.assertEqual(expired.deleted_data_files_count, 5)
        table = self.load()
        kept = (table.snapshots(), table.metadata.statistics, table.metadata.partition_statistics)
        self.assertEqual(list(map(len, kept)), [1, 1, 1])
        table.io.new_output(f"{table.location()}/data/orphan.parquet").create().close()
        removed = self.call("remove_orphan_files", ALL_ORPHANS)
        self.assertEqual([os.path.basename(path) for (path,) in removed], ["orphan.parquet"])
        self.assert_rows("t", [1, 5, 12, 13, 14])

    def test_rows_change_by_new_data_files(self):
        self.change_rows(2, "copy-on-write")

    def test_rows_change_by_delete_files_and_are_maintained(self):
        self.change_rows(2, "merge-on-read")
        (rewritten,) = self.call("rewrite_position_delete_files", ALL_FILES)
        self.assertEqual(rewritten.added_delete_files_count, 2)
        self.maintain()

    def test_rows_change_by_deletion_vectors_and_keep_their_ids(self):
        self.change_rows(3, "merge-on-read")
        before = dict(self.spark(f"SELECT _row_id, id FROM {self.t}"))
        self.assertEqual(len(before), 5)
        self.maintain()
        self.assertEqual(dict(self.spark(f"SELECT _row_id, id FROM {self.t}")), before)

    def test_tables_are_copied_replaced_overwritten_renamed_and_purged(self):
        spark, t, renamed = self.spark, self.t, self.name("renamed")
        spark(f"CREATE TABLE {t} AS SELECT 1L AS id")
        self.assert_rows("t", [1], total=False)
        spark(f"CREATE OR REPLACE TABLE {t} PARTITIONED BY (id) AS {values(2, 3)} AS v (id, total)")
        spark(f"INSERT OVERWRITE {t} PARTITION (id = 3) VALUES (0)")
        self.assert_values([(2, 20), (3, 0)])
        spark(f"TRUNCATE TABLE {t}")
        self.load().append(rows(4))
        table = self.load()
        (task,) = table.scan().plan_files()
        spark(f"ALTER TABLE {t} RENAME TO {renamed}")
        self.assert_rows("renamed", [4])
        spark(f"DROP TABLE {renamed} PURGE")
        self.assertFalse(table.io.new_input(task.file.file_path).exists())
        self.assertEqual(spark(f"SHOW TABLES IN {self.space}"), [])

    def test_a_purge_that_is_left_to_the_catalog_can_be_taken_back(self):
        self.create("t", 1)
        moment = self.tag()
        catalog(**{"rest-catalog-purge": "true"})(f"DROP TABLE {self.t} PURGE")
        self.assert_rows("t", [1], moment)
        sql(f"RECOVER TABLE lake.{self.t}")
        self.assert_rows("t", [1])

    def test_appends_that_lose_a_race_are_checked_and_merged(self):
        properties = {"commit.merge-appends": "true", "commit.retry.num-retries": "0"}
        self.create("t", properties=properties)
        with ThreadPoolExecutor(WRITERS) as pool:
            for last in range(WRITERS, MAX_APPENDS, WRITERS):
                ids = range(last - WRITERS, last)
                list(pool.map(self.spark, [f"INSERT INTO {self.t} {values(id)}" for id in ids]))
                (health,) = sql(
                    f"SELECT * FROM quorate.table_health WHERE `Database` = '{self.space}'"
                )
                if int(health["MergedAppends"]):
                    break
        self.assertGreater(int(health["MergedAppends"]), 0)
        self.assertEqual(health["UncheckedAppends"], "0")
        self.assert_rows("t", range(last))

    def test_views_are_created_replaced_renamed_and_dropped(self):
        spark, view, renamed = self.spark, self.name("v"), self.name("w")
        self.create("t", 1, 2)
        spark(f"CREATE VIEW {view} AS SELECT id FROM {self.t} WHERE id = 1")
        self.assertEqual(spark(f"SELECT * FROM {view}"), [(1,)])
        spark(f"CREATE OR REPLACE VIEW {view} AS SELECT * FROM {self.t} WHERE id = 2")
        spark(f"ALTER VIEW {view} SET TBLPROPERTIES ('team' = 'shop')")
        spark(f"ALTER VIEW {view} RENAME TO {renamed}")
        self.assertEqual(spark(f"SELECT * FROM {renamed}"), [(2, 20)])
        self.assertIn(("team", "shop"), spark(f"SHOW TBLPROPERTIES {renamed}"))
        self.assertEqual(pyiceberg(1).list_views(self.space), [(self.space, "w")])
        spark(f"DROP VIEW {renamed}")
        self.assertEqual(spark(f"SHOW VIEWS IN {self.space}"), [])

    def test_a_login_has_the_privileges_of_its_user(self):
        self.create("t", 1)
        self.create("hidden", 2)
        sql("CREATE USER etl IDENTIFIED BY 'password of etl'")
        self.addCleanup(sql, "DROP USER etl")
        sql("SET CATALOG lake", f"GRANT SELECT ON TABLE {self.t} TO etl")
        login = "etl:" + sql("CREATE TOKEN FOR etl")[0]["Token"]
        etl = catalog(credential=login)
        self.assertEqual(etl(f"SELECT * FROM {self.t}"), [(1, 10)])
        self.assertRaises(SparkError, etl, f"SELECT * FROM {self.name('hidden')}")
        self.assertRaises(SparkError, etl, f"INSERT INTO {self.t} {values(2)}")
        sql("SET CATALOG lake", f"GRANT INSERT ON TABLE {self.t} TO etl")
        etl(f"INSERT INTO {self.t} {values(3)}")
        self.assert_rows("t", [1, 3])


@unittest.skipUnless(ON_MINIO, "a folder has no keys")
class Keys(Case):
    def test_java_renews_keys_that_have_expired(self):
        self.create("t", 1)
        java, name = session()._jvm.org.apache.iceberg, f"{self.spark.name}.{self.t}"
        table = java.spark.Spark3Util.loadIcebergTable(session()._jsparkSession, name)
        expired = {"s3.session-token": "expired", "s3.session-token-expires-at-ms": "0"}
        files = java.aws.s3.S3FileIO()
        files.initialize(dict(table.io().properties()) | expired)
        self.assertTrue(files.newInputFile(self.load().metadata_location).exists())


class Definitions(Case):
    def test_columns_partitioning_order_and_format_change(self):
        spark, t = self.spark, self.t
        spark(f"CREATE TABLE {t} (id int NOT NULL, name string, gone int)")
        spark(f"INSERT INTO {t} VALUES (1, 'de', 0)")
        for change in (
            "ALTER COLUMN id TYPE bigint",
            "SET IDENTIFIER FIELDS id",
            "RENAME COLUMN name TO country",
            "DROP COLUMN gone",
            "ADD COLUMN gone int COMMENT 'another one' AFTER id",
            "ADD COLUMN at timestamp_ntz",
            "ADD PARTITION FIELD days(at)",
            "REPLACE PARTITION FIELD days(at) WITH bucket(4, id)",
            "WRITE ORDERED BY country DESC",
            "SET TBLPROPERTIES ('format-version' = '3')",
        ):
            spark(f"ALTER TABLE {t} {change}")
        spark(f"INSERT INTO {t} VALUES ({2**40}, 7, 'fr', TIMESTAMP_NTZ '2026-12-01')")
        self.call("expire_snapshots", f"older_than => {FUTURE}", "clean_expired_metadata => true")
        self.assert_values([(1, None, "de", None), (2**40, 7, "fr", datetime(2026, 12, 1))])
        self.assertEqual(sorted(spark(f"SELECT _row_id FROM {t}")), [(0,), (1,)])
        described = [row["Field"] for row in sql(f"DESC lake.{t}")]
        self.assertEqual(described, ["id", "gone", "country", "at"])

    def test_variants_and_nested_columns_are_written_and_changed(self):
        spark, t = self.spark, self.t
        spark(
            f"""CREATE TABLE {t} TBLPROPERTIES ('format-version' = '3') AS
                SELECT parse_json('[5]') AS v, map('k', array(named_struct('x', 1.5))) AS m"""
        )
        spark(f"ALTER TABLE {t} ADD COLUMN m.value.element.y string")
        read = spark(f"SELECT variant_get(v, '$[0]', 'int'), m['k'][0] FROM {t}")
        self.assertEqual(read, [(5, (1.5, None))])

    def test_namespaces_nest_and_are_listed_in_pages(self):
        spark = catalog(**{"rest-page-size": "1"})
        names = [self.name(name) for name in ("`a b+c`", "`ä%`", "plain")]
        for name in names:
            spark(f"CREATE NAMESPACE {name}")
            spark(f"ALTER NAMESPACE {name} SET PROPERTIES ('team' = 'shop')")
            spark(f"CREATE TABLE {name}.`x y+z` AS SELECT 1 AS id")
            self.assertEqual(spark(f"SELECT * FROM {name}.`x y+z`"), [(1,)])
        self.assertCountEqual([name for (name,) in spark(f"SHOW SCHEMAS IN {self.space}")], names)
        for name in names:
            self.assertRaises(SparkError, spark, f"DROP NAMESPACE {name}")
            spark(f"DROP TABLE {name}.`x y+z`")
            spark(f"DROP NAMESPACE {name}")
        self.assertEqual(spark(f"SHOW SCHEMAS IN {self.space}"), [])

    def test_branches_are_audited_published_and_rolled_back(self):
        spark, t = self.spark, self.t
        table = self.create("t", 1, properties={"write.wap.enabled": "true"})
        spark(f"ALTER TABLE {t} CREATE BRANCH audit")
        spark(f"INSERT INTO {t}.branch_audit {values(2)}")
        spark("SET spark.wap.id = nightly")
        try:
            spark(f"INSERT INTO {t} {values(3)}")
        finally:
            spark("RESET spark.wap.id")
        self.assertEqual(self.ids("t"), [1])
        self.call("fast_forward", "branch => 'main'", "to => 'audit'")
        self.call("publish_changes", "wap_id => 'nightly'")
        spark(f"ALTER TABLE {t} CREATE TAG published RETAIN 7 DAYS")
        spark(f"ALTER TABLE {t} DROP BRANCH audit")
        self.call("rollback_to_snapshot", f"snapshot_id => {table.metadata.current_snapshot_id}")
        spark(f"INSERT INTO {t} {values(4)}")
        self.assert_rows("t", [1, 4])
        self.call("set_current_snapshot", "ref => 'published'")
        self.assert_rows("t", [1, 2, 3])


class Folders(Case):
    """Spark reads and writes folders that belong to no table of the catalog."""

    def test_a_parquet_table_is_adopted(self):
        pq.write_table(rows(1, 2), f"{self.scratch}/part-0.parquet")
        send(f"CREATE TABLE default.plain USING parquet LOCATION '{self.scratch}'")
        self.addCleanup(send, "DROP TABLE default.plain")
        self.call("snapshot", "source_table => 'spark_catalog.default.plain'")
        self.spark(f"INSERT INTO {self.t} {values(3)}")
        self.assert_rows("t", [1, 2, 3])

    def test_a_table_is_copied_to_another_path(self):
        # Hadoop writes `file:/`, and the procedure compares the beginnings of paths as texts.
        home = local(self.lakes[0].load_namespace_properties(self.space)["location"])
        source, target = f"file:{home}/t", f"file:{home}/copy"
        self.spark(f"CREATE TABLE {self.t} (id bigint, total double) LOCATION '{source}'")
        for id in (1, 2):
            self.spark(f"INSERT INTO {self.t} {values(id)}")
        (plan,) = self.call(
            "rewrite_table_path", f"source_prefix => '{source}'", f"target_prefix => '{target}'"
        )
        for paths in send(f"SELECT * FROM csv.`{plan.file_list_location}`"):
            old, new = (path.removeprefix("file:") for path in paths)
            os.makedirs(os.path.dirname(new), exist_ok=True)
            shutil.copy(old, new)
        file = f"{target}/metadata/{plan.latest_version}"
        self.spark(f"DROP TABLE {self.t} PURGE")
        self.spark(f"CALL system.register_table('{self.name('copy')}', '{file}')")
        self.spark(f"INSERT INTO {self.name('copy')} {values(3)}")
        self.assert_rows("copy", [1, 2, 3])
