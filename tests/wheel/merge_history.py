"""A random history of jobs that merge through the gate and undo their merges, beside loaders.

The seed fixes the steps, but not which commands share a log entry. Each row is a number that
occurs once. PyIceberg reads all tables of main after each merge and each undo.
"""

import itertools
import json
import random
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, nullcontext
from dataclasses import dataclass
from http import HTTPStatus
from http.client import HTTPConnection
from urllib.parse import urlsplit

import pyarrow as pa
from quorate import GateFailed, QuorateError
from quorate.errors import CONFLICT
from waiting import SECONDS_MAX

JOBS = 4
#: `marts` takes only merges, so a direct write can follow a merge only in `raw`.
DATABASES = ("marts", "raw")
#: An undo names the database of its merge, so each database has tables under load.
LOADED = [f"{database}.load{number}" for database in DATABASES for number in range(3)]
#: An undo takes one of so many last merges and undos.
UNDOABLE = 3
SCHEMA = pa.schema([("n", pa.int64())])


@dataclass
class Job:
    number: int
    branch: object = None
    #: The names whose tables the branch has changed.
    names: tuple = ()
    #: The rows under these names when the gate passed. A free name has None.
    shown: dict | None = None

    @property
    def staging(self):
        return f"raw.staging{self.number}"

    @property
    def tables(self):
        """Two names, of which the job's table has one. The last job shares that of the first."""
        own = self.number % (JOBS - 1)
        return [f"{DATABASES[own % 2]}.{stem}{own}" for stem in ("report", "summary")]


@dataclass
class Undoable:
    statement: str
    before: dict
    after: dict
    #: The number of changes that each name had seen by then.
    changes: dict


