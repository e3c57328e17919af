"""Two runs of a job use one branch name. Main gets exactly a reviewed state, or nothing."""

import functools
import io
from collections.abc import Callable
from contextlib import ExitStack, redirect_stdout, suppress

import checks
import quorate
from engines import DuckDb, Engine, PyIceberg
from history import History, Skip, describe
from model import Finding, Table
from ports import MEMBERS, address
from quorate.errors import CONFLICT
from servers import ATTEMPTS, insist
from stores import PROPERTIES, bucket

from steps import branches, moments, step
from steps.rows import some_rows

NAME = "nightly"
# The share of actions after which the other job goes on.
SWITCHES = (0.05, 0.15, 0.5)
# The other job can do most harm between a gate and its merge.
SWITCHES_AFTER_GATE = 0.7


def versions() -> list[str]:
    return [row["Version"] for row in insist("SHOW BRANCHES FROM lake") if row["Name"] == NAME]


class Job:
    """One run with the Python package. The model alone says which of its actions must fail."""

    def __init__(self, history: History, label: str, ending: ExitStack) -> None:
        self.history, self.label, self.ending = history, label, ending
        self.lake = self.branch = self.life = self.version = None
        # By table. They stay connected when the other job replaces the branch.
        self.engines: dict[str, tuple[str, Engine]] = {}
        # The reason why the job may not merge its branch.
        self.objection: str | None = "no gate"
        self.script = [self.start, *[self.write] * history.random.randint(1, 2), self.gate]
        self.script += history.choose([[], [], [self.write], [self.write, self.gate]])
        self.script += history.choose(
            [
                [self.leave_block],
                [self.leave_block],
                [self.merge, self.drop],
                [self.merge, self.write, self.leave_block],
                [self.hand_over, self.drop],
                [self.drop],
            ]
        )

    @property
    def owns_branch(self) -> bool:
        branch = self.history.model.branches.get(NAME)
        return bool(branch) and branch.life == self.life

    def act(self) -> None:
        history, action = self.history, self.script.pop(0)
        history.say(f"| {self.label} {action.__name__}")
        is_replaced, before = self.life and not self.owns_branch, versions()
        outcome = action()
        history.say(f"({outcome})")
        who = "replaced job" if is_replaced else "job"
        history.outcomes[f"{who}: {action.__name__} {outcome}"] += 1
        after = versions()
        if is_replaced and after != before:
            raise Finding(f"a replaced job has changed {NAME} from {before} to {after}")
        if bool(after) != (NAME in history.model.branches):
            raise Finding(f"{NAME} {'stays' if after else 'is gone'} after {action.__name__}")
        checks.present(history)
        checks.branches(history)

    def must_succeed(self, action: Callable[[], object]) -> None:
        for _ in range(ATTEMPTS):
            if self.history.succeeds(action):
                return
            self.history.cluster.fence()
        raise Finding(f"job {self.label} fails: {describe(self.history.errors[-1])}")

    def must_fail(self, action: Callable[[], object], why: str, sign: str = "") -> str:
        """Repeats an action until its error has this sign, and so is not that of an election."""
        history = self.history
        for _ in range(ATTEMPTS):
            if history.succeeds(action):
                raise Finding(f"job {self.label} succeeds in spite of {why}")
            if sign in describe(history.errors[-1]):
                history.errors.pop()
                return f"refused for {why}"
            history.cluster.fence()
        raise Finding(f"the error for {why} lacks {sign!r}: {describe(history.errors[-1])}")

    def must_be_shut_out(self, action: Callable[[], object]) -> str:
        if NAME in self.history.model.branches:
            return self.must_fail(action, "a newer branch", f"ERROR {CONFLICT}")
        return self.must_fail(action, "a dropped branch", NAME)

    def start(self) -> str:
        history = self.history
        url = f"http://{address(history.choose(MEMBERS), 'http_port')}"

        def replace() -> None:
            self.lake = self.ending.enter_context(quorate.connect(url, properties=PROPERTIES))
            self.branch = self.lake.branch(NAME, replace=True)

        self.must_succeed(replace)
        branches.begin(history, NAME, history.model.tables)
        self.life = history.model.branches[NAME].life
        sound = history.sound(history.model.tables)
        for table in history.random.sample(sound, min(2, len(sound))):
            history.say(table.name)
            with suppress(Skip):
                engine = history.engine("append", table, self.branch.pinned_warehouse)
                self.engines[table.uuid] = history.by, engine
                self.must_succeed(functools.partial(self.attach, engine, table))
        return "done"

    def attach(self, engine: Engine, table: Table) -> None:
        """Gives an engine the package's own client, if there is one."""
        if type(engine) is PyIceberg:
            # The table is loaded only now, so that a replaced job gets as far as its commit.
            loaded = self.branch.catalog.load_table(f"db.{table.name}")
            engine.load = lambda _: loaded.refresh() if self.owns_branch else loaded
        # The package's DuckDB has no keys for the bucket.
        elif type(engine) is DuckDb and not bucket():
            engine.connection = self.branch.duckdb.execute("USE lake.db")

    def write(self) -> str:
        history = self.history
        if not self.engines:
            return "skipped"
        table = history.model.tables[history.choose(self.engines)]
        history.say(table.name)
        history.by, engine = self.engines[table.uuid]
        if not self.owns_branch:
            append = functools.partial(engine.append, table.name, history.new_rows(table))
            drop = functools.partial(self.branch.sql, f"DROP TABLE lake.db.{table.name}")
            return self.must_fail(history.choose([append, append, drop]), "the loss of its branch")
        with branches.on(history, NAME):
            table = history.model.tables[table.uuid]
            self.change_rows(engine, table)
            if history.model.tables[table.uuid] == table:
                return "failed"
        self.objection = self.objection or "a late write"
        return "done"

    def change_rows(self, engine: Engine, table: Table) -> None:
        history = self.history
        with suppress(Skip):
            if engine.can("delete", table) and history.chance(0.4):
                rows, ids = some_rows(history, table)
                history.say("deleted")
                history.write(lambda: engine.delete(table.name, ids), table, table.rows - rows)
                return
        rows = history.new_rows(table)
        if engine.can("overwrite", table) and history.chance(0.4):
            history.say("overwrite")
            history.write(lambda: engine.overwrite(table.name, rows), table, rows)
        else:
            history.write(lambda: engine.append(table.name, rows), table, table.rows | rows)

    def gate(self) -> str:
        def run() -> None:
            # A compaction in main makes the merge warn.
            with redirect_stdout(io.StringIO()):
                self.version = self.branch.gate(self.review, allow_warnings=True)

        self.version, self.objection = None, "a failed gate"
        if not self.owns_branch:
            return self.must_be_shut_out(run)
        _, base, tables = self.history.model.branches[NAME]
        if any(base[uuid].rows and not tables[uuid].rows for uuid in base):
            return self.must_fail(run, "an emptied table", "loses all its rows")
        self.must_succeed(run)
        self.objection = None
        return "passed"

    def review(self, diff: quorate.Diff) -> bool:
        _, base, tables = self.history.model.branches[NAME]
        shown = {it.name: (it.added, it.deleted) for it in diff.tables if it.added or it.deleted}
        true = {
            f"db.{new.name}": (len(new.rows - base[uuid].rows), len(base[uuid].rows - new.rows))
            for uuid, new in tables.items()
            if new != base[uuid]
        }
        if shown != true:
            raise Finding(f"the gate shows {shown} as added and deleted rows, instead of {true}")
        return True

    def publish(self, action: Callable[[], quorate.Outcome]) -> str:
        history, model, answers = self.history, self.history.model, []
        if self.objection == "a failed gate":
            return self.must_fail(action, self.objection, "GateFailed")
        if not self.owns_branch:
            return self.must_be_shut_out(action)
        if self.objection:
            return self.must_fail(action, self.objection, f"ERROR {CONFLICT}")
        before, began = model.tables, branches.position(NAME)

        def merge() -> None:
            # An attempt without an answer may have merged.
            if branches.position(NAME) == began:
                answers.append(action())

        self.must_succeed(merge)
        model.adopt(model.branches[NAME].tables)
        branches.begin(history, NAME, model.tables)
        self.life = model.branches[NAME].life
        if not answers:
            self.script = [self.drop]
        elif answers[0].tag:
            moments.keep(history, answers[0].tag, before)
        return "merged"

    def merge(self) -> str:
        return self.publish(self.branch.merge)

    def hand_over(self) -> str:
        """Another task of the job knows only the plain name and the reviewed version."""
        if not self.version:
            return "skipped"
        return self.publish(lambda: self.lake.open_branch(NAME).merge(self.version))

    def leave_block(self) -> str:
        def leave() -> quorate.Outcome:
            # The tag of an earlier merge is in the model already.
            self.branch.merged = None
            with self.branch:
                pass
            return self.branch.merged

        outcome = self.publish(leave)
        if outcome == "merged" and not self.script:
            del self.history.model.branches[NAME]
        return outcome

    def drop(self) -> str:
        existing = self.history.model.branches
        if NAME in existing and not self.owns_branch:
            return self.must_be_shut_out(self.branch.drop)
        self.must_succeed(self.branch.drop)
        return "done" if existing.pop(NAME, None) else "without effect"


@step(4)
def overlap_jobs(history: History) -> None:
    model, switches = history.model, history.choose(SWITCHES)
    with ExitStack() as ending:
        jobs = [Job(history, label, ending) for label in "AB"]
        # After an excepted loss, a gate may fail for the missing files.
        while jobs and model.ruined.keys().isdisjoint(model.tables):
            is_gate = jobs[0].script[0] == jobs[0].gate
            jobs[0].act()
            jobs = [job for job in jobs if job.script]
            if history.chance(SWITCHES_AFTER_GATE if is_gate else switches):
                jobs.reverse()
    history.by = None
    history.drop_branch(NAME)
