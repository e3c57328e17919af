"""A branch of a whole catalog: write, review, and merge."""

from __future__ import annotations

from types import TracebackType

from quorate import quoting
from quorate.clients import Clients, has_open_transaction, require
from quorate.diff import Diff, DiffLimits, Keys
from quorate.errors import QuorateError
from quorate.frontend import ALL_ROWS, Frontend, log
from quorate.results import MergePlan, Outcome, Rows
from quorate.warehouse import Warehouse


class Branch(Warehouse):
    """A writable copy of a catalog.

    The end of a `with` block merges the branch and drops it. If the block or the merge fails, the
    lake stays as it was, and the branch stays for a look.
    """

    def __init__(self, frontend: Frontend, clients: Clients, name: str, with_appends: bool) -> None:
        super().__init__(frontend, clients, f"{clients.name}@{name}")
        self.name = name
        #: The result of the last merge that has changed the lake, or else of the last merge.
        self.merged: Outcome | None = None
        self._lake, self._is_dropped = quoting.name(clients.name), False
        appends = " WITH APPENDS" if with_appends else ""
        self._merge = f"MERGE BRANCH {quoting.name(name)} INTO {self._lake}{appends}"

    def __enter__(self) -> Branch:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if self._is_dropped:
            return
        if error is not None:
            log.warning("The branch %s is not merged, and stays for a look.", self.warehouse)
            return
        self.merge()
        try:
            self.drop()
        except QuorateError as failure:
            # A scheduler would repeat a job that fails here, and so publish its rows twice.
            log.warning("The branch %s is merged, but not dropped: %s", self.warehouse, failure)

    def base(self) -> str:
        """Returns the moment of the lake at which the branch began, or was last merged."""
        for row in self._in_lake(f"SHOW BRANCHES FROM {self._lake}"):
            if row["Name"] == self.name:
                return str(row["Position"])
        raise QuorateError(f"the branch {self.warehouse} does not exist; see SHOW BRANCHES")

    def diff(self, *, keys: Keys | None = None, limits: DiffLimits | None = None) -> Diff:
        """Returns the changes of the branch since its base, without those of the lake since then.

        `keys` has the columns that pair the rows of a table, in place of its primary key.
        """
        require("pyiceberg", "pyarrow", "duckdb")
        from quorate.diff_tables import compare

        frontend, clients = self._frontend, self._clients
        base = Warehouse(frontend, clients, f"{clients.name}@{self.base()}")
        lake = Warehouse(frontend, clients, clients.name)
        return compare(base, self, keys or {}, limits or DiffLimits(), lake)

    def plan_merge(self) -> MergePlan:
        """Tries the merge with the lake's rules, and changes nothing."""
        return MergePlan.of(self._in_lake(f"EXPLAIN {self._merge}"))

    def merge(self) -> Outcome:
        """Gives the lake all changes or none. The branch then begins again at the lake's state."""
        if "duckdb" in vars(self) and has_open_transaction(self.duckdb):
            raise QuorateError(
                f"{self.warehouse} is not merged, because DuckDB has an open transaction whose "
                "writes would be lost; run COMMIT or ROLLBACK first"
            )
        outcome = Outcome.of(self._in_lake(self._merge))
        if outcome.changed or self.merged is None:
            self.merged = outcome
        return outcome

    def drop(self) -> None:
        """Discards the branch with its unmerged changes. A `with` block then merges nothing."""
        # Even if the statement fails, the caller does not want these changes in the lake.
        self._is_dropped = True
        self.close()
        self._in_lake(f"DROP BRANCH IF EXISTS {quoting.name(self.name)} ON CATALOG {self._lake}")

    def _in_lake(self, statement: str) -> Rows:
        return self._frontend.run(self._clients.name, statement, ALL_ROWS)
