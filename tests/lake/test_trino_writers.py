"""Several clients of Trino append to one table at the same time."""

import unittest

from crowd import MERGING_FOR_TRINO, Crowd
from test_writers import Crowded
from writer import UNKNOWN

ENGINES = ["Trino", "PyIceberg", "DuckDB"]
# The maximum number of appends of each client, until Trino shows its fault.
APPENDS_MAX = 15


class Writers(Crowded):
    def test_all_appends_of_trino_and_two_other_engines_succeed_with_merging(self) -> None:
        crowd = Crowd(self.name("t"), MERGING_FOR_TRINO)
        self.assert_all_succeed(crowd, ["Trino"] * 2 + ENGINES, ENGINES)

    def test_appends_that_would_lose_rows_are_refused(self) -> None:
        # When Iceberg's Java library 1.4.2 repeats an append that has folded manifests, its new
        # list may lack the new rows. By default it folds from 100 manifests on.
        crowd = Crowd(self.name("t"), {"commit.manifest.min-count-to-merge": "5"})

        def has_shown() -> bool:
            return any("would lose rows" in error for error in crowd.errors())

        with crowd.writing(["Trino"] * 6, lambda done: done < APPENDS_MAX and not has_shown()):
            pass
        self.assert_whole(crowd, ENGINES)
        self.assertTrue(has_shown(), f"{crowd.tally()}: {crowd.errors()}")
        self.assertEqual(crowd.rows(UNKNOWN), set(), crowd.errors())


if __name__ == "__main__":
    unittest.main()
