"""Sends statements to Trino, and gives it catalogs of the cluster."""

import atexit
import os
import tempfile
import uuid

import requests
from clients import URIS

HEADERS = {"X-Trino-User": "test"}
TIMEOUT_SECONDS = 300


class TrinoError(Exception):
    """A statement has failed."""


def send(statement, **headers):
    """Runs a statement and returns its rows as tuples."""
    headers = HEADERS | headers
    url = os.environ["TRINO_URL"] + "/v1/statement"
    answer = requests.post(url, statement.encode(), headers=headers, timeout=TIMEOUT_SECONDS).json()
    rows = []
    while True:
        if "error" in answer:
            raise TrinoError(f"{statement}: {answer['error']['message']}")
        rows += map(tuple, answer.get("data", []))
        if "nextUri" not in answer:
            return rows
        answer = requests.get(answer["nextUri"], headers=headers, timeout=TIMEOUT_SECONDS).json()


class Trino:
    """A catalog of Trino for a warehouse.

    Trino 434 cannot ask a catalog for keys. So it gets those of MinIO's administrator, or `keys`:
    the properties that the catalog has sent with a table.
    """

    def __init__(
        self, keys=None, warehouse="lake", name=None, frontend=0, token=None, shared_login=None
    ):
        self.name = name or "lake_" + uuid.uuid4().hex
        properties = {
            "iceberg.catalog.type": "rest",
            "iceberg.rest-catalog.uri": URIS[frontend],
            "iceberg.rest-catalog.warehouse": warehouse,
            "iceberg.expire_snapshots.min-retention": "0s",
            "iceberg.remove_orphan_files.min-retention": "0s",
        }
        if token:
            properties |= {
                "iceberg.rest-catalog.security": "OAUTH2",
                "iceberg.rest-catalog.oauth2.token": token,
            }
        if shared_login:
            properties |= {
                "iceberg.rest-catalog.security": "OAUTH2",
                "iceberg.rest-catalog.oauth2.credential": shared_login,
                "iceberg.rest-catalog.session": "USER",
            }
        if "MINIO_URL" in os.environ:
            properties |= {
                "hive.s3.endpoint": os.environ["MINIO_URL"],
                "hive.s3.region": "us-east-1",
                "hive.s3.path-style-access": "true",
                "hive.s3.aws-access-key": os.environ["MINIO_KEY"],
                "hive.s3.aws-secret-key": os.environ["MINIO_SECRET"],
            }
        if keys:
            properties |= {
                "hive.s3.aws-access-key": keys["s3.access-key-id"],
                "hive.s3.aws-secret-key": keys["s3.secret-access-key"],
                "hive.config.resources": with_session_token(keys["s3.session-token"]),
            }
        listed = ", ".join(f"\"{name}\" = '{value}'" for name, value in properties.items())
        send(f"CREATE CATALOG {self.name} USING iceberg WITH ({listed})")

    def __call__(self, statement, user=HEADERS["X-Trino-User"]):
        return send(statement, **{"X-Trino-Catalog": self.name, "X-Trino-User": user})


def with_session_token(token):
    """Returns a file of Hadoop's configuration with the token of temporary keys."""
    with tempfile.NamedTemporaryFile("w", suffix=".xml", delete=False) as file:
        name = "<name>trino.s3.session-token</name>"
        file.write(f"<configuration><property>{name}<value>{token}</value></property>")
        file.write("</configuration>")
    atexit.register(os.remove, file.name)
    return file.name
