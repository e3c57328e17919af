"""Runs the `mariadb` client and the program against the cluster, and waits for conditions."""

import os
import subprocess
import time

# The MySQL port of each frontend, separated by commas.
PORTS = os.environ["SQL_PORTS"].split(",")
TIMEOUT_SECONDS = 120


class SqlError(Exception):
    """A statement has failed."""


def sql(*statements, frontend=0):
    """Runs statements as root. Returns the rows of the only one that has any, as dicts of texts."""
    client = ["mariadb", "--no-defaults", "--batch", "-u", "root", "-h", "127.0.0.1"]
    ended = subprocess.run(
        [*client, "-P", PORTS[frontend]],
        input=";\n".join(["SET read_consistency = 'linearizable'", *statements]),
        capture_output=True,
        text=True,
        timeout=TIMEOUT_SECONDS,
    )
    if ended.returncode:
        raise SqlError(ended.stderr.strip())
    lines = [line.split("\t") for line in ended.stdout.splitlines()]
    return [dict(zip(lines[0], line, strict=True)) for line in lines[1:]]


def applied_lsn():
    """Returns the LSN of the newest entry that a frontend has applied."""
    return max(int(row["AppliedLsn"]) for row in sql("SHOW FRONTENDS"))


def quorate(*arguments):
    """Runs the program, which must succeed."""
    subprocess.run([os.environ["QUORATE_PROGRAM"], *arguments], check=True)


def becomes_true(condition, seconds=TIMEOUT_SECONDS, pause=0.1):
    """Waits for a condition, and returns whether it came true in time."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(pause)
    return True
