"""Lets many writers append to one table with merging, and checks the table.

Usage: writers.py alone | writers.py together KILLS. Talks with the program that runs the cluster as
`tests/src/prove/script.rs` describes.
"""

import sys
from collections import Counter
from threading import Event

from crowd import MERGING, MERGING_FOR_TRINO, Crowd, Finding
from tools import becomes_true
from writer import ACKNOWLEDGED

APPENDS = 10
# The writers and the readers of each format. PyIceberg 0.12 cannot write format 3, and Trino 434
# can neither read nor write it.
FORMATS = {
    2: (["PyIceberg", "DuckDB", "Trino"] * 2, ["PyIceberg", "DuckDB", "Trino"]),
    3: (["DuckDB"] * 4, ["PyIceberg", "DuckDB"]),
}
# DuckDB 1.5.5 deletes the data files of a commit that gets no answer. If the commit has taken
# effect, the table cannot be read any more. This option prevents that.
KEEP_FILES = "REMOVE_FILES_ON_DELETE false"
# The number of appends that an engine must get through for each of its writers, before a kill and
# after the last one.
PROGRESS = 2
# The pause before each append during kills. It keeps the table small enough to read it often.
PAUSE_SECONDS = 0.5


def report(title: str, crowd: Crowd, failures: int, readers: list[str]) -> None:
    for error, times in Counter(error[:300] for error in crowd.errors()).most_common(10):
        print(f"{times} x {error}", file=sys.stderr)
    merged = crowd.merged()
    appends = Finding("appends", f"{crowd.tally()}, {merged} merged", failures + (not merged))
    for what, measured, violations in [appends, *crowd.check(readers)]:
        print(f"{title}: {what}", measured, violations, sep="\t", flush=True)


def alone(engine: str, processes: int) -> None:
    """Without faults, each append must succeed."""
    crowd = Crowd(f"proof.{engine.lower()}", MERGING)
    crowd.write([engine] * processes, APPENDS)
    failures = processes * APPENDS - len(crowd.rows(ACKNOWLEDGED))
    report(f"{processes} x {engine}", crowd, failures, ["PyIceberg", "DuckDB"])


def together(format: int, kills: int) -> None:
    """Appends may fail during kills, but each engine must go on after each."""
    engines, readers = FORMATS[format]
    crowd, ended = Crowd(f"proof.format{format}", MERGING_FOR_TRINO, format), Event()

    def acknowledged() -> Counter:
        return Counter(crowd.answers[id].engine for id in crowd.rows(ACKNOWLEDGED))

    def stalls() -> bool:
        goal = acknowledged() + Counter(engines * PROGRESS)
        return not becomes_true(lambda: acknowledged() >= goal)

    with crowd.writing(engines, lambda _: not ended.wait(PAUSE_SECONDS), KEEP_FILES):
        try:
            stalled = int(stalls())
            for _ in range(kills):
                print("kill", flush=True)
                input()
                stalled += stalls()
        finally:
            ended.set()
    if stalled:
        print(f"an engine has stalled {stalled} times", file=sys.stderr)
    report(f"format {format}, {kills} kills", crowd, stalled, readers)


if __name__ == "__main__":
    if sys.argv[1] == "alone":
        alone("DuckDB", 8)
        alone("PyIceberg", 16)
    else:
        for format in FORMATS:
            together(format, int(sys.argv[2]))
