"""Runs each cell of the table in docs/engines/clients.md."""

import unittest
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import iceberg_go
from clients import COLUMNS, duck, pyiceberg, rows
from polars_sail_dlt import dlt_load, polars_read, polars_write, sail
from tools import sql

PAGE = Path(__file__).parents[2] / "docs/engines/clients.md"
# The warehouse for the last words of a task.
PLACES = {"main": "lake", "branch": "lake@dev", "tag": "lake@old", "snapshots": "lake"}

Rows = list[tuple[int, float]]


def of(*ids: int) -> Rows:
    return [(id, 10.0 * id) for id in ids]


def values(records: list[dict[str, Any]]) -> Rows:
    return sorted((record["id"], record["total"]) for record in records)


class Client:
    """A client of one table. It has a method for each task that it can run."""

    def __init__(self, warehouse: str, name: str) -> None:
        self.warehouse, self.name = warehouse, name

    def load(self) -> Any:
        return pyiceberg(0, self.warehouse).load_table(self.name)


class PyIceberg(Client):
    def read(self) -> Rows:
        return values(self.load().scan().to_arrow().to_pylist())

    def append(self, id: int) -> None:
        self.load().append(rows(id))

    def create(self, id: int) -> None:
        pyiceberg(0, self.warehouse).create_table(self.name, COLUMNS).append(rows(id))

    def expire(self) -> None:
        self.load().maintenance.expire_snapshots().older_than(datetime.now(UTC)).commit()


class Sql(Client):
    USING = ""

    def run(self, statement: str) -> Rows:
        raise NotImplementedError

    def read(self) -> Rows:
        return self.run(f"SELECT id, total FROM lake.{self.name} ORDER BY id")

    def append(self, id: int) -> None:
        self.run(f"INSERT INTO lake.{self.name} VALUES ({id}, {10 * id})")

    def create(self, id: int) -> None:
        self.run(f"CREATE TABLE lake.{self.name} (id BIGINT, total DOUBLE) {self.USING}")
        self.append(id)


class DuckDB(Sql):
    def run(self, statement: str) -> Rows:
        with duck(0, self.warehouse) as connection:
            return connection.execute(statement).fetchall()


class Sail(Sql):
    USING = "USING iceberg"

    def run(self, statement: str) -> Rows:
        found = sail(0, self.warehouse, statement).to_pylist()
        return [tuple(record.values()) for record in found]


class Polars(Client):
    def read(self) -> Rows:
        return values(polars_read(0, self.warehouse, self.name).to_pylist())

    def append(self, id: int) -> None:
        polars_write(0, self.warehouse, self.name, rows(id), "append")


class Dlt(Client):
    def append(self, id: int) -> None:
        (warehouse,) = sql("SELECT Location FROM quorate.warehouses")
        dlt_load(0, self.warehouse, self.name, rows(id), warehouse["Location"] + "/dlt")

    create = append


class Go(Client):
    def run(self, *task: object, **given: Any) -> Any:
        return iceberg_go.run(0, self.warehouse, self.name, *task, **given)

    def read(self) -> Rows:
        return values(self.run("read").to_pylist())

    def append(self, id: int) -> None:
        self.run("append", rows=rows(id))

    def create(self, id: int) -> None:
        self.run("create", rows=rows(id))
        self.append(id)

    def expire(self) -> None:
        self.run("expire", 0)


CLIENTS = {one.__name__.lower(): one for one in (PyIceberg, DuckDB, Polars, Sail, Dlt)}
CLIENTS["iceberg-go"] = Go


def cells() -> Iterator[tuple[str, str, str]]:
    """Returns the client, the task and the outcome of each cell."""
    (table,) = [part for part in PAGE.read_text().split("\n\n") if part.startswith("| task |")]
    head, _, *lines = [line.strip("| ").split(" | ") for line in table.splitlines()]
    for task, *outcomes in lines:
        for client, outcome in zip(head[1:], outcomes, strict=True):
            yield client.split()[0].lower(), task, outcome


class Clients(unittest.TestCase):
    def test_each_cell_of_the_manual_is_true(self) -> None:
        for number, (client, task, outcome) in enumerate(cells()):
            with self.subTest(f"{client}: {task}"), ExitStack() as ending:
                self.assertEqual(hasattr(CLIENTS[client], task.split()[0]), outcome != "–")
                if outcome != "–":
                    ending.callback(sql, "DROP TAG IF EXISTS old ON CATALOG lake")
                    ending.callback(sql, "DROP BRANCH IF EXISTS dev ON CATALOG lake")
                    self.check(CLIENTS[client], f"cell{number}", task, outcome)

    def prepare(self, space: str, task: str) -> dict[str, Rows]:
        """Makes a table whose past differs from its present. Returns its rows by warehouse."""
        pyiceberg(0).create_namespace(space)
        table = pyiceberg(0).create_table(f"{space}.t", COLUMNS)
        table.append(rows(1))
        table.append(rows(2))
        if task == "expire in main":
            return {"lake": of(1, 2)}
        sql("CREATE TAG old ON CATALOG lake", "CREATE BRANCH dev ON CATALOG lake")
        table.overwrite(rows(3))
        wanted = {"lake": of(3), "lake@dev": of(1, 2), "lake@old": of(1, 2)}
        if task == "expire on a branch":
            PyIceberg("lake@dev", f"{space}.t").append(4)
            wanted["lake@dev"] += of(4)
        return wanted

    def check(self, kind: Any, space: str, task: str, outcome: str) -> None:
        verb, place = task.split()[0], PLACES[task.split()[-1]]
        wanted, name = self.prepare(space, task), f"{space}.t"
        client = kind(place, f"{space}.new" if verb == "create" else name)
        arguments = [9] if verb in ("append", "create") else []
        if outcome == "refused":
            with self.assertRaisesRegex(Exception, REFUSALS):
                getattr(client, verb)(*arguments)
        else:
            found = getattr(client, verb)(*arguments)
            if verb == "read":
                self.assertEqual(found, wanted[place])
            elif verb == "append":
                wanted[place] += of(9)
            elif verb == "expire":
                self.assertEqual(len(client.load().snapshots()), {"yes": 1, "in part": 2}[outcome])
        for warehouse, expected in wanted.items():
            self.assertEqual(PyIceberg(warehouse, name).read(), expected, warehouse)
        if verb == "create":
            sql("MERGE BRANCH dev INTO lake")
            self.assertEqual(PyIceberg("lake", client.name).read(), of(9))


# The catalog refuses, or the client sees that the catalog does not offer or allow the request.
REFUSALS = "only be read|403 Forbidden|Cannot remove snapshot|not support|gc.enabled|GC is disabled"
