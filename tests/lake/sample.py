"""Reads the sample of `quorate dev` with PyIceberg and DuckDB, and undoes a mistake in it."""

import json
import unittest
from pathlib import Path
from urllib.request import urlopen

import pyarrow.parquet as pq
from clients import URIS, duck, pyiceberg
from tools import SqlError, applied_lsn, sql

ROWS = {"products": 8, "customers": 120, "orders": 4200}


def count(source: str, warehouse: str = "lake") -> int:
    return duck(0, warehouse).sql(f"SELECT count(*) FROM lake.shop.{source}").fetchall()[0][0]


class Sample(unittest.TestCase):
    def test_manifests_and_summaries_describe_the_files(self) -> None:
        for name, rows in ROWS.items():
            table = pyiceberg(0).load_table(("shop", name))
            files = table.inspect.data_files().to_pylist()
            for file in files:
                path = Path(file["file_path"].removeprefix("file://"))
                self.assertEqual(file["file_size_in_bytes"], path.stat().st_size)
                for column, values in pq.ParquetFile(path).read().to_pydict().items():
                    told = file["readable_metrics"][column]
                    self.assertEqual(
                        (told["lower_bound"], told["upper_bound"], told["value_count"]),
                        (min(values), max(values), len(values)),
                    )
            summary = table.current_snapshot().summary
            self.assertEqual(
                [int(summary[f"total-{what}"]) for what in ["records", "data-files", "files-size"]],
                [rows, len(files), sum(file["file_size_in_bytes"] for file in files)],
            )

    def test_orders_fit_their_customers_and_products(self) -> None:
        joined = """orders JOIN lake.shop.customers USING (customer_id, region)
            JOIN lake.shop.products USING (product_id) WHERE amount = quantity * price"""
        self.assertEqual(count(joined), 4200)

    def test_the_history_survives_an_expiry(self) -> None:
        sql("ALTER TABLE lake.shop.orders EXECUTE expire_snapshots()")
        table = pyiceberg(0).load_table("shop.orders")
        week = table.snapshot_as_of_timestamp(table.history()[0].timestamp_ms + 6 * 86_400_000)
        scan = table.scan("region = 'asia'", snapshot_id=week.snapshot_id)
        self.assertEqual((len(scan.plan_files()), len(scan.to_arrow())), (7, 350))
        self.assertEqual(count("orders", "lake@last_week"), 3150)

    def test_the_rule_keeps_columns(self) -> None:
        with self.assertRaisesRegex(SqlError, "3819"):
            sql("ALTER TABLE lake.shop.customers DROP COLUMN name")

    def test_the_query_of_the_view_counts_delivered_orders(self) -> None:
        with urlopen(f"{URIS[0]}/v1/lake/namespaces/shop/views/revenue_by_region") as answer:
            (version,) = json.load(answer)["metadata"]["versions"]
        queries = {one["dialect"]: one["sql"] for one in version["representations"]}
        connection = duck(0)
        connection.sql("USE lake.shop")
        found = connection.sql(queries["duckdb"]).fetchall()
        self.assertEqual([orders for _, orders, _ in found], [1120] * 3)

    def test_a_mistake_can_be_undone_without_a_tag(self) -> None:
        before = applied_lsn()
        duck(0).sql("DELETE FROM lake.shop.orders WHERE status = 'delivered'")
        self.assertEqual(count("orders"), 840)
        sql(f"RESTORE TABLE lake.shop.orders TO '1:{before}'")
        self.assertEqual(count("orders"), 4200)


if __name__ == "__main__":
    unittest.main()
