"""Counts the rows that differ between two tables, and takes a sample of them, with DuckDB."""

import tempfile
from collections.abc import Iterator, Set
from contextlib import contextmanager
from dataclasses import replace
from importlib.util import find_spec
from itertools import chain, islice, zip_longest
from typing import Any

import duckdb
import pyarrow as pa
from duckdb import DuckDBPyConnection
from pyiceberg import types
from pyiceberg.io.pyarrow import schema_to_pyarrow
from pyiceberg.schema import index_by_id
from pyiceberg.table import Table

from quorate._compact.pipe import Refused
from quorate._diff.deletes import Deletes, is_equality
from quorate._diff.exact import ExactFiles
from quorate._diff.files import Budget
from quorate._diff.forms import Structs, form_of
from quorate._diff.metadata import is_same_table
from quorate._diff.parts import Part, Side, Split, split
from quorate._diff.presence import check_presence
from quorate._diff.schemas import Shapes, shapes
from quorate._diff.types import VariantType
from quorate.diff import DiffLimits, RowChange, TableDiff


def with_rows(
    found: TableDiff,
    old: Table | None,
    new: Table | None,
    key: tuple[str, ...] | None,
    limits: DiffLimits,
    checks_files: bool = False,
) -> TableDiff:
    """Adds the rows to a result. If they cannot be compared, the result has the reason instead."""
    tables = [table for table in (old, new) if table is not None]
    is_same = is_same_table(tables[0], tables[-1])
    shaped = shapes(tables[0].schema(), tables[-1].schema(), is_same)
    known = dict(key_columns(shaped.after.as_struct()))
    if key is None:
        key = primary_key(tables[-1:] if is_same else tables[::-1], known.keys())
    elif unknown := [name for name in key if name not in known]:
        raise ValueError(f"{found.name} has no column {unknown[0]!r}; correct the key")
    notes = [f"column {name} is compared as {kind}" for name, kind in shaped.casts.items()]
    notes += [
        f"column {shaped.after.find_column_name(id)} is compared by its stored bytes"
        for id, field in index_by_id(shaped.after).items()
        if isinstance(field.field_type, VariantType)
    ]
    found, budget = replace(found, key=key, notes=tuple(notes)), Budget(limits)
    try:
        with scratch(limits) as database:
            sides = side(old, budget, database, "old"), side(new, budget, database, "new")
            parts = split(*sides, is_same)
            if checks_files:
                check_presence(parts.come)
            found = with_sizes(found, parts)
            rows = Comparison(database, shaped, [known[name] for name in key], limits.sample)
            if found.added is None:
                for part in parts.gone + parts.come:
                    budget.spend_on(part.entry.file)
                rows.load(parts.gone, parts.come)
                added, deleted, updated = rows.counts()
                found = replace(found, added=added, deleted=deleted, updated=updated)
                if repeated := rows.repeated_keys:
                    note = f"the key is not unique: {repeated:,} of its values pair rows by chance"
                    found = replace(found, notes=(*found.notes, note))
                found = replace(found, sample=rows.sample())
            elif (found.added or found.deleted) and limits.sample:
                rows.load(parts.gone, parts.come, limits.sample)
                found = replace(found, sample=rows.sample())
            if found.rows_after is None and sides[1]:
                return with_totals(found, sides[1])
            return found
    except Refused as refusal:
        reason = str(refusal)
    except duckdb.OutOfMemoryException:
        reason = "DuckDB has no room for them; raise the limit memory_bytes or disk_bytes"
    except Exception as error:
        # The readers of stores, Avro and Parquet have no common error.
        reason = f"{type(error).__name__}: {error}"
        # Arrow has no class for a store's denial.
        may_be_denied = type(error) in (OSError, PermissionError)
        if may_be_denied and not find_spec("s3fs"):
            reason += "; if the catalog uses remote signing, install s3fs"
    missing = "not compared" if found.added is None else "counted, but not shown"
    return replace(found, problem=f"the rows are {missing}: {reason}")


def primary_key(tables: list[Table], columns: Set[str]) -> tuple[str, ...]:
    """Returns the first key that fits. A table of dbt has none, even if the replaced one has."""
    keys = (table.schema().identifier_field_names() for table in tables)
    return tuple(sorted(next((key for key in keys if key and key <= columns), ())))


