"""A catalog of a running cluster, with its branches, tags and history."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from os import PathLike
from typing import Any, Self
from weakref import WeakSet

from quorate import _releases, quoting
from quorate._module import Module
from quorate._module_frontends import Cluster, asked
from quorate.branch import Branch
from quorate.clients import Clients, require
from quorate.diff import Diff, DiffLimits, Keys
from quorate.errors import ACCESS_DENIED, ALREADY_EXISTS, MAY_HAVE_RUN, UNSUPPORTED, QuorateError
from quorate.frontend import (
    ALL_ROWS,
    GREETING_SECONDS_MAX,
    IN_UTC,
    STATEMENT_SECONDS_MAX,
    Frontend,
    parsed,
    refuse_exposed,
)
from quorate.results import Moment, Outcome, Rows, Tag, moment_text
from quorate.warehouse import Warehouse

CATALOG = "lake"
QUICK_SECONDS = 2.0
INTERNAL_CATALOG = "default_catalog"
VERSION_QUERY = "SELECT current_version() AS Version"


class Connection(Warehouse):
    """An Iceberg catalog of a cluster, and the way to its services, which `connect` returns."""

    def __init__(self, frontend: Frontend, clients: Clients) -> None:
        super().__init__(frontend, clients, clients.name)
        #: The name of the catalog, which query engines give as `warehouse`.
        self.name = clients.name
        #: The address of the console.
        self.console = frontend.url
        self._opened: WeakSet[Warehouse] = WeakSet()
        self._cluster = Cluster([clients.uri], clients.login)
        self._modules: dict[str, Module] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the modules, and the DuckDB connections of the catalog and of its branches."""
        for module in list(self._modules.values()):
            module.close()
        for one in list(self._opened):
            one.close()
        super().close()

    def module(self, name: str) -> Module:
        """Returns the client of a service. The cluster need not have a catalog."""
        return self._modules.get(name) or self._modules.setdefault(
            name, Module._of(self._cluster, name)
        )

    def branch(
        self,
        name: str,
        *,
        replace: bool = False,
        at: Moment | None = None,
        expire_after: str | timedelta | None = None,
        with_appends: bool = False,
    ) -> Branch:
        """Creates a branch. As a `with` block, it merges on success and stays on failure.

        `replace` first discards a branch with this name, such as that of a failed run. The branch
        begins now or `at` a point in time. It stays until it is dropped, or for `expire_after` its
        last write, such as "1d". `with_appends` lets the merge replay appends over tables that have
        changed in main.
        """
        verb = "CREATE OR REPLACE" if replace else "CREATE"
        statement = f"{verb} BRANCH {self._on_catalog(name)}{_as_of(at)}"
        if isinstance(expire_after, timedelta):
            expire_after = f"{math.ceil(expire_after.total_seconds())}s"
        if expire_after is not None:
            statement += f" PROPERTIES ('expire-after' = {quoting.text(expire_after)})"
        try:
            rows = self._all_rows(f"{statement} RETURNING VERSION")
        except QuorateError as error:
            if error.code != ALREADY_EXISTS or name not in self.branches():
                raise
            cure = "open_branch() opens it, and replace=True discards its changes"
            raise QuorateError(f"{error.message}; {cure}", error.code) from None
        pinned = rows[0]["PinnedName"]
        return self._open(Branch(self._frontend, self._clients, pinned, with_appends))

    def open_branch(
        self, name: str, *, with_appends: bool = False, version: str | None = None
    ) -> Branch:
        """Returns a branch that exists. Looking at it merges nothing, also in a `with` block.

        A block merges the branch only after a passed `gate`, or with the `version` that `gate` has
        returned. With a `version`, the block and `merge` fail with 1020 after any later write.
        """
        name = name.removeprefix(f"{self.name}@")
        branch = Branch(self._frontend, self._clients, name, with_appends)
        branch._open(version)
        return self._open(branch)

    def branches(self) -> list[str]:
        """Returns the names of the branches."""
        rows = self._all_rows(f"SHOW BRANCHES FROM {quoting.name(self.name)}")
        return [row["Name"] for row in rows]

    def tag(self, name: str, *, at: Moment | None = None) -> Tag:
        """Keeps the state of all tables, now or `at` a point in time, until `drop_tag`."""
        self.sql(f"CREATE TAG {self._on_catalog(name)}{_as_of(at)}")
        for tag in self.tags():
            if tag.name == name:
                return tag
        raise QuorateError(f"another client has dropped the new tag {name}; create it again")

    def tags(self) -> list[Tag]:
        """Returns the tags of the catalog."""
        rows = self._all_rows(f"SHOW TAGS FROM {quoting.name(self.name)}", IN_UTC)
        return [Tag(row["Tag"], row["Position"], _time_of(row)) for row in rows]

    def drop_tag(self, name: str) -> None:
        """Gives up a tag. Its readers fail at their next request."""
        self.sql(f"DROP TAG {self._on_catalog(name)}")

    def at(self, moment: Moment) -> Warehouse:
        """Returns the catalog as it was at a point in time, for reading."""
        own = f"{self.name}@"
        past = Warehouse(
            self._frontend, self._clients, f"{own}{moment_text(moment).removeprefix(own)}"
        )
        # DuckDB would not show the reason why a moment is not kept.
        past.sql("SELECT 1")
        return self._open(past)

    def diff(
        self,
        since: Moment,
        until: Moment | None = None,
        *,
        keys: Keys | None = None,
        limits: DiffLimits | None = None,
        database: str | None = None,
    ) -> Diff:
        """Returns the changes from one point in time to another, by default to the present.

        `keys` has the columns that pair the rows of a table, in place of its primary key.
        `database` limits the diff to one database, with the databases within it.
        """
        require("pyiceberg", "pyarrow", "duckdb")
        from quorate._diff.tables import compare

        after = self if until is None else self.at(until)
        return compare(self.at(since), after, keys or {}, limits or DiffLimits(), database=database)

    def restore(
        self, moment: Moment, *, database: str | None = None, table: str | None = None
    ) -> Outcome:
        """Sets the whole catalog back to a point in time, or one `database`, or one `table`.

        The table is "shop.orders", or only its own name if the database is given too. The restore
        drops tables that were created since.
        """
        return Outcome.of(self._all_rows(self._restore(moment, database, table)))

    def plan_restore(
        self, moment: Moment, *, database: str | None = None, table: str | None = None
    ) -> Rows:
        """Returns the rows of `EXPLAIN RESTORE`, and changes nothing."""
        return self._all_rows(f"EXPLAIN {self._restore(moment, database, table)}")

    def _restore(self, moment: Moment, database: str | None, table: str | None) -> str:
        if table is not None and database is None:
            database, dot, table = table.rpartition(".")
            if not dot:
                raise ValueError(f"the table {table!r} lacks its database; write 'shop.orders'")
        parts = [part for part in (self.name, database, table) if part is not None]
        kind = ("CATALOG", "DATABASE", "TABLE")[len(parts) - 1]
        return f"RESTORE {kind} {quoting.name(*parts)} TO {quoting.text(moment_text(moment))}"

    def _on_catalog(self, name: str) -> str:
        return f"{quoting.name(name)} ON CATALOG {quoting.name(self.name)}"

    def _open[Opened: Warehouse](self, warehouse: Opened) -> Opened:
        self._opened.add(warehouse)
        return warehouse


