"""A merge publishes the state that the gate has seen, and no other."""

import json
from pathlib import Path

import pytest
import quorate
from commands import run
from quorate import GateFailed, QuorateError
from test_branches import append, numbers


@pytest.fixture
def name(lake, db):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS SELECT 1::BIGINT AS n")
    return f"{db}.t"


def job_of(lake, db, rights):
    lake.sql(f"CREATE USER {db}")
    for right in rights, "CREATE BRANCH ON CATALOG lake":
        lake.sql(f"GRANT {right} TO {db}")
    return lake.sql(f"CREATE TOKEN FOR {db}")[0]["Token"]


def test_a_repeated_job_neither_publishes_nor_writes_the_branch_of_the_next_run(lake, db, name):
    with pytest.raises(QuorateError) as failure, lake.branch(db) as first:
        first.duckdb.sql(f"INSERT INTO lake.{name} VALUES (2)")
        append(first, name, 3)
        second = lake.branch(db, replace=True)
        second.duckdb.sql(f"DELETE FROM lake.{name}")
    assert failure.value.code == 1020
    for touch in (
        lambda: append(first, name, 4),
        lambda: first.duckdb.sql(f"INSERT INTO lake.{name} VALUES (4)"),
        lambda: first.sql(f"DROP TABLE lake.{name}"),
        first.gate,
        first.drop,
    ):
        with pytest.raises(Exception, match=r"replaced|does not exist"):
            touch()
    assert numbers(lake, name) == [1]
    assert second.duckdb.sql(f"FROM lake.{name}").fetchall() == []


def test_a_write_after_the_gate_fails_each_way_to_merge(lake, db, name):
    with pytest.raises(QuorateError, match="1020"), lake.branch(db) as b:
        append(b, name, 2)
        version = b.gate(lambda diff: diff[name].added == 1)
        assert version == b.diff().version == b.plan_merge().version
        opened = lake.open_branch(db, version=version)
        append(b, name, 3)
    for merge in (
        opened.merge,
        lambda: lake.open_branch(db).merge(version),
        lambda: lake.open_branch(db, version=version),
    ):
        with pytest.raises(QuorateError, match="1020"):
            merge()
    assert numbers(lake, name) == [1]
    with lake.open_branch(db, version=b.gate()) as b:
        b.merge()
    assert (numbers(lake, name), db in lake.branches()) == ([1, 2, 3], False)


@pytest.mark.parametrize(
    ("change", "arguments", "reason"),
    [
        ("DELETE FROM {}", {}, "loses all its rows"),
        ("DROP TABLE {}", {}, "loses all its rows"),
        ("UPDATE {} SET n = 2", {"limits": quorate.DiffLimits(files=0)}, "not compared"),
        ("UPDATE {} SET n = 2", {"check": lambda diff: None}, "has not returned True"),
        ("UPDATE {} SET n = -2", {"allow_warnings": True}, "rows break n > 0"),
    ],
)
def test_a_failed_gate_stops_the_block_even_if_its_error_is_caught(
    lake, db, name, change, arguments, reason
):
    lake.sql(f"ALTER DATABASE {db} SET ('rule.rows' = 'n > 0')")
    with pytest.raises(GateFailed, match="last gate"), lake.branch(db) as b:
        b.duckdb.sql(change.format(f"lake.{name}"))
        with pytest.raises(GateFailed, match=reason):
            b.gate(**arguments)
    assert numbers(lake, name) == [1]


@pytest.mark.parametrize("damage", [Path.unlink, lambda path: path.write_bytes(b"PAR1")])
def test_the_gate_finds_a_damaged_file_beyond_the_sample(lake, db, name, damage):
    b = lake.branch(db)
    append(b, name, 2)
    (task,) = b.catalog.load_table(name).scan("n = 2").plan_files()
    damage(Path(task.file.file_path.removeprefix("file://")))
    with pytest.raises(GateFailed, match="write its rows again"):
        b.gate(limits=quorate.DiffLimits(sample=0))


def test_the_caller_can_allow_an_emptied_table_and_a_warning(lake, db, name):
    lake.sql(f"ALTER DATABASE {db} SET ('rule.no-drop' = 'warn')")
    with lake.branch(db) as b:
        b.sql(f"DROP TABLE {name}")
        b.sql(f"ALTER DATABASE {db} SET ('owner' = 'x')")
        assert b.diff().to_dict()["changed_databases"] == {
            db: [{"name": "owner", "before": None, "after": "x"}]
        }
        with pytest.raises(GateFailed, match="must stay"):
            b.gate(may_empty=name)
        b.gate(may_empty=name, allow_warnings=True)
    assert lake.catalog.list_tables(db) == []


def test_a_hidden_change_makes_the_diff_incomplete(lake, db, name, monkeypatch):
    append(lake.branch(db), name, 2)
    monkeypatch.setenv("QUORATE_TOKEN", job_of(lake, db, "USAGE ON CATALOG lake"))
    b = quorate.connect(lake.console).open_branch(db)
    diff = b.diff()
    assert (diff.unseen, diff.tables, diff.is_complete, diff.is_empty) == (1, (), False, False)
    with pytest.raises(GateFailed, match="may not see 1 of"):
        b.gate()


def test_a_shell_job_gates_and_merges_with_its_token_alone(lake, db, name):
    token = job_of(lake, db, f"WRITER ON DATABASE lake.{db}")
    assert any(
        "CREATE BRANCH ON CATALOG lake" in str(row) for row in lake.sql(f"SHOW GRANTS FOR {db}")
    )

    def typed(line):
        return run(
            ["quorate"],
            *line.split(),
            QUORATE_TOKEN=token,
            QUORATE_ENDPOINTS=f"127.0.0.1:{lake.rpc_port}",
        )

    pinned = typed(f"branch create {db} --pin")[1].strip()
    b = lake.open_branch(pinned)
    append(b, name, 2)
    code, version, shown = typed(f"diff --branch {pinned} --gate")
    assert (code, "+1 -0" in shown) == (0, True)
    assert typed(f"merge {pinned} --dry-run")[2].endswith(f"--if-version {version}")
    assert typed(f"merge lake@{pinned} --if-version {version}")[0] == 0

    b.sql(f"DROP TABLE {name}")
    assert typed(f"diff --branch {pinned} --gate")[:2] == (4, "")
    for verb in "merge", "branch drop":
        code, shown, _ = typed(f"{verb} {pinned} --json --if-version {version}")
        assert (code, json.loads(shown)["code"]) == (1, 1020)
    append(lake, name, 3)
    code, _, shown = typed(f"merge {pinned} --dry-run")
    assert (code, "has 1 conflict:" in shown.splitlines()[-1]) == (4, True)
    assert typed(f"restore {b.base()} --table lake.{name}")[0] == 0
    assert numbers(lake, name) == [1, 2]
    assert "quorate tag create v2" in typed("tag v2")[2]
