"""Proves that new files have the rows of old files, and that their entries are true.

The writer works with Arrow. The proof works with DuckDB, and finds columns, deleted rows and the
results of transforms by itself. It must use none of the writer's code.
"""

import itertools
from collections import Counter

import duckdb
from pyiceberg.table import Table

from quorate._compact.pipe import Refused
from quorate._compact.proof_layout import check_order, check_partition
from quorate._compact.proof_metrics import check_metrics, measures
from quorate._compact.proof_rows import READ, Rows, new_rows, old_rows
from quorate._compact.scratch import Local

# The keys of the sums beside the ids of the columns.
COUNT, WHOLE_ROWS = "count", "rows"

Sums = Counter[int | str]


def prove(
    duck: duckdb.DuckDBPyConnection,
    table: Table,
    old: list[Local],
    deletes: list[Local],
    new: list[Local],
) -> None:
    """Declines unless the new files can replace the old files of one partition."""
    before: Sums = Counter()
    after: Sums = Counter()
    try:
        for rows in old_rows(duck, table, old, deletes):
            before.update(old_sums(rows))
        for file in new:
            rows = new_rows(duck, table, file)
            after.update(new_sums(rows, file))
            check_partition(table, file.entry, rows)
            check_order(table, file.entry, rows)
    except duckdb.Error as error:
        cause = type(error).__name__
        raise Refused(f"a file cannot be proven, because DuckDB fails with {cause}") from error
    if before[COUNT] != after[COUNT]:
        raise Refused(f"{before[COUNT]} rows would become {after[COUNT]}")
    for id in before:
        if isinstance(id, int) and before[id] != after[id]:
            name = table.schema().find_column_name(id)
            raise Refused(f"the column {name} would have other values than DuckDB reads now")
    if before[WHOLE_ROWS] != after[WHOLE_ROWS]:
        raise Refused("values would move between rows")


def prove_targets(duck: duckdb.DuckDBPyConnection, delete: Local, targets: set[str]) -> None:
    """Declines unless a delete file names just these files. It goes when the last of them goes."""
    what = f"the column file_path of the delete file {delete.name}"
    query = f"SELECT DISTINCT file_path FROM {READ}"
    try:
        found = {path for [path] in duck.execute(query, {"files": [str(delete.path)]}).fetchall()}
    except duckdb.Error as error:
        raise Refused(f"DuckDB cannot read {what}") from error
    if found != targets or not all(isinstance(path, str) for path in found):
        raise Refused(f"{what} is not the same text for Arrow and DuckDB")


def checksums(rows: Rows) -> dict[int | str, str]:
    """Returns sums that do not depend on the order of the rows, or on their files."""
    digests = {id: column.digest for id, column in rows.columns.by_id.items()}
    whole = f"sum(hash(hash({', '.join(digests.values())})))"
    # A second hash keeps two changes from cancelling each other out in the sum.
    sums: dict[int | str, str] = {id: f"sum(hash({digest}))" for id, digest in digests.items()}
    return {COUNT: "count(*)", WHOLE_ROWS: whole, **sums}


def old_sums(rows: Rows) -> dict[int | str, int]:
    """Declines a value other than that of an identity partition: engines read either of them."""
    sums, columns = checksums(rows), rows.columns
    strays = {
        id: f"bool_or({one.value} IS DISTINCT FROM {columns.constant(value, one.kind)})"
        for id, value in columns.constants.items()
        for one in [columns.by_id[id]]
    }
    [found] = rows.select(*sums.values(), *strays.values())
    for id, is_stray in zip(strays, found[len(sums) :], strict=True):
        if is_stray:
            name = columns.schema.find_column_name(id)
            raise Refused(f"the column {name} has values that contradict their file's partition")
    return {key: total or 0 for key, total in zip(sums, found, strict=False)}


def new_sums(rows: Rows, file: Local) -> dict[int | str, int]:
    """Checks the file's metrics in the same pass."""
    sums = checksums(rows)
    asked = {id: measures(column) for id, column in rows.columns.by_id.items()}
    [found] = rows.select(*sums.values(), *itertools.chain(*asked.values()))
    results = iter(found)
    totals = {key: next(results) or 0 for key in sums}
    measured = {id: [next(results) for _ in some] for id, some in asked.items()}
    check_metrics(file.entry, rows, totals[COUNT], measured)
    check_footer(rows, file, {id for id, (_, nans, *_) in measured.items() if nans})
    return totals


def check_footer(rows: Rows, file: Local, ids_with_nan: set[int]) -> None:
    """Declines bounds in the file itself by which a reader would skip a NaN."""
    if not ids_with_nan:
        return
    path = [str(file.path)]
    fields = rows.duck.execute("SELECT field_id, type FROM parquet_schema(?)", path).fetchall()
    ids = [id for id, physical_type in fields if physical_type is not None]
    bounds = "coalesce(stats_min_value, stats_max_value, stats_min, stats_max)"
    bounded = f"SELECT column_id FROM parquet_metadata(?) WHERE {bounds} IS NOT NULL"
    for [at] in rows.duck.execute(bounded, path).fetchall():
        if ids[at] in ids_with_nan:
            name = rows.columns.schema.find_column_name(ids[at])
            raise Refused(f"the column {name} would get bounds in its file that hide a NaN")
