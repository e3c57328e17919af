"""A plugin of dbt-duckdb that lets a long build outlive its first vended credentials."""

from __future__ import annotations

from typing import TYPE_CHECKING

from dbt.adapters.duckdb.plugins import BasePlugin

from quorate import _stale_secrets

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection


class Plugin(BasePlugin):  # type: ignore[misc]
    """dbt looks for this name in the module that a profile lists under `plugins`."""

    def configure_connection(self, conn: DuckDBPyConnection) -> None:
        _stale_secrets.keep_dropping(conn)
