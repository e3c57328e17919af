"""A newcomer reads the sample, deletes rows by mistake, restores the rows, and compacts files."""

import json
import os
import subprocess
from datetime import UTC, datetime
from pathlib import Path

import pytest
from waiting import SECONDS_MAX, wait_until

PRINT_ROWS = Path(__file__).resolve().parents[2] / "host/console/tests/print-rows.js"


def orders(lake):
    return lake.duckdb.sql("FROM lake.shop.orders ORDER BY order_id").fetchall()


def rows_in_chromium(lake, table):
    command = [os.environ["QUORATE_NODE"], PRINT_ROWS, lake.console, "lake", "shop", table]
    return json.loads(subprocess.check_output(command, timeout=SECONDS_MAX))


def count_files(lake):
    return len(list(lake.catalog.load_table("shop.orders").scan().plan_files()))


def test_chromium_shows_the_rows_that_duckdb_reads(quorate_sample):
    products = quorate_sample.duckdb.sql("FROM lake.shop.products").fetchall()
    assert len(products) == 8
    assert rows_in_chromium(quorate_sample, "products") == [list(map(str, row)) for row in products]


@pytest.mark.costly
def test_deleted_rows_come_back_and_their_small_files_are_compacted(quorate_sample):
    lake = quorate_sample
    whole, before = orders(lake), datetime.now(UTC).isoformat()
    assert (len(whole), count_files(lake)) == (4200, 84)

    lake.duckdb.sql("DELETE FROM lake.shop.orders WHERE status <> 'cancelled'")
    health = "SELECT TotalRows FROM quorate.table_health WHERE `Table` = 'orders'"
    assert lake.sql(health) == [{"TotalRows": 420}]
    assert {row[5] for row in rows_in_chromium(lake, "orders")} == {"cancelled"}

    lake.sql(f"RESTORE TABLE shop.orders TO '{before}'")
    assert orders(lake) == whole

    lake.sql("ALTER TABLE shop.orders EXECUTE rewrite_data_files()")
    assert (orders(lake), count_files(lake)) == (whole, 3)


def test_maintenance_compacts_small_files_by_itself(quorate_sample):
    lake, whole = quorate_sample, orders(quorate_sample)
    lake.sql("ALTER CATALOG lake SET ('maintenance.interval' = '1s')")
    lake.sql("ALTER TABLE shop.orders SET ('maintenance.min-small-files' = '20')")
    wait_until(lambda: count_files(lake) == 3, "the files are compacted")
    assert orders(lake) == whole
