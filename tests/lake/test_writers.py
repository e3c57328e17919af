"""Processes with default settings append to one table at the same time."""

import tempfile
import unittest
from unittest.mock import patch

from clients import Case, pyiceberg, rows
from crowd import MERGING, Crowd
from pyiceberg.exceptions import BadRequestError
from pyiceberg.io.pyarrow import _dataframe_to_data_files
from pyiceberg.table.update.snapshot import _FastAppendFiles
from tools import becomes_true, sql
from writer import ACKNOWLEDGED

READERS = ["PyIceberg", "DuckDB"]


class Crowded(Case):
    def assert_whole(self, crowd: Crowd, readers: list[str]) -> None:
        self.assertEqual([one for one in crowd.check(readers) if one.violations], [])

    def assert_all_succeed(self, crowd: Crowd, engines: list[str], readers: list[str]) -> None:
        """Lets each engine append at least three times, and until appends were merged."""
        with crowd.writing(engines, lambda done: done < 3 or done < 20 and not crowd.merged()):
            pass
        self.assertEqual(crowd.errors(), [])
        self.assertGreaterEqual(len(crowd.rows(ACKNOWLEDGED)), 3 * len(engines))
        self.assertGreater(crowd.merged(), 0)
        self.assert_whole(crowd, readers)


class Writers(Crowded):
    def test_all_appends_of_two_engines_succeed_with_merging(self) -> None:
        self.assert_all_succeed(Crowd(self.name("t"), MERGING), READERS * 2, READERS)

    def test_merged_rows_get_row_ids_of_their_own(self) -> None:
        self.assert_all_succeed(Crowd(self.name("t"), MERGING, 3), ["DuckDB"] * 3, READERS)

    def test_a_list_that_lacks_rows_is_refused_unless_the_check_is_off(self) -> None:
        table = self.create("t", 1, 2)
        with patch.object(_FastAppendFiles, "_existing_manifests", return_value=[]):
            with self.assertRaisesRegex(BadRequestError, "would lose rows"):
                table.append(rows(3))
            self.assertEqual(self.ids("t"), [1, 2])
            table.transaction().set_properties(
                {"commit.check-appends": "false"}
            ).commit_transaction()
            table.append(rows(4))
        self.assertEqual(self.ids("t"), [4])

    def test_an_append_keeps_the_rows_that_its_table_object_got_meanwhile(self) -> None:
        for name, first, properties in [("a", [1], {}), ("b", [], {}), ("c", [1], MERGING)]:
            with self.subTest(first=first, properties=properties):
                table = self.create(name, *first, properties=properties)
                with table.transaction() as slow, slow.update_snapshot().fast_append() as append:
                    for file in _dataframe_to_data_files(table.metadata, rows(3), table.io):
                        append.append_data_file(file)
                    # Another thread uses the same object.
                    table.append(rows(2))
                self.assertEqual(self.ids(name), [*first, 2, 3])

    def test_a_writer_whose_files_a_clean_has_deleted_is_refused(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        sql(
            f"""CREATE EXTERNAL CATALOG hasty PROPERTIES ('type' = 'iceberg',
                'iceberg.catalog.warehouse' = 'file:{folder}',
                'maintenance.longest-write' = '1s', 'maintenance.min-file-age' = '1s')"""
        )
        self.addCleanup(sql, "DROP CATALOG hasty FORCE")
        self.lakes = [pyiceberg(0, "hasty")]
        self.lakes[0].create_namespace(self.space)
        table = self.create("t", 1)
        # After a 409, the first writer would name its deleted data file in a new list.
        overtaken = self.lakes[0].load_table(self.name("t")).transaction()
        overtaken.append(rows(2))
        table.append(rows(3))
        slow = table.transaction()
        slow.overwrite(rows(4))
        last = table.io.new_input(slow.table_metadata.current_snapshot().manifest_list)

        def is_cleaned() -> bool:
            sql(f"ALTER TABLE hasty.{self.name('t')} EXECUTE remove_orphan_files()")
            return not last.exists()

        self.assertTrue(becomes_true(is_cleaned, pause=0.5))
        for writer in [overtaken, slow]:
            with self.assertRaisesRegex(BadRequestError, "does not exist"):
                writer.commit_transaction()
        table.append(rows(5))
        self.assertEqual(self.ids("t"), [1, 3, 5])
        self.assertTrue(table.metadata_location.startswith(f"file:{folder}/"))


if __name__ == "__main__":
    unittest.main()
