"""Clients that live longer than their keys, which a proxy lets expire."""

import os
import re
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import requests
from expiring_proxy import GRANTED_SECONDS
from vended import COLUMNS, TOKEN, admin, job, rows

GUIDE = Path(__file__).resolve().parents[2] / "docs/use/pipelines.md"


def proxy_state():
    url = f"http://127.0.0.1:{os.environ['PROXY_PORT']}/proxy-state"
    return requests.get(url, timeout=60).json()


def outlive_all_keys():
    time.sleep(max(0, proxy_state()["last_expiry"] + 0.5 - time.time()))


class ExpiringKeys(unittest.TestCase):
    def setUp(self):
        # A thread would wait for Python's lock while PyArrow waits for the proxy.
        proxy = subprocess.Popen([sys.executable, "expiring_proxy.py"], stdout=subprocess.PIPE)
        self.addCleanup(proxy.communicate)
        self.addCleanup(proxy.kill)
        proxy.stdout.readline()
        self.lake = job()
        self.addCleanup(self.lake.close)

    def test_a_kept_table_and_a_kept_connection_write_after_their_keys_have_expired(self):
        table = self.lake.catalog.create_table("shop.of_python", COLUMNS)
        table.append(rows(1))
        self.lake.catalog.create_table("shop.of_duckdb", COLUMNS).append(rows(1))
        connection = self.lake.duckdb
        # The name that sorts first wins, and names have the number of their statement.
        for _ in range(12):
            connection.sql("FROM lake.shop.of_duckdb").fetchall()
        outlive_all_keys()

        with self.subTest("PyIceberg"):
            table.append(rows(2))
            self.assertEqual(sorted(table.scan().to_arrow()["id"].to_pylist()), [1, 2])
        with self.subTest("DuckDB"):
            connection.sql("INSERT INTO lake.shop.of_duckdb VALUES (2, 'new')")
            self.assertEqual(
                connection.sql("SELECT sum(id) FROM lake.shop.of_duckdb").fetchall()[0], (3,)
            )
        self.assertEqual(proxy_state()["refused"], [])

    def test_a_young_secret_stays_until_it_expires_and_an_open_transaction_keeps_its_own(self):
        self.lake.catalog.create_table("shop.held", COLUMNS).append(rows(1))
        count = "SELECT count(*) FROM duckdb_secrets() WHERE type = 's3'"
        connection, other = self.lake.duckdb, self.lake.duckdb.cursor()
        connection.sql("BEGIN; INSERT INTO lake.shop.held VALUES (2, 'new')")
        other.sql("FROM lake.shop.held").fetchall()
        deadline = time.monotonic() + 60
        while other.sql(count).fetchall() != [(0,)]:
            self.assertLess(time.monotonic(), deadline, "the secret of the read stays")
            time.sleep(0.1)
        # A commit fails if its secret is dropped meanwhile.
        self.assertLess(proxy_state()["last_expiry"] - time.time(), GRANTED_SECONDS / 4)
        self.assertEqual(connection.sql(count).fetchall(), [(1,)])

    def test_dbt_with_the_profile_of_the_guide_changes_rows_after_its_keys_have_expired(self):
        admin.sql("CREATE DATABASE lake.marts")
        admin.sql("GRANT WRITER ON DATABASE lake.marts TO USER etl")
        self.lake.catalog.create_table("marts.sales", COLUMNS).append(rows(1, 2))
        blocks = re.findall(r"```yaml\n(.*?)```", GUIDE.read_text("utf-8"), re.DOTALL)
        profile = next(block for block in blocks if "secrets:" in block)
        # Only a query whose rows are fetched leaves its secret behind, as a data test does.
        hooks = ['{% do run_query("SELECT max(name) FROM lake.marts.sales") %} SELECT 1'] * 12
        hooks.append(f"SELECT sleep_ms({GRANTED_SECONDS + 1}000)")
        files = {
            "profiles.yml": profile.replace("https://catalog:8181", admin.uri),
            "dbt_project.yml": f"name: shop\nprofile: shop\non-run-start: {hooks}",
            "models/sales.sql": "{{ config(materialized='incremental', unique_key='id') }}"
            "SELECT 2::BIGINT AS id, 'new' AS name",
        }
        with tempfile.TemporaryDirectory() as folder, self.lake.branch("nightly") as b:
            Path(folder, "models").mkdir()
            for name, text in files.items():
                Path(folder, name).write_text(text)
            variables = {
                "WAREHOUSE": b.warehouse,
                "DBT_ENV_SECRET_TOKEN": TOKEN,
                "QUORATE_CA_FILE": "unused.crt",
                "DO_NOT_TRACK": "1",
            }
            ended = subprocess.run(
                [os.environ["QUORATE_DBT"], "run"],
                cwd=folder,
                env=os.environ | variables,
                capture_output=True,
                text=True,
                timeout=120,
            )
            self.assertEqual(ended.returncode, 0, ended.stdout + ended.stderr)
        found = self.lake.duckdb.sql("FROM lake.marts.sales ORDER BY id").fetchall()
        self.assertEqual(found, [(1, "old"), (2, "new")])
        self.assertEqual(proxy_state()["refused"], [])
