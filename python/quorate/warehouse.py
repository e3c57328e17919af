"""A catalog, a branch or a point in time, with its clients."""

from __future__ import annotations

import re
from contextlib import ExitStack
from functools import cached_property
from typing import TYPE_CHECKING

from quorate.clients import Clients
from quorate.errors import QuorateError
from quorate.frontend import ALL_ROWS, Frontend
from quorate.results import Rows

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection
    from pyiceberg.catalog import Catalog

# The error for a catalog or database that does not exist.
_UNKNOWN_DATABASE = 1049
# `\G` or `\g`, with which a MySQL client can end a statement. No quote follows it in the text, so
# it is not inside a string.
_CLIENT_MARK = re.compile(r"""\\[Gg][\s;]*(?:(?:--|#)[^'"`\n]*\s*)?\Z""")


class Warehouse:
    """The tables that a query engine sees under one name, such as `lake` or `lake@nightly`."""

    def __init__(self, frontend: Frontend, clients: Clients, warehouse: str) -> None:
        #: The name that query engines give as `warehouse`.
        self.warehouse = warehouse
        #: The same name, in a form that never means a later branch of that name.
        self.pinned_warehouse = warehouse
        #: The address of Iceberg's REST protocol.
        self.uri = clients.uri
        self._frontend, self._clients, self._ending = frontend, clients, ExitStack()

    def __repr__(self) -> str:
        return f"<quorate.{type(self).__name__} {self.warehouse} at {self.uri}>"

    @cached_property
    def catalog(self) -> Catalog:
        """A PyIceberg catalog. The user's `.pyiceberg.yaml` has no effect on its address."""
        return self._clients.pyiceberg(self.pinned_warehouse)

    @cached_property
    def duckdb(self) -> DuckDBPyConnection:
        """A DuckDB connection with the tables attached under the name of the catalog.

        The first use installs the extensions that DuckDB needs.
        """
        return self._clients.duckdb(self.pinned_warehouse, self._ending)

    def sql(self, statement: str) -> Rows:
        """Runs one statement of Quorate's SQL here, and returns the rows with the warnings.

        On a branch or at a point in time, the catalog's name means that state, as in `duckdb`.
        """
        statement, name = _CLIENT_MARK.sub("", statement), self._clients.name
        if self.warehouse == name:
            return self._frontend.run(name, statement)

        aliased = f"{name}={self.pinned_warehouse}"
        try:
            return self._frontend.run(aliased, statement)
        except QuorateError as error:
            if error.code != _UNKNOWN_DATABASE or self._opens(aliased):
                raise

        # The statement has not run: either this state is gone, or the catalog is that of release
        # 0.6.0, which would take its own name for main. An escape can spell that name too.
        may_name_main = re.search(rf"(?<!\w){re.escape(name)}(?![\w@])|\\", statement)
        if may_name_main and self._opens(self.pinned_warehouse):
            raise QuorateError(
                f"the cluster's catalog is too old to let {name} mean {self.warehouse}; run "
                f"quorate upgrade, or write the statement without the name {name} and backslashes"
            )
        return self._frontend.run(self.pinned_warehouse, statement)

    def _opens(self, catalog: str) -> bool:
        """Tells whether the server knows a catalog by this name."""
        try:
            self._frontend.run(catalog, "SELECT 1")
        except QuorateError as error:
            if error.code != _UNKNOWN_DATABASE:
                raise
            return False
        return True

    def _all_rows(self, statement: str, *settings: str) -> Rows:
        """Runs a statement whose answer this package reads itself."""
        return self._frontend.run(self.pinned_warehouse, statement, ALL_ROWS, *settings)

    def close(self) -> None:
        """Closes the DuckDB connection. Changes nothing in the cluster."""
        self.__dict__.pop("duckdb", None)
        self._ending.close()
