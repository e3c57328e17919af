"""Lets DuckDB read the rows of local Parquet files for the proof."""

import itertools
import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import duckdb
from pyiceberg.table import Table
from pyiceberg.transforms import IdentityTransform

from quorate._compact.pipe import Refused
from quorate._compact.proof_columns import Columns, Elements
from quorate._compact.scratch import Local
from quorate.compact import THREADS

MEMORY_BYTES_MAX = 3 << 29
SPILL_BYTES_MAX = 1 << 30
FILES_AT_ONCE = 256
ROWS_AT_ONCE = 1 << 12
READ = "read_parquet($files, hive_partitioning = false)"


def connect(folder: Path) -> duckdb.DuckDBPyConnection:
    """Returns a connection that reaches nothing outside of the folder."""
    duck = duckdb.connect(
        config={
            "autoinstall_known_extensions": False,
            "autoload_known_extensions": False,
            "max_temp_directory_size": f"{SPILL_BYTES_MAX}B",
            "memory_limit": f"{MEMORY_BYTES_MAX}B",
            "temp_directory": str(folder / "spill"),
            "threads": THREADS,
        }
    )
    duck.execute("SET allowed_directories = ?", [[str(folder)]])
    duck.execute("""
        SET enable_external_access = false;
        SET enable_external_file_cache = false;
        SET enable_geoparquet_conversion = false;
        SET enable_progress_bar = false;
        SET TimeZone = 'UTC';
        -- Otherwise DuckDB would answer from a file's statistics, and not from its rows.
        -- And it might hold all rows in memory for a join, in place of the deleted positions.
        SET disabled_optimizers = 'statistics_propagation,build_side_probe_side,join_order';
    """)
    return duck


@dataclass
class Rows:
    """The rows of files that have the same schema, in their order."""

    duck: duckdb.DuckDBPyConnection
    columns: Columns
    source: str
    parameters: dict[str, Any]

    def select(self, *expressions: str, is_distinct: bool = False) -> Iterator[tuple[Any, ...]]:
        """Yields the result of a query. Declines if DuckDB cannot read the rows."""
        try:
            result = self._run("DISTINCT " * is_distinct + ", ".join(expressions))
            while rows := result.fetchmany(ROWS_AT_ONCE):
                yield from rows
        except duckdb.OutOfMemoryException as error:
            raise Refused(f"its proof needs more than {MEMORY_BYTES_MAX >> 20} MiB") from error
        except duckdb.Error as error:
            # DuckDB's own text can quote rows.
            what = f"{self._unreadable()} cannot be proven"
            raise Refused(f"{what}, because DuckDB fails with {type(error).__name__}") from error

    def _run(self, results: str) -> duckdb.DuckDBPyConnection:
        query, known = f"SELECT {results} FROM {self.source}", self.columns.parameters
        used = {name: (known | self.parameters)[name] for name in re.findall(r"\$(\w+)", query)}
        return self.duck.execute(query, used)

    def _unreadable(self) -> str:
        for id, column in self.columns.by_id.items():
            try:
                self._run(f"sum({column.digest})").fetchall()
            except duckdb.Error:
                return f"the column {self.columns.schema.find_column_name(id)}"
        return "a file"


def new_rows(duck: duckdb.DuckDBPyConnection, table: Table, file: Local) -> Rows:
    """Returns the rows of a new file, which must do without a name mapping and constants."""
    [elements] = schemas(duck, [file])
    columns, files = Columns(table.schema(), {}), [str(file.path)]
    given = column_types(duck, file)
    columns.find(elements, given, [])
    return Rows(duck, columns, relation(len(given)), {"files": files})


def old_rows(
    duck: duckdb.DuckDBPyConnection, table: Table, old: list[Local], deletes: list[Local]
) -> Iterator[Rows]:
    """Yields the rows that are not deleted in files of one partition."""
    mapping, first = table.name_mapping(), old[0].entry
    constants = {
        field.source_id: first.partition[at]
        for at, field in enumerate(table.specs()[first.spec_id].fields)
        if isinstance(field.transform, IdentityTransform)
    }
    numbers = {file.entry: at for at, file in enumerate(old)}
    if deletes:
        load_deletes(duck, old, deletes)
    for start in range(0, len(old), FILES_AT_ONCE):
        some, alike = old[start : start + FILES_AT_ONCE], defaultdict(list)
        for file, elements in zip(some, schemas(duck, some), strict=True):
            alike[elements].append(file)
        for elements, files in alike.items():
            columns, given = Columns(table.schema(), constants), column_types(duck, files[0])
            columns.find(elements, given, mapping.root if mapping else [])
            source = relation(len(given))
            parameters: dict[str, Any] = {"files": [str(file.path) for file in files]}
            if deletes:
                # DuckDB's `file_row_number` is not there if a user's column has that name.
                source = f"""(SELECT *, row_number() OVER () - 1 AS place FROM {source})
                    ANTI JOIN (SELECT start + pos AS place FROM deleted JOIN (
                        SELECT unnest($numbers) AS number, unnest($starts) AS start,
                            unnest($counts) AS size
                    ) USING (number) WHERE pos >= 0 AND pos < size) USING (place)"""
                counts = [file.entry.record_count for file in files]
                parameters["numbers"] = [numbers[file.entry] for file in files]
                parameters["starts"] = list(itertools.accumulate(counts[:-1], initial=0))
                parameters["counts"] = counts
            yield Rows(duck, columns, source, parameters)


def load_deletes(duck: duckdb.DuckDBPyConnection, old: list[Local], deletes: list[Local]) -> None:
    """Fills the table `deleted` with positions, and with the numbers of their files in `old`."""
    duck.execute(
        f"""CREATE OR REPLACE TABLE deleted AS SELECT number, pos::BIGINT AS pos
            FROM (SELECT file_path, pos FROM {READ}) JOIN (
                SELECT unnest($paths) AS file_path, unnest(range(len($paths))) AS number
            ) USING (file_path)""",
        {
            "files": [str(file.path) for file in deletes],
            "paths": [file.entry.file_path for file in old],
        },
    )


def relation(width: int) -> str:
    return f"{READ} AS given({', '.join(f'c{at}' for at in range(width))})"


def column_types(duck: duckdb.DuckDBPyConnection, file: Local) -> list[Any]:
    found = duck.execute(f"FROM {READ} LIMIT 0", {"files": [str(file.path)]}).description
    return [column[1] for column in found]


def schemas(duck: duckdb.DuckDBPyConnection, files: list[Local]) -> list[Elements]:
    """Returns the schema of each file. Two are equal only if their types are, too."""
    query = """SELECT file_name, name, num_children, field_id,
        [type, type_length, repetition_type, converted_type, logical_type, scale::VARCHAR,
            precision::VARCHAR]::VARCHAR FROM parquet_schema(?) ORDER BY column_id"""
    found = defaultdict(list)
    for path, *element in duck.execute(query, [[str(file.path) for file in files]]).fetchall():
        found[path].append(tuple(element))
    return [tuple(found[str(file.path)]) for file in files]
