"""A branch of a whole catalog: write, review, and merge."""

from __future__ import annotations

import sys
from collections.abc import Collection, Set
from dataclasses import replace
from types import TracebackType
from typing import Any

from quorate import _versions, quoting
from quorate._gate import Gate
from quorate._gate_check import Check
from quorate.clients import Clients, has_open_transaction, require
from quorate.diff import Diff, DiffLimits, Keys
from quorate.errors import CONFLICT, GateFailed, QuorateError
from quorate.frontend import ALL_ROWS, Frontend, log
from quorate.results import MergePlan, Outcome, Rows
from quorate.warehouse import Warehouse

# The sign between the name and the id of a branch.
PIN = "~"
# The number of reasons in the error of a gate.
REASONS_MAX = 20


class Branch(Warehouse):
    """A writable copy of a catalog.

    The end of a `with` block merges the branch and drops it. If the block or the merge fails, the
    lake stays as it was, and the branch stays for a look. If another run replaces the branch, this
    object and its clients fail, and leave the new branch alone.

    A branch from `open_branch` is merged only with a version, a passed `gate` or `merge`. Without
    these, its block leaves the branch as it is, and fails if the branch was written meanwhile.
    """

    def __init__(self, frontend: Frontend, clients: Clients, name: str, with_appends: bool) -> None:
        self.name = name.partition(PIN)[0]
        super().__init__(frontend, clients, f"{clients.name}@{self.name}")
        #: A name such as "nightly~4711", which never means a later branch of the same name.
        self.pinned_name = name
        self.pinned_warehouse = f"{clients.name}@{name}"
        #: The result of the last merge that has changed main, or else of the last merge.
        self.merged: Outcome | None = None
        self._lake, self._is_dropped = quoting.name(clients.name), False
        self._with_appends = with_appends
        self._reviewed: str | None = None
        self._has_failed_gate = False
        # For a branch from `open_branch`, its version when it was opened or last merged.
        self._opened_version: str | None = None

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
        if self._opened_version and self._reviewed is None and not self._has_failed_gate:
            self._check_unwritten()
            if self.merged is None:
                return
            # The block has called `merge` itself. A later write must not be published here.
            self._reviewed = self._opened_version

        # Without a gate too, a write that follows the merge must not go with the branch.
        version = self._reviewed or (self._namesake() or {}).get("Version")
        self.merge()
        try:
            self.drop(version=version and _versions.after_merge(version))
        except QuorateError as failure:
            # A scheduler would repeat a job that fails here, and so publish its rows twice.
            log.warning("The branch %s is merged, but not dropped: %s", self.warehouse, failure)

    def base(self) -> str:
        """Returns the point in time of main at which the branch began, or was last merged."""
        return str(self._row()["Position"])

    def diff(
        self,
        *,
        keys: Keys | None = None,
        limits: DiffLimits | None = None,
        database: str | None = None,
    ) -> Diff:
        """Returns the changes of the branch since its base, without those of main since then.

        `keys` has the columns that pair the rows of a table, in place of its primary key.
        `database` limits the diff to one database, with the databases within it.
        """
        return self._diff(keys or {}, limits or DiffLimits(), database=database)

    def plan_merge(self) -> MergePlan:
        """Tries the merge with the rules of main, and changes nothing."""
        # A plan without rows would name no version.
        version = self._row()["Version"]
        plan = self._plan(None)
        return replace(plan, version=plan.version or version)

    def gate(
        self,
        check: Check | None = None,
        *,
        keys: Keys | None = None,
        limits: DiffLimits | None = None,
        may_empty: str | Collection[str] = (),
        allow_warnings: bool = False,
    ) -> str:
        """Prints the diff, and returns the version of the branch if it may be merged.

        Raises `GateFailed` unless the diff is complete, no table except those in `may_empty` loses
        all rows, the dry run is clean, and `check(diff)` is true without reading an unknown number.
        From then on, this object merges only that version, and only if main gets what the diff has.
        """
        self._has_failed_gate = True
        diff = self._diff(keys or {}, limits or DiffLimits(), checks_files=True)
        encoding = getattr(sys.stdout, "encoding", None) or "utf-8"
        print(str(diff).encode(encoding, "backslashreplace").decode(encoding), flush=True)
        assert diff.version is not None, "the diff of a branch has its version"
        gate = Gate(check, [may_empty] if isinstance(may_empty, str) else may_empty, allow_warnings)
        version = diff.version
        review = gate.review(diff, self._plan(version))
        reasons = review.objections
        if review.relies_on_main and not reasons:
            version += _versions.SAME_ROWS
            reasons = list(gate.objections_to_plan(self._plan(version)))
        if reasons:
            if more := len(reasons[REASONS_MAX:]):
                reasons[REASONS_MAX:] = [f"and {more} more"]
            raise GateFailed(f"{self.warehouse} has not passed the gate: {'; '.join(reasons)}")
        self._reviewed = version
        self._has_failed_gate = False
        return version

    def merge(self, version: str | None = None) -> Outcome:
        """Gives main all changes or none. The branch then begins again at the state of main.

        Fails with 1020 unless the branch has this `version`, or else the one that `gate` has seen,
        and main gets what the diff of that version has.
        """
        if "duckdb" in vars(self) and has_open_transaction(self.duckdb):
            raise QuorateError(
                f"{self.warehouse} is not merged, because DuckDB has an open transaction whose "
                "writes would be lost; run COMMIT or ROLLBACK first"
            )
        if version is None and self._has_failed_gate:
            raise GateFailed(f"{self.warehouse} is not merged, because its last gate has failed")
        version = self._reviewed if version is None else _versions.tidied(version)
        # The version is read first, so that no write after the merge counts as merged.
        row = self._namesake() if self._opened_version and version is None else None
        outcome = Outcome.of(self._in_lake(self._merging(version)))
        if row is not None:
            self._opened_version = _versions.after_merge(row["Version"])
        if version is not None:
            self._reviewed = _versions.after_merge(version)
            self._has_failed_gate = False
        if outcome.changed or self.merged is None:
            self.merged = outcome
        return outcome

    def drop(self, version: str | None = None) -> None:
        """Discards the branch with its unmerged changes. A `with` block then merges nothing.

        With a `version`, fails with 1020 if the branch has another one.
        """
        # Even if the statement fails, the caller does not want these changes in the lake.
        self._is_dropped = True
        self.close()
        version = None if version is None else _versions.tidied(version)
        name = quoting.name(self.pinned_name)
        self._in_lake(f"DROP BRANCH IF EXISTS {name} ON CATALOG {self._lake}{_condition(version)}")

    def _open(self, version: str | None) -> None:
        """Ties this object to the branch that has its name now, and its merge to a version."""
        version = None if version is None else _versions.tidied(version)
        found = self._row()["Version"]
        if version is not None and version.removesuffix(_versions.SAME_ROWS) != found:
            why = f"has version {found}, not {version}; review it again"
            raise QuorateError(f"the branch {self.warehouse} {why}", CONFLICT)
        self._reviewed, self._opened_version = version, found
        self.pinned_name = self._pinned(found)
        self.pinned_warehouse = f"{self._clients.name}@{self.pinned_name}"

    def _check_unwritten(self) -> None:
        """A job whose writes nobody publishes must not end as a success."""
        if self._row()["Version"] != self._opened_version:
            raise QuorateError(
                f"{self.warehouse} has changed since it was opened, and these changes are not "
                "merged. They stay on the branch. To publish them, call gate() or merge() at the "
                "end of the block; to keep them there, use the branch without `with`"
            )

    def _pinned(self, version: str) -> str:
        return f"{self.name}{PIN}{version.partition('.')[0]}"

    def _namesake(self) -> dict[str, Any] | None:
        rows = self._in_lake(f"SHOW BRANCHES FROM {self._lake}")
        return next((row for row in rows if row["Name"] == self.name), None)

    def _row(self) -> dict[str, Any]:
        if (row := self._namesake()) is None:
            raise QuorateError(f"the branch {self.warehouse} does not exist; see SHOW BRANCHES")
        if self.pinned_name not in (self.name, self._pinned(row["Version"])):
            why = "was replaced, perhaps by another run of the job; leave it to that run"
            raise QuorateError(f"the branch {self.warehouse} {why}", CONFLICT)
        return row

    def _diff(
        self,
        keys: Keys,
        limits: DiffLimits,
        only: Set[str] = frozenset(),
        checks_files: bool = False,
        database: str | None = None,
    ) -> Diff:
        require("pyiceberg", "pyarrow", "duckdb")
        from quorate._diff.tables import compare

        first = self._row()
        frontend, clients = self._frontend, self._clients
        base = Warehouse(frontend, clients, f"{clients.name}@{first['Position']}")
        lake = Warehouse(frontend, clients, clients.name)
        diff = compare(base, self, keys, limits, lake, only, checks_files, database)
        diff = replace(diff, version=first["Version"])
        if self._row()["Version"] == diff.version:
            return diff
        problem = "the branch has changed during the diff; stop its writers, and repeat the diff"
        return replace(diff, problems=(*diff.problems, problem))

    def _plan(self, version: str | None) -> MergePlan:
        return MergePlan.of(self._in_lake(f"EXPLAIN {self._merging(version)}"))

    def _merging(self, version: str | None) -> str:
        name = quoting.name(self.pinned_name)
        appends = " WITH APPENDS" if self._with_appends else ""
        return f"MERGE BRANCH {name} INTO {self._lake}{appends}{_condition(version)}"

    def _in_lake(self, statement: str) -> Rows:
        return self._frontend.run(self._clients.name, statement, ALL_ROWS)


def _condition(version: str | None) -> str:
    return "" if version is None else f" IF VERSION {quoting.text(version)}"
