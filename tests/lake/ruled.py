"""Binds the rules of the manual, and has the attempts that all engines with SQL share."""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from clients import Case
from tools import sql

PAGE = Path(__file__).resolve().parents[2] / "docs/use/rule-expressions.md"
STATEMENT = re.compile(r"^CREATE COMMIT RULE (\w+) ON DATABASE lake\.shop\s+([^;]+);", re.MULTILINE)
RULES: dict[str, str] = dict(STATEMENT.findall(PAGE.read_text("utf-8")))
# A test cannot choose the day or the engine's user, so these edits change the rule instead.
ALWAYS_CLOSED, NEVER_CLOSED = ("> 3", "> 31"), ("> 3", "> 0")
ROOT_PUBLISHES = ("'publisher'", "'root'")


class Ruled(Case):
    """A test that binds one rule after the other to its namespace."""

    # Runs a statement in the engine of the test.
    engine: Callable[[str], object]

    @contextmanager
    def rule(self, name: str, edit: tuple[str, str] = ("", "")) -> Iterator[None]:
        self.assertIn(edit[0], RULES[name])
        self.binding = f"{type(self).__name__}_{name}".lower()
        clauses = RULES[name].replace(*edit)
        with self.subTest(rule=name):
            sql(f"CREATE COMMIT RULE {self.binding} ON DATABASE lake.{self.space} {clauses}")
            try:
                yield
            finally:
                sql(f"DROP COMMIT RULE {self.binding}")

    @contextmanager
    def refused(self) -> Iterator[None]:
        """Expects that the bound rule refuses a change, and that all tables stay as they are."""
        before = self.files()
        with self.assertRaisesRegex(Exception, f"Commit rule {self.binding} forbids"):
            yield
        self.assertEqual(self.files(), before)

    def files(self) -> list[str]:
        lake = self.lakes[0]
        return [lake.load_table(name).metadata_location for name in lake.list_tables(self.space)]

    def attempt(self, rule: str, statement: str, wrong: str, right: str) -> None:
        """Runs a statement with a `wrong` and then with a `right` part in the place of `%s`."""
        with self.rule(rule):
            with self.refused():
                self.engine(statement % wrong)
            self.engine(statement % right)

    def attempt_common_sql(self, table: str) -> None:
        """Breaks the rules for which all engines have the same SQL. `table` names the table `t`."""
        alter, insert = f"ALTER TABLE {table} %s", f"INSERT INTO {table} VALUES (5000, 1)"
        self.create("t", *range(1500), properties={"write.delete.mode": "merge-on-read"})
        self.attempt("few_deletes", f"DELETE FROM {table} WHERE id < %s", "1001", "1000")
        with self.rule("guarded_main"), self.refused():
            self.engine(insert)
        with self.rule("guarded_main", ROOT_PUBLISHES):
            self.engine(insert)
        with self.rule("monthly_close", ALWAYS_CLOSED):
            with self.refused():
                self.engine(alter % "ADD COLUMN a INT")
            self.engine(insert)
        self.assertEqual(self.ids("t"), [*range(1000, 1500), 5000, 5000])
        with self.rule("monthly_close", NEVER_CLOSED):
            self.engine(alter % "ADD COLUMN a INT")
        self.attempt("keep_columns", alter, "DROP COLUMN total", "ADD COLUMN b INT")
        self.attempt("keep_columns", alter, "RENAME COLUMN total TO c", "ADD COLUMN c INT")
