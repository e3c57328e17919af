"""Runs the caller's own check of a diff, and notices if it has relied on an unknown number."""

from collections.abc import Callable
from dataclasses import replace

from quorate.diff import Diff, TableDiff

Check = Callable[[Diff], bool]


def objections_of(check: Check, diff: Diff) -> list[str]:
    """A test such as `not table.updated` is true for None, so the result alone proves nothing."""
    missed: set[str] = set()
    watched = replace(diff, tables=tuple(_watched(table, missed) for table in diff.tables))
    try:
        found = [] if check(watched) else ["the check has not returned True"]
    except TypeError:
        if not missed:
            raise
    return sorted(missed) or found


def _cures(table: TableDiff) -> dict[str, str]:
    """Returns a cure for each number of a complete diff that is None, but need not be 0."""
    totals = ("rows_before", "rows_after") if table.kind == "table" else ()
    cures = dict.fromkeys(totals, "compact the table first, or check added and deleted")
    if table.added and table.deleted:
        cures["updated"] = "name the table's key in keys"
    return {name: cure for name, cure in cures.items() if getattr(table, name) is None}


def _watched(table: TableDiff, missed: set[str]) -> TableDiff:
    if not (cures := _cures(table)):
        return table

    class Watched(TableDiff):
        def __getattribute__(self, name: str) -> object:
            if name in cures:
                missed.add(f"{table.name}: the check reads {name}, which is unknown; {cures[name]}")
            return getattr(table, name)

        # Printing relies on no number.
        def __str__(self) -> str:
            return str(table)

        def __repr__(self) -> str:
            return repr(table)

    return Watched(**vars(table))
