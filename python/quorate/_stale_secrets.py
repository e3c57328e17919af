"""Keeps a DuckDB connection working after its first vended keys have expired.

DuckDB 1.5 makes a secret from the keys of each table that a statement uses, and leaves the secrets
of reading statements behind. Among the secrets for one location, the name decides, so an old secret
can hide the new one. A thread therefore drops the old secrets. Secrets are transactional: a running
statement and an open transaction keep theirs.
"""

from __future__ import annotations

import threading
import time
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING

from quorate.frontend import log
from quorate.quoting import duckdb_name

if TYPE_CHECKING:
    from duckdb import DuckDBPyConnection

# The pause between two looks at the secrets.
PAUSE_SECONDS = 2
# The time for which the end of a connection waits for the thread.
STOP_SECONDS = 10

# A secret stays while it lasts as long as new keys of main surely would.
FRESH_SECONDS = 30 * 60
# It also stays for longer than a commit takes, unless it expires before the next looks. Others see
# the secret of a transaction as soon as its commit begins. If the secret is dropped before that
# commit ends, DuckDB reports a failure although the catalog has the change.
GRACE_SECONDS = 5 * 60
EXPIRING_SECONDS = 2 * PAUSE_SECONDS

# Static keys of S3 have no end. The secrets of other clouds do not tell theirs.
SECRETS = """
    SELECT name, TRY_CAST(regexp_extract(secret_string, ';expires_at=([0-9]+)', 1) AS BIGINT) AS ms
    FROM duckdb_secrets()
    WHERE starts_with(name, '__internal_ic_') AND (type <> 's3' OR ms IS NOT NULL)
"""


def keep_dropping(connection: DuckDBPyConnection) -> Callable[[], object]:
    """Drops stale secrets until the connection is closed or freed, or the result is called."""
    stopping = threading.Event()
    thread = threading.Thread(
        target=_drop_until, args=(connection.cursor(), stopping), name="quorate-keys", daemon=True
    )
    thread.start()
    # This also runs when Python exits, which must not happen while the thread is inside DuckDB.
    return weakref.finalize(connection, _stop, thread, stopping)


def _stop(thread: threading.Thread, stopping: threading.Event) -> None:
    stopping.set()
    if thread is not threading.current_thread():
        thread.join(STOP_SECONDS)


def _drop_until(cursor: DuckDBPyConnection, stopping: threading.Event) -> None:
    import duckdb

    first_seen: dict[str, float] = {}
    with cursor:
        while not stopping.wait(PAUSE_SECONDS):
            try:
                secrets, now = cursor.execute(SECRETS).fetchall(), time.time()
                first_seen = {name: first_seen.get(name, now) for name, _ in secrets}
                for name, expiry_ms in secrets:
                    left = None if expiry_ms is None else expiry_ms / 1000 - now
                    if _is_stale(now - first_seen[name], left):
                        cursor.execute(f"DROP TEMPORARY SECRET IF EXISTS {duckdb_name(name)}")
            except duckdb.ConnectionException:
                return
            except duckdb.Error as error:
                log.debug("DuckDB keeps its old keys until the next look: %s", error)


def _is_stale(age: float, left: float | None) -> bool:
    """Judges a secret by its age and by the time that it has left, both in seconds."""
    if left is not None and left < EXPIRING_SECONDS:
        return True
    return age >= GRACE_SECONDS and (left is None or left < FRESH_SECONDS)
