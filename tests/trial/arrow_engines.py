"""Gives Polars, Sail, dlt and iceberg-go the methods of the other engines."""

import functools
import multiprocessing
import os
import subprocess
import threading
import uuid

import iceberg_go
from dialects import SPARK
from engines import Engine, PyIceberg
from pyiceberg.avro.file import AvroFile
from pyiceberg.manifest import ManifestContent
from servers import insist
from values import arrow, rows_of


class ClientError(Exception):
    """A request of a client in the other process has failed."""


@functools.cache
def connection():
    """Starts tests/lake/polars_sail_dlt.py, which ends with this process."""
    ours, theirs = multiprocessing.Pipe()
    python = os.environ["CLIENTS_FOLDER"] + "/bin/python"
    command = [python, "-B", "-Wignore", "-m", "polars_sail_dlt"]
    with theirs:
        subprocess.Popen([*command, str(theirs.fileno())], pass_fds=[theirs.fileno()])
    return ours, threading.Lock()


class ArrowEngine(Engine):
    def data(self, name, rows):
        """Returns the rows with the present columns of the table."""
        return PyIceberg(self.frontend, self.warehouse).prepare(name, rows)[1]


class InOtherProcess(ArrowEngine):
    start = staticmethod(connection)

    def call(self, function, *arguments):
        pipe, lock = connection()
        with lock:
            pipe.send((function, self.frontend, self.warehouse, *arguments))
            result, error = pipe.recv()
        if error:
            raise ClientError(error)
        return result


class Polars(InOtherProcess):
    def read(self, name):
        return rows_of(self.call("polars_read", f"db.{name}"))

    def append(self, name, rows):
        self.call("polars_write", f"db.{name}", self.data(name, rows), "append")

    def overwrite(self, name, rows):
        self.call("polars_write", f"db.{name}", self.data(name, rows), "overwrite")


class Sail(InOtherProcess):
    """Sail creates no table here, because Sail cannot declare a timestamp with a time zone."""

    def read(self, name):
        return rows_of(self.call("sail", f"SELECT * FROM db.{name}"))

    def append(self, name, rows):
        columns, query = ", ".join(self.schema.names), SPARK.select(rows, self.schema)
        self.call("sail", f"INSERT INTO db.{name} ({columns}) {query}")


class Dlt(InOtherProcess):
    def load(self, name, data):
        [warehouse] = insist("SELECT Location FROM quorate.warehouses", frontend=0)
        folder = f"{warehouse['Location']}/dlt/{uuid.uuid4().hex}"
        self.call("dlt_load", f"db.{name}", data, folder)

    def create(self, name):
        self.load(name, arrow([], self.schema))

    def append(self, name, rows):
        self.load(name, self.data(name, rows))


def formats(manifest):
    """Returns the formats of the files in a manifest, as its writer has spelt them."""
    with AvroFile(manifest) as entries:
        # The file is the last field of an entry, and the format is its third.
        return {entry[-1][2] for entry in entries}


class Go(ArrowEngine):
    # iceberg-go refuses INT96 timestamps that nanoseconds cannot hold.
    reads_int96 = False

    def avoids(self, name):
        """iceberg-go refuses Sail's name for a record of Avro, and DuckDB's name for Parquet."""
        table = PyIceberg(self.frontend, self.warehouse).load(name)
        if not (head := table.current_snapshot()):
            return False
        with table.io.new_input(head.manifest_list).open() as file:
            if b'"field_summary"' in file.read():
                return True
        deletes = [
            one for one in head.manifests(table.io) if one.content == ManifestContent.DELETES
        ]
        return any("parquet" in formats(table.io.new_input(one.manifest_path)) for one in deletes)

    def run(self, name, *task, rows=None):
        return iceberg_go.run(self.frontend, self.warehouse, f"db.{name}", *task, rows=rows)

    def create(self, name):
        self.run(name, "create", rows=arrow([], self.schema))

    def read(self, name):
        return rows_of(self.run(name, "read"))

    def append(self, name, rows):
        self.run(name, "append", rows=self.data(name, rows))

    def overwrite(self, name, rows):
        self.run(name, "overwrite", rows=self.data(name, rows))

    def expire(self, name, seconds):
        self.run(name, "expire", seconds)
