"""The guides' jobs with real dbt and Dagster, a token, vended credentials and a protected main."""

import os
import shutil
import subprocess
from contextlib import contextmanager
from pathlib import Path

import quorate
from manual import CA_FILE, CONSOLE, block

lake = quorate.connect(CONSOLE, ca_file=CA_FILE)
PAGE = "use/pipelines.md"
FILES = {
    "profiles.yml": block(PAGE, "secrets:"),
    "dbt_project.yml": block(PAGE, "# dbt_project.yml"),
    "nightly.py": block(PAGE, "# nightly.py"),
    "nightly.sh": block(PAGE, "--gate"),
    "dagster.yaml": block(PAGE, "# dagster.yaml"),
    "shop_job.py": block(PAGE, "# shop_job.py"),
}
for model in ("models/sales.sql", "models/by_day.sql", "models/by_region.sql"):
    FILES[model] = block(PAGE, f"-- {model}")
DAGSTER = block(PAGE, "dagster job execute").splitlines()[1]
TIMES_100, LOSES_ROWS, _ = block(PAGE, "HAVING false").splitlines()


def save(files):
    for name, text in files.items():
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).write_text(text)


def run(script, error=None):
    ended = subprocess.run(
        f"exec 2>&1; {script}", shell=True, stdout=subprocess.PIPE, text=True, check=False
    )
    assert (ended.returncode != 0) == (error is not None), ended.stdout
    assert error is None or error in ended.stdout, ended.stdout
    assert os.environ["QUORATE_TOKEN"] not in ended.stdout


def overlapping(first, second):
    """Returns a script with all of the second run between build and review of the first."""
    save({"slow/dbt": f'#!/bin/sh\nPATH=${{PATH#*:}}\ndbt "$@" || exit\n{second}\nexit 0\n'})
    Path("slow/dbt").chmod(0o755)
    return f'export PATH="$PWD/slow:$PATH"; {first}'


def order(number, price):
    lake.duckdb.sql(f"INSERT INTO lake.raw.orders VALUES ({number}, 'Mon', 'asia', {price}, 0)")


def totals():
    return set(lake.duckdb.sql(block(PAGE, "-- totals.sql")).fetchall()[0])


@contextmanager
def wrong_build():
    """Checks that main stays as it was, and then repairs the project."""

    def state():
        return [
            lake.catalog.load_table(it).metadata_location
            for it in lake.catalog.list_tables("marts")
        ]

    before = state()
    yield
    assert state() == before
    shutil.rmtree("tests", ignore_errors=True)
    save(FILES)


Path("shop").mkdir(exist_ok=True)
os.chdir("shop")
os.environ |= {"DBT_ENV_SECRET_TOKEN": os.environ["QUORATE_TOKEN"], "DO_NOT_TRACK": "1"}
save(FILES)

order(1, 10)
run("python nightly.py")
assert totals() == {10}

# The key of `sales` is no longer unique.
order(1, 20)
with wrong_build():
    run(overlapping("python nightly.py", f"{LOSES_ROWS}; python nightly.py"), "was replaced")
    assert lake.open_branch("nightly").diff()["marts.by_region"].rows_after == 0
with wrong_build():
    save({"tests/small.sql": "SELECT * FROM {{ ref('by_day') }} WHERE revenue > 0"})
    run("sh nightly.sh", "FAIL 1")
run("sh nightly.sh")
assert totals() == {30}
assert lake.branches() == []

with wrong_build():
    run(f"{TIMES_100}; {DAGSTER}", "has not passed the gate: the check")
order(2, 40)
run(overlapping(DAGSTER, DAGSTER), "conflict")
assert totals() == {70}
failed = lake.branches()
assert len(failed) == 2
for name in failed:
    lake.open_branch(name).drop()
