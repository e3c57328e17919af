"""One process that appends rows to a table, one in each commit, with an engine's default settings.

Usage: writer.py ENGINE TABLE FRONTEND [OPTION OF DUCKDB'S ATTACH]...

Prints `ready`. Then reads an id from each line of standard input, tries once to append its row, and
prints the outcome and the error, separated by a tab.
"""

import logging
import re
import sys
from collections.abc import Callable

import duckdb
from clients import URIS, duck, pyiceberg, rows
from pyiceberg.exceptions import CommitFailedException, RESTError
from requests import RequestException
from trino import Trino, TrinoError

ACKNOWLEDGED, REFUSED, UNKNOWN = "acknowledged", "refused", "unknown"
ERRORS = (CommitFailedException, RESTError, RequestException, duckdb.Error, TrinoError)
# The words with which engines pass on that the catalog has changed nothing.
REFUSAL = re.compile(r"CommitFailedException|Commit failed|Conflict_409|would lose rows")


def connect(engine: str, table: str, frontend: int, options: list[str]) -> Callable[[int], object]:
    """Returns a function that appends the row with an id."""
    if engine == "PyIceberg":
        lake = pyiceberg(frontend)
        return lambda id: lake.load_table(table).append(rows(id))
    if engine == "DuckDB":
        connection = duck(frontend, more=options)
        return lambda id: connection.sql(f"INSERT INTO lake.{table} VALUES ({id}, {10 * id})")
    trino = Trino(frontend=frontend)
    return lambda id: trino(f"INSERT INTO {table} VALUES ({id}, {10 * id})")


def main(engine: str, table: str, frontend: int, options: list[str]) -> None:
    append = connect(engine, table, frontend, options)
    print("ready", flush=True)
    for line in sys.stdin:
        outcome, text = ACKNOWLEDGED, ""
        try:
            append = append or connect(engine, table, frontend, options)
            append(int(line))
        except ERRORS as error:
            text = " ".join(f"{type(error).__name__}: {error}".split())
            outcome = REFUSED if append is None or REFUSAL.search(text) else UNKNOWN
            if append is None or outcome == UNKNOWN:
                append, frontend = None, (frontend + 1) % len(URIS)
        print(outcome, text, sep="\t", flush=True)


if __name__ == "__main__":
    # PyIceberg warns of each commit that it repeats.
    logging.getLogger("pyiceberg").setLevel(logging.ERROR)
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]) % len(URIS), sys.argv[4:])
