"""Finds and runs the program that came with this package."""

import json
import os
import selectors
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from importlib import metadata
from pathlib import Path
from typing import Any

from quorate.errors import QuorateError

# On a processor that the precompiled catalog does not fit, the first start compiles the catalog.
START_SECONDS_MAX = 300
STOP_SECONDS_MAX = 60


def find() -> Path:
    """Returns the path of the program, also if its folder is not in PATH."""
    recorded = [Path(file.locate()) for file in metadata.files("quorate") or []]
    # `pip install --target` moves the program after it has recorded the paths.
    for path in [Path(__file__).parent.parent / "bin" / "quorate", *recorded]:
        if path.name == "quorate" and path.is_file():
            return path.resolve()
    raise QuorateError(
        "a temporary catalog needs the program `quorate`, which this installation lacks. Only the "
        "wheel for Linux (`make wheel`) has it: install that with pip's --force-reinstall, or use "
        "a running cluster with quorate.connect()"
    )


def environment() -> dict[str, str]:
    """Returns the variables without the settings and logins that are meant for a real cluster."""
    return {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}


def run(arguments: Sequence[str]) -> str:
    """Runs a command of the program, and returns its output."""
    ended = subprocess.run(
        [find(), *arguments],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        encoding="utf-8",
        env=environment(),
    )
    if ended.returncode != 0:
        raise QuorateError(ended.stderr.strip())
    return ended.stdout


@contextmanager
def serve(arguments: Sequence[str]) -> Iterator[dict[str, Any]]:
    """Runs `quorate dev` and yields its addresses. The server also ends if Python is killed."""
    own = ["dev", "--frontends", "1", "--temporary", "--json", "--stop-with-stdin"]
    with (
        tempfile.TemporaryFile() as log,
        subprocess.Popen(
            [find(), *own, *arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=log,
            env=environment(),
            # Ctrl-C in a debugger or a notebook must not end the catalog.
            start_new_session=True,
        ) as server,
    ):
        try:
            if line := _first_line(server):
                yield json.loads(line)
                return
        finally:
            _stop(server)
        log.seek(0)
        reason = log.read().decode(errors="replace").strip()
        raise QuorateError(f"`quorate dev` did not become ready: {reason}")


def _first_line(server: subprocess.Popen[bytes]) -> bytes:
    assert server.stdout
    with selectors.DefaultSelector() as selector:
        selector.register(server.stdout, selectors.EVENT_READ)
        return server.stdout.readline() if selector.select(START_SECONDS_MAX) else b""


def _stop(server: subprocess.Popen[bytes]) -> None:
    # A forked child of the test may hold standard input open, so a signal ends the server.
    server.terminate()
    try:
        server.wait(STOP_SECONDS_MAX)
    except subprocess.TimeoutExpired:
        server.kill()
