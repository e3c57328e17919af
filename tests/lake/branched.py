"""The base of tests that merge a branch."""

import test_moments
from clients import pyiceberg
from pyiceberg.table import Table
from tools import sql

DEV = "lake@dev"
FOLDING = {"commit.manifest-merge.enabled": "true", "commit.manifest.min-count-to-merge": "2"}


class Case(test_moments.Case):
    """A test of the table `t`. The branch `dev` and the tags of merges end with the test."""

    def branch(self) -> Table:
        """Creates the branch, and returns the table there."""
        sql("CREATE BRANCH dev ON CATALOG lake")
        self.addCleanup(self.release)
        return pyiceberg(0, DEV).load_table(self.name("t"))

    def release(self) -> None:
        """Ends all that holds snapshots for the branch and its merges."""
        sql("DROP BRANCH IF EXISTS dev ON CATALOG lake")
        for tag in sql("SHOW TAGS FROM lake"):
            if tag["Tag"].startswith("before_"):
                sql(f"DROP TAG {tag['Tag']} ON CATALOG lake")

    def merge(self, clause: str = "") -> str:
        """Merges the branch, and returns the statement that undoes the merge."""
        return sql(f"MERGE BRANCH dev INTO lake {clause}")[0]["Undo"]
