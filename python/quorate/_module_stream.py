"""Keeps a stream of Server-Sent Events open, through any number of failovers."""

from __future__ import annotations

import os
import sys
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from http.client import HTTPException

from quorate._module_attempts import Attempts, Backoff, Route, Success
from quorate._module_errors import CallError
from quorate._module_http import Answer, Request
from quorate.errors import QuorateError
from quorate.frontend import ANSWER_BYTES_MAX, log

# A frontend sends a heartbeat every 10 seconds.
SILENCE_SECONDS_MAX = 30.0
# While no stream can be opened, the log gets a warning at this interval.
WARNING_SECONDS = 30.0
# The end of a stream that has lasted so long is a new failure, whose first retries have no pause.
STEADY_SECONDS = 1.0


@dataclass(frozen=True)
class ServerEvent:
    name: str
    position: str | None
    data: bytes


def server_events(answer: Answer) -> Iterator[ServerEvent]:
    """Yields the whole events of a stream."""
    fields: dict[bytes, bytes] = {}
    data: list[bytes] = []
    for line in _lines(answer):
        if line:
            name, _, value = line.partition(b":")
            value = value.removeprefix(b" ")
            if name == b"data":
                data.append(value)
            elif name in (b"event", b"id"):
                fields[name] = value
            continue
        if b"event" in fields:
            position = fields[b"id"].decode() if b"id" in fields else None
            yield ServerEvent(fields[b"event"].decode(), position, b"\n".join(data))
        fields, data = {}, []


def _lines(answer: Answer) -> Iterator[bytes]:
    line = bytearray()
    while part := answer.read_part(SILENCE_SECONDS_MAX):
        *ends, rest = part.split(b"\n")
        for end in ends:
            yield bytes(line + end).removesuffix(b"\r")
            line.clear()
        line += rest
        if len(line) > ANSWER_BYTES_MAX:
            raise HTTPException(f"an event has over {ANSWER_BYTES_MAX >> 20} MiB")


class Follower(ABC):
    """A thread that reads a stream, and opens a new one whenever that ends."""

    def __init__(self, route: Route) -> None:
        self.route = route
        #: Guards the state of a follower. All methods for subclasses are called with it.
        self.changed = threading.Condition()
        self.stream: Success | None = None
        self.has_ended = False
        self._process = os.getpid()

    @abstractmethod
    def opening_request(self) -> Request:
        """Returns the request for a stream that goes on where the last one has ended."""

    @abstractmethod
    def receive(self, stream: Success, event: ServerEvent) -> None:
        """Takes in one event."""

    @abstractmethod
    def fail(self, error: CallError) -> None:
        """Takes the refusal that ends the follower."""

    def start(self) -> None:
        threading.Thread(target=self._run, name="quorate-stream", daemon=True).start()

    @property
    def is_inherited(self) -> bool:
        """True in the child of a fork, which has the parent's socket but not its threads."""
        return os.getpid() != self._process

    @property
    def is_abandoned(self) -> bool:
        """True if the threads are gone, perhaps with the lock: after a fork, or at the exit."""
        return self.is_inherited or sys.is_finalizing()

    def check_process(self) -> None:
        if self.is_inherited:
            raise QuorateError("this iterator belongs to the parent process; make one after fork()")

    def wait_for(self, is_ready: Callable[[], object], timeout: float | None, what: str) -> None:
        if not self.changed.wait_for(is_ready, timeout):
            state = "" if self.stream else "; no frontend serves the stream at present"
            raise TimeoutError(f"{what} has not arrived within {timeout} s{state}")

    def end(self) -> None:
        if self.is_abandoned:
            return
        with self.changed:
            self.has_ended = True
            self.drop_stream()

    def drop_stream(self) -> None:
        """Makes the thread open a new stream, unless the follower has ended."""
        if stream := self.stream:
            self.stream = None
            stream.answer.interrupt()
        self.changed.notify_all()

    def _run(self) -> None:
        frontends = self.route.frontends
        backoff = Backoff(frontends.count)
        while not self.has_ended:
            began = time.monotonic()
            try:
                was_dropped = self._follow(self._open())
            except CallError as refusal:
                with self.changed:
                    self.fail(refusal)
                    self.end()
                return
            except Exception as error:
                # That includes a failure of the function for tokens, whose source may come back.
                was_dropped = self.has_ended
                if not was_dropped:
                    log.warning("a stream of '%s' is interrupted: %s", self.route.module, error)
            if was_dropped or time.monotonic() - began > STEADY_SECONDS:
                backoff = Backoff(frontends.count)
            backoff.pause()

    def _open(self) -> Success:
        with self.changed:
            request = self.opening_request()
        attempts = Attempts(self.route, request, "stream", time.monotonic() + WARNING_SECONDS)
        return attempts.run(lambda: not self.has_ended)

    def _follow(self, stream: Success) -> bool:
        """Reads a stream to its end. Returns whether the client itself has ended it."""
        try:
            with self.changed:
                if self.has_ended:
                    return True
                self.stream = stream
            for event in server_events(stream.answer):
                # The answer to the next request tells whether the error lasts.
                if event.name == "quorate.error":
                    break
                with self.changed:
                    if self.stream is not stream:
                        break
                    self.receive(stream, event)
                    self.changed.notify_all()
        except (OSError, HTTPException) as error:
            log.debug("the stream at %s has ended: %r", stream.answer.port.url, error)
        finally:
            with self.changed:
                was_dropped, self.stream = self.stream is not stream, None
                self.changed.notify_all()
            stream.answer.close()
            if not was_dropped:
                self.route.frontends.leave(stream.frontend)
        return was_dropped
