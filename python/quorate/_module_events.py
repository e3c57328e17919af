"""The live events of a module, in order and without a gap."""

from __future__ import annotations

import json
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass
from typing import cast
from urllib.parse import urlencode

from quorate._module_attempts import Route, Success
from quorate._module_errors import CallError
from quorate._module_http import Request
from quorate._module_json import Decoder
from quorate._module_stream import Follower, ServerEvent
from quorate.errors import QuorateError, Unreachable

# Beyond either limit, further events wait at the frontend.
BUFFERED_EVENTS_MAX = 1024
BUFFERED_BYTES_MAX = 16 << 20


@dataclass(frozen=True)
class Event[Topic, Data]:
    """An event that a command has published."""

    topic: Topic
    data: Data
    #: As `after`, it gives the events that follow this one.
    position: str


class EventFollower(Follower):
    def __init__(self, route: Route, topics: Sequence[str], after: str | None) -> None:
        super().__init__(route)
        self._topics, self._received = topics, after
        self.buffer: deque[ServerEvent] = deque()
        self._buffered_bytes = 0
        self.error: CallError | None = None

    def opening_request(self) -> Request:
        wishes = {"topics": ",".join(self._topics) or None, "after": self._received}
        query = urlencode({name: value for name, value in wishes.items() if value is not None})
        return Request(f"/events?{query}")

    def receive(self, stream: Success, event: ServerEvent) -> None:
        self.changed.wait_for(lambda: self.has_ended or self._has_room())
        if event.position and not self.has_ended:
            self.buffer.append(event)
            self._buffered_bytes += len(event.data)
            self._received = event.position

    def fail(self, error: CallError) -> None:
        self.error = error

    def take(self) -> ServerEvent:
        event = self.buffer.popleft()
        self._buffered_bytes -= len(event.data)
        self.changed.notify_all()
        return event

    def close(self) -> None:
        if not self.is_abandoned:
            with self.changed:
                self.buffer.clear()
                self.end()

    def _has_room(self) -> bool:
        return len(self.buffer) < BUFFERED_EVENTS_MAX and self._buffered_bytes < BUFFERED_BYTES_MAX


class Events[Item]:
    """An iterator of events, which `Module.events` returns. It resumes after a failover."""

    def __init__(self, follower: EventFollower, decoder: Decoder, timeout: float) -> None:
        self._follower, self._decoder = follower, decoder
        follower.start()
        # The caller may now run a command, and rely on getting its events.
        with follower.changed:
            if not follower.changed.wait_for(lambda: follower.buffer or follower.error, timeout):
                self.close()
                raise Unreachable(f"no frontend has opened the stream within {timeout:.3g} s")
            if follower.error and not follower.buffer:
                raise follower.error
            #: As `after`, it gives the events that this iterator has not returned yet.
            self.position = follower.buffer[0].position or ""

    def __iter__(self) -> Events[Item]:
        return self

    def __next__(self) -> Item:
        if event := self._next(None):
            return cast(Item, event)
        raise StopIteration

    def get(self, timeout: float | None = None) -> Item:
        """Returns the next event. Raises `TimeoutError` if none comes within `timeout` seconds."""
        if event := self._next(timeout):
            return cast(Item, event)
        raise QuorateError("the stream of events is closed; call events() again")

    def close(self) -> None:
        """Ends the iteration, also in another thread."""
        self._follower.close()

    def __enter__(self) -> Events[Item]:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __del__(self) -> None:
        self.close()

    def _next(self, timeout: float | None) -> Event[str, object] | None:
        follower = self._follower
        follower.check_process()
        with follower.changed:
            follower.wait_for(
                lambda: self._skip_heartbeats() or follower.has_ended, timeout, "an event"
            )
            if not follower.buffer:
                error, follower.error = follower.error, None
                if error:
                    raise error
                return None
            event = follower.take()
            self.position = position = event.position or ""
        data = self._decoder.decoded(json.loads(event.data), event.data, ("topic", event.name))
        return Event(event.name, data, position)

    def _skip_heartbeats(self) -> bool:
        """Returns whether an event is waiting. Only the host's own names have a dot."""
        buffer = self._follower.buffer
        while buffer and "." in buffer[0].name:
            self.position = self._follower.take().position or ""
        return bool(buffer)
