"""The diffs of the package and of the console give the answers of `diff_cases.py`."""

import json
import os
import subprocess
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from by_hand import HandTable
from diff_cases import CASES, Answer
from quorate import Connection, DiffLimits
from waiting import SECONDS_MAX

PRINT_DIFFS = Path(__file__).resolve().parents[2] / "host/console/tests/print-diffs.js"
DATABASES = {name: f"case{at}" for at, name in enumerate(CASES)}
# Python leaves out a table in which nothing differs.
EQUAL = {"problem": None, "rows": [0, 0], "parts": [], "updates": []}
Answers = dict[str, Answer | None]


@pytest.fixture(scope="module")
def answers(lake: Connection) -> Answers:
    """Runs the first half of all cases, then makes the tag `before`, and runs the second half."""
    begun = {}
    for name, db in DATABASES.items():
        lake.sql(f"CREATE DATABASE {db}")
        begun[name] = CASES[name](partial(HandTable, lake, db))
        next(begun[name])
    lake.tag("before")
    return {name: next(steps) for name, steps in begun.items()}


@pytest.fixture(scope="module")
def python(lake: Connection, answers: Answers) -> dict[str, Any]:
    keys = {f"{db}.t": "id" for db in DATABASES.values()}
    return {
        one.name: {
            "problem": one.problem,
            "rows": [one.added, one.deleted],
            "parts": [part.name for part in one.columns + one.definition + one.properties],
            "updates": [(row.before, row.after) for row in one.sample if row.before and row.after],
        }
        for one in lake.diff("before", keys=keys, limits=DiffLimits(tables=len(keys))).tables
    }


@pytest.fixture(scope="module")
def console(lake: Connection, answers: Answers) -> dict[str, Any]:
    command = [os.environ["QUORATE_NODE"], PRINT_DIFFS, lake.console, "lake@before", "lake"]
    return json.loads(subprocess.check_output(command, timeout=SECONDS_MAX))


@pytest.mark.parametrize("name", CASES)
@pytest.mark.parametrize("diff", ["python", "console"])
def test_case(request: pytest.FixtureRequest, answers: Answers, diff: str, name: str) -> None:
    found, wanted = request.getfixturevalue(diff).get(f"{DATABASES[name]}.t", EQUAL), answers[name]
    if diff in wanted.incomplete:
        assert found["problem"] and found["rows"] == [None, None]
        return
    assert (found["problem"], *found["rows"]) == (None, *wanted.rows)
    assert wanted.parts is None or found["parts"] == list(wanted.parts)
    updates = {
        (int(old["id"]), column)
        for old, new in found["updates"]
        for column in old
        if repr(old[column]) != repr(new[column])
    }
    assert updates == {(id, one) for id, columns in wanted.updates.items() for one in columns}
