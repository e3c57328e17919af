"""Runs the program of tests/clients/go, which ICEBERG_GO names."""

import os
import subprocess

import pyarrow as pa
from clients import URIS
from tools import TIMEOUT_SECONDS


class GoError(Exception):
    """A task has failed."""


def run(frontend, warehouse, name, *task, rows=None):
    """Runs a task on a table. Returns the rows that the task has read."""
    given = pa.BufferOutputStream()
    if rows is not None:
        with pa.ipc.new_stream(given, rows.schema) as stream:
            stream.write_table(rows)
    ended = subprocess.run(
        [os.environ["ICEBERG_GO"], URIS[frontend], warehouse, name, *map(str, task)],
        input=given.getvalue().to_pybytes(),
        capture_output=True,
        timeout=TIMEOUT_SECONDS,
    )
    if ended.returncode:
        raise GoError(ended.stderr.decode())
    return pa.ipc.open_stream(ended.stdout).read_all() if ended.stdout else None
