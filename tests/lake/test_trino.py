"""Trino changes tables, and PyIceberg and DuckDB read the same rows."""

import os
import subprocess
import tempfile
import unittest

import boto3
import pyarrow as pa
import pyarrow.parquet as pq
from botocore.exceptions import ClientError
from clients import duck, pyiceberg
from tools import quorate
from trino import Trino, TrinoError


class Case(unittest.TestCase):
    """A test with a schema of its own, which Trino creates with default settings."""

    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.trino = Trino()

    def setUp(self):
        self.space = self._testMethodName[:60]
        self.table = f"{self.space}.orders"
        self.trino(f"CREATE SCHEMA {self.space}")

    def assert_rows(self, expected, table=None):
        table = table or self.table
        scanned = pyiceberg(1).load_table(table).scan().to_arrow().to_pylist()
        read = {
            "Trino": sorted(self.trino(f"SELECT * FROM {table}")),
            "PyIceberg": sorted(tuple(row.values()) for row in scanned),
            "DuckDB": sorted(duck(2).sql(f"SELECT * FROM lake.{table}").fetchall()),
        }
        self.assertEqual(read, dict.fromkeys(read, expected))

    def change_rows(self, trino):
        """Changes the rows of a table (id, country) in all ways that Trino has."""
        table = self.table
        trino(f"INSERT INTO {table} VALUES (1, 'de'), (2, 'de'), (3, 'fr')")
        trino(f"INSERT INTO {table} VALUES (4, 'fr'), (5, 'de')")
        trino(f"UPDATE {table} SET country = 'it' WHERE id = 2")
        trino(f"DELETE FROM {table} WHERE id = 3")
        self.assert_rows([(1, "de"), (2, "it"), (4, "fr"), (5, "de")])
        trino(
            f"""MERGE INTO {table} t
                USING (VALUES (1, 'es'), (4, 'gone'), (6, 'de')) s (id, country) ON t.id = s.id
                WHEN MATCHED AND s.country = 'gone' THEN DELETE
                WHEN MATCHED THEN UPDATE SET country = s.country
                WHEN NOT MATCHED THEN INSERT VALUES (s.id, s.country)"""
        )
        merged = [(1, "es"), (2, "it"), (5, "de"), (6, "de")]
        self.assert_rows(merged)
        trino(f"ALTER TABLE {table} EXECUTE optimize")
        trino(f"ALTER TABLE {table} EXECUTE expire_snapshots(retention_threshold => '0s')")
        trino(f"ALTER TABLE {table} EXECUTE remove_orphan_files(retention_threshold => '0s')")
        self.assertEqual(len(pyiceberg(0).load_table(table).snapshots()), 1)
        self.assert_rows(merged)
        return merged


class Statements(Case):
    def test_rows_are_inserted_updated_deleted_merged_optimised_and_expired(self):
        partitioned = "WITH (partitioning = ARRAY['country'])"
        self.trino(f"CREATE TABLE {self.table} (id bigint, country varchar) {partitioned}")
        self.change_rows(self.trino)

    def test_tables_are_copied_replaced_renamed_and_dropped(self):
        self.trino(f"CREATE TABLE {self.table} AS SELECT 1 AS id")
        self.trino(f"CREATE OR REPLACE TABLE {self.table} AS SELECT 2 AS id, 'de' AS country")
        self.trino(f"ANALYZE {self.table}")
        self.trino(f"ALTER TABLE {self.table} RENAME TO {self.table}_old")
        self.trino(f"CREATE TABLE {self.table} AS SELECT id + 1 AS id FROM {self.table}_old")
        self.assert_rows([(2, "de")], f"{self.table}_old")
        self.assert_rows([(3,)])
        self.trino(f"DROP TABLE {self.table}_old")
        self.trino(f"DROP TABLE {self.table}")
        self.trino(f"DROP SCHEMA {self.space}")
        self.assertNotIn((self.space,), pyiceberg(0).list_namespaces())


