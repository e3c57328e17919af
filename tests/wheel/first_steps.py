"""Follows the first steps of the quickstart in the current folder, with the `quorate` in PATH.

They end before the compaction, because only the wheel has both program and compactor.
"""

from contextlib import ExitStack
from pathlib import Path

from pages import START, Reader, section

STEPS = ["Read rows", "Make a mistake", "Restore the table"]

if __name__ == "__main__":
    with ExitStack() as ending:
        reader = Reader(Path.cwd(), ending)
        reader.start(START)
        reader.follow("\n".join(section("start/quickstart.md", title) for title in STEPS))
