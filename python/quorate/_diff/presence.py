"""Asks the store whether it has some data files whole, without reading their rows."""

from concurrent.futures import ThreadPoolExecutor

from pyiceberg.io.pyarrow import PyArrowFileIO

from quorate._compact.pipe import Refused
from quorate._diff.parts import Part

# The number of requests that are under way at once, and the number that are queued.
PARALLEL_MAX = 16
QUEUED_MAX = 1024
CURE = "put it back from a copy, or write its rows again"


def check_presence(parts: list[Part]) -> None:
    """Refuses a file that is missing, or has another size than its manifest says."""
    # Only Arrow's file systems are known to be safe in threads.
    is_arrow = all(isinstance(part.files.table.io, PyArrowFileIO) for part in parts)
    with ThreadPoolExecutor(PARALLEL_MAX if is_arrow else 1) as pool:
        for start in range(0, len(parts), QUEUED_MAX):
            list(pool.map(_check, parts[start : start + QUEUED_MAX]))


def _check(part: Part) -> None:
    path, listed = part.entry.file.file_path, part.entry.file.file_size_in_bytes
    try:
        size = len(part.files.table.io.new_input(path))
    except FileNotFoundError:
        raise Refused(f"the file {path} is missing; {CURE}") from None
    if size != listed:
        raise Refused(f"the file {path} has {size:,} bytes, not {listed:,}; {CURE}")
