"""Connects PyIceberg and DuckDB to the frontends of a cluster."""

import os
import unittest

import duckdb
import pyarrow as pa
from pyiceberg.catalog import load_catalog

# One URI for each frontend, separated by commas.
URIS = os.environ["QUORATE_CATALOGS"].split(",")
# The login as USER:PASSWORD, and the file with the CA of the frontends, if there are any. PyIceberg
# reads both variables itself.
LOGIN = os.environ.get("PYICEBERG_CATALOG__LAKE__CREDENTIAL")
CA_FILE = os.environ.get("REQUESTS_CA_BUNDLE")


def pyiceberg(frontend, warehouse="lake", **properties):
    """Returns a PyIceberg catalog that talks to the frontend at this position."""
    return load_catalog("lake", uri=URIS[frontend], warehouse=warehouse, **properties)


def duck(frontend, warehouse="lake", more=()):
    """Returns a DuckDB connection with a warehouse of the frontend at this position as `lake`.

    `more` has further options of `ATTACH`.
    """
    connection = duckdb.connect()
    connection.sql("SET enable_progress_bar = false")
    connection.sql("INSTALL iceberg; LOAD iceberg; INSTALL httpfs; LOAD httpfs")
    if "AWS_ENDPOINT_URL" in os.environ:
        connection.sql(
            f"""CREATE SECRET (TYPE s3, KEY_ID '{os.environ["AWS_ACCESS_KEY_ID"]}',
                SECRET '{os.environ["AWS_SECRET_ACCESS_KEY"]}', REGION 'us-east-1', USE_SSL false,
                URL_STYLE 'path', ENDPOINT '{os.environ["AWS_ENDPOINT_URL"].split("//")[1]}')"""
        )
    if CA_FILE:
        connection.sql(f"SET ca_cert_file = '{CA_FILE}'")
    access = "AUTHORIZATION_TYPE 'none'"
    if LOGIN:
        user, password = LOGIN.split(":")
        connection.sql(
            f"""CREATE SECRET login (TYPE iceberg, CLIENT_ID '{user}', CLIENT_SECRET '{password}',
                OAUTH2_SERVER_URI '{URIS[frontend]}/v1/oauth/tokens')"""
        )
        access = "SECRET login"
    options = ", ".join(["TYPE iceberg", f"ENDPOINT '{URIS[frontend]}'", access, *more])
    connection.sql(f"ATTACH '{warehouse}' AS lake ({options})")
    return connection


# The columns of `rows`.
COLUMNS = pa.schema([("id", pa.int64()), ("total", pa.float64())])


def rows(*ids):
    """Returns rows with these ids and with a total of ten times the id."""
    return pa.table({"id": ids, "total": [10.0 * id for id in ids]}, COLUMNS)


class Case(unittest.TestCase):
    """A test with a namespace of its own and a PyIceberg catalog for each frontend."""

    maxDiff = None

    def setUp(self):
        self.lakes = [pyiceberg(frontend) for frontend in range(len(URIS))]
        # Tests of two modules may run at the same time on one cluster.
        self.space = f"{type(self).__name__}_{self._testMethodName}".lower()
        self.lakes[0].create_namespace(self.space)

    def name(self, table):
        """Returns the identifier of a table in the namespace of this test."""
        return f"{self.space}.{table}"

    def create(self, table, *ids, **options):
        """Creates a table through the first frontend and appends rows with these ids."""
        created = self.lakes[0].create_table(self.name(table), COLUMNS, **options)
        if ids:
            created.append(rows(*ids))
        return created

    def ids(self, table, **scan):
        """Returns the ids in a table, in order, as read through the last frontend."""
        found = self.lakes[-1].load_table(self.name(table)).scan(**scan).to_arrow()
        return sorted(found["id"].to_pylist())
