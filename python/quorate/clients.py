"""Opens PyIceberg and DuckDB on a catalog, a branch or a moment, with the user's login."""

from __future__ import annotations

import ssl
import tempfile
import weakref
from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import partial
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Any

from quorate import _extensions, _stale_secrets
from quorate.errors import QuorateError
from quorate.login import Login
from quorate.quoting import duckdb_name, duckdb_text

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection
    from pyiceberg.catalog import Catalog
    from requests import Session

DELEGATION = "header.X-Iceberg-Access-Delegation"


def require(*packages: str) -> None:
    for package in packages:
        if find_spec(package) is None:
            cure = "install the wheel of Quorate with its extra: pip install 'FILE.whl[clients]'"
            raise ModuleNotFoundError(f"{package} is missing; {cure}", name=package)


@dataclass(frozen=True)
class Clients:
    """The settings that all clients of one catalog share."""

    name: str
    uri: str
    login: Login
    #: Further properties for PyIceberg, such as the keys of the store.
    properties: Mapping[str, str] = field(default_factory=dict, repr=False)

    def pyiceberg(self, warehouse: str) -> Catalog:
        require("pyiceberg")
        from quorate._renewing_catalog import RenewingCatalog

        login = self.login
        settings: dict[str, Any] = {**self.properties, "uri": self.uri, "warehouse": warehouse}
        # PyIceberg itself asks only for credentials. It uses signatures through s3fs.
        if "s3.access-key-id" not in settings and find_spec("s3fs"):
            settings.setdefault(DELEGATION, "vended-credentials,remote-signing")
        if login.token is not None:
            settings["token"] = login.token
        elif pair := login.user_and_password:
            basic = {"username": pair[0], "password": pair[1]}
            settings["auth"] = {"type": "basic", "basic": basic}
        elif login.cert_file:
            settings["auth"] = {"type": "noop"}
        if login.cert_file:
            settings["ssl"] = {"client": {"cert": str(login.cert_file), "key": str(login.key_file)}}
        if not login.ca_file:
            return RenewingCatalog(warehouse, **settings)

        class WithOwnCa(RenewingCatalog):
            """The variable REQUESTS_CA_BUNDLE would override the property `ssl.cabundle`."""

            def _create_session(self) -> Session:
                session = super()._create_session()
                session.request = partial(session.request, verify=str(login.ca_file))  # type: ignore[method-assign]
                return session

        settings.setdefault("ssl", {})["cabundle"] = str(login.ca_file)
        return WithOwnCa(warehouse, **settings)

    def duckdb(self, warehouse: str, ending: ExitStack) -> DuckDBPyConnection:
        """Attaches the warehouse under the name of the catalog, so queries fit any branch."""
        require("duckdb")
        import duckdb

        connection = ending.enter_context(duckdb.connect())
        _extensions.install(connection)
        if self.uri.startswith("https:"):
            connection.execute("SET GLOBAL enable_server_cert_verification = true")
        if self.login.ca_file:
            trusted = _with_public_cas(self.login.ca_file, connection)
            connection.execute(f"SET GLOBAL ca_cert_file = {duckdb_text(trusted)}")
        ending.callback(_stale_secrets.keep_dropping(connection))
        return connection.execute(
            f"ATTACH {duckdb_text(warehouse)} AS {duckdb_name(self.name)} (TYPE iceberg, "
            f"ENDPOINT {duckdb_text(self.uri)}, {self._log_in(connection)}, "
            "REMOVE_FILES_ON_DELETE false, SUPPORT_NESTED_NAMESPACES true)"
        )

    def _log_in(self, connection: DuckDBPyConnection) -> str:
        """Returns the option of ATTACH. Secrets are parameters, since errors quote statements."""
        login = self.login
        if login.token is not None:
            options, values = "TOKEN ?", [login.token]
        elif pair := login.user_and_password:
            options = "CLIENT_ID ?, CLIENT_SECRET ?, OAUTH2_SERVER_URI ?"
            values = [*pair, f"{self.uri}/v1/oauth/tokens"]
        elif login.cert_file:
            raise QuorateError("DuckDB cannot log in with a certificate; connect with a token")
        else:
            return "AUTHORIZATION_TYPE 'none'"
        connection.execute(f"CREATE SECRET quorate (TYPE iceberg, {options})", values)
        return "SECRET quorate"


def has_open_transaction(connection: DuckDBPyConnection) -> bool:
    """Outside of a transaction, each statement gets a new number."""
    import duckdb

    # After USE of an Iceberg catalog, txid_current() fails.
    query = "SELECT current_transaction_id()"
    try:
        first, second = (connection.execute(query).fetchall() for _ in range(2))
    except duckdb.ConnectionException:
        return False
    except duckdb.TransactionException:
        return True
    return first == second


def _with_public_cas(ca_file: Path, connection: DuckDBPyConnection) -> str:
    """DuckDB has one list of CAs for the catalog and the store, which a public CA may certify."""
    public = ssl.get_default_verify_paths().cafile
    # Windows has no such file. PyIceberg brings one.
    if public is None and find_spec("certifi"):
        import certifi

        public = certifi.where()
    trusted = ca_file.read_bytes() + b"\n" + (Path(public).read_bytes() if public else b"")
    # On Windows, DuckDB could not read a temporary file that is still open.
    with tempfile.NamedTemporaryFile(suffix=".crt", delete=False) as file:
        weakref.finalize(connection, Path(file.name).unlink, missing_ok=True)
        file.write(trusted)
    return file.name
