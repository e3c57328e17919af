"""`quorate lake import` from each kind of old catalog, which goes on writing."""

import contextlib
import csv
import http.server
import json
import os
import re
import sqlite3
import subprocess
import tempfile
import threading
import unittest
import uuid

import boto3
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from clients import COLUMNS, pyiceberg, rows
from metastore import metastore
from pyiceberg.catalog import Catalog, load_catalog
from pyiceberg.table import StaticTable
from tools import TIMEOUT_SECONDS, sql


def ids(catalog: Catalog, name: str) -> list[int]:
    return sorted(catalog.load_table(name).scan().to_arrow()["id"].to_pylist())


class Migration(unittest.TestCase):
    """The steps of a migration. A test sets `old`, which writes, and `source` for `--from`."""

    def setUp(self) -> None:
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.folder = self.stack.enter_context(tempfile.TemporaryDirectory())

    def on_disk(self) -> tuple[str, str]:
        """Creates an old catalog in SQLite, and returns two folders for its tables."""
        self.old = load_catalog("old", type="sql", uri=f"sqlite:///{self.folder}/old.db")
        self.old.create_namespace("shop")
        return f"file://{self.folder}/near", f"file://{self.folder}/far"

    def publish(self) -> None:
        """Brings the source up to the state of `old`."""

    def lake(self, arguments: list[str], code: int, *texts: str, **environment: str) -> str:
        ended = subprocess.run(
            [os.environ["QUORATE_PROGRAM"], "lake", *arguments],
            env=os.environ | environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT_SECONDS,
        )
        self.assertEqual(ended.returncode, code, ended.stdout)
        for text in texts:
            self.assertIn(text, ended.stdout)
        return ended.stdout

    def take(self, options: str, code: int, *texts: str, **environment: str) -> str:
        self.publish()
        arguments = ["import", "lake", "--from", self.source, *options.split()]
        return self.lake(arguments, code, *texts, **environment)

    def migrate(self, near: str, far: str, *told: str) -> None:
        for name, folder in [("orders", near), ("visits", far)]:
            location = f"{folder}/shop.db/{name}"
            self.old.create_table(f"shop.{name}", COLUMNS, location=location).append(rows(1))
        sql(
            "CREATE EXTERNAL CATALOG lake PROPERTIES ('type' = 'iceberg', "
            f"'iceberg.catalog.warehouse' = '{near}', 'maintenance' = 'on')"
        )
        lake = pyiceberg(0)
        plan = self.take("", 1, "new: lake.shop.orders", "skipped shop.visits", *told)
        self.assertEqual(lake.list_namespaces(), [])
        self.take("--database shpo", 1, "shpo", "--database")
        sql(re.search("CREATE EXTERNAL CATALOG lake2 .*", plan)[0])
        both = "--also lake2 --database shop --yes"
        done = self.take(both, 0, "2 taken over, 0 taken over before, 0 skipped", *told)
        self.assertEqual(ids(pyiceberg(0, "lake2"), "shop.visits"), [1])
        health = "SELECT Maintenance FROM quorate.table_health WHERE `Catalog` = 'lake'"
        self.assertEqual(sql(health), [{"Maintenance": "ON"}])
        [advice] = re.findall("ALTER DATABASE .*", done)
        sql(advice)
        self.assertEqual(sql(health), [{"Maintenance": "OFF"}])

        for number in 2, 3:
            lake.load_table("shop.orders").append(rows(number))
        self.take(both, 0, "0 taken over, 2 taken over before, 0 skipped")

        for name in "orders", "visits":
            self.old.load_table(f"shop.{name}").append(rows(9))
        moved = self.take(both, 1, "2 skipped")
        self.assertRegex(moved, "shop.orders: the old catalog has changed .* Do not drop it")
        self.assertRegex(moved, "shop.visits: the old catalog has changed .* Drop it here")
        self.lake(["clean", "lake", "--older-than", "0s"], 0, "these 0 files")

        sql("DROP TABLE lake2.shop.visits")
        self.take(both, 1, "1 taken over, 0 taken over before, 1 skipped")
        self.assertEqual(ids(pyiceberg(0, "lake2"), "shop.visits"), [1, 9])
        self.assertEqual(ids(lake, "shop.orders"), [1, 2, 3])


class Export(Migration):
    def publish(self) -> None:
        database = sqlite3.connect(f"{self.folder}/old.db")
        with contextlib.closing(database), open(self.source, "w", encoding="utf-16") as file:
            found = database.execute("SELECT * FROM iceberg_tables")
            header = [column[0] for column in found.description]
            csv.writer(file, delimiter=";").writerows([["Our tables"], header, *found])

    def test_a_list_from_a_spreadsheet_is_imported(self) -> None:
        self.source = f"{self.folder}/tables.csv"
        self.migrate(*self.on_disk(), "line 1 names no table")
        url = "jdbc:postgresql://127.0.0.1:1/lake?password=hidden"
        self.assertNotIn("hidden", self.lake(["import", "lake", "--from", url], 1, "psql"))


class Endless(http.server.BaseHTTPRequestHandler):
    """A REST catalog whose list of namespaces never ends."""

    def do_GET(self) -> None:
        page = {"namespaces": [["x" * (8 << 20)]], "next-page-token": uuid.uuid4().hex}
        body = json.dumps(page if "pageToken" in self.path else {}).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