class History:
    def __init__(self, lake, seed):
        self.lake, self.random, self.numbers = lake, random.Random(seed), itertools.count()
        self.jobs = [Job(number) for number in range(JOBS)]
        self.findings, self.counts, self.undoable = [], Counter(), []
        #: The rows that main must have, and the last tick that each loader was told is stored.
        self.rows, self.ticks = {}, {}
        self.changes, self.scans = Counter(), {}
        for database in DATABASES:
            lake.sql(f"CREATE DATABASE {database}")
        for name in {*LOADED, *(job.tables[0] for job in self.jobs)}:
            lake.catalog.create_table(name, SCHEMA, properties=self._exception(name))
            self.rows[name] = []
        for name in sorted(self.rows):
            self._load(name)
        lake.sql("ALTER DATABASE marts SET ('rule.merge-only' = 'on')")

    @staticmethod
    def _exception(name):
        return {"rule.merge-only": "off"} if name in LOADED else {}

    def step(self):
        self.counts["steps"] += 1
        job, luck = self.random.choice(self.jobs), self.random.random()
        if luck < 0.15:
            self._disturb(job)
        elif luck < 0.4 and self.undoable:
            self._undo(self.random.choice(self.undoable[-UNDOABLE:]))
        elif job.branch is None:
            self._work(job)
        elif job.shown is None:
            self._gate(job)
        else:
            self._merge([one for one in self.jobs if one.shown is not None])

    def _append(self, state, name):
        rows = [next(self.numbers) for _ in range(self.random.randint(1, 3))]
        state.catalog.load_table(name).append(pa.table({"n": rows}, SCHEMA))
        return rows

    def _load(self, name):
        self._expect({name: sorted(self.rows[name] + self._append(self.lake, name))})

    def _expect(self, tables):
        self.changes.update(tables.keys())
        self.rows = {name: rows for name, rows in (self.rows | tables).items() if rows is not None}

    def _disturb(self, job):
        """Writes to main, as a loader does or the job's next run."""
        staged = [one.staging for one in self.jobs if one.staging in one.names]
        names = [name for name in staged or (job.staging, *job.tables) if name in self.rows]
        for name in [name for name in names if name.startswith("raw.")][:1]:
            if name in staged and self.random.random() < 0.5 and self.rows[name]:
                self.lake.catalog.load_table(name).delete()
                self._expect({name: []})
            else:
                self._load(name)

    def _work(self, job):
        table, other = sorted(job.tables, key=lambda name: name not in self.rows)
        work = self.random.choice(["append", "append", "rebuild", "promote", "promote", "rename"])
        if table not in self.rows or work == "rename" and other in self.rows:
            work = "rebuild"
        if work == "promote":
            if job.staging not in self.rows:
                self.lake.catalog.create_table(job.staging, SCHEMA)
                self._expect({job.staging: []})
            self._load(job.staging)

        job.branch = self.lake.branch(f"job{job.number}", replace=True)
        catalog, job.names = job.branch.catalog, (table,)
        if work == "append":
            self._append(job.branch, table)
        elif work == "rename":
            catalog.rename_table(table, other)
            job.names = (table, other)
        elif work == "promote":
            self._replace(catalog, table, job.staging)
            job.names = (table, job.staging)
        else:
            catalog.create_table(f"{table}_new", SCHEMA)
            self._append(job.branch, f"{table}_new")
            self._replace(catalog, table, f"{table}_new")

    def _replace(self, catalog, table, successor):
        if table in self.rows:
            catalog.rename_table(table, f"{table}_old")
        catalog.rename_table(successor, table)
        if table in self.rows:
            catalog.drop_table(f"{table}_old")

    def _gate(self, job):
        sizes = {}

        def note(diff):
            # A table that has given its name to another one is listed under that name too.
            present = [one for one in diff.tables if one.change != "dropped"]
            sizes.update({one.name: one.rows_after for one in present})
            return True

        try:
            # A replaced or renamed table leaves its name, which the gate counts as lost rows.
            job.branch.gate(note, may_empty=job.names)
        except GateFailed:
            self.counts["failed gates"] += 1
            return self._end(job)
        on_branch = self._read(job.branch)
        job.shown = {name: on_branch.get(name) for name in job.names}
        for name, rows in job.shown.items():
            if rows is not None and sizes.get(name) not in (None, len(rows)):
                self._find("gate", f"it shows {sizes[name]} rows of {name}, which has {rows}")

    def _end(self, job):
        job.branch.drop()
        job.branch, job.names, job.shown = None, (), None

    def _merge(self, jobs):
        def merge(job):
            try:
                return job.branch.merge()
            except QuorateError as error:
                if error.code != CONFLICT:
                    raise

        with self._under_load(), ThreadPoolExecutor(JOBS) as pool:
            outcomes = list(pool.map(merge, jobs))

        # Merges of one name never share an entry, so this is their order.
        ended = zip(jobs, outcomes, strict=True)
        for job, outcome in sorted(ended, key=lambda pair: _lsn(pair[1] and pair[1].before)):
            self.counts["refused merges" if outcome is None else "merges"] += 1
            if outcome is not None and outcome.undo:
                self._note(outcome.before, outcome.undo, job.shown)
            self._end(job)
        self._compare("merge")

    def _note(self, before, statement, after):
        """Takes in a merge or an undo, and counts it if a loader's commit has its log entry."""
        earlier = {name: self.rows.get(name) for name in after}
        self._expect(after)
        changes = {name: self.changes[name] for name in after}
        self.undoable.append(Undoable(statement, earlier, after, changes))
        lsn = _lsn(before) + 1
        beside = self.lake.sql(f"SELECT Object FROM quorate.changes WHERE Lsn = {lsn}")
        if any(row["Object"].removeprefix("lake.") in LOADED for row in beside):
            self.counts["shared entries"] += 1

    def _undo(self, command):
        self.undoable.remove(command)
        for name in LOADED:
            self._load(name)
        is_untouched = all(self.changes[name] == count for name, count in command.changes.items())
        # Under load, an undo that covers a loader's table would only fail. Alone, it loses rows.
        load = self._under_load() if self.random.random() < 0.5 else nullcontext()
        try:
            with load:
                (answer,) = self.lake.sql(command.statement)
        except QuorateError as error:
            self.counts["refused undos"] += 1
            if is_untouched:
                self._find("undo", f"nothing has come after {command.statement}, but: {error}")
            return self._compare("refused undo")

        self.counts["undos"] += 1
        for name, rows in command.after.items():
            if self.rows.get(name) not in (rows, command.before[name], None):
                self._find("undo", f"it has taken a later commit to {name} along")
        if answer["Undo"]:
            self._note(answer["Before"], answer["Undo"], command.before)
        self._compare("undo")

    @contextmanager
    def _under_load(self):
        """Lets each loader commit without a break. A property costs the client least."""
        address, is_over = urlsplit(self.lake.catalog.uri), threading.Event()
        all_have_begun = threading.Barrier(len(LOADED) + 1, timeout=SECONDS_MAX)

        def tick(connection, name):
            database, table = name.split(".")
            value = str(int(self.ticks.get(name, 0)) + 1)
            update = {"action": "set-properties", "updates": {"tick": value}}
            body = json.dumps({"requirements": [], "updates": [update]}).encode()
            connection.request("POST", f"/v1/lake/namespaces/{database}/tables/{table}", body)
            response = connection.getresponse()
            content = response.read()
            assert response.status == HTTPStatus.OK, content
            self.ticks[name] = value

        def load(name):
            with closing(HTTPConnection(address.netloc, timeout=SECONDS_MAX)) as connection:
                tick(connection, name)
                all_have_begun.wait()
                while not is_over.is_set():
                    tick(connection, name)

        with ThreadPoolExecutor(len(LOADED)) as pool:
            loaders = [pool.submit(load, name) for name in LOADED]
            try:
                all_have_begun.wait()
                yield
            finally:
                is_over.set()
                for loader in loaders:
                    loader.result()

    def _read(self, state):
        """Returns the rows of all tables. The files of a snapshot are read once."""
        found = {}
        for database in DATABASES:
            for identifier in state.catalog.list_tables(database):
                table = state.catalog.load_table(identifier)
                snapshot = table.current_snapshot()
                files = snapshot and snapshot.manifest_list
                if files not in self.scans:
                    self.scans[files] = sorted(table.scan().to_arrow()["n"].to_pylist())
                found[".".join(identifier)] = self.scans[files]
        return found

    def _compare(self, cause):
        """Goes on from what main has, so that each fault is found once."""
        found = self._read(self.lake)
        for name in sorted(found.keys() | self.rows.keys()):
            if found.get(name) != self.rows.get(name):
                self._find(cause, f"{name} has {found.get(name)}, not {self.rows.get(name)}")
                self._expect({name: found.get(name)})
        for name, wanted in list(self.ticks.items()):
            tick = self.lake.catalog.load_table(name).properties.get("tick", "0")
            if tick != wanted:
                self._find(cause, f"{name} has the tick {tick}, not {wanted}")
                self.ticks[name] = tick

    def _find(self, cause, text):
        self.findings.append(f"step {self.counts['steps']}, {cause}: {text}")


def _lsn(position):
    return int(position.partition(":")[2]) if position else 0
