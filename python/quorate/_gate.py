"""Decides whether a branch may be merged. An incomplete diff counts against the branch."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass

from quorate.diff import Diff
from quorate.results import MergePlan

Check = Callable[[Diff], bool]


@dataclass(frozen=True)
class Gate:
    check: Check | None
    may_empty: Collection[str]
    allow_warnings: bool

    def objections(self, diff: Diff, plan: MergePlan) -> list[str]:
        found = [*diff.problems, *self._to_tables(diff), *self._to_plan(plan)]
        # The caller's own check never meets a missing number.
        if not found and self.check is not None and not self.check(diff):
            return ["the check has not returned True"]
        return found

    def _to_tables(self, diff: Diff) -> Iterator[str]:
        for table in diff.tables:
            if table.problem:
                yield f"{table.name}: {table.problem}"
            elif table.rows_after == 0 and table.rows_before and table.name not in self.may_empty:
                yield f"{table.name} loses all its rows"
            elif table.kind == "table" and table.rows_after is None and self.check:
                yield f"{table.name}: the number of its rows is unknown; compact the table first"

    def _to_plan(self, plan: MergePlan) -> Iterator[str]:
        passing = {None, "remark", "warning"} if self.allow_warnings else {None, "remark"}
        failing = [one for one in plan.changes if one.finding not in passing]
        for one in failing:
            name = ".".join(filter(None, (one.database, one.name)))
            verdict = None if one.rules == "passed" else one.rules
            yield f"{name}: {verdict or f'{one.finding}: {one.conflict or one.note}'}"
        if not failing and not self.allow_warnings:
            yield from plan.warnings
