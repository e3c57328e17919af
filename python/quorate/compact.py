"""Compacts one table for a lake worker, which starts this program by itself.

To compact a table, run: ALTER TABLE catalog.database.table EXECUTE rewrite_data_files()
"""

import argparse
import os
import sys
import traceback
from importlib import metadata

from quorate._compact.pipe import LostRace, Pipe, Refused

# The compaction extends private classes of both packages, so no other version may touch a table.
VERSIONS = {"iceberg-zamboni": "0.7.0", "pyiceberg": "0.12.0"}
MEMORY_BYTES_MAX = 4 << 30
THREADS = 2


def missing() -> list[str]:
    """Returns the requirements that are not met."""

    def installed(name: str) -> str | None:
        try:
            return metadata.version(name)
        except metadata.PackageNotFoundError:
            return None

    return [f"{name}=={wanted}" for name, wanted in VERSIONS.items() if installed(name) != wanted]


def limit_resources() -> None:
    """Limits memory and threads. The libraries read their variables when they are imported."""
    # Windows lacks this module.
    import resource

    given = [one for one in resource.getrlimit(resource.RLIMIT_DATA) if one >= 0]
    limit = min([MEMORY_BYTES_MAX, *given])
    resource.setrlimit(resource.RLIMIT_DATA, (limit, limit))
    # Arrow's own allocator reserves gigabytes, which would count against the limit.
    os.environ["ARROW_DEFAULT_MEMORY_POOL"] = "system"
    for name in ("OMP_NUM_THREADS", "ARROW_IO_THREADS", "PYICEBERG_MAX_WORKERS"):
        os.environ[name] = str(THREADS)


def serve(pipe: Pipe) -> dict[str, object]:
    """Runs the compaction, and returns the request that ends the task."""
    ending = "failed"
    try:
        from quorate._compact.table import compact

        return {"done": compact(pipe)}
    except LostRace:
        return {"yielded": "a writer has changed the table during the compaction"}
    except Refused as refusal:
        ending, reason = "declined", str(refusal)
    except MemoryError:
        reason = f"it needs more than {MEMORY_BYTES_MAX >> 30} GiB of memory"
    except Exception as error:
        # The text may quote rows, and users without SELECT can see the message of a task.
        traceback.print_exc()
        reason = f"{type(error).__name__}, of which the worker's log has the details"
    return {ending: f"quorate-compact cannot compact the table: {reason}. Use Trino or Spark"}


def main() -> None:
    """Runs the script `quorate-compact`."""
    parser = argparse.ArgumentParser("quorate-compact", description=__doc__)
    parser.add_argument("--check", action="store_true", help="tell whether all is installed")
    parser.add_argument("--protocol", choices=["1"], help=argparse.SUPPRESS)
    options = parser.parse_args()
    if sys.platform != "linux":
        sys.exit("quorate-compact works for the program `quorate`, which runs only on Linux.")
    if lacking := missing():
        sys.exit(
            f"quorate-compact needs {' and '.join(lacking)}. Install Quorate's wheel with its "
            "extra [compaction], and restart Quorate."
        )
    if options.check:
        print("quorate-compact is ready")
    elif options.protocol:
        limit_resources()
        pipe = Pipe()
        pipe.send(serve(pipe))
    else:
        parser.print_help()
