"""The live queries of a module, which share one stream."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Iterable
from dataclasses import dataclass
from http import HTTPStatus

from quorate import _module_errors
from quorate._module_attempts import FIRST_SILENCE_SECONDS, Route, Success
from quorate._module_errors import CallError
from quorate._module_http import NoAnswer, Request
from quorate._module_json import encoded
from quorate._module_stream import Follower, ServerEvent
from quorate.errors import QuorateError
from quorate.frontend import log

PATH = "/watch.json"
# The limits of a stream. One query too many would make a frontend refuse a new stream as a whole.
QUERIES_MAX = 256
QUERY_BYTES_MAX = 1 << 20
# A query counts so many further bytes, for its name and its part of the request.
OVERHEAD_BYTES = 128
# With these, a frontend refuses a change and leaves the stream as it was.
REFUSALS = (HTTPStatus.BAD_REQUEST, HTTPStatus.REQUEST_ENTITY_TOO_LARGE)


@dataclass(eq=False)
class Query:
    name: str
    #: The call and its arguments.
    request: bytes
    #: The newest result or error, as the JSON to which a patch refers. A slow consumer sees
    #: none before it.
    outcome: bytes | None = None
    #: The newest position at which the query is known to have that outcome.
    position: str | None = None
    has_ended: bool = False
    #: The reason of the end, until the consumer has got it.
    error: CallError | None = None


class LiveQueries(Follower):
    """Besides the reader, each stream has a thread that sends its changes, one at a time.

    A consumer that waits for its own command draws a ticket. A new stream, and the revision of a
    change, show all writes from before their request, and so serve all tickets drawn until then.
    """

    def __init__(self, route: Route) -> None:
        super().__init__(route)
        self._queries: dict[str, Query] = {}
        self._last_name = 0
        self._last_ticket = self.served_ticket = 0
        #: The names and the last ticket that the present stream has been told of.
        self._sent_names: set[str] = set()
        self._sent_ticket = 0
        #: The revision that the stream shows, or None before its first results.
        self._revision: int | None = None
        #: A revision, and the ticket that it will serve.
        self._awaited: tuple[int, int] | None = None

    def add(self, request: bytes) -> Query | None:
        """Returns None if the last query has gone meanwhile, and the stream with it."""
        with self.changed:
            others = [query.request for query in self._open_queries()]
            size_bytes = sum(len(one) + OVERHEAD_BYTES for one in [*others, request])
            if len(others) >= QUERIES_MAX or size_bytes > QUERY_BYTES_MAX:
                raise QuorateError(
                    f"a Module can watch {QUERIES_MAX} queries with {QUERY_BYTES_MAX >> 20} MiB of "
                    "arguments; close a watch, or connect a second time"
                )
            self._last_name += 1
            query = Query(str(self._last_name), request)
            self._queries = {one.name: one for one in [*self._open_queries(), query]}
            self.changed.notify_all()
            return None if self.has_ended else query

    def remove(self, query: Query, error: CallError | None = None) -> None:
        """Only marks the query, because the garbage collector may call this at any time."""
        if self.is_abandoned:
            return
        with self.changed:
            query.has_ended, query.error = True, error
            if not self._open_queries():
                self.end()
            self.changed.notify_all()

    def draw_ticket(self) -> int:
        self._last_ticket += 1
        self.changed.notify_all()
        return self._last_ticket

    def opening_request(self) -> Request:
        queries = self._open_queries()
        self._sent_names, self._sent_ticket = {query.name for query in queries}, self._last_ticket
        self._revision, self._awaited = None, (0, self._last_ticket)
        return Request(f"{PATH}?patches=true", b'{"add":%s}' % _additions(queries))

    def receive(self, stream: Success, event: ServerEvent) -> None:
        if event.name == "quorate.stream":
            arguments = (stream, json.loads(event.data)["stream"])
            threading.Thread(
                None, self._send_changes, "quorate-changes", arguments, daemon=True
            ).start()
        elif event.name == "quorate.results":
            self._revision, texts = _read_results(event.data)
            for query in self._open_queries():
                if query.name in texts:
                    query.outcome = _patched(query.outcome or b"", texts[query.name])
                if query.outcome is not None and query.name in self._sent_names:
                    query.position = event.position
            self._serve_ticket()

    def fail(self, error: CallError) -> None:
        for query in self._open_queries():
            self.remove(query, error)

    def close(self) -> None:
        for query in self._open_queries():
            self.remove(query)

    def _open_queries(self) -> list[Query]:
        return [query for query in self._queries.values() if not query.has_ended]

    def _serve_ticket(self) -> None:
        if self._awaited and self._revision is not None and self._revision >= self._awaited[0]:
            self.served_ticket, self._awaited = self._awaited[1], None
            self.changed.notify_all()

    def _has_change(self) -> bool:
        names = {query.name for query in self._open_queries()}
        is_behind = names != self._sent_names or self._sent_ticket < self._last_ticket
        return is_behind and self._awaited is None

    def _send_changes(self, stream: Success, stream_id: str) -> None:
        while True:
            with self.changed:
                self.changed.wait_for(lambda: self.stream is not stream or self._has_change())
                if self.stream is not stream:
                    return
                queries, ticket = self._open_queries(), self._last_ticket
                added = [query for query in queries if query.name not in self._sent_names]
                removed = self._sent_names - {query.name for query in queries}
                self._sent_names = {query.name for query in queries}

            parts = (encoded(stream_id), _additions(added), encoded(sorted(removed)))
            outcome = self._change(stream, b'{"stream":%s,"add":%s,"remove":%s}' % parts)
            with self.changed:
                if self.stream is not stream:
                    return
                if isinstance(outcome, int):
                    self._sent_ticket, self._awaited = ticket, (outcome, ticket)
                    self._serve_ticket()
                elif outcome and added:
                    self._sent_names = (self._sent_names | removed) - {it.name for it in added}
                    for query in added:
                        self.remove(query, outcome)
                else:
                    self.drop_stream()

    def _change(self, stream: Success, body: bytes) -> int | CallError | None:
        """Returns the revision of a change, its refusal, or None if only a new stream can help."""
        seconds = FIRST_SILENCE_SECONDS
        try:
            request = self.route.request(Request(PATH, body), self.route.credentials.current())
            answer = stream.answer.port.send(request, seconds)
            body = answer.read(seconds, time.monotonic() + seconds)
            if answer.status == HTTPStatus.OK:
                return int(json.loads(body)["revision"])
            if answer.status in REFUSALS:
                return _module_errors.of_answer(answer.status, body)
        except NoAnswer:
            self.route.frontends.leave(stream.frontend)
        except Exception as error:
            log.debug("a change of the stream at %s has failed: %r", stream.answer.port.url, error)
        return None


def _read_results(data: bytes) -> tuple[int, dict[str, bytes]]:
    """Returns the revision of an event, and an outcome or a patch for each changed query."""
    first, *lines = data.split(b"\n")
    head = json.loads(first)
    if "names" in head:
        return head["revision"], dict(zip(head["names"], lines, strict=True))
    # A frontend of 0.6.0 has no patches, and puts the outcomes into the first line.
    results = head["results"].items()
    texts = {name: json.dumps(it, separators=(",", ":")).encode() for name, it in results}
    return head["revision"], texts


def _patched(old: bytes, text: bytes) -> bytes:
    """Returns the outcome after `old`, from a patch, which is an array, or from the whole."""
    if not text.startswith(b"["):
        return text
    pieces = old.split(b",")
    return b",".join(
        item.encode() if isinstance(item, str) else b",".join(pieces[slice(*item)])
        for item in json.loads(text)
    )


def _additions(queries: Iterable[Query]) -> bytes:
    return b"{%s}" % b",".join(encoded(query.name) + b":" + query.request for query in queries)
