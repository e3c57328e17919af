"""Plays one history on a cluster of its own. A step gets it as its only argument."""

import itertools
import signal
import threading
import time
from collections import Counter
from contextlib import contextmanager
from random import Random

import checks
from engines import NotingIO
from files import Files
from model import Excepted, Model, without
from ports import BALANCER, MEMBERS
from rest import Database
from roster import ENGINES
from servers import PATIENCE_SECONDS, Cluster, Stuck, insist
from stores import local, new_warehouse, url_of

STEP_SECONDS_MAX = 4 * PATIENCE_SECONDS
SKIPS_MAX = 1000
SHOWN_CHARACTERS = 240


class Skip(Exception):
    """The step does not fit the state of the lake, and has changed nothing."""


def hangs(*_):
    raise Stuck(f"a step has taken more than {STEP_SECONDS_MAX} s")


def describe(error):
    return " ".join(f"{type(error).__name__}: {error} {getattr(error, 'stderr', '')}".split())


class History:
    def __init__(self, options, seed, folder):
        self.options, self.seed, self.folder, self.age = options, seed, folder, options.age
        folder.mkdir()
        self.warehouse = new_warehouse(folder)
        self.cluster = Cluster(options.program, folder, "trino" in options.engines, seed)
        self.model, self.files = Model(), Files(self.warehouse, self.age)
        self.model.foreign_folders.append(self.warehouse / "exports")
        self.random, self.numbers = Random(seed), itertools.count(1)
        # A retention hides faults of the other holds, so only some histories have one.
        self.retention = 3 * self.age if seed % 3 == 0 else 0
        self.lines, self.counts = [], Counter()
        # How the single actions of the longer steps have ended.
        self.outcomes = Counter()
        # Each table as the last check has loaded it.
        self.versions = {}
        # These belong to the running step.
        self.frontend, self.db, self.by, self.words, self.errors = 0, None, None, [], []
        # The warehouse of the branch on which the running step works.
        self.branch = None

    @contextmanager
    def running(self):
        signal.signal(signal.SIGALRM, hangs)
        threading.Thread(target=self.files.watch, daemon=True).start()
        try:
            self.cluster.start(*MEMBERS)
            self.create_lake()
            yield
        finally:
            signal.alarm(0)
            self.files.ended.set()
            self.cluster.kill(*self.cluster.processes)

    def create_lake(self):
        place = f"'type' = 'iceberg', 'iceberg.catalog.warehouse' = '{url_of(self.warehouse)}'"
        insist(f"CREATE EXTERNAL CATALOG IF NOT EXISTS lake PROPERTIES ({place})")
        insist("CREATE DATABASE IF NOT EXISTS lake.db")
        properties = {
            "maintenance.longest-write": f"{self.age}s",
            "maintenance.min-file-age": f"{self.age}s",
            "maintenance.interval": "2s",
            "maintenance.clean-interval": "3s",
            "maintenance.min-small-files": 8,
            "history.expire.max-snapshot-age-ms": 1000 * self.age,
            "history.retention": f"{self.retention}s" if self.retention else "off",
            "maintenance": "on",
        }
        insist(*(f"ALTER CATALOG lake SET ('{key}' = '{properties[key]}')" for key in properties))
        self.db = Database(0)

    def play(self, kinds, deadline):
        chosen = [kinds[name] for name in self.options.steps]
        for number in range(1, self.options.length + 1):
            if time.monotonic() > deadline:
                return
            for attempt in range(SKIPS_MAX):
                # Each step has its own dice, so a race in one changes few of the later ones.
                self.random = Random(f"{self.seed} {number} {attempt}")
                [kind] = self.random.choices(chosen, [kind.weight for kind in chosen])
                if self.take(kind if self.model.tables else kinds["create"], number):
                    break
            else:
                raise Stuck("none of the chosen steps is possible: add others to --steps")

    def take(self, kind, number):
        """Runs a step and all checks. Returns false if the step does not fit."""
        signal.alarm(STEP_SECONDS_MAX)
        self.frontend = self.db.frontend = self.random.choice(MEMBERS)
        self.by, self.words, self.errors, fits = None, [], [], True
        try:
            kind(self)
        except Skip:
            fits = False
            return False
        finally:
            if fits:
                errors = [f"-> {describe(error)}" for error in self.errors]
                words = [f"{number:>3}", kind.__name__, *self.words, *errors]
                self.log(" ".join(words), SHOWN_CHARACTERS)
                self.counts[kind.__name__, self.by, not self.errors] += 1
        self.frontend = self.db.frontend = self.random.choice(MEMBERS)
        self.check()
        return True

    def check(self):
        self.forget_old_metadata()
        checks.everything(self)
        for table in self.model.tables.values():
            if table.uuid in self.model.ruined:
                self.discard(table)

    def log(self, text, shown=None):
        line = f"{time.strftime('%T')} seed {self.seed}: {text}"
        self.lines.append(line[:shown])
        print(line[:shown])
        with open(self.folder / "history.log", "a") as log:
            print(line, file=log)

    def say(self, *words):
        """Adds to the line of the running step."""
        self.words += map(str, words)

    def choose(self, choices):
        if not (choices := list(choices)):
            raise Skip
        return self.random.choice(choices)

    def chance(self, share):
        return self.random.random() < share

    def fresh(self, prefix):
        """Returns a name that no history has had. Engines remember what a name stands for."""
        return f"{prefix}{self.seed}_{next(self.numbers)}"

    def sound(self, tables):
        return [table for table in tables.values() if table.uuid not in self.model.ruined]

    def table(self, tables=None, formats=(2, 3)):
        sound = self.sound(self.model.tables if tables is None else tables)
        table = self.choose(one for one in sound if one.format in formats)
        self.say(table.name)
        return table

    def engine(self, ability, table=None, warehouse=None):
        """Chooses an engine with this method for a table. The default warehouse is the present."""
        self.by = self.choose(it for it in self.options.engines if ENGINES[it].can(ability, table))
        if warehouse is None:
            warehouse = self.branch or self.choose(["lake"] * 6 + [url_of(self.warehouse), ""])
        self.say("by", self.by, "on", repr(warehouse))
        if balanced := self.chance(0.5):
            self.say("(balanced)")
        frontend = BALANCER if balanced else self.frontend
        return ENGINES[self.by](frontend, warehouse, bool(table and table.is_rare))

    def new_rows(self, table, count=None):
        """Returns new rows, with values that need all the room which the column has now."""
        column, rows = self.versions[table.uuid].columns["v"], {}
        for id in itertools.islice(self.numbers, count or self.random.randint(1, 3)):
            null = self.chance(0.3) and not column["required"]
            rows[id] = None if null else 10 * id + (10**10 if column["type"] == "long" else 0)
        self.say(f"+{list(rows)}")
        return frozenset(rows.items())

    def succeeds(self, action):
        """Runs a request of a client, which may fail for any reason."""
        try:
            action()
        except Exception as error:
            self.errors.append(error)
            return False
        return True

    def change(self, action, tables=None):
        """Runs a request that leads to these tables, or else changes no row and no name.

        Returns whether it was acknowledged. If not, it must have all of its effect or none.
        """
        tables = self.model.tables if tables is None else tables
        if acknowledged := self.succeeds(action):
            self.model.adopt(tables)
        else:
            self.settle([self.model.tables, tables])
        return acknowledged

    def write(self, action, table, rows):
        """Works like `change`, for a request after which a table has these rows."""
        return self.change(action, self.model.having(table.holding(rows)))

    def settle(self, outcomes):
        """Adopts the outcome that has come true, or else the first, at which the check fails."""
        self.cluster.fence()
        true = (tables for tables in outcomes if not checks.mismatch(self, tables))
        self.model.adopt(next(true, outcomes[0]))

    def drop_tag(self, tag):
        self.model.moments = [moment for moment in self.model.moments if moment.tag != tag]
        insist(f"DROP TAG IF EXISTS {tag} ON CATALOG lake")

    def drop_branch(self, name: str) -> None:
        self.model.branches.pop(name, None)
        insist(f"DROP BRANCH IF EXISTS `{name}` ON CATALOG lake")

    def forget_other_histories(self, uuid):
        """An engine knows only the present history of a table that was registered."""
        model = self.model
        if not (others := model.registered.pop(uuid, [])):
            return
        model.excepted[Excepted.REGISTERED] += 1
        for moment in model.moments:
            if moment.tag and moment.names in others:
                self.drop_tag(moment.tag)
        for name in [name for name, branch in model.branches.items() if branch.life in others]:
            self.drop_branch(name)
        model.moments = [moment for moment in model.moments if moment.names not in others]
        model.backups = [backup for backup in model.backups if backup.file not in others]
        for backup in model.backups:
            backup.forks = [it for it in backup.forks if backup.branches[it[0]].life not in others]
        gone = [key for key, one in model.replaced.items() if key[0] == uuid and one.displaced]
        model.replaced = without(model.replaced, *gone)

    def forget_old_metadata(self):
        """Excepts the earlier tables in folders where PyIceberg has deleted metadata files."""
        while NotingIO.deleted:
            file = NotingIO.deleted.pop()
            for uuid, version in self.versions.items():
                if file.startswith(local(version.metadata["location"]) + "/"):
                    self.forget_other_histories(uuid)

    def erase(self, name):
        self.model.erase(name)
        self.cluster.once(f"ERASE TABLE lake.db.{name} FROM HISTORY")

    def discard(self, table):
        """Removes a ruined table, without the others that were dropped under its name."""
        name = self.fresh("ruined")
        self.log(f"    {table.name} is erased as {name}")
        self.cluster.once(f"ALTER TABLE lake.db.{table.name} RENAME {name}")
        self.model.adopt(self.model.having(table._replace(name=name)))
        insist(f"DROP TABLE IF EXISTS lake.db.{name} FORCE")
        self.model.adopt(without(self.model.tables, table.uuid))
        self.erase(name)