def with_sizes(found: TableDiff, parts: Split) -> TableDiff:
    """Adds the numbers that need no look at the rows."""
    gone, come = (sum(len(one.positions) for one in some) for some in (parts.gone, parts.come))
    if parts.shared is not None:
        found = replace(found, rows_before=parts.shared + gone, rows_after=parts.shared + come)
    if come or parts.shared is not None:
        found = replace(found, has_rows_after=bool(come or parts.shared))
    if gone and come:
        # A row may only have moved into another file.
        return found
    return replace(found, added=come, deleted=gone, updated=0 if found.key else None)


def with_totals(found: TableDiff, new: Side) -> TableDiff:
    """Counts the rows under delete files. An emptied table gets its total, or else a problem."""
    assert found.added is not None and found.deleted is not None
    rows, growth = 0, found.added - found.deleted
    try:
        for entry in new.entries():
            if found.has_rows_after and any(map(is_equality, new.deletes.applying(entry))):
                # That would read the key of each row of the table.
                return found
            rows += len(new.deletes.live(entry))
            if rows and not found.has_rows_after:
                found = replace(found, has_rows_after=True)
    except Refused as refusal:
        if found.has_rows_after or not found.deleted:
            return found
        return replace(found, problem=f"the table may be empty: {refusal}")
    return replace(found, rows_before=rows - growth, rows_after=rows, has_rows_after=rows > 0)


def side(
    table: Table | None, budget: Budget, database: DuckDBPyConnection, name: str
) -> Side | None:
    if table is None:
        return None
    files = ExactFiles(table, budget)
    return Side(files, Deletes(files, database, name))


def key_columns(
    struct: types.StructType, path: str = "", outer: str = ""
) -> Iterator[tuple[str, str]]:
    """Yields the name and DuckDB's expression of each column, and of each field in a struct."""
    for at, field in enumerate(struct.fields):
        expression = f"struct_extract_at({outer}, {at + 1})" if outer else f"c{at}"
        if isinstance(field.field_type, types.StructType):
            yield from key_columns(field.field_type, f"{path}{field.name}.", expression)
        yield path + field.name, expression


@contextmanager
def scratch(limits: DiffLimits) -> Iterator[DuckDBPyConnection]:
    """Opens a DuckDB that downloads nothing, and whose files only this user can read."""
    with tempfile.TemporaryDirectory(prefix="quorate-diff-") as folder:
        settings: dict[str, Any] = {
            "autoinstall_known_extensions": False,
            "memory_limit": f"{limits.memory_bytes}B",
            "temp_directory": folder,
            "max_temp_directory_size": f"{limits.disk_bytes}B",
            "preserve_insertion_order": False,
            "arrow_large_buffer_size": True,
        }
        with duckdb.connect(config=settings) as database:
            yield database.execute("SET TimeZone = 'UTC'; SET enable_progress_bar = false")


