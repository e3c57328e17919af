"""Random histories of a table, for the diffs of the Python package and of the console."""

import random

from commits import delete_equal
from pyiceberg.types import LongType, StringType

INSERTED_ROWS_MAX = 8
# Few values make many duplicates.
COLUMNS = {
    "n": ("INT", ["0", "1", "2"]),
    "x": ("DOUBLE", ["'nan'", "'inf'", "1.5"]),
    "word": ("VARCHAR", ["''", "'a'", "'A'"]),
    "price": ("DECIMAL(10, 2)", ["1.10"]),
    "seen": ("TIMESTAMPTZ", ["'1969-12-31 23:59:59.999999+00'"]),
    "pair": ("STRUCT(a INT, b DOUBLE)", ["{a: NULL, b: NULL}", "{a: 1, b: 'nan'::DOUBLE}"]),
    "items": ("STRUCT(a INT)[]", ["[]", "[NULL]", "[{a: NULL}]", "[{a: 1}, {a: 2}]"]),
    "tags": ("MAP(VARCHAR, INT[])", ["map {}", "map {'k': NULL}", "map {'k': [1]}"]),
}
IDS = 6


class History:
    """Changes a table at random. Copies of its earlier rows follow the changes of its columns."""

    def __init__(self, state, db, seed):
        self.state, self.name, self.random = state, f"{db}.t", random.Random(seed)
        self.table, self.run = f"lake.{db}.t", state.duckdb.execute
        self.columns, self.copies = dict(COLUMNS), []
        self.steps = [self.append, self.append, self.copy_rows, self.delete, self.update] * 2
        self.steps += [self.rewrite, self.add_column, self.drop_column, self.rename_column]
        self.steps += [self.widen]

    def keep_copy(self, source):
        self.copies.append(f"memory.{self.name.replace('.', '_')}_{len(self.copies)}")
        self.run(f"CREATE TABLE {self.copies[-1]} AS FROM {source}")

    def value(self, column):
        kind, values = self.columns[column]
        return f"({self.random.choice(['NULL', *values])})::{kind}"

    def some(self):
        return f"id = {self.random.randrange(IDS)}"

    def append(self):
        count = self.random.randint(1, INSERTED_ROWS_MAX)
        rows = (
            f"({self.random.randrange(IDS)}, {', '.join(map(self.value, self.columns))})"
            for _ in range(count)
        )
        names = ", ".join(self.columns)
        self.run(f"INSERT INTO {self.table} (id, {names}) VALUES {', '.join(rows)}")

    def copy_rows(self):
        self.run(f"INSERT INTO {self.table} FROM {self.copies[0]} WHERE {self.some()}")

    def delete(self):
        self.run(f"DELETE FROM {self.table} WHERE {self.some()}")

    def delete_by_value(self):
        delete_equal(self.state.catalog.load_table(self.name), [{"id": self.random.randrange(IDS)}])

    def update(self):
        column = self.random.choice(list(self.columns))
        self.run(f"UPDATE {self.table} SET {column} = {self.value(column)} WHERE {self.some()}")

    def rewrite(self):
        """Moves all rows into a new file, as a compaction does."""
        self.run(f"CREATE OR REPLACE TABLE memory.moving AS FROM {self.table}")
        self.run(f"DELETE FROM {self.table}; INSERT INTO {self.table} FROM memory.moving")

    def alter(self, change, clause):
        with self.state.catalog.load_table(self.name).update_schema() as update:
            change(update)
        for copy in self.copies:
            self.run(f"ALTER TABLE {copy} {clause}")
        # DuckDB reads a table in the schema of its last snapshot.
        self.append()

    def add_column(self):
        """A column with the name of a dropped one would be compared with that one."""
        name = f"new{self.random.getrandbits(32)}"
        self.columns[name] = COLUMNS["word"]
        self.alter(lambda update: update.add_column(name, StringType()), f"ADD {name} VARCHAR")

    def drop_column(self):
        name = self.random.choice(list(self.columns))
        del self.columns[name]
        self.alter(lambda update: update.delete_column(name), f"DROP {name}")

    def rename_column(self):
        name = self.random.choice(list(self.columns))
        self.columns[f"{name}_r"] = self.columns.pop(name)
        self.alter(lambda u: u.rename_column(name, f"{name}_r"), f"RENAME {name} TO {name}_r")

    def widen(self):
        for name in [name for name, (kind, _) in self.columns.items() if kind == "INT"]:
            self.columns[name] = ("BIGINT", ["1", str(1 << 40)])
            self.alter(
                lambda u, n=name: u.update_column(n, LongType()), f"ALTER {name} TYPE BIGINT"
            )

    def surplus(self, more, less):
        """Returns the rows that one table has more often than another."""
        return self.run(f"FROM {more} EXCEPT ALL FROM {less}").to_arrow_table()


def begin(lake, db, seed):
    """Returns the history of a new table with some rows, and whether it goes on on a branch."""
    deletes, is_branch = ("positions", "vectors", "equality")[seed % 3], seed % 2 == 1
    columns = ", ".join(f"{name} {kind}" for name, (kind, _) in COLUMNS.items())
    version = f"'format-version' = {3 if deletes == 'vectors' else 2}"
    lake.duckdb.execute(f"CREATE TABLE lake.{db}.t (id INT, {columns}) WITH ({version})")
    history = History(lake, db, seed)
    for step in history.append, history.append, history.delete:
        step()
    if is_branch:
        history = History(lake.branch(db), db, -seed)
    history.run("SET TimeZone = 'UTC'")
    if deletes == "equality":
        history.steps += [history.delete_by_value] * 4
    return history, is_branch
