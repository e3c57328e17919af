"""Appends one number after the other to shop.events, until the standard input ends."""

import itertools
import select
import sys

import pyarrow as pa
from pyiceberg.catalog import load_catalog

PAUSE_SECONDS = 1

lake = load_catalog("lake")
for number in itertools.count():
    if select.select([sys.stdin], [], [], PAUSE_SECONDS)[0]:
        break
    try:
        lake.load_table("shop.events").append(pa.table({"number": [number]}))
        print("acknowledged", number, flush=True)
    except Exception as error:
        print("failed", number, repr(error), flush=True)
