"""A temporary catalog."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

from quorate import program
from quorate.clients import Clients
from quorate.connection import Connection
from quorate.frontend import Frontend
from quorate.login import Login


class Lake(Connection):
    """A connection to the temporary catalog that `start` runs."""

    def __init__(self, addresses: Mapping[str, Any], ending: ExitStack) -> None:
        clients = Clients(addresses["catalog"], addresses["iceberg"], Login())
        super().__init__(Frontend(addresses["console"], clients.login), clients)
        self.mysql_port: int = addresses["mysql_port"]
        self.rpc_port: int = addresses["rpc_port"]
        #: The temporary folder with the tables and the log.
        self.folder = Path(addresses["folder"])
        ending.callback(self.close)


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
