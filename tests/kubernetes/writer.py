"""Appends rows to an Iceberg table with PyIceberg, and accounts for each of them."""

import time
from collections import Counter
from itertools import count
from threading import Event

import pyarrow as pa
from pyiceberg.catalog import load_catalog
from pyiceberg.exceptions import (
    CommitFailedException,
    CommitStateUnknownException,
    ServerError,
    ServiceUnavailableError,
)
from requests import RequestException

TABLE = "shop.orders"
COLUMNS = pa.schema([("id", pa.int64())])
PAUSE_SECONDS = 0.4
# The answers of a cluster that is away. Any other error, such as a refused login or a missing
# table, ends the proof.
AWAY = (
    RequestException,
    CommitFailedException,
    CommitStateUnknownException,
    ServerError,
    ServiceUnavailableError,
)


class Writer:
    """Tries each row once. A row without an answer may be in the table, but not twice."""

    def __init__(self, log, **properties):
        self.log, self.properties = log, properties
        self.acknowledged, self.unanswered = [], []
        self.stopped = Event()
        catalog = self.connect()
        catalog.create_namespace(TABLE.split(".")[0])
        catalog.create_table(TABLE, COLUMNS)

    def connect(self):
        return load_catalog("lake", **self.properties)

    def run(self):
        for row in count():
            if self.stopped.wait(PAUSE_SECONDS):
                return
            try:
                # A new connection for each row, so that the service spreads them over all pods.
                self.connect().load_table(TABLE).append(pa.table({"id": [row]}, COLUMNS))
                self.acknowledged.append(row)
            except AWAY as error:
                self.unanswered.append(row)
                with open(self.log, "a") as log:
                    print(f"{time.strftime('%T', time.gmtime())} row {row}: {error!r}", file=log)

    def check(self):
        """Reads the table, and returns the number of its rows."""
        found = Counter(self.connect().load_table(TABLE).scan().to_arrow()["id"].to_pylist())
        lost = [row for row in self.acknowledged if row not in found]
        twice = [row for row, times in found.items() if times > 1]
        foreign = sorted(found.keys() - {*self.acknowledged, *self.unanswered})
        assert not (lost or twice or foreign), f"rows {lost=}, {twice=}, {foreign=}"
        return len(found)
