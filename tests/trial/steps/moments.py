"""Moments are kept, restored, and treated by engines as if they were the present."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import checks
from engines import ago
from files import Unreadable
from history import Skip
from model import Excepted, Finding, Moment, without
from rest import Refused
from servers import insist, persist
from tools import SqlError, sql

from steps import step
from steps.tables import widen
from steps.writers import open_transaction

TAGS_MAX = 3
# The log's times are rounded, so a time of the trial keeps this distance from each commit.
MARGIN_SECONDS = 0.01


def keep(history, name, tables):
    [position] = [row["Position"] for row in insist("SHOW TAGS FROM lake") if row["Tag"] == name]
    history.model.moments.append(Moment((name, position), tables, name))
    history.say(f"(tag {name} at {position})")
    for oldest in [moment.tag for moment in history.model.moments if moment.tag][:-TAGS_MAX]:
        history.say(f"(drops {oldest})")
        history.drop_tag(oldest)


@step(3)
def tag(history):
    name = history.fresh("tag")
    insist(f"CREATE TAG IF NOT EXISTS {name} ON CATALOG lake")
    keep(history, name, history.model.tables)


@step(3)
def drop_tag(history):
    name = history.choose(moment.tag for moment in history.model.moments if moment.tag)
    history.say(name)
    history.drop_tag(name)


@step(6)
def note_time(history):
    if not history.retention:
        raise Skip
    time.sleep(2 * MARGIN_SECONDS)
    now = ago(MARGIN_SECONDS)
    name, until = f"{now:%Y-%m-%dT%H:%M:%S.%fZ}", now.timestamp() + history.retention
    history.say(name)
    history.model.moments.append(
        Moment((name,), history.model.tables, None, until - MARGIN_SECONDS)
    )


def with_restored(model, moment, table):
    """Returns the tables after RESTORE TABLE. Another one with the name gives it up."""
    tables, other = model.having(table), model.named(table.name)
    if not other or other.uuid == table.uuid:
        return tables
    if earlier := moment.tables.get(other.uuid):
        return tables | {other.uuid: other._replace(name=earlier.name)}
    return without(tables, other.uuid)


@step(4)
def restore(history):
    moment = history.choose(history.model.moments)
    restore_to(history, moment, history.choose(moment.tables.values()))


@step(1)
def restore_narrow(history):
    """A writer uses a widened column, and the table goes back to the time before that."""
    table = history.table(formats=[2])
    if history.versions[table.uuid].columns["v"]["type"] != "int":
        raise Skip
    tag(history)
    widen(history, table)
    checks.present(history)
    open_transaction(history, table, history.new_rows(table))
    restore_to(history, history.model.moments[-1], table)


@step(3)
def restore_in_steps(history):
    """The restore takes the way of a large one, and may lose the leader meanwhile."""
    moment = history.choose(history.model.moments)
    with in_steps(history) as run:
        restore_to(history, moment, None, run)


@contextmanager
def in_steps(history):
    """Yields a function that runs a restore or a merge to its end, one object at a time."""
    leader = history.cluster.leader()
    kills, seconds = history.chance(0.3), history.random.expovariate(10)
    known = {row["Restore"] for row in insist("SELECT * FROM quorate.restores")}

    def end():
        rows = [row for row in sql("SELECT * FROM quorate.restores") if row["Restore"] not in known]
        if rows and rows[-1]["State"] != "FAILED":
            return sql(f"RESUME RESTORE {rows[-1]['Restore']}")
        return None

    def run(statement, frontend):
        with ThreadPoolExecutor() as pool:
            first = pool.submit(sql, statement, frontend=frontend)
            if kills:
                time.sleep(seconds)
                history.say(f"(kills frontend {leader})")
                history.cluster.kill(leader)
                history.cluster.start(leader)
        with suppress(SqlError):
            return first.result()
        history.cluster.fence()
        return persist(end) or first.result()

    insist("ALTER CATALOG lake SET ('restore.step-size' = '1')")
    yield run
    insist("ALTER CATALOG lake SET ('restore.step-size' = '0')")


def restore_to(history, moment, table, run=sql):
    """Restores the table if there is one, or the database, or the catalog."""
    model, before, answer = history.model, history.model.tables, []
    what, tables = history.choose(["CATALOG lake", "DATABASE lake.db"]), moment.tables
    if table and history.chance(0.6):
        what, tables = f"TABLE lake.db.{table.name}", with_restored(model, moment, table)
    statement = f"RESTORE {what} TO '{history.choose(moment.names)}'"
    history.say(statement)
    history.change(lambda: answer.extend(run(statement, frontend=history.frontend)), tables)
    if answer and answer[0]["Tag"] not in ("", "NULL"):
        keep(history, answer[0]["Tag"], before)
    for table in model.tables.values():
        if moment.names in model.registered.get(table.uuid, []):
            model.change_history(table.uuid)
            for key in [key for key in model.replaced if key[0] == table.uuid]:
                model.replaced[key] = model.replaced[key]._replace(displaced=True)
        if model.ruined.get(table.uuid) == Excepted.PURGE:
            try:
                checks.read_head(history, table.name)
            except (Unreadable, Refused) as error:
                raise Finding(f"{table.name} is back without its files: {error}") from None


def in_the_past(history, method, *arguments):
    """The request may fail or succeed. Nothing is excepted for it."""
    moment = history.choose(history.model.moments)
    table = history.table(moment.tables)
    engine = history.engine(method, table, f"lake@{history.choose(moment.names)}")
    history.succeeds(lambda: getattr(engine, method)(table.name, *arguments))


@step(3)
def past_remove_orphans(history):
    in_the_past(history, "remove_orphans", 0)


@step(1)
def past_expire(history):
    in_the_past(history, "expire", 0)


@step(1)
def past_compact(history):
    in_the_past(history, "compact")


@step(1)
def past_purge(history):
    in_the_past(history, "purge")


@step(1)
def past_write(history):
    in_the_past(history, history.choose(["append", "overwrite", "replace"]), {(0, 0)})
