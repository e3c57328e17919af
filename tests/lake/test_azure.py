"""Azurite checks the signatures that engines get. `tests/it/azure_keys.rs` has the set-up."""

import os
import unittest

import requests
from clients import pyiceberg, rows
from pyiceberg.exceptions import BadRequestError
from pyiceberg.table import Table

TIMEOUT_SECONDS = 60
SIGNATURE = "adls.sas-token.devstoreaccount1.dfs.core.windows.net"


def load(user: str, table: str = "shop.orders") -> Table:
    """Loads a table with a signature. Without one, Arrow would look for keys elsewhere."""
    options = {"credential": f"{user}:secret", "py-io-impl": "pyiceberg.io.pyarrow.PyArrowFileIO"}
    loaded = pyiceberg(0, **options).load_table(table)
    assert "adls.sas-token" in loaded.io.properties
    return loaded


class Signatures(unittest.TestCase):
    def test_a_reader_cannot_write(self) -> None:
        def status(user: str, method: str) -> int:
            url = f"{os.environ['CONTAINER_URL']}/file?{load(user).io.properties[SIGNATURE]}"
            kind = {"x-ms-blob-type": "BlockBlob"} if method == "PUT" else {}
            return requests.request(method, url, headers=kind, timeout=TIMEOUT_SECONDS).status_code

        self.assertEqual(status("writer", "PUT"), 201)
        self.assertEqual([status("reader", it) for it in ["GET", "PUT", "DELETE"]], [200, 403, 403])
        self.assertEqual(status("writer", "DELETE"), 202)

    def test_a_store_without_real_folders_gives_no_key_for_one_table(self) -> None:
        with self.assertRaisesRegex(BadRequestError, "hierarchical namespace.*= container"):
            load("reader", "closed.wages")


class Rows(unittest.TestCase):
    def test_pyiceberg_needs_no_key_of_its_own(self) -> None:
        load("writer").append(rows(1, 2))
        self.assertEqual(load("reader").scan().to_arrow()["id"].to_pylist(), [1, 2])