class Foreign(Migration):
    def test_the_old_catalog_sets_no_guard_and_fills_no_memory(self) -> None:
        near, _ = self.on_disk()
        self.source = f"{self.folder}/old.db"
        guards = {"maintenance": "on", "rule.no-drop": "off"}
        self.old.update_namespace_properties("shop", updates=guards | {"owner": "ann"})
        own = {"rule.no-drop": "off", "s3.signer.uri": "http://127.0.0.1:9"}
        self.old.create_table("shop.orders", COLUMNS, f"{near}/orders", properties=own)
        self.old.load_table("shop.orders").append(rows(1))
        sql(
            "CREATE EXTERNAL CATALOG lake PROPERTIES ('type' = 'iceberg', "
            f"'iceberg.catalog.warehouse' = '{near}', 'rule.no-drop' = 'on')"
        )
        named = '["maintenance", "rule.no-drop"]', '["s3.signer.uri", "rule.no-drop"]'
        self.take("--yes", 0, *named)
        lake = pyiceberg(0)
        properties = lake.load_namespace_properties("shop")
        self.assertEqual((properties["owner"], guards.keys() & properties), ("ann", set()))
        file = StaticTable.from_metadata(lake.load_table("shop.orders").metadata_location)
        self.assertEqual(own.keys() & file.properties, set())
        self.assertEqual(ids(lake, "shop.orders"), [1])
        self.take("--yes", 0, "0 taken over, 1 taken over before")

        server = self.stack.enter_context(http.server.HTTPServer(("127.0.0.1", 0), Endless))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.stack.callback(server.shutdown)
        self.source = f"http://127.0.0.1:{server.server_port}"
        self.take("", 1, "the lists of the catalog need more than")


class Hive(Migration):
    def put(self, name: str, **parameters: str) -> None:
        """Creates or replaces a table. Commits by PyIceberg would need Hive's tables of locks."""
        from hive_metastore.ttypes import FieldSchema, SerDeInfo, StorageDescriptor, Table

        storage = StorageDescriptor(cols=[FieldSchema("id", "bigint")], serdeInfo=SerDeInfo())
        storage.location = f"file://{self.folder}/external/{name}"
        table = Table(name, "shop", sd=storage, partitionKeys=[], tableType="EXTERNAL_TABLE")
        table.parameters = {"EXTERNAL": "TRUE", **parameters}
        with self.hive._client as client:
            if name in client.get_all_tables("shop"):
                client.alter_table("shop", name, table)
            else:
                client.create_table(table)

    def publish(self) -> None:
        for name in self.old.list_tables("shop"):
            document = self.old.load_table(name).metadata_location
            self.put(name[-1], table_type="ICEBERG", metadata_location=document)

    def test_iceberg_tables_are_imported_and_the_others_are_named(self) -> None:
        server = metastore(os.environ["HIVE_LIBRARIES"], int(os.environ["HIVE_PORT"]), self.folder)
        self.source = self.stack.enter_context(server)
        self.hive = load_catalog("hive", type="hive", uri=self.source)
        self.hive.create_namespace("shop", {"comment": "Käse"})
        # More tables than one call gets.
        plain = [f"plain{number}" for number in range(51)]
        for name in plain:
            self.put(name)
        told = [f"left out shop.{name}: no Iceberg table (EXTERNAL_TABLE)" for name in plain]
        self.migrate(*self.on_disk(), *told)
        self.assertEqual(pyiceberg(0).list_namespaces(), [("shop",)])
        self.assertEqual(pyiceberg(0).load_namespace_properties("shop")["comment"], "Käse")


class Unwilling(http.server.BaseHTTPRequestHandler):
    """Records requests, and sends the next of its server's answers."""

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.requests.append((self.headers, body))
        status, answer = self.server.answers.pop(0)
        self.send_response(status)
        self.send_header("Location", "/elsewhere")
        self.end_headers()
        with contextlib.suppress(OSError):
            self.wfile.write(answer)


class Glue(Migration):
    source = "glue://us-east-1"

    def test_tables_in_two_buckets_are_imported(self) -> None:
        url = os.environ["AWS_ENDPOINT_URL"]
        settings = {"glue.endpoint": url, "s3.endpoint": url, "client.region": "us-east-1"}
        self.old = load_catalog("old", type="glue", **settings)
        self.old.create_namespace("shop")
        self.old.glue.create_table(DatabaseName="shop", TableInput={"Name": "plain"})
        boto3.client("s3", "us-east-1", endpoint_url=url).create_bucket(Bucket="second")
        self.migrate("s3://warehouse/lake", "s3://second", "left out shop.plain")
        self.check_bad_answers_and_the_signature()

    def check_bad_answers_and_the_signature(self) -> None:
        server = self.stack.enter_context(http.server.HTTPServer(("127.0.0.1", 0), Unwilling))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.stack.callback(server.shutdown)
        url = f"http://127.0.0.1:{server.server_port}/"
        throttled = (400, b'{"__type": "glue#ThrottlingException"}')
        for answers, told in [
            ([throttled, (400, b'{"__type": "AccessDeniedException"}')], "glue:GetDatabases"),
            ([(307, b"")], "redirects"),
            ([(200, b"<html>")], "no JSON"),
            ([(200, b" " * (33 << 20))], "has more than"),
        ]:
            server.answers, server.requests = list(answers), []
            self.take("", 1, told, AWS_ENDPOINT_URL_GLUE=url)
            self.assertEqual(len(server.requests), len(answers))
        headers, body = server.requests[0]
        names = re.search("SignedHeaders=([^,]+)", headers["Authorization"])[1].split(";")
        request = AWSRequest("POST", url, {name: headers[name] for name in names}, body)
        request.context["timestamp"] = headers["X-Amz-Date"]
        signer = SigV4Auth(Credentials("key", "secret"), "glue", "us-east-1")
        text = signer.string_to_sign(request, signer.canonical_request(request))
        self.assertIn(f"Signature={signer.signature(text, request)}", headers["Authorization"])
