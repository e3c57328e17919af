"""Runs programs, and waits for conditions."""

import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cache
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
STEP_SECONDS_MAX = 1800
START_SECONDS_MAX = 120
POLL_SECONDS = 0.01


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def run(*command: object, **options: Any) -> str:
    """Returns the output of a command that must succeed."""
    words = [str(word) for word in command]
    ended = subprocess.run(
        words, capture_output=True, text=True, timeout=STEP_SECONDS_MAX, **options
    )
    if ended.returncode:
        raise RuntimeError(f"`{' '.join(words)}` has failed: {ended.stderr or ended.stdout}")
    return str(ended.stdout)


@cache
def tool(part: str) -> Path:
    """Installs a part of xtask/setup.sh if it is missing, and returns its path."""
    return Path(subprocess.check_output([ROOT / "xtask/setup.sh", part], text=True).strip())


@contextmanager
def running(*command: object, **options: Any) -> Iterator[subprocess.Popen[str]]:
    words, pipe = [str(word) for word in command], subprocess.PIPE
    with subprocess.Popen(words, stdin=pipe, stdout=pipe, text=True, **options) as process:
        try:
            yield process
        finally:
            process.terminate()


def until(condition: Callable[[], object], seconds: float = STEP_SECONDS_MAX) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"{condition.__qualname__} is still false after {seconds} s")
        time.sleep(POLL_SECONDS)


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        held = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [one.getsockname()[1] for one in held]
