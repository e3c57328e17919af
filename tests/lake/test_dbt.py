"""dbt builds the project in `dbt_project` with DuckDB. PyIceberg reads the results."""

import os
import subprocess
import tempfile
import unittest

from clients import COLUMNS, URIS, pyiceberg, rows


class Dbt(unittest.TestCase):
    def build(self):
        with tempfile.TemporaryDirectory() as folder:
            variables = {"QUORATE_URI": URIS[0], "DO_NOT_TRACK": "1"}
            command = ["dbt", "build", "--target-path", folder, "--log-path", folder]
            subprocess.run(command, cwd="dbt_project", env=os.environ | variables, check=True)

    def totals(self, model):
        table = pyiceberg(0).load_table(f"analytics.{model}")
        return sorted(table.scan().to_arrow()["total"].to_pylist())

    def test_a_second_build_updates_an_incremental_model_and_replaces_a_table(self):
        lake = pyiceberg(0)
        lake.create_namespace("shop")
        orders = lake.create_table("shop.orders", COLUMNS)
        orders.append(rows(1, 2))
        self.build()
        self.assertEqual(self.totals("revenue"), [30])
        orders.overwrite(rows(2, 3))
        self.build()
        self.assertEqual((self.totals("latest"), self.totals("revenue")), ([10, 20, 30], [60]))
        self.assertEqual([name for _, name in lake.list_tables("analytics")], ["latest", "revenue"])
