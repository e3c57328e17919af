"""A job with a token and vended credentials, whose database takes only merges."""

import os
import subprocess
from pathlib import Path

import quorate

lake = quorate.connect("https://10.1.3.11:8030", ca_file=os.environ["QUORATE_CA_FILE"])


def numbers():
    return lake.duckdb.sql("SELECT list(n ORDER BY n) FROM lake.reports.t").fetchall()[0][0]


def failure(work):
    try:
        work()
    except Exception as error:
        return error
    raise AssertionError(f"{work} has passed")


def run_script(statement, ending):
    """Runs the guide's script. A stand-in for dbt runs one statement, and ends with this code."""
    dbt = Path("stand-in/dbt").absolute()
    dbt.parent.mkdir(exist_ok=True)
    dbt.write_text(f'#!/bin/sh\nquorate sql "{statement}"\nexit {ending}\n')
    dbt.chmod(0o755)
    variables = os.environ | {"PATH": f"{dbt.parent}:{os.environ['PATH']}"}
    return subprocess.run(["sh", "nightly.sh"], env=variables, check=False).returncode


with lake.branch("nightly", replace=True) as b:
    b.duckdb.sql("CREATE TABLE lake.reports.t AS SELECT 1 AS n")
    b.gate()
assert "403" in str(failure(lambda: lake.duckdb.sql("INSERT INTO lake.reports.t VALUES (9)")))
assert failure(lambda: lake.sql("DROP TABLE reports.t")).code == 3819

first = lake.branch("nightly", replace=True)
first.duckdb.sql("INSERT INTO lake.reports.t VALUES (2)")
first.gate()
with lake.branch("nightly", replace=True) as second:
    second.catalog.load_table("reports.t").delete()
    assert failure(first.merge).code == 1020
    assert "loses all its rows" in str(failure(second.gate))
    assert numbers() == [1]
    second.duckdb.sql("INSERT INTO lake.reports.t VALUES (3)")
    second.gate()
assert numbers() == [3]

TABLE = r"\`$WAREHOUSE\`.reports.t"
assert run_script(f"ALTER TABLE {TABLE} ADD COLUMN failed INT", 1) == 1
assert run_script(f"DROP TABLE {TABLE}", 0) == 4
assert run_script(f"ALTER TABLE {TABLE} ADD COLUMN passed INT", 0) == 0
assert lake.duckdb.sql("FROM lake.reports.t").columns == ["n", "passed"]
assert lake.branches() == []
