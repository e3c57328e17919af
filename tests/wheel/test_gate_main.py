"""Main gets what the gate has shown, whatever happens to main before and after the gate."""

import pytest
import quorate
from commands import run
from quorate import GateFailed, QuorateError
from test_branches import append, numbers
from test_gate import job_of


@pytest.fixture
def name(lake, db):
    lake.duckdb.sql(f"CREATE TABLE lake.{db}.t AS SELECT 1::BIGINT AS n")
    return f"{db}.t"


def typed(lake, line, *further, **variables):
    endpoints = f"127.0.0.1:{lake.rpc_port}"
    return run(["quorate"], *line.split(), *further, QUORATE_ENDPOINTS=endpoints, **variables)


@pytest.mark.parametrize("is_early", [True, False])
def test_a_rename_publishes_no_other_rows_than_the_reviewed_ones(lake, db, name, is_early):
    staging = f"{db}_staging"
    lake.sql(f"CREATE DATABASE {staging}")
    lake.duckdb.sql(f"CREATE TABLE lake.{staging}.t AS SELECT unnest([7, 8, 9])::BIGINT AS n")
    lake.sql(f"ALTER DATABASE {db} SET ('rule.merge-only' = 'on')")
    token = job_of(lake, db, f"WRITER ON DATABASE lake.{db}")
    lake.sql(f"GRANT WRITER ON DATABASE lake.{staging} TO {db}")
    job = quorate.connect(lake.console, token=token)

    def empty_staging():
        job.catalog.load_table(f"{staging}.t").delete()

    with pytest.raises(QuorateError, match="main has changed") as failure, job.branch(db) as b:
        b.catalog.rename_table(name, f"{name}_old")
        b.catalog.rename_table(f"{staging}.t", name)
        if is_early:
            empty_staging()
        b.gate(lambda diff: diff[name].rows_after == 3)
        empty_staging()
    assert isinstance(failure.value, GateFailed) if is_early else failure.value.code == 1020
    assert numbers(lake, name) == [1]


@pytest.mark.parametrize("with_appends", [True, False])
def test_appends_pass_beside_a_loader_and_the_gate_shows_no_total(
    lake, db, name, with_appends, capsys
):
    if not with_appends:
        lake.sql(f"ALTER DATABASE {db} SET ('commit.merge-appends' = 'true')")
    with lake.branch(db, with_appends=with_appends) as b:
        append(b, name, 2)
        b.gate(lambda diff: diff[name].added == 1)
        append(lake, name, 3)
    assert f"table {name}: changed, +1 -0" in capsys.readouterr().out
    assert numbers(lake, name) == [1, 2, 3]


@pytest.mark.parametrize("change", ["INSERT INTO {} VALUES (2)", "ALTER TABLE {} ADD COLUMN m INT"])
def test_a_total_that_the_check_has_read_holds_until_the_merge(lake, db, name, change):
    b = lake.branch(db, with_appends=True)
    b.duckdb.sql(change.format(f"lake.{name}"))

    def is_small(diff):
        return diff[name].rows_after <= 2

    version = b.gate(is_small)
    append(lake, name, 3)
    for merge in b.merge, lake.open_branch(db, with_appends=True, version=version).merge:
        with pytest.raises(QuorateError, match="1020"):
            merge()
    with pytest.raises(GateFailed, match="number of rows"):
        b.gate(is_small)
    assert numbers(lake, name) == [1, 3]


def test_a_block_whose_check_reads_a_total_merges_and_drops_its_branch(lake, db, name):
    with lake.branch(db, with_appends=True) as b:
        append(b, name, 2)
        b.gate(lambda diff: diff[name].rows_after == 2)
    assert (numbers(lake, name), db in lake.branches()) == ([1, 2], False)


def test_a_block_without_a_gate_keeps_a_write_that_follows_its_merge(lake, db, name, monkeypatch):
    merge = quorate.Branch.merge

    def merge_and_write(branch):
        merge(branch)
        append(branch, name, 3)

    monkeypatch.setattr(quorate.Branch, "merge", merge_and_write)
    with lake.branch(db) as b:
        append(b, name, 2)
    assert numbers(lake.open_branch(db), name) == [1, 2, 3]


def test_a_version_may_pass_through_a_file_but_not_through_a_number(lake, db, name):
    b = lake.branch(db)
    append(b, name, 2)
    version = b.gate()
    for use in b.merge, lambda number: lake.open_branch(db, version=number):
        with pytest.raises(QuorateError, match="pass the version as text"):
            use(float(version))
    with pytest.raises(QuorateError, match=r"'\"\d+\.\d+\"' is no version"):
        lake.open_branch(db, version=f'"{version}"')
    assert f'"{version};"' in typed(lake, f"merge {db} --if-version {version};")[2]
    assert typed(lake, f"merge {db} --dry-run --if-version", f"{version}\r\n")[0] == 0
    with pytest.raises(QuorateError, match=r"ufeff.* is no version"):
        lake.open_branch(db, version=f"\ufeff{version}")
    with lake.open_branch(db, version=f"{version}\n"):
        pass
    assert (numbers(lake, name), db in lake.branches()) == ([1, 2], False)


@pytest.mark.parametrize("is_gated", [True, False])
def test_the_command_merge_drops_the_branch_that_it_has_merged(lake, db, name, is_gated):
    token = job_of(lake, db, f"WRITER ON DATABASE lake.{db}")
    pinned = typed(lake, f"branch create {db} --pin", QUORATE_TOKEN=token)[1].strip()
    b = lake.open_branch(pinned)
    append(b, name, 2)
    condition = f"--if-version {b.gate()}" if is_gated else ""
    assert typed(lake, f"merge {pinned} --drop {condition}", QUORATE_TOKEN=token)[0] == 0
    assert (numbers(lake, name), db in lake.branches()) == ([1, 2], False)


def test_the_command_merge_succeeds_although_its_drop_fails(lake, db, name):
    append(lake.branch(db), name, 2)
    lake.sql(f"CREATE USER {db}")
    for right in f"WRITER ON DATABASE lake.{db}", f"USAGE ON CATALOG `lake@{db}`":
        lake.sql(f"GRANT {right} TO {db}")
    token = lake.sql(f"CREATE TOKEN FOR {db}")[0]["Token"]
    code, _, told = typed(lake, f"merge {db} --drop", QUORATE_TOKEN=token)
    assert (code, "is merged, but not dropped" in told) == (0, True)
    assert (numbers(lake, name), db in lake.branches()) == ([1, 2], True)
