"""Runs requests with Polars' own planner, Sail and dlt.

As a program, it serves the trial, whose own PySpark cannot talk to Sail. Its argument is the file
descriptor of a connection, on which it gets the names of these functions with their arguments.
"""

import logging
import os
import sys
import tempfile
from contextlib import ExitStack, suppress
from multiprocessing.connection import Connection
from unittest import mock

import dlt
import polars as pl
import polars_iceberg  # noqa: F401 Without this planner, Polars would use that of PyIceberg.
import pyarrow as pa
from clients import URIS, pyiceberg
from pysail.spark import SparkConnectServer
from pyspark.sql import SparkSession


def polars_read(frontend, warehouse, name):
    return pl.scan_iceberg(pyiceberg(frontend, warehouse).load_table(name)).collect().to_arrow()


def polars_write(frontend, warehouse, name, rows, mode):
    table = pyiceberg(frontend, warehouse).load_table(name)
    pl.DataFrame(rows).lazy().sink_iceberg(table, mode=mode)


def sail(frontend, warehouse, statement):
    lake = f'type="iceberg-rest", name="lake", uri="{URIS[frontend]}", warehouse="{warehouse}"'
    settings = {"SAIL_CATALOG__LIST": f"[{{{lake}}}]", "RUST_LOG": "off"}
    settings["SAIL_CATALOG__DEFAULT_CATALOG"] = "lake"
    with mock.patch.dict(os.environ, settings), ExitStack() as ending:
        server = SparkConnectServer("127.0.0.1", 0)
        server.start()
        ending.callback(server.stop)
        spark = SparkSession.builder.remote("sc://{}:{}".format(*server.listening_address))
        session = spark.create()
        ending.callback(session.stop)
        return session.sql(statement).toArrow()


def dlt_load(frontend, warehouse, name, rows, folder):
    """Appends rows, and creates the table if it is missing. `folder` is dlt's destination."""
    config = {"type": "rest", "uri": URIS[frontend], "warehouse": warehouse}
    settings = {
        "iceberg_catalog.iceberg_catalog_type": "rest",
        "iceberg_catalog.iceberg_catalog_config": config,
        "runtime.dlthub_telemetry": False,
        "load.raise_on_max_retries": 1,
    }
    dataset, table = name.split(".")
    # Without these hints, dlt gives each timestamp a time zone.
    local = {one.name: {"timezone": False} for one in rows.schema if one.type == pa.timestamp("us")}
    with tempfile.TemporaryDirectory() as work, dlt.config.values(settings):
        destination = dlt.destinations.filesystem(folder)
        pipeline = dlt.pipeline("test", work, destination=destination, dataset_name=dataset)
        pipeline.run(rows, table_name=table, columns=local, table_format="iceberg")


def serve(connection):
    """Answers each request with its result and the text of its error."""
    while True:
        function, *arguments = connection.recv()
        try:
            answer = globals()[function](*arguments), None
        except (Exception, pl.exceptions.PanicException) as error:
            answer = None, f"{type(error).__name__}: {error}"
        connection.send(answer)


if __name__ == "__main__":
    # dlt logs each error that it raises.
    logging.disable()
    with suppress(EOFError):
        serve(Connection(int(sys.argv[1])))
