"""Writes the tables that the tests of the console look at. Usage: fill.py URI"""

import random
import sys
import time
from unittest import mock

import pyarrow as pa
from pyiceberg.catalog import load_catalog

DAY_SECONDS = 86_400

lake = load_catalog("lake", uri=sys.argv[1], warehouse="lake")
orders = lake.load_table("shop.orders")
chance = random.Random(1)
began, written = time.time(), 0
# A month of nightly loads: PyIceberg stamps each snapshot with the time that it is told.
for day in range(-29, 1):
    now = began + day * DAY_SECONDS
    size = chance.randrange(400, 1400) + 60 * (day + 29)
    rows = [
        {
            "id": written + number,
            "placed": int(now * 1_000_000),
            "country": chance.choice(["de", "fr"]),
            "customer": f"customer {chance.randrange(500)}",
            "total": round(chance.uniform(5, 300), 2),
        }
        for number in range(size)
    ]
    written += size
    with mock.patch("time.time", return_value=now):
        orders.append(pa.Table.from_pylist(rows, orders.schema().as_arrow()))
        if day == -11:
            orders.delete("id < 7000")

for name in ("invoices", "payments"):
    rows = pa.table({"id": [1, 2, 3], "amount": [120, 80, 45]})
    lake.create_table(("books", name), rows.schema).append(rows)