def _time_of(tag: Mapping[str, Any]) -> datetime:
    second = datetime.fromisoformat(f"{tag['Time']}+00:00")
    return second.replace(microsecond=tag["TimeMicros"] % 1_000_000)


def _as_of(moment: Moment | None) -> str:
    return "" if moment is None else f" AS OF {quoting.text(moment_text(moment))}"


def connect(
    url: str | Sequence[str],
    catalog: str = CATALOG,
    *,
    user: str | None = None,
    password: str | None = None,
    token: str | Callable[[], str] | None = None,
    ca_file: str | PathLike[str] | None = None,
    cert_file: str | PathLike[str] | None = None,
    catalog_url: str | None = None,
    properties: Mapping[str, str] | None = None,
    insecure: bool = False,
) -> Connection:
    """Connects to a cluster. `url` is the address of the console, as in "https://fe1:8030".

    With a list of addresses, the calls of a `module` fail over. Statements and the catalog's
    clients stay with the first frontend that answers now.

    Log in with a `token`, with `user` and `password`, or with the certificate in `cert_file`, whose
    key lies beside it. `ca_file` has the CA of the cluster, unless this machine trusts it.
    Without a login, the variable QUORATE_TOKEN counts, over TLS or on this machine. `token` can be
    a function, which a `module` asks again whenever the cluster has refused its last token.
    A password or token goes to another machine only over TLS, unless `insecure` is true.

    The cluster tells the address of its `rest_port`; `catalog_url` replaces that.
    PyIceberg also gets the `properties`, such as "s3.access-key-id".
    """
    cluster = Cluster.of(url, user, password, token, ca_file, cert_file, insecure=insecure)
    if cluster.new_token:
        cluster = replace(cluster, login=replace(cluster.login, token=asked(cluster.new_token)))
    uri = None if catalog_url is None else parsed(catalog_url).geturl()
    if uri and cluster.login.has_secret and not insecure:
        refuse_exposed([uri])

    failures: list[QuorateError] = []
    # Of several frontends, each gets a short time first, so that a hung one delays little.
    rounds = [QUICK_SECONDS] * (len(cluster.urls) > 1) + [None]
    for seconds, first in itertools.product(rounds, range(len(cluster.urls))):
        urls = [*cluster.urls[first:], *cluster.urls[:first]]
        frontend = Frontend(urls[0], cluster.login)
        try:
            found = uri or frontend.catalog_url(seconds or GREETING_SECONDS_MAX)
            _check(frontend, catalog, seconds or STATEMENT_SECONDS_MAX)
        except QuorateError as error:
            if error.code == ACCESS_DENIED:
                raise
            failures.append(error)
            continue
        clients = Clients(catalog, found.rstrip("/"), cluster.login, dict(properties or {}))
        lake = Connection(frontend, clients)
        lake._cluster = replace(cluster, urls=[uri] if uri else urls, has_consoles=not uri)
        return lake
    # A frontend's own refusal says more than the silence of another.
    raise next((error for error in failures if error.code is not None), failures[-1])


def _check(frontend: Frontend, catalog: str, seconds: float) -> None:
    """A wrong login or name, or too old a cluster, fails here and not in the middle of a job."""
    try:
        rows = frontend.run(catalog, VERSION_QUERY, ALL_ROWS, seconds=seconds)
    except QuorateError as error:
        if error.code in (None, ACCESS_DENIED, *MAY_HAVE_RUN) or catalog != CATALOG:
            raise
        active = frontend.modules()
        # Without the catalog, SET CATALOG goes to a module that refuses it.
        if not active.get("has_catalog", True):
            frontend.sets_catalog = False
            return

        # The user of a service needs no lake. Each statement for the lake gets this error again.
        if not active.get("modules"):
            raise
        rows = frontend.run(INTERNAL_CATALOG, VERSION_QUERY, ALL_ROWS, seconds=seconds)

    _releases.check_frontend(frontend.url, rows[0]["Version"])
    if reason := frontend.modules(min(seconds, GREETING_SECONDS_MAX)).get("catalog_too_old"):
        raise QuorateError(reason, UNSUPPORTED)
