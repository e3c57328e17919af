"""Runs the caller's own check of a diff, and notices on which numbers the check relies."""

from collections.abc import Callable
from dataclasses import dataclass, field, replace

from quorate.diff import Diff, TableDiff

Check = Callable[[Diff], bool]


@dataclass
class CheckResult:
    objections: list[str] = field(default_factory=list)
    #: The check has read a number that holds only while main keeps the rows of a table.
    relies_on_main: bool = False


def run_check(check: Check, diff: Diff) -> CheckResult:
    """A test such as `not table.updated` is true for None, so the result alone proves nothing."""
    missed: set[str] = set()
    result = CheckResult()
    watched = replace(diff, tables=tuple(_watched(table, missed, result) for table in diff.tables))
    try:
        found = [] if check(watched) else ["the check has not returned True"]
    except TypeError:
        if not missed:
            raise
    return replace(result, objections=sorted(missed) or found)


def _cures(table: TableDiff) -> dict[str, str]:
    """Returns a cure for each number of a complete diff that is None, but need not be 0."""
    totals = ("rows_before", "rows_after") if table.kind == "table" else ()
    cures = dict.fromkeys(totals, "compact the table first, or check added and deleted")
    if table.added and table.deleted:
        cures["updated"] = "name the table's key in keys"
    return {name: cure for name, cure in cures.items() if getattr(table, name) is None}


def _numbers_of_main(table: TableDiff) -> tuple[str, ...]:
    """Returns the numbers that a writer in main can outdate without a conflict of the merge."""
    if table.may_rebase:
        return "rows_before", "rows_after"
    if table.kind == "table" and table.change == "changed" and table.added == table.deleted == 0:
        return "rows_before", "rows_after", "has_rows_after"
    return ()


def _watched(table: TableDiff, missed: set[str], result: CheckResult) -> TableDiff:
    cures, of_main = _cures(table), _numbers_of_main(table)
    if not cures and not of_main:
        return table

    class Watched(TableDiff):
        def __getattribute__(self, name: str) -> object:
            if name in cures:
                missed.add(f"{table.name}: the check reads {name}, which is unknown; {cures[name]}")
            if name in of_main:
                result.relies_on_main = True
            return getattr(table, name)

        # Printing relies on no number.
        def __str__(self) -> str:
            return str(table)

        def __repr__(self) -> str:
            return repr(table)

    return Watched(**vars(table))
