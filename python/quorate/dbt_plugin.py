"""A plugin of dbt-duckdb that lets a long build outlive its first vended credentials."""

from __future__ import annotations

from typing import TYPE_CHECKING

from quorate import _stale_secrets

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection


def __getattr__(name: str) -> type:
    """Makes the class that dbt looks for. Each module of the package must import without dbt."""
    if name != "Plugin":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from dbt.adapters.duckdb.plugins import BasePlugin

    class Plugin(BasePlugin):  # type: ignore[misc]
        def configure_connection(self, conn: DuckDBPyConnection) -> None:
            _stale_secrets.keep_dropping(conn)

    return Plugin
