"""Rules refuse the changes that break them, by any engine, and let the other changes pass."""

from collections.abc import Callable

from history import History, describe
from model import Finding
from servers import insist

from steps import step
from steps.rows import some_rows


def expect_refused(history: History, action: Callable[[], None]) -> None:
    if history.change(action):
        raise Finding(f"{history.by} has broken a rule")
    # A refusal by the rule is the success of the step.
    history.errors = [error for error in history.errors if " forbids " not in describe(error)]


def expect_no_objection(history: History) -> None:
    if objections := [text for text in map(describe, history.errors) if "Commit rule" in text]:
        raise Finding(f"a rule objects to an allowed change: {objections[0]}")


@step(2)
def check_rows(history: History) -> None:
    """All ids of a history are positive. Compactions go on under the check."""
    table, ability = history.table(), history.choose(["append", "overwrite", "upsert"])
    engine, rows = history.engine(ability, table), history.new_rows(table)
    write, wrong = getattr(engine, ability), rows | {(-id, v) for id, v in rows}
    history.say(ability)
    rules = "ALTER DATABASE lake.db SET ('rule.rows' = '{}', 'rule.not-null' = '{}')"
    insist(rules.format("id > 0", "on"))
    expect_refused(history, lambda: write(table.name, wrong))
    after = rows if ability == "overwrite" else table.rows | rows
    history.write(lambda: write(table.name, rows), table, after)
    expect_no_objection(history)
    insist(rules.format("off", "off"))


@step(2)
def check_expression(history: History) -> None:
    """The expression sees deleted rows, whether the engine rewrites files or adds delete files."""
    table = history.table()
    engine, (_, ids) = history.engine("delete", table), some_rows(history, table)
    rows, place = history.new_rows(table), f"TABLE lake.db.{table.name}"
    insist(f"CREATE COMMIT RULE IF NOT EXISTS keeps_rows ON {place} CHECK (lost_rows == 0)")
    expect_refused(history, lambda: engine.delete(table.name, ids))
    history.write(lambda: engine.append(table.name, rows), table, table.rows | rows)
    expect_no_objection(history)
    insist("DROP COMMIT RULE IF EXISTS keeps_rows")
