"""A temporary catalog, with its clients."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import cached_property
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

from quorate import program

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection
    from pyiceberg.catalog import Catalog


class Lake:
    """A running Iceberg REST catalog, which `start` returns."""

    def __init__(self, addresses: Mapping[str, Any], ending: ExitStack) -> None:
        #: The name of the catalog, which query engines give as `warehouse`.
        self.name: str = addresses["catalog"]
        #: The address of Iceberg's REST protocol.
        self.uri: str = addresses["iceberg"]
        #: The address of the console.
        self.console: str = addresses["console"]
        self.mysql_port: int = addresses["mysql_port"]
        self.rpc_port: int = addresses["rpc_port"]
        #: The temporary folder with the tables and the log.
        self.folder = Path(addresses["folder"])
        self._ending = ending

    @cached_property
    def catalog(self) -> Catalog:
        """A PyIceberg catalog. The user's `.pyiceberg.yaml` has no effect on its address."""
        _require("pyiceberg")
        from pyiceberg.catalog.rest import RestCatalog

        return RestCatalog(self.name, uri=self.uri, warehouse=self.name)

    @cached_property
    def duckdb(self) -> DuckDBPyConnection:
        """A DuckDB connection with the catalog attached. DuckDB downloads its extension once."""
        _require("duckdb")
        import duckdb

        connection = self._ending.enter_context(duckdb.connect())
        return connection.execute(
            f"INSTALL iceberg; LOAD iceberg; ATTACH '{self.name}' (TYPE iceberg, "
            f"ENDPOINT '{self.uri}', AUTHORIZATION_TYPE 'none', REMOVE_FILES_ON_DELETE false)"
        )

    def sql(self, statement: str) -> list[dict[str, Any]]:
        """Runs one statement of Quorate's SQL in this catalog, and returns the rows."""
        command = ["sql", "--endpoints", f"127.0.0.1:{self.rpc_port}", "--format", "json"]
        output = program.run([*command, "--", f"SET CATALOG {self.name}", statement])
        rows: list[dict[str, Any]] = json.loads(output or "[]")
        return rows


@contextmanager
def start(*, sample: bool = False, retention: str | None = None) -> Iterator[Lake]:
    """Starts a catalog on free ports. The end of the block deletes the catalog and its tables.

    The catalog keeps all states for the `retention`, by default "7d". An expiry removes their
    snapshots only with "off".
    """
    flags = ["--sample"] if sample else []
    flags += [] if retention is None else [f"--retention={retention}"]
    with program.serve(flags) as addresses, ExitStack() as ending:
        yield Lake(addresses, ending)


def _require(package: str) -> None:
    if find_spec(package) is None:
        cure = "install the wheel of Quorate with its extra: pip install 'FILE.whl[clients]'"
        raise ModuleNotFoundError(f"{package} is missing; {cure}", name=package)
