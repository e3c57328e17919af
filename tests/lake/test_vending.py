"""PyIceberg and DuckDB with vended keys, on a store that enforces their policy."""

import os
import unittest
from urllib.parse import urlparse

import boto3
import requests
from botocore.exceptions import ClientError
from vended import COLUMNS, TOKEN, admin, job, rows


def keys_of_duckdb(warehouse, table):
    """Returns a client of S3 with the keys that the job's DuckDB gets, and the table's location."""
    headers = {
        "Authorization": f"Bearer {TOKEN}",
        "User-Agent": "duckdb/v1.5.5",
        "X-Iceberg-Access-Delegation": "vended-credentials",
    }
    url = f"{admin.uri}/v1/{warehouse}/namespaces/shop/tables/{table}"
    loaded = requests.get(url, headers=headers, timeout=60).json()
    client = boto3.client(
        "s3",
        "us-east-1",
        endpoint_url=os.environ["STORE_URL"],
        aws_access_key_id=loaded["config"]["s3.access-key-id"],
        aws_secret_access_key=loaded["config"]["s3.secret-access-key"],
        aws_session_token=loaded["config"]["s3.session-token"],
    )
    return client, loaded["metadata"]["location"]


def place(url):
    return {"Bucket": urlparse(url).netloc, "Key": urlparse(url).path[1:]}


def live_files(name):
    """Returns the files that any snapshot of a table in main needs."""
    table = admin.catalog.load_table(f"shop.{name}")
    files = {table.metadata_location}
    for snapshot in table.snapshots():
        files.add(snapshot.manifest_list)
        for manifest in snapshot.manifests(table.io):
            files.add(manifest.manifest_path)
            files.update(it.data_file.file_path for it in manifest.fetch_manifest_entry(table.io))
    return files


class Vending(unittest.TestCase):
    def setUp(self):
        self.lake = job()
        self.addCleanup(self.lake.close)

    def names(self, table):
        """Returns the names by id, on which both engines must agree."""
        found = dict(self.lake.duckdb.sql(f"SELECT id, name FROM lake.shop.{table}").fetchall())
        scanned = self.lake.catalog.load_table(f"shop.{table}").scan().to_arrow().to_pylist()
        self.assertEqual(sorted(found.items()), sorted((it["id"], it["name"]) for it in scanned))
        return found

    def assert_denied(self, call, **arguments):
        with self.assertRaises(ClientError, msg=arguments) as caught:
            call(**arguments)
        self.assertEqual(caught.exception.response["ResponseMetadata"]["HTTPStatusCode"], 403)

    def assert_main_is_safe_from_a_branch(self, table):
        branch = self.lake.branch("probe", replace=True)
        client, _ = keys_of_duckdb(branch.warehouse, table)
        files = live_files(table)
        self.assertTrue(any("-deletes" in file for file in files), files)
        for file in files:
            self.assert_denied(client.put_object, **place(file), Body=b"")
            self.assert_denied(client.create_multipart_upload, **place(file))
            self.assert_denied(client.delete_object, **place(file))
        branch.drop()

    def test_updates_and_deletes_on_branches_are_published_into_a_protected_table(self):
        self.lake.catalog.create_table("shop.people", COLUMNS).append(rows(1, 2, 3, 4))
        self.lake.duckdb.sql("DELETE FROM lake.shop.people WHERE id = 4")
        admin.sql("ALTER TABLE shop.people SET ('rule.merge-only' = 'on')")
        # The later runs also change rows in the files that the earlier ones have merged.
        for run in ("first", "second"):
            with self.lake.branch("nightly") as b:
                b.duckdb.sql("UPDATE lake.shop.people SET name = 'draft' WHERE id <= 2")
                b.duckdb.sql(f"UPDATE lake.shop.people SET name = '{run}' WHERE id = 1")
                self.assertNotEqual(self.names("people")[1], run)
                b.gate()
            self.assertEqual(self.names("people"), {1: run, 2: "draft", 3: "old"})
        with self.lake.branch("nightly") as b:
            b.duckdb.sql("DELETE FROM lake.shop.people WHERE id >= 2")
            b.gate()
        self.assertEqual(self.names("people"), {1: "second"})
        self.assert_main_is_safe_from_a_branch("people")

    def test_deletion_vectors_in_partitions_are_published(self):
        admin.sql(
            """CREATE TABLE shop.vectors (id BIGINT, name STRING) PARTITION BY (name)
                PROPERTIES ('format-version' = '3')"""
        )
        self.lake.duckdb.sql("INSERT INTO lake.shop.vectors SELECT range, 'old' FROM range(4)")
        self.lake.duckdb.sql("DELETE FROM lake.shop.vectors WHERE id = 0")
        for deleted in (1, 2):
            with self.lake.branch("vectors") as b:
                b.duckdb.sql(f"DELETE FROM lake.shop.vectors WHERE id = {deleted}")
        self.assertEqual(self.lake.duckdb.sql("FROM lake.shop.vectors").fetchall(), [(3, "old")])

    def test_a_delete_file_from_before_the_copies_cannot_be_overwritten(self):
        self.lake.catalog.create_table("shop.early", COLUMNS).append(rows(1, 2))
        vending = "ALTER CATALOG lake SET ('iceberg.catalog.vended-credentials-enabled' = '{}')"
        self.lake.duckdb.sql("BEGIN; DELETE FROM lake.shop.early WHERE id = 2")
        admin.sql(vending.format("false"))
        self.lake.duckdb.sql("COMMIT")
        admin.sql(vending.format("true"))
        self.assertTrue(any(file.endswith("-deletes.parquet") for file in live_files("early")))
        self.assert_main_is_safe_from_a_branch("early")

    def test_keys_list_and_open_only_their_own_table(self):
        for table in ("own", "other"):
            self.lake.catalog.create_table(f"shop.{table}", COLUMNS).append(rows(1))
        client, location = keys_of_duckdb("lake", "own")
        bucket, folder = place(location).values()
        for prefix in ("/", "/data/"):
            self.assertTrue(
                client.list_objects_v2(Bucket=bucket, Prefix=folder + prefix)["Contents"]
            )
        self.assert_denied(client.list_objects_v2, Bucket=bucket, Prefix="lake/shop/")
        for file in live_files("other"):
            self.assert_denied(client.get_object, **place(file))
            self.assert_denied(client.put_object, **place(file), Body=b"")

    def test_duckdb_lists_the_tables_of_nested_namespaces(self):
        admin.catalog.create_namespace("shop.crm")
        admin.catalog.create_table("shop.crm.leads", COLUMNS)
        listed = admin.duckdb.sql("SELECT schema, name FROM (SHOW ALL TABLES)").fetchall()
        self.assertIn(("shop.crm", "leads"), listed)
