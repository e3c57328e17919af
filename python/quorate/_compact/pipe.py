"""Sends requests to the lake worker, whose end is in `engines/compactor.rs`."""

import json
import os
import sys
import threading
from typing import Protocol

LENGTH_BYTES = 4


class Refused(Exception):
    """The compactor does not take this table or these arguments. The text is the reason."""


class LostRace(Exception):
    """A writer has changed what the compaction has read."""


class Worker(Protocol):
    """The only way to the table and its files."""

    def ask(self, request: object, *contents: bytes) -> bytes:
        """Returns the answer to a request."""


class Pipe:
    """The worker at standard input and output. If a request fails, the worker kills the process."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._out = os.fdopen(os.dup(sys.stdout.fileno()), "wb")
        # Text that a library prints must not get between the frames.
        os.dup2(sys.stderr.fileno(), sys.stdout.fileno())

    def send(self, request: object, *contents: bytes) -> None:
        """Sends a request without waiting for an answer."""
        with self._lock:
            self._write(request, *contents)

    def ask(self, request: object, *contents: bytes) -> bytes:
        """Returns the answer to a request."""
        with self._lock:
            self._write(request, *contents)
            return self._read(int.from_bytes(self._read(LENGTH_BYTES), "big"))

    def _write(self, request: object, *contents: bytes) -> None:
        for frame in (json.dumps(request).encode(), *contents):
            self._out.write(len(frame).to_bytes(LENGTH_BYTES, "big"))
            self._out.write(frame)
        self._out.flush()

    def _read(self, length: int) -> bytes:
        content = sys.stdin.buffer.read(length)
        if len(content) < length:
            raise SystemExit("the worker has ended the task")
        return content
