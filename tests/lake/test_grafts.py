"""A merge brings the files that PyIceberg and DuckDB have written on a branch into the lake."""

from pathlib import Path
from unittest.mock import patch

from branched import DEV, FOLDING, Case
from clients import COLUMNS, URIS, duck, rows
from pyiceberg.table.update.snapshot import _FastAppendFiles
from pyiceberg.types import StringType
from quorate._compact.table import compact
from test_compaction import Played
from test_moments import clean_next_week
from tools import SqlError, sql

# More manifests than a commit reads, and than the host reads at once.
MANY_MANIFESTS = 300


def split_manifest(append, manifests):
    """Gives each file of a first append a manifest of its own, as single appends would."""
    split = []
    for entry in manifests[0].fetch_manifest_entry(append._io):
        with append.new_manifest_writer(append._transaction.table_metadata.spec()) as writer:
            writer.add(entry)
        split.append(writer.to_manifest_file())
    return split


class Grafts(Case):
    def test_a_merge_checks_the_rows_in_many_manifests(self) -> None:
        rules = {"rule.rows": f"id < {MANY_MANIFESTS - 1}", "rule.unknown-rows": "refuse"}
        table = self.create("t", properties=rules)
        table.update_spec().add_identity("id").commit()
        with patch.object(_FastAppendFiles, "_process_manifests", split_manifest):
            self.branch().append(rows(*range(MANY_MANIFESTS)))
        with self.assertRaisesRegex(SqlError, "rows break id"):
            self.merge()
        with table.transaction() as change:
            change.set_properties({"rule.rows": f"id < {MANY_MANIFESTS}"})
        self.merge()
        self.assertEqual(
            len(table.refresh().current_snapshot().manifests(table.io)), MANY_MANIFESTS
        )

    def test_folded_appends_are_replayed_and_outlive_the_branch(self) -> None:
        table = self.create("t", properties=FOLDING | {"format-version": "1"})
        table.update_spec().add_identity("id").commit()
        table.append(rows(1, 2))
        fork = self.branch()
        fork.append(rows(3))
        fork.append(rows(4, 5))
        table.delete("id = 1")
        with self.assertRaisesRegex(SqlError, "WITH APPENDS"):
            self.merge()
        self.merge("WITH APPENDS")
        self.release()
        clean_next_week()
        self.assert_rows("t", [2, 3, 4, 5])
        self.assertEqual(self.ids("t", row_filter="id = 4"), [4])
        table.refresh().delete("id = 4")
        self.assert_rows("t", [2, 3, 5])

    def test_replayed_rows_get_new_row_ids_and_sequence_numbers(self) -> None:
        lake, t = duck(0), f"lake.{self.name('t')}"
        lake.sql(f"CREATE TABLE {t} (id bigint) WITH ('format-version' = '3')")
        lake.sql(f"INSERT INTO {t} VALUES (0), (1)")
        self.branch()
        duck(0, DEV).sql(f"INSERT INTO {t} VALUES (4), (5)")
        lake.sql(f"INSERT INTO {t} VALUES (2), (3)")
        lake.sql(f"DELETE FROM {t} WHERE id = 1")
        self.merge("WITH APPENDS")
        lake.sql(f"INSERT INTO {t} VALUES (6)")
        found = lake.sql(f"SELECT id, _row_id, _last_updated_sequence_number FROM {t} ORDER BY id")
        ids, row_ids, numbers = zip(*found.fetchall(), strict=True)
        self.assertEqual((ids, numbers), ((0, 2, 3, 4, 5, 6), (1, 2, 2, 4, 4, 5)))
        self.assertEqual(len(set(row_ids)), len(ids))

    def test_delete_files_of_the_branch_apply_after_a_compaction_in_the_lake(self) -> None:
        table, t = self.create("t", 1, 2), f"lake.{self.name('t')}"
        table.append(rows(3, 4))
        self.branch()
        dev = duck(0, DEV)
        dev.sql(f"DELETE FROM {t} WHERE id = 1")
        dev.sql(f"UPDATE {t} SET id = 5, total = 50 WHERE id = 3")
        worker = Played(f"{URIS[0]}/v1/lake/namespaces/{self.space}/tables/t", None, {})
        self.assertEqual(compact(worker)["message"], "compacted 2 files into 1")
        undo = self.merge()
        self.assert_rows("t", [2, 4, 5])
        duck(0).sql(f"DELETE FROM {t} WHERE id = 5")
        self.assert_rows("t", [2, 4])
        with self.assertRaisesRegex(SqlError, "another command has changed it"):
            sql(undo)
        self.assert_rows("t", [2, 4])
        sql(undo.partition(" OF COMMAND")[0])
        self.assert_rows("t", [1, 2, 3, 4])

    def delete_beside_a_clean(self, version: int) -> None:
        """DuckDB writes its delete files into the lake's folder, where no table names them."""
        lake, t = duck(0), f"lake.{self.name('t')}"
        lake.sql(f"""CREATE TABLE {t} (id bigint, part text) PARTITIONED BY (part)
                     WITH ('format-version' = '{version}')""")
        lake.sql(f"INSERT INTO {t} SELECT range, 'a/b ' || (range % 2) FROM range(8)")
        lake.sql(f"DELETE FROM {t} WHERE id IN (0, 1)")
        self.branch()
        dev, ids = duck(0, DEV), f"SELECT list(id ORDER BY id) FROM {t}"
        dev.sql(f"UPDATE {t} SET id = 8 WHERE id = 2")
        dev.sql(f"""BEGIN; DELETE FROM {t} WHERE id IN (3, 4); DELETE FROM {t} WHERE id = 5;
                    INSERT INTO {t} VALUES (9, 'c'); COMMIT""")
        clean_next_week()
        self.assertEqual(duck(0, DEV).sql(ids).fetchall()[0], ([6, 7, 8, 9],))
        self.merge()
        self.release()
        clean_next_week()
        self.assertEqual(duck(0).sql(ids).fetchall()[0], ([6, 7, 8, 9],))

    def test_position_deletes_of_the_branch_outlast_a_clean(self) -> None:
        self.delete_beside_a_clean(2)

    def test_deletion_vectors_of_the_branch_outlast_a_clean(self) -> None:
        self.delete_beside_a_clean(3)

    def test_the_cache_does_not_hide_the_loss_of_a_list_that_the_catalog_wrote(self) -> None:
        self.create("t", 1, 2)
        fork = self.branch()
        duck(0, DEV).sql(f"UPDATE lake.{self.name('t')} SET id = 3, total = 30 WHERE id = 1")
        listing = Path(fork.refresh().current_snapshot().manifest_list.removeprefix("file://"))
        content = listing.read_bytes()
        listing.unlink()
        with self.assertRaisesRegex(SqlError, "would become unreadable"):
            self.merge()
        self.assert_rows("t", [1, 2])
        listing.write_bytes(content)
        self.merge()
        self.assert_rows("t", [2, 3])

    def test_no_column_shows_the_values_of_another(self) -> None:
        table, fork = self.create("t", 1), self.branch()
        table.update_schema().add_column("city", StringType()).commit()
        fork.update_schema().add_column("secret", StringType()).commit()
        with self.assertRaisesRegex(SqlError, "both changed the columns"):
            self.merge("WITH APPENDS")

    def test_a_new_table_takes_writes_in_the_lake(self) -> None:
        self.create("t")
        self.branch().catalog.create_table(self.name("new"), COLUMNS).append(rows(1, 2))
        self.merge()
        duck(0).sql(f"UPDATE lake.{self.name('new')} SET id = 3, total = 30 WHERE id = 1")
        self.assert_rows("new", [2, 3])
