"""Spark and DuckDB take turns on a table with deletion vectors. A commit is right or refused."""

import itertools
import json
import re
from collections.abc import Iterator
from contextlib import suppress

import checks
from engines import DuckDb, Spark
from files import Unreadable
from history import History, Skip, describe
from model import Finding, Table, without
from ports import BALANCER, MEMBERS
from roster import ENGINES
from servers import ATTEMPTS
from stores import below, local, url_of
from values import rows_of

from steps import branches, step
from steps.rows import raised
from steps.tables import add_table, free_name

PLAYERS = ("spark", "duckdb")
MOVES = {"duckdb": ["delete", "update"] * 3 + ["append"] * 2}
MOVES["spark"] = [*MOVES["duckdb"], "compact"]
# A file needs several rows to get a vector, and later a second one.
ROWS_MIN, APPENDED_ROWS = 5, 10
REFUSAL = re.compile(r"Snapshot (-?\d+) would bring deleted rows back")
DEFINITION = (
    "PARTITIONED BY (p) TBLPROPERTIES ('format-version' = '3', "
    "'write.delete.mode' = 'merge-on-read', 'write.update.mode' = 'merge-on-read')"
)


class Ruined(Exception):
    """The table has met an excepted loss, so the turns end."""


def connect(history: History, player: str) -> Spark | DuckDb:
    frontend = BALANCER if history.chance(0.5) else history.choose(MEMBERS)
    return ENGINES[player](frontend, history.branch or "lake")


def checked(history: History, uuid: str) -> Table:
    checks.present(history)
    if uuid in history.model.ruined:
        raise Ruined
    return history.model.tables[uuid]


def find_or_create(history: History) -> str | None:
    """Returns the UUID of a merge-on-read table of format 3 that has always been partitioned."""
    for table in history.sound(history.model.tables):
        metadata = history.versions[table.uuid].metadata
        first, *later = metadata["partition-specs"]
        # Another step may have set copy-on-write, under which DuckDB deletes nothing.
        mode = metadata.get("properties", {}).get("write.delete.mode")
        if table.format == 3 and mode == "merge-on-read" and first["fields"] and not later:
            history.say(table.name)
            return table.uuid
    name, spark = free_name(history), connect(history, "spark")
    statement = f"CREATE TABLE db.{name} ({spark.dialect.columns(spark.schema)}) {DEFINITION}"
    if version := add_table(history, name, lambda: spark.run(statement)):
        history.model.own_folders[version.uuid] = local(version.metadata["location"])
    return version and version.uuid


def read(history: History, uuid: str, player: str) -> None:
    """The usual check is not enough: PyIceberg applies even a Puffin file's removed vectors."""
    found = []
    for _ in range(ATTEMPTS):
        table, engine = checked(history, uuid), connect(history, player)
        if history.succeeds(lambda by=engine, name=table.name: found.extend(by.read(name))):
            if text := checks.difference(found, table.rows):
                raise Finding(f"{player} reads {text} in {table.name}")
            return
    raise Finding(f"{player} cannot read {table.name}: {history.errors[-1]}")


def refused_rows(history: History, table: Table, snapshot: str) -> list | None:
    """Reads the files that DuckDB has left after a refusal. Returns None if a clean was faster."""
    lists = [file for file in below(history.warehouse) if f"/snap-{snapshot}-" in file]
    if not lists:
        return None
    version, file = history.db.load(table.name), history.folder / f"{snapshot}.metadata.json"
    head = version.snapshots[version.head]
    head["manifest-list"] = url_of(lists[0])
    file.write_text(json.dumps(version.metadata))
    try:
        scan = DuckDb(history.frontend).connection.sql(f"FROM iceberg_scan('{file}')")
        return rows_of(scan.to_arrow_table())
    except Exception:
        try:
            history.files.require(*history.files.tree(head))
        except Unreadable:
            return None
        raise


def judge_refusal(history: History, table: Table, snapshot: str, wanted: frozenset) -> str:
    found = refused_rows(history, table, snapshot)
    if found is None:
        return "refused, and its files are gone"
    if set(found) <= wanted:
        raise Finding(f"snapshot {snapshot} of {table.name} was refused, but brings no row back")
    history.say(f"(refused: {checks.difference(found, wanted)})")
    return "rightly refused"


def choose_move(history: History, table: Table, player: str) -> tuple[str, list, frozenset]:
    """Returns a method of the engine, its arguments, and the rows that it leads to."""
    move = history.choose(MOVES[player]) if len(table.rows) >= ROWS_MIN else "append"
    history.say(f"| {player} {move}")
    if move == "compact":
        return move, [], table.rows
    if move == "append":
        rows = history.new_rows(table, APPENDED_ROWS)
        return move, [rows], table.rows | rows
    # Spark puts the vectors of several files into one Puffin file. DuckDB replaces some of them.
    count = history.random.randint(*((2, 4) if player == "spark" else (1, 3)))
    rows = set(history.random.sample(sorted(table.rows), count))
    history.say(ids := sorted(id for id, _ in rows))
    return move, [ids], table.rows - rows | (raised(rows) if move == "update" else set())


def commit(history: History, table: Table, player: str) -> str:
    """Repeats a move until it is committed, or refused for a lost vector. Returns the outcome."""
    move, arguments, wanted = choose_move(history, table, player)

    def action() -> None:
        getattr(connect(history, player), move)(table.name, *arguments)

    for _ in range(ATTEMPTS):
        if history.succeeds(action):
            history.model.adopt(history.model.having(table.holding(wanted)))
            return f"{move} committed"
        if refusal := REFUSAL.search(describe(history.errors[-1])):
            if player == "spark":
                break
            history.errors.pop()
            return f"{move} {judge_refusal(history, table, refusal[1], wanted)}"
        history.settle([history.model.tables, history.model.having(table.holding(wanted))])
        if checked(history, table.uuid) != table:
            return f"{move} committed"
    raise Finding(f"{player} cannot {move} in {table.name}: {describe(history.errors[-1])}")


def play(history: History, uuid: str, players: Iterator[str], turns: int) -> None:
    for player in itertools.islice(players, turns):
        outcome = commit(history, checked(history, uuid), player)
        place = "a branch" if history.branch else "main"
        history.outcomes[f"turn on {place}: {player} {outcome}"] += 1
        for reader in PLAYERS:
            read(history, uuid, reader)


def play_on_branch(history: History, uuid: str, players: Iterator[str]) -> None:
    name = history.choose(branches.NAMES)
    history.say("| on", name)
    branches.begin_anew(history, name)
    with branches.on(history, name):
        play(history, uuid, players, history.random.randint(2, 4))
    if history.chance(0.7):
        branches.must_merge(history, name)


@step(2)
def take_turns(history: History) -> None:
    if not set(PLAYERS) <= set(history.options.engines):
        raise Skip
    if not (uuid := find_or_create(history)):
        return
    players = itertools.cycle(history.random.sample(PLAYERS, len(PLAYERS)))
    with suppress(Ruined):
        play(history, uuid, players, history.random.randint(1, 3))
        if history.chance(0.6):
            play_on_branch(history, uuid, players)
        play(history, uuid, players, 2)
        # The table would keep the engines that cannot write format 3 from many steps.
        if history.chance(0.5):
            tables, engine = history.model.tables, connect(history, "spark")
            history.say("| drop")
            history.change(lambda: engine.drop(tables[uuid].name), without(tables, uuid))
