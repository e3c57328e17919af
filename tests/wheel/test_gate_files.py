"""Neither the gate nor a merge passes a manifest list or a manifest that is not whole."""

import re
import shutil
from pathlib import Path

import pyarrow as pa
import pytest
from pages import DOCS
from quorate import GateFailed, QuorateError
from test_branches import append, numbers

SYNC_BYTES = 16


def header_of(content):
    return content[: content.index(content[-SYNC_BYTES:]) + SYNC_BYTES]


def with_zeros_in_a_block(content):
    start = len(header_of(content)) + 4
    return content[:start].ljust(len(content) - SYNC_BYTES, b"\0") + content[-SYNC_BYTES:]


DAMAGES = {
    "missing": None,
    "empty": lambda content: b"",
    "cut in a block": lambda content: content[:-20],
    "cut after the header": header_of,
    "zeros after the header": lambda content: header_of(content).ljust(len(content), b"\0"),
    "zeros in a block": with_zeros_in_a_block,
    "zeros": lambda content: bytes(len(content)),
}


def path_of(location):
    return Path(location.removeprefix("file://"))


def newest_files(state, name):
    """Returns the list of the current snapshot, and a manifest that this snapshot has added."""
    table = state.catalog.load_table(name)
    head = table.current_snapshot()
    own = next(it for it in head.manifests(table.io) if it.added_snapshot_id == head.snapshot_id)
    return path_of(head.manifest_list), path_of(own.manifest_path)


@pytest.mark.parametrize("work", ["append", "rebase", "rebase onto no base", "create", "delete"])
def test_each_damage_stops_gate_and_merge_until_the_file_is_back(lake, db, work):
    name = f"{db}.t"
    if work != "create":
        lake.duckdb.sql(f"CREATE TABLE lake.{name} (n BIGINT)")
    if work in ("append", "rebase", "delete"):
        lake.duckdb.sql(f"INSERT INTO lake.{name} VALUES (1), (2)")
    b = lake.branch(db, with_appends=True)
    if work == "create":
        b.duckdb.sql(f"CREATE TABLE lake.{name} AS SELECT 3::BIGINT AS n")
    elif work == "delete":
        b.duckdb.sql(f"DELETE FROM lake.{name} WHERE n = 1")
    else:
        append(b, name, 3)
    wanted, code = numbers(b, name), 1016
    if work.startswith("rebase"):
        append(lake, name, 4)
        wanted, code = [*wanted, 4], 1020
    for path in newest_files(b, name):
        content = path.read_bytes()
        for what, damage in DAMAGES.items():
            path.unlink() if damage is None else path.write_bytes(damage(content))
            assert not b.diff().is_complete, (path.name, what)
            with pytest.raises(GateFailed):
                b.gate(may_empty=name, allow_warnings=True)
            with pytest.raises(QuorateError, match="Put the file back") as failure:
                lake.open_branch(db, with_appends=True).merge()
            assert (failure.value.code, path.name in str(failure.value)) == (code, True), what
            path.write_bytes(content)
    b.merge(b.gate())
    assert numbers(lake, name) == wanted


@pytest.mark.parametrize("keeps_metadata", [True, False])
def test_a_new_table_whose_files_are_gone_is_not_merged(lake, db, keeps_metadata):
    b = lake.branch(db)
    b.duckdb.sql(f"CREATE TABLE lake.{db}.t AS SELECT 1::BIGINT AS n")
    folder = path_of(b.catalog.load_table(f"{db}.t").location())
    if keeps_metadata:
        for path in [*folder.rglob("*.avro"), *folder.rglob("*.parquet")]:
            path.unlink()
    else:
        shutil.rmtree(folder)
    with pytest.raises(QuorateError, match="1016"):
        b.merge()
    assert lake.catalog.list_tables(db) == []


@pytest.mark.parametrize("version", [2, 3])
def test_the_counts_of_real_writers_stop_no_merge(lake, db, version):
    name = f"{db}.t"
    lake.sql(f"CREATE TABLE {name} (n BIGINT) PROPERTIES ('format-version' = '{version}')")
    steps = [
        "INSERT INTO {} FROM range(10)",
        "INSERT INTO {} VALUES (20)",
        "DELETE FROM {} WHERE n = 1",
        "DELETE FROM {} WHERE n = 2",
        "UPDATE {} SET n = n + 100 WHERE n < 5",
        "DELETE FROM {} WHERE n = 20",
        "DELETE FROM {}",
        "INSERT INTO {} VALUES (30), (31)",
    ]
    if version == 2:
        steps += [
            lambda table: table.delete("n = 30"),
            lambda table: table.overwrite(pa.table({"n": [40, 41]})),
            lambda table: table.delete(),
            lambda table: table.append(pa.table({"n": pa.array([], pa.int64())})),
        ]
    b = lake.branch(db)
    for step in steps:
        if isinstance(step, str):
            b.duckdb.sql(step.format(f"lake.{name}"))
        else:
            step(b.catalog.load_table(name))
        assert b.merge(b.gate(may_empty=name)).changed == 1


def test_the_reference_tells_how_many_updates_pass_the_gate_and_how_to_merge_more(lake, db):
    reference = (DOCS / "reference/branches.md").read_text("utf-8")
    stated = re.search(r"lists of at most (\d+) new snapshots", reference)
    assert stated, "the reference lacks the limit"
    limit, name = int(stated[1]), f"{db}.t"
    lake.duckdb.sql(f"CREATE TABLE lake.{name} AS SELECT 0::BIGINT AS n")
    lake.sql(f"ALTER TABLE {name} SET ('rule.unknown-rows' = 'refuse')")
    b = lake.branch(db)
    update = f"UPDATE lake.{name} SET n = n + 1"
    for _ in range(limit):
        b.duckdb.sql(update)
    b.gate()

    b.duckdb.sql(update)
    table = b.catalog.load_table(name)
    table.maintenance.expire_snapshots().by_id(table.snapshots()[1].snapshot_id).commit()
    with pytest.raises(GateFailed, match="too many snapshots"):
        b.gate()
    b.merge(b.gate(allow_warnings=True))
    assert numbers(lake, name) == [limit + 1]
