"""A job with a token and vended credentials, whose database takes only merges."""

import quorate
from manual import CA_FILE, CONSOLE, block

lake = quorate.connect(CONSOLE, ca_file=CA_FILE)


def numbers():
    return lake.duckdb.sql("SELECT list(n ORDER BY n) FROM lake.reports.t").fetchall()[0][0]


def failure(work):
    try:
        work()
    except Exception as error:
        return error
    raise AssertionError(f"{work} has passed")


PAGE = "use/branches.md"
exec(block(PAGE, "UPDATE lake.shop.products"), {})
assert lake.diff("old_prices")["shop.products"].added == 2
exec(block(PAGE, "lake.restore("), {})
assert "shop.products" not in lake.diff("old_prices")
lake.drop_tag("old_prices")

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

# Deletes in one partition must not hide that a later run has emptied the others.
with lake.branch("nightly") as b:
    b.sql("CREATE TABLE reports.days (n INT, day INT) PARTITION BY (day)")
    b.duckdb.sql("INSERT INTO lake.reports.days VALUES (1, 1), (2, 2)")
    b.duckdb.sql("DELETE FROM lake.reports.days WHERE day = 1")
    b.gate()
b = lake.branch("nightly")
b.catalog.load_table("reports.days").delete("day = 2")
assert "loses all its rows" in str(failure(b.gate))
b.drop()
assert lake.branches() == []
