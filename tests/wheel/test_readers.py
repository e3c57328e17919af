"""What a user learns who only reads one database."""

import pytest
import quorate
from commands import VERB, run
from test_branches import append
from test_gate import job_of


def test_the_work_of_another_team_leaves_the_diff_of_a_reader_empty(lake, db):
    token = job_of(lake, db, f"READER ON DATABASE lake.{db}")
    lake.tag(db)
    lake.sql(f"CREATE DATABASE {db}_other")
    lake.sql(f"CREATE TABLE {db}_other.t (n BIGINT)")
    diff = quorate.connect(lake.console, token=token).diff(db)
    assert (diff.is_empty, diff.is_complete, diff.unseen) == (True, True, 2)
    assert "may not see 2" in str(diff)
    options = db, "--exit-code", f"--console={lake.console}"
    assert run(VERB, *options, QUORATE_TOKEN=token)[0] == 0


def test_a_diff_can_compare_one_database_with_those_in_it(lake, db):
    names = [f"{db}.t", f"{db}.inner.t", f"{db}_other.t"]
    for database in f"{db}.inner", f"{db}_other":
        lake.catalog.create_namespace(database)
    for name in names:
        lake.sql(f"CREATE TABLE `{name.removesuffix('.t')}`.t (n BIGINT)")
    tag, b = lake.tag(f"{db}-tag"), lake.branch(db)
    for state in lake, b:
        state.sql(f"CREATE DATABASE {db}_new")
        for name in names:
            append(state, name, 1)
    for diff in lake.diff(tag, database=db), b.diff(database=db):
        assert {table.name for table in diff.tables} == set(names[:2])
        assert diff.created_databases == ()
    _, shown, _ = run(VERB, tag.name, f"--database={db}_other", f"--console={lake.console}")
    assert [name in shown for name in names] == [False, False, True]
    with pytest.raises(ValueError, match="no database on either side"):
        lake.diff(tag, database="misspelt")
