"""Writes random histories, and prints their differences by DuckDB's EXCEPT ALL as JSON.

Usage: diffs.py CONSOLE_URL SEEDS
"""

import json
import sys
from pathlib import Path
from typing import Any

from cells import text

ROOT = Path(__file__).parents[3]
sys.path += [str(ROOT / "python"), str(ROOT / "tests/wheel")]

import quorate  # noqa: E402
from histories import History, begin  # noqa: E402

STEPS = 12
CASES: list[dict[str, Any]] = []


def expect(history: History, states: list[str], old: str, new: str) -> None:
    """Notes the difference of two relations, which the table has in two states of the catalog."""

    def surplus(more: str, less: str) -> list[list[str | None]]:
        rows = history.surplus(more, less).to_pylist(maps_as_pydicts="strict")
        return [[text(value) for value in row.values()] for row in rows]

    sizes = [history.run(f"SELECT count(*) FROM {one}").fetchall()[0][0] for one in (old, new)]
    case = {"names": history.name.split("."), "states": states, "sizes": sizes}
    CASES.append(case | {"added": surplus(new, old), "deleted": surplus(old, new)})


def replace(history: History, before: str, after: str) -> None:
    """Replaces the table as dbt does. Its columns get other ids, and `id` gets another type."""
    history.keep_copy(history.table)
    history.update()
    history.keep_copy(history.table)
    old, new = history.copies[-2:]
    columns = ", ".join([*reversed(history.columns), "id::DECIMAL(12, 1) AS id"])
    history.run(f"DROP TABLE {history.table}")
    history.run(f"CREATE TABLE {history.table} AS SELECT {columns} FROM {new}")
    expect(history, [before, after], f"(SELECT {columns} FROM {old})", history.table)


def write(lake: quorate.Connection, seed: int) -> None:
    db = f"random{seed}"
    lake.sql(f"CREATE DATABASE {db}")
    history, is_branch = begin(lake, db, seed)

    def freeze(number: int) -> str:
        history.keep_copy(history.table)
        return f"lake@{lake.tag(f'{db}-{number}').name}"

    states = [freeze(0)]
    for number in range(1, STEPS + 1):
        history.random.choice(history.steps)()
        # A branch has no points in time, so only its last state can be compared later.
        if not is_branch:
            states.append(freeze(number))
            for at in {number - 1, history.random.randrange(number)}:
                expect(history, [states[at], states[-1]], history.copies[at], history.table)
    if is_branch:
        expect(history, [states[0], f"lake@{db}"], history.copies[0], history.table)
    else:
        replace(history, states[-1], "lake")


with quorate.connect(sys.argv[1]) as connection:
    for one in range(int(sys.argv[2])):
        write(connection, one)
print(json.dumps(CASES))