class Alterations(Case):
    """Quorate's SQL changes a table that engines have written."""

    def alter(self, action):
        quorate("sql", f"ALTER TABLE lake.{self.table} {action}")

    def test_columns_change_beside_partitions_delete_files_and_a_sort_order(self):
        layout = "WITH (partitioning = ARRAY['country'], sorted_by = ARRAY['id'])"
        self.trino(f"CREATE TABLE {self.table} (id int, country varchar, note varchar) {layout}")
        self.trino(
            f"INSERT INTO {self.table} VALUES (1, 'de', 'a'), (2, 'de', 'b'), (3, 'fr', 'c')"
        )
        self.trino(f"DELETE FROM {self.table} WHERE id = 2")
        self.alter("RENAME COLUMN country TO land")
        self.alter("MODIFY COLUMN id BIGINT")
        self.alter("DROP COLUMN note")
        self.alter("ADD COLUMN note STRING")
        self.trino(f"INSERT INTO {self.table} VALUES (5000000000, 'it', 'new')")
        self.assert_rows([(1, "de", None), (3, "fr", None), (5000000000, "it", "new")])

    def test_the_source_of_an_older_partitioning_stays(self):
        layout = "WITH (partitioning = ARRAY['country'])"
        self.trino(f"CREATE TABLE {self.table} {layout} AS SELECT 1 AS id, 'de' AS country")
        self.trino(f"ALTER TABLE {self.table} SET PROPERTIES partitioning = ARRAY['id']")
        with self.assertRaises(subprocess.CalledProcessError):
            self.alter("DROP COLUMN country")
        self.assert_rows([(1, "de")])

    def test_added_files_are_read_by_the_present_names(self):
        self.trino(f"CREATE TABLE {self.table} (id bigint, n bigint)")
        folder = self.enterContext(tempfile.TemporaryDirectory())

        def add(name, **columns):
            pq.write_table(pa.table(columns), f"{folder}/{name}.parquet")
            pyiceberg(0).load_table(self.table).add_files([f"file://{folder}/{name}.parquet"])

        add("first", id=[1], n=[10])
        self.alter("RENAME COLUMN n TO amount")
        self.alter("ADD COLUMN extra BIGINT")
        add("second", id=[2], amount=[20], extra=[777])
        self.assert_rows([(1, 10, None), (2, 20, 777)])


class Keys(Case):
    """The engines have only the keys that the catalog sends with a table."""

    def keys(self, table):
        return pyiceberg(0).load_table(table).io.properties

    def test_the_keys_of_a_table_suffice_for_all_changes_of_its_rows(self):
        self.trino(f"CREATE TABLE {self.table} (id bigint, country varchar)")
        self.change_rows(Trino(self.keys(self.table)))

    def test_the_keys_of_one_table_do_not_open_another(self):
        # The folder of one begins with that of the other.
        other = f"{self.table}_2"
        home = pyiceberg(0).load_namespace_properties(self.space)["location"]
        for table in (self.table, other):
            location = f"{home}/{table.split('.')[1]}"
            self.trino(f"CREATE TABLE {table} WITH (location = '{location}') AS SELECT 1 AS id")
        keys = self.keys(self.table)
        limited = Trino(keys)
        self.assertEqual(limited(f"SELECT * FROM {self.table}"), [(1,)])
        with self.assertRaises(TrinoError):
            limited(f"SELECT * FROM {other}")

        s3 = boto3.client(
            "s3",
            endpoint_url=os.environ["MINIO_URL"],
            region_name="us-east-1",
            aws_access_key_id=keys["s3.access-key-id"],
            aws_secret_access_key=keys["s3.secret-access-key"],
            aws_session_token=keys["s3.session-token"],
        )
        location = pyiceberg(0).load_table(other).metadata_location
        bucket, key = location.removeprefix("s3://").split("/", 1)
        for call in (s3.get_object, s3.put_object, s3.delete_object):
            with self.assertRaises(ClientError) as refused:
                call(Bucket=bucket, Key=key)
            self.assertEqual(refused.exception.response["Error"]["Code"], "AccessDenied")
        with self.assertRaises(ClientError):
            s3.list_objects_v2(Bucket=bucket, Prefix=key.rsplit("/", 1)[0])