class Comparison:
    """Subtracts rows from each other as EXCEPT ALL does: duplicates count, and NULL equals NULL.

    DuckDB gets the values in their forms, and so knows the columns only by number.
    """

    def __init__(
        self, database: DuckDBPyConnection, shaped: Shapes, key: list[str], sample_rows: int
    ) -> None:
        self._database, self._shaped, self._sample_rows = database, shaped, sample_rows
        form = form_of(shaped.before.as_struct(), shaped.after.as_struct(), database)
        assert isinstance(form, Structs)
        self._form = form
        self.repeated_keys = 0
        self._numbered = [f"c{at}" for at in range(len(form.fields))]
        self._all, self._key = ", ".join(self._numbered), ", ".join(key)

    def load(self, gone: list[Part], come: list[Part], rows_max: int | None = None) -> None:
        """Makes the table `net` with the surplus `n` of each row, and `pairs` with the updates."""
        run, shaped = self._database.execute, self._shaped
        row = pa.struct(schema_to_pyarrow(shaped.after, include_field_ids=False))
        empty = pa.RecordBatch.from_struct_array(pa.nulls(0, row))
        run(f"CREATE TABLE signed AS {self._select(empty, 0)}")
        for sign, parts, columns in (-1, gone, shaped.before), (1, come, shaped.after):
            batches = chain.from_iterable(part.batches(columns) for part in parts)
            for batch in batches if rows_max is None else first(batches, rows_max):
                run(f"INSERT INTO signed {self._select(batch, sign)}")
        run(
            f"CREATE TABLE net AS SELECT {self._all}, sum(sign)::BIGINT AS n FROM signed "
            f"GROUP BY {self._all} HAVING sum(sign) <> 0; DROP TABLE signed"
        )
        ends = "arg_min(rowid, n) AS was, arg_max(rowid, n) AS now"
        is_pair = "count(*) = 2 AND min(n) = -1 AND max(n) = 1"
        rule = f"GROUP BY {self._key} HAVING {is_pair}" if self._key else "LIMIT 0"
        run(f"CREATE TABLE pairs AS SELECT {ends} FROM net {rule}")
        self.repeated_keys = self._count_repeated_keys()
        if self.repeated_keys:
            self._pair_by_rank()

    def _count_repeated_keys(self) -> int:
        """Returns the number of keys with deleted and added rows, and over two rows in all."""
        if not self._key:
            return 0
        keys = f"SELECT 1 FROM net GROUP BY {self._key} HAVING min(n) < 0 AND max(n) > 0"
        query = f"SELECT count(*) FROM ({keys} AND sum(abs(n)) > 2)"
        return int(self._database.execute(query).fetchall()[0][0])

    def _pair_by_rank(self) -> None:
        """Pairs as many rows of each key as both sides have, so that no update goes uncounted."""
        copies = "SELECT rowid AS id, *, unnest(range(abs(n))) FROM net"
        rank = f"row_number() OVER (PARTITION BY {self._key}, n < 0 ORDER BY {self._all})"
        self._database.execute(
            "CREATE OR REPLACE TABLE pairs AS SELECT arg_min(id, n) AS was, arg_max(id, n) AS now "
            f"FROM (SELECT *, {rank} AS rank FROM ({copies})) GROUP BY {self._key}, rank "
            "HAVING count(*) = 2"
        )

    def counts(self) -> tuple[int, int, int | None]:
        """Returns the numbers of added, deleted and updated rows."""
        ((added, deleted, updated),) = self._database.execute(
            "SELECT sum(n) FILTER (n > 0), -sum(n) FILTER (n < 0), (SELECT count(*) FROM pairs) "
            "FROM net"
        ).fetchall()
        return added or 0, deleted or 0, updated if self._key else None

    def sample(self) -> tuple[RowChange, ...]:
        """Returns updated, deleted and added rows, with an equal share for each kind."""
        most = self._sample_rows
        first_ones = f"ORDER BY {self._key or 'c0'}, {self._all} LIMIT {most}"
        ends = self._database.execute(
            f"SELECT was, now FROM pairs JOIN net ON net.rowid = now {first_ones}"
        ).fetchall()
        wanted = ", ".join(str(end) for pair in ends for end in pair) or "NULL"
        paired = self._rows("n", f"WHERE net.rowid IN ({wanted})")
        by_id = {id: row for id, _, row in paired}
        kinds = [[RowChange(by_id[was], by_id[now]) for was, now in ends]]
        for test, end in ("n < 0", "was"), ("n > 0", "now"):
            uses = f"SELECT {end}, count(*) AS uses FROM pairs GROUP BY {end}"
            single = self._rows(
                "n - sign(n) * coalesce(uses, 0)",
                f"LEFT JOIN ({uses}) ON {end} = net.rowid WHERE {test} AND times <> 0 {first_ones}",
            )
            repeated = (
                RowChange(row, None) if n < 0 else RowChange(None, row)
                for _, n, row in single
                for _ in range(abs(n))
            )
            kinds.append(list(islice(repeated, most)))
        turns = zip_longest(*([at] * len(kind) for at, kind in enumerate(kinds)))
        chosen = [at for turn in turns for at in turn if at is not None][:most]
        return tuple(row for at, kind in enumerate(kinds) for row in kind[: chosen.count(at)])

    def _select(self, rows: pa.RecordBatch, sign: int) -> str:
        encoded = self._form.encode(rows.to_struct_array())
        self._database.register("batch", pa.Table.from_struct_array(encoded))
        return f"SELECT *, {sign} AS sign FROM batch"

    def _rows(self, times: str, clauses: str) -> Iterator[tuple[int, int, dict[str, Any]]]:
        query = f"SELECT {self._all}, net.rowid AS id, {times} AS times FROM net {clauses}"
        for batch in self._database.sql(query).to_arrow_table().to_batches():
            for row in batch.to_struct_array():
                yield row["id"].as_py(), row["times"].as_py(), self._form.decode(row)


def value(own: pa.Scalar, text: pa.Scalar) -> object:
    """Returns a value, or its text if Python has no such value. Programs may import this."""
    try:
        return own.as_py()
    except OverflowError, ValueError:
        return text.as_py()


def first(batches: Iterator[pa.RecordBatch], rows: int) -> Iterator[pa.RecordBatch]:
    for batch in batches:
        yield batch.slice(0, rows)
        if (rows := rows - len(batch)) <= 0:
            return
