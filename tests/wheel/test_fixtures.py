"""The fixtures of the installed wheel, as the tests of a user's pipeline use them."""

import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Barrier

import pyarrow as pa
import pytest
import quorate
from waiting import SECONDS_MAX, wait_until


def test_the_clients_share_a_catalog_that_begins_empty(quorate_lake):
    assert quorate_lake.catalog.list_namespaces() == []
    quorate_lake.sql("CREATE DATABASE web")
    rows = pa.table({"visits": [120, 45]})
    quorate_lake.catalog.create_table("web.pages", rows.schema).append(rows)
    assert quorate_lake.duckdb.sql("FROM lake.web.pages").fetchall() == [(120,), (45,)]
    assert quorate_lake.sql("SELECT total_rows FROM web.`pages$snapshots`") == [{"total_rows": 2}]


def test_a_refused_statement_raises_an_error(quorate_lake):
    with pytest.raises(quorate.QuorateError):
        quorate_lake.sql("DROP DATABASE missing")


@pytest.mark.parametrize(("quorate_retention", "left"), [(None, 2), ("off", 1)])
def test_an_expiry_removes_snapshots_only_without_a_retention(quorate_lake, left):
    quorate_lake.sql("CREATE DATABASE web")
    rows = pa.table({"visits": [120]})
    table = quorate_lake.catalog.create_table("web.pages", rows.schema)
    table.append(rows)
    first = table.current_snapshot().snapshot_id
    table.append(rows)
    table.maintenance.expire_snapshots().by_id(first).commit()
    assert len(table.refresh().snapshots()) == left


def test_parallel_catalogs_share_nothing_and_ignore_the_users_settings(monkeypatch):
    monkeypatch.setenv("QUORATE_PASSWORD", "of-another-cluster")
    monkeypatch.setenv("PATH", "")
    names = ["first", "second", "third"]
    all_are_filled = Barrier(len(names), timeout=SECONDS_MAX)

    def fill(name):
        with quorate.start() as lake:
            lake.sql(f"CREATE DATABASE {name}")
            all_are_filled.wait()
            found = lake.catalog.list_namespaces()
        return found, lake.folder.exists()

    with ThreadPoolExecutor(len(names)) as pool:
        assert list(pool.map(fill, names)) == [([(name,)], False) for name in names]


def test_a_killed_test_leaves_no_folder():
    script = "import quorate\nwith quorate.start() as lake: input(f'{lake.folder}\\n')"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", script], text=True, **pipes) as test:
        folder = Path(test.stdout.readline().strip())
        assert (folder / "lake").is_dir()
        test.kill()
    wait_until(lambda: not folder.exists(), "the folder is gone")
