"""Real clients write to one table at the same time."""

import tempfile
import unittest
from collections.abc import Callable
from unittest.mock import patch

import duckdb
import requests
from clients import COLUMNS, URIS, Case, duck, pyiceberg, rows
from crowd import MERGING, Crowd
from pyiceberg.exceptions import BadRequestError, CommitFailedException
from pyiceberg.io.pyarrow import _dataframe_to_data_files
from pyiceberg.table import StaticTable, Table
from pyiceberg.table.update.snapshot import _FastAppendFiles
from tools import SqlError, becomes_true, sql
from writer import ACKNOWLEDGED

READERS = ["PyIceberg", "DuckDB"]
RETRIES = "commit.retry.num-retries"
RETRYING = {RETRIES: "4"}

# Lets two writers read one snapshot of the table with a name, and then commit in turn.
type Race = Callable[[str], None]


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
        cases = [("a", [1], RETRYING), ("b", [], RETRYING), ("c", [1], MERGING)]
        for name, first, properties in cases:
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
        table = self.create("t", 1, properties=RETRYING)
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

    def test_no_snapshot_expires_while_a_writer_has_broken_the_table(self) -> None:
        table, name = self.create("t", 1), f"lake.{self.name('t')}"
        rollback = f"rollback_to_snapshot({table.current_snapshot().snapshot_id})"
        table.append(rows(2))
        # The writer takes its commit for failed.
        table.io.delete(table.current_snapshot().manifest_list)

        sql(
            f"""ALTER TABLE {name} SET ('maintenance' = 'on', 'maintenance.interval' = '1s',
                'history.expire.max-snapshot-age-ms' = '1')"""
        )
        health = f"SELECT Advice FROM quorate.table_health WHERE `Database` = '{self.space}'"
        self.assertTrue(becomes_true(lambda: rollback in sql(health)[0]["Advice"], pause=0.5))
        with self.assertRaisesRegex(SqlError, "quorate lake check"):
            sql(f"ALTER TABLE {name} EXECUTE expire_snapshots()")

        sql(f"ALTER TABLE {name} EXECUTE {rollback}")
        self.assertEqual(self.ids("t"), [1])


