"""Checks the habits of real clients against a cluster that demands a login."""

import uuid

import duckdb
import requests
from clients import COLUMNS, URIS, pyiceberg


def without_a_name(token):
    """DuckDB sends a token with an empty user in the header `Basic`."""
    connection = duckdb.connect()
    connection.sql("INSTALL iceberg; LOAD iceberg; INSTALL httpfs; LOAD httpfs")
    connection.sql(
        f"""CREATE SECRET login (TYPE iceberg, CLIENT_ID '', CLIENT_SECRET '{token}',
            OAUTH2_SERVER_URI '{URIS[0]}/v1/oauth/tokens')"""
    )
    connection.sql(f"ATTACH 'lake' AS lake (TYPE iceberg, ENDPOINT '{URIS[0]}', SECRET login)")
    connection.sql("CREATE SCHEMA lake.nameless")
    assert pyiceberg(0, token=token).namespace_exists("nameless")


def repeated(token):
    """Another frontend knows the request to which a key belongs."""
    key = {"Idempotency-Key": str(uuid.uuid4())}
    for frontend, name, status in [(0, "once", 200), (1, "once", 200), (1, "other", 400)]:
        url, body = f"{URIS[frontend]}/v1/lake/namespaces", {"namespace": [name]}
        answer = requests.post(url, json=body, headers=key, auth=("", token), timeout=120)
        assert answer.status_code == status, answer.text


def odd_names(token):
    """PyIceberg encodes the parent of a namespace twice."""
    lake, name = pyiceberg(0, token=token), "a b+ä"
    lake.create_namespace(name)
    lake.create_namespace((name, name))
    lake.create_table((name, name), COLUMNS)
    assert lake.list_namespaces(name) == [(name, name)]
    assert lake.list_namespaces((name, name)) == []
    assert lake.table_exists((name, name))
