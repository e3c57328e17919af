"""The dbt guide as a Python script and as a job of Dagster, typed from the manual."""

import os
from contextlib import ExitStack
from pathlib import Path

import pytest
import quorate
from pages import BLOCK, FILE, Reader, section

PAGE = "use/pipelines.md"
SCRIPT = section(PAGE, "From Python")
GUIDE = section(PAGE, "Publish a dbt project at once")
# The tables at the end of the guide, which `tests/lake/test_branch_guide.py` follows in full.
TABLES = """CREATE SCHEMA lake.raw; CREATE SCHEMA lake.marts; USE lake.marts;
    CREATE TABLE raw.orders (id BIGINT, day TEXT, region TEXT, price DOUBLE, discount DOUBLE);
    INSERT INTO raw.orders VALUES (1, 'Mon', 'asia', 50, 5), (2, 'Mon', 'europe', 30, 0),
        (3, 'Mon', 'europe', 25, NULL), (4, 'Tue', 'asia', 70, 10);
    CREATE TABLE sales AS
        SELECT id, day, region, price - coalesce(discount, 0) AS revenue FROM raw.orders;
    CREATE TABLE by_day AS SELECT day, sum(revenue) AS revenue FROM sales GROUP BY day;
    CREATE TABLE by_region AS SELECT region, sum(revenue) AS revenue FROM sales GROUP BY region"""


@pytest.fixture
def reader(quorate_lake, tmp_path):
    """A reader who has finished the dbt guide."""
    with ExitStack() as ending:
        reader = Reader(tmp_path, ending)
        reader.join(quorate_lake.uri, f"127.0.0.1:{quorate_lake.rpc_port}")
        reader.console = quorate_lake.console
        (tmp_path / "bin").mkdir()
        (tmp_path / "bin/dbt").symlink_to(os.environ["QUORATE_DBT"])
        reader.variables["PATH"] += f":{tmp_path}/bin"
        reader.copy_for_dbt_guide()
        for kind, code in BLOCK.findall(GUIDE):
            if FILE.match(code):
                reader.type(kind, code)
            elif code.startswith("sed "):
                assert reader.type(kind, code.splitlines()[0]) == (0, "")
        quorate_lake.duckdb.sql(TABLES)
        quorate_lake.sql("ALTER DATABASE marts SET ('rule.rows' = 'revenue IS NOT NULL')")
        yield reader


def metadata_files(lake):
    names = lake.catalog.list_tables("marts")
    return {name: lake.catalog.load_table(name).metadata_location for name in names}


def assert_wrong(branch, revenues):
    """Checks that the diff has the prices times 100, and the emptied table."""
    diff = branch.diff(keys={"marts.sales": "id"})
    rows = diff["marts.sales"].sample
    assert sorted((row.before["revenue"], row.after["revenue"]) for row in rows) == revenues
    assert (diff["marts.by_region"].rows_before, diff["marts.by_region"].rows_after) == (2, 0)


@pytest.mark.costly
def test_the_script_refuses_a_wrong_build_and_publishes_a_good_one(reader, quorate_lake):
    lake, before = quorate_lake, metadata_files(quorate_lake)
    wrong, good = SCRIPT.split("Main is unchanged.")
    reader.follow(wrong)
    assert metadata_files(lake) == before
    assert_wrong(lake.open_branch("nightly"), [(25, 2500), (30, 3000), (45, 4995), (60, 6990)])
    reader.follow(good)
    assert lake.branches() == []
    assert metadata_files(lake)["marts", "by_region"] != before["marts", "by_region"]


@pytest.mark.costly
def test_the_page_on_dbt_builds_a_model_in_main(quorate_sample, tmp_path):
    reader = Reader(tmp_path, ending=None)
    reader.join(quorate_sample.uri, f"127.0.0.1:{quorate_sample.rpc_port}")
    reader.variables["PATH"] += f":{Path(os.environ['QUORATE_DBT']).parent}"
    reader.variables["DO_NOT_TRACK"] = "1"
    reader.follow(section(PAGE, "Build a model"))
    sums = (
        "SELECT sum(revenue) FROM lake.marts.revenue",
        "SELECT sum(amount) FROM lake.shop.orders",
    )
    built, source = (quorate_sample.duckdb.sql(query).fetchall() for query in sums)
    assert built == source


@pytest.mark.skipif("QUORATE_DAGSTER" not in os.environ, reason="`make test-wheel` runs it")
def test_dagster_merges_a_good_run_and_keeps_the_branch_of_a_bad_one(reader, quorate_lake):
    lake, folder = quorate_lake, reader.folder
    (folder / "bin/dagster").symlink_to(os.environ["QUORATE_DAGSTER"])
    # Dagster has its own environment, which gets only this package of the wheel's.
    (folder / "packages").mkdir()
    (folder / "packages/quorate").symlink_to(Path(quorate.__file__).parent)
    reader.variables |= {"PYTHONPATH": str(folder / "packages"), "DAGSTER_DISABLE_TELEMETRY": "1"}
    job = section(PAGE, "In Dagster")

    reader.follow(job)
    assert lake.branches() == []
    before = metadata_files(lake)

    breaks = next(code for _, code in BLOCK.findall(SCRIPT) if "HAVING false" in code)
    (run,) = (line for line in job.splitlines() if "dagster job execute" in line)
    status, shown = reader.type("sh", breaks.replace("python nightly.py", run))
    assert status != 0 and 'step "review" failed' in shown, shown
    assert "marts.by_region loses all its rows" in shown
    assert metadata_files(lake) == before
    (name,) = lake.branches()
    assert (folder / "storage" / name.removeprefix("run-")).is_dir(), "the name has no run's id"
    revenues = [(25, 2500), (30, 3000), (40, 4000), (45, 4995), (60, 6990)]
    assert_wrong(lake.open_branch(name), revenues)
