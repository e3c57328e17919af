"""Engines work on branches of the lake, and the branches are merged or dropped."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

import checks
from history import History, Skip
from model import Branch, Finding, Model, Table, without
from rest import Database
from servers import insist
from stores import local
from tools import sql

from steps import adoption, cluster, moments, rows, step, tables, upkeep

# There are few names, so that new branches get those of dropped ones.
NAMES = ("dev", "feature/v1.2+b:7")
# A merge may meet an election, or the end of a large merge that has failed.
MERGE_ATTEMPTS = 5
Step = Callable[[History], None]


def expire(history: History) -> None:
    tables.alter(history, history.table(), "expire", 0)


def remove_orphans(history: History) -> None:
    tables.alter(history, history.table(), "remove_orphans", 0)


WRITES = [rows.append, rows.append, rows.overwrite, rows.delete, rows.update, rows.upsert]
DEFINITIONS = [tables.create, tables.rename, tables.drop, tables.change_column, rows.replace]
PROCEDURES = [expire, remove_orphans, remove_orphans, upkeep.compact, tables.purge]


@contextmanager
def on(history: History, name: str) -> Iterator[None]:
    """Turns the steps of the lake to a branch. No exception that they note there counts."""
    lake, db, versions = history.model, history.db, history.versions
    history.branch, history.model, history.versions = f"lake@{name}", Model(), {}
    history.model.tables, history.model.ruined = lake.branches[name].tables, dict(lake.ruined)
    try:
        history.db = Database(history.frontend, history.branch)
        checks.present(history)
        yield
        lake.branches[name] = lake.branches[name]._replace(tables=history.model.tables)
    finally:
        history.branch, history.model, history.db, history.versions = None, lake, db, versions


def work(history: History, name: str, kinds: list[Step]) -> None:
    kind = history.choose(kinds)
    history.say(kind.__name__)
    with on(history, name):
        kind(history)


def begin(history: History, name: str, base: dict) -> None:
    history.model.branches[name] = Branch(history.fresh("life"), base, base)


def begin_anew(history: History, name: str) -> None:
    history.drop_branch(name)
    insist(f"CREATE BRANCH IF NOT EXISTS `{name}` ON CATALOG lake")
    begin(history, name, history.model.tables)


@step(3)
def create_branch(history: History) -> None:
    model = history.model
    name = history.choose(name for name in NAMES if name not in model.branches)
    moment = history.choose([None, None, *(one for one in model.moments if one.tag)])
    since = f"AS OF '{history.choose(moment.names)}'" if moment else ""
    history.say(name, since)
    insist(f"CREATE BRANCH IF NOT EXISTS `{name}` ON CATALOG lake {since}")
    begin(history, name, (moment or model).tables)
    for others in model.registered.values():
        if moment and moment.names in others:
            others.append(model.branches[name].life)


@step(1)
def drop_branch(history: History) -> None:
    name = history.choose(history.model.branches)
    history.say(name)
    history.drop_branch(name)


@step(10)
def branch_write(history: History) -> None:
    kinds = [*WRITES, *DEFINITIONS, adoption.adopt_file, rows.read, rows.read, rows.read]
    work(history, history.choose(history.model.branches), kinds)


@step(6)
def branch_procedure(history: History) -> None:
    work(history, history.choose(history.model.branches), PROCEDURES)


def merged(lake: dict, branch: Branch) -> dict | None:
    """Returns the only tables to which a merge may lead, or None if the merge must be refused."""
    result = lake | without(branch.tables, *branch.base)
    for uuid, base in branch.base.items():
        ours, theirs = lake.get(uuid), branch.tables.get(uuid)
        if ours and ours.entry != base.entry:
            ours = None
        if theirs == base or not (ours or theirs):
            continue
        is_append = theirs and theirs.rows >= base.rows
        if not ours or (ours.rows != base.rows and not is_append):
            return None
        if theirs:
            name = ours.name if theirs.name == base.name else theirs.name
            kept = ours.rows - (base.rows - theirs.rows)
            result[uuid] = ours._replace(name=name, rows=kept | (theirs.rows - base.rows))
        else:
            del result[uuid]
    return result if len({table.name for table in result.values()}) == len(result) else None


def position(name: str) -> str:
    return insist(f"SELECT Position FROM quorate.branches WHERE Name = '{name}'")[0]["Position"]


def merge(history: History, name: str, run: Callable = sql) -> bool:
    """Returns whether a merge took effect. Without an answer, the branch's new position tells."""
    model, answer = history.model, []
    before, after, began = model.tables, merged(model.tables, model.branches[name]), position(name)
    statement = f"MERGE BRANCH `{name}` INTO lake WITH APPENDS"
    history.say(statement)
    if not history.succeeds(lambda: answer.extend(run(statement, frontend=history.frontend))):
        history.cluster.fence()
        if position(name) == began:
            return False
    if after is None:
        raise Finding(f"{name} was merged in spite of a conflict")
    model.adopt(after)
    begin(history, name, after)
    for table in without(after, *before).values():
        model.own_folders[table.uuid] = local(history.db.load(table.name).metadata["location"])
    if answer and answer[0]["Tag"] not in ("", "NULL"):
        moments.keep(history, answer[0]["Tag"], before)
    return True


def must_merge(history: History, name: str) -> None:
    if not any(merge(history, name) for _ in range(MERGE_ATTEMPTS)) and not history.model.ruined:
        raise Finding(f"a merge without a conflict fails: {history.errors[-1]}")


@step(3)
def merge_branch(history: History) -> None:
    name = history.choose(history.model.branches)
    merge(history, name)
    # A conflict stays, and would keep the name from the other steps.
    if history.errors and history.chance(0.7):
        history.drop_branch(name)


@step(4)
def publish(history: History) -> None:
    """Both sides do only what a merge allows. The merge may take steps, and lose the leader."""
    name, appends = history.choose(NAMES), history.chance(0.3)
    begin_anew(history, name)
    for _ in range(3):
        with suppress(Skip):
            work(history, name, [rows.append] if appends else WRITES + DEFINITIONS + PROCEDURES)
    for kind in [history.choose(WRITES) if appends else upkeep.compact, upkeep.expire]:
        with suppress(Skip):
            history.say(kind.__name__)
            kind(history)
            checks.present(history)
    history.by, history.errors = None, []
    for row in insist(f"EXPLAIN MERGE BRANCH `{name}` INTO lake WITH APPENDS"):
        if row["Conflict"] not in ("", "NULL") and not history.model.ruined:
            raise Finding(f"a merge has a conflict without a cause: {row}")
    if history.chance(0.3):
        with moments.in_steps(history) as run:
            if merge(history, name, run):
                return
    must_merge(history, name)


@step(1)
def outlive_branch(history: History) -> None:
    """A backup has a branch. The lake gets its rows, replaces them, and expires the snapshots."""
    name, uuid = history.choose(NAMES), history.table().uuid

    def table() -> Table:
        return history.table({uuid: history.model.tables[uuid]})

    begin_anew(history, name)
    with on(history, name):
        rows.overwrite(history, table())
    cluster.backup(history)
    with on(history, name):
        rows.overwrite(history, table())
    merge(history, name)
    history.drop_branch(name)
    for kind in (rows.overwrite, upkeep.expire):
        checks.present(history)
        kind(history, table())
