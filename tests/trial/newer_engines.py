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
from servers import insist
from values import arrow, rows_of


class ClientError(Exception):
    """A request of a client in the other process has failed."""


@functools.cache
def connection():
    """Starts tests/lake/newer_clients.py, which ends with this process."""
    ours, theirs = multiprocessing.Pipe()
    command = [os.environ["NEWER_CLIENTS"] + "/bin/python", "-B", "-Wignore", "-m", "newer_clients"]
    with theirs:
        subprocess.Popen([*command, str(theirs.fileno())], pass_fds=[theirs.fileno()])
    return ours, threading.Lock()


class Newer(Engine):
    def data(self, name, rows):
        """Returns the rows with the present columns of the table."""
        return PyIceberg(self.frontend, self.warehouse).prepare(name, rows)[1]


class Apart(Newer):
    start = staticmethod(connection)

    def call(self, function, *arguments):
        pipe, lock = connection()
        with lock:
            pipe.send((function, self.frontend, self.warehouse, *arguments))
            result, error = pipe.recv()
        if error:
            raise ClientError(error)
        return result


class Polars(Apart):
    def read(self, name):
        return rows_of(self.call("polars_read", f"db.{name}"))

    def append(self, name, rows):
        self.call("polars_write", f"db.{name}", self.data(name, rows), "append")

    def overwrite(self, name, rows):
        self.call("polars_write", f"db.{name}", self.data(name, rows), "overwrite")


class Sail(Apart):
    """Creates no table here, because it cannot declare a timestamp with a time zone."""

    def read(self, name):
        return rows_of(self.call("sail", f"SELECT * FROM db.{name}"))

    def append(self, name, rows):
        columns, query = ", ".join(self.schema.names), SPARK.select(rows, self.schema)
        self.call("sail", f"INSERT INTO db.{name} ({columns}) {query}")


class Dlt(Apart):
    def load(self, name, data):
        [warehouse] = insist("SELECT Location FROM quorate.warehouses", frontend=0)
        folder = f"{warehouse['Location']}/dlt/{uuid.uuid4().hex}"
        self.call("dlt_load", f"db.{name}", data, folder)

    def create(self, name):
        self.load(name, arrow([], self.schema))

    def append(self, name, rows):
        self.load(name, self.data(name, rows))


class Go(Newer):
    # It refuses INT96 timestamps that nanoseconds cannot hold.
    reads_int96 = False

    def avoids(self, name):
        """Sail gives a record in its manifest lists a name that Go's reader of Avro refuses."""
        table = PyIceberg(self.frontend, self.warehouse).load(name)
        if not (head := table.current_snapshot()):
            return False
        with table.io.new_input(head.manifest_list).open() as file:
            return b'"field_summary"' in file.read()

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