class Deciders(Case):
    """Two writers find that a table lacks the id 2, and each adds it."""

    def by_pyiceberg(self, write: Callable[[Table], object]) -> Race:
        def race(name: str) -> None:
            for table in [lake.load_table(self.name(name)) for lake in self.lakes[:2]]:
                write(table)

        return race

    def by_duckdb(self, *statements: str) -> Race:
        def race(name: str) -> None:
            connections = [self.enterContext(duck(frontend)) for frontend in range(2)]
            for connection in connections:
                connection.begin()
                for statement in statements:
                    connection.execute(statement.format(f"lake.{self.name(name)}"))
            for connection in connections:
                connection.commit()

        return race

    def assert_only_rebasing_doubles(self, race: Race, conflict: type[Exception]) -> None:
        self.create("default", 1)
        with self.assertRaises(conflict):
            race("default")
        self.assertEqual(self.ids("default"), [1, 2])

        self.create("rebased", 1, properties=MERGING)
        race("rebased")
        self.assertEqual(self.ids("rebased"), [1, 2, 2])

    def test_an_overwrite_that_finds_nothing_to_delete(self) -> None:
        race = self.by_pyiceberg(lambda table: table.overwrite(rows(2), "id = 2"))
        self.assert_only_rebasing_doubles(race, CommitFailedException)

    def test_a_delete_that_finds_no_row_and_an_insert(self) -> None:
        race = self.by_duckdb("DELETE FROM {0} WHERE id = 2", "INSERT INTO {0} VALUES (2, 20)")
        self.assert_only_rebasing_doubles(race, duckdb.Error)

    def test_an_upsert_that_matches_no_row(self) -> None:
        race = self.by_pyiceberg(lambda table: table.upsert(rows(2), ["id"]))
        self.assert_only_rebasing_doubles(race, CommitFailedException)

    def test_a_merge_that_matches_no_row(self) -> None:
        race = self.by_duckdb(
            """MERGE INTO {0} t USING (SELECT 2 AS id, 20 AS total) s ON t.id = s.id
                WHEN MATCHED THEN UPDATE SET total = s.total
                WHEN NOT MATCHED THEN INSERT (id, total) VALUES (s.id, s.total)"""
        )
        self.assert_only_rebasing_doubles(race, duckdb.Error)

    def test_an_insert_where_no_row_exists(self) -> None:
        race = self.by_duckdb(
            "INSERT INTO {0} SELECT 2, 20 WHERE NOT EXISTS (SELECT 1 FROM {0} WHERE id = 2)"
        )
        self.assert_only_rebasing_doubles(race, duckdb.Error)

    def test_a_table_from_any_answer_loses_a_race_and_can_write_again(self) -> None:
        lake = self.lakes[0]
        self.create("inherited", 1)
        file = self.create("registered", 1).metadata_location
        url = f"{URIS[0]}/v1/lake/namespaces/{self.space}/tables/registered/unregister"
        requests.post(url, timeout=60).raise_for_status()
        sql("CREATE BRANCH deciders ON CATALOG lake")
        self.addCleanup(sql, "DROP BRANCH deciders ON CATALOG lake")

        for late in [
            self.create("created"),
            self.create("committed", 1),
            lake.register_table(self.name("registered"), file),
            pyiceberg(0, "lake@deciders").load_table(self.name("inherited")),
        ]:
            with self.subTest(late.name()):
                late.catalog.load_table(late.name()).upsert(rows(2), ["id"])
                with self.assertRaises(CommitFailedException):
                    late.upsert(rows(2), ["id"])
                late.refresh().upsert(rows(2, 3), ["id"])
                ids = late.scan("id > 1").to_arrow()["id"].to_pylist()
                self.assertEqual(sorted(ids), [2, 3])

    def test_a_table_with_retries_of_its_own_has_its_appends_repeated(self) -> None:
        self.create("t", 1, properties=RETRYING)
        self.by_pyiceberg(lambda table: table.append(rows(2)))("t")
        self.by_duckdb("INSERT INTO {0} VALUES (3, 30)")("t")
        self.assertEqual(self.ids("t"), [1, 2, 2, 3, 3])
        self.assertNotIn(RETRIES, self.create("rebased", properties=MERGING).properties)

    def test_the_default_of_the_retries_is_never_stored(self) -> None:
        def stored(table: Table) -> dict[str, str]:
            properties = StaticTable.from_metadata(table.metadata_location).properties
            return {name: value for name, value in properties.items() if "retries" in name}

        table = self.create("t", 1)
        shown = dict(table.properties)
        self.assertEqual(shown[RETRIES], "0")
        with self.lakes[0].create_table_transaction(self.name("s"), COLUMNS, properties=shown):
            pass
        staged = self.lakes[0].load_table(self.name("s"))
        table.transaction().set_properties(shown | {"owner": "ann"}).commit_transaction()
        for one in [table, staged, self.create("copy", properties=shown)]:
            self.assertEqual(stored(one), {})

        for retries in ["0", "4"]:
            table.transaction().set_properties({RETRIES: retries}).commit_transaction()
            self.assertEqual(stored(table), {RETRIES: retries})
            self.assertEqual(table.properties[RETRIES], retries)
        table.transaction().remove_properties(RETRIES).commit_transaction()
        self.assertEqual((stored(table), table.properties[RETRIES]), ({}, "0"))

    def test_other_engines_get_the_stored_properties_under_another_etag(self) -> None:
        def load(agent: str, etag: str | None = None) -> requests.Response:
            url = f"{URIS[0]}/v1/lake/namespaces/{self.space}/tables/t"
            headers = {"User-Agent": agent, "If-None-Match": etag}
            return requests.get(url, headers=headers, timeout=60)

        self.create("t", 1)
        answers = {agent: load(agent) for agent in ["Apache-HttpClient/5", "duckdb/v2.0.0"]}
        shown = [one.json()["metadata"]["properties"].get(RETRIES) for one in answers.values()]
        self.assertEqual(shown, [None, "0"])

        etags = [one.headers["ETag"] for one in answers.values()]
        statuses = [load(agent, etag).status_code for agent in answers for etag in etags]
        self.assertEqual(statuses, [304, 200, 200, 304])


if __name__ == "__main__":
    unittest.main()
