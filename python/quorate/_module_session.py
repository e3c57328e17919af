"""The connections, keys and threads that one process has for one module."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future, InvalidStateError, ThreadPoolExecutor
from contextlib import suppress
from weakref import WeakSet

from quorate._module_attempts import Route
from quorate._module_events import EventFollower
from quorate._module_frontends import Cluster, Credentials, Frontends
from quorate._module_json import Decoder
from quorate._module_keys import Keys
from quorate._module_lane import Call, Lane, Reply
from quorate._module_queries import LiveQueries, Query
from quorate.errors import QuorateError

# `submit` has so many threads in each pool, and blocks while so many calls are unfinished.
RUNNING_CALLS_MAX = 64
SUBMITTED_CALLS_MAX = 1024


class Session:
    def __init__(self, cluster: Cluster, module: str) -> None:
        self.route = Route(module, Frontends(cluster), Credentials(cluster))
        self.keys, self.decoder = Keys(), Decoder(self.route)
        self._commands = Lane(self.route, self.keys, is_ordered=True)
        self._workers = ThreadPoolExecutor(RUNNING_CALLS_MAX, "quorate-call")
        self._query_workers = ThreadPoolExecutor(RUNNING_CALLS_MAX, "quorate-query")
        self._completers = ThreadPoolExecutor(RUNNING_CALLS_MAX, "quorate-result")
        self._places = threading.Semaphore(SUBMITTED_CALLS_MAX)
        self._lock = threading.Lock()
        self._queries: LiveQueries | None = None
        self._followers: WeakSet[EventFollower] = WeakSet()

    def call(self, call: Call, timeout: float) -> Reply:
        self._finish(call, self._enter(call), timeout)
        return call.reply()

    def submit[Result](
        self, call: Call, timeout: float, decode: Callable[[Reply], Result]
    ) -> Future[Result]:
        future: Future[Result] = Future()
        call.may_start = future.set_running_or_notify_cancel

        def complete() -> None:
            try:
                future.set_result(decode(call.reply()))
            except BaseException as error:
                # The caller may have cancelled the call.
                with suppress(InvalidStateError):
                    future.set_exception(error)

        def work(lane: Lane) -> None:
            self._finish(call, lane, timeout)
            # A callback of the future may make a call, which would wait for those without a thread.
            try:
                self._completers.submit(complete)
            except RuntimeError:
                complete()

        self._places.acquire()
        future.add_done_callback(lambda _: self._places.release())
        # The threads take the commands in the order of their lane, so the oldest always has one.
        with self._lock:
            lane = self._enter(call)
            workers = self._workers if lane is self._commands else self._query_workers
            try:
                workers.submit(work, lane)
            except BaseException as error:
                lane.end(call, error)
                complete()
                raise
        return future

    def _enter(self, call: Call) -> Lane:
        """Gives a call its place in the order. A query gets a lane of its own."""
        is_query = self.decoder.is_known_query(call.name)
        lane = Lane(self.route, self.keys, is_ordered=False) if is_query else self._commands
        lane.add(call)
        return lane

    def _finish(self, call: Call, lane: Lane, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        try:
            description = self.decoder.description(deadline)
            if call.outcome is None and ("call", call.name) not in description.shapes:
                description = self.decoder.renew(deadline)
            # Nothing says that a module without declared calls honours keys, so no retry is safe.
            if not description.has_calls:
                module = self.route.module
                raise QuorateError(f"'{module}' declares no calls; this client needs a service")

            if lane is self._commands and call.name in description.queries and lane.take_out(call):
                lane = self._enter(call)
            lane.finish(call, deadline, description.queries)
        except BaseException as error:
            lane.end(call, error)
            if not isinstance(error, Exception):
                raise

    def watch(self, request: bytes) -> tuple[LiveQueries, Query]:
        with self._lock:
            if self._queries and (query := self._queries.add(request)):
                return self._queries, query
            queries = LiveQueries(self.route)
            query = queries.add(request)
            assert query, "a new stream has not ended"
            queries.start()
            self._queries = queries
            return queries, query

    def follower(self, topics: Sequence[str], after: str | None) -> EventFollower:
        follower = EventFollower(self.route, topics, after)
        with self._lock:
            self._followers.add(follower)
        return follower

    def close(self) -> None:
        with self._lock:
            for follower in list(self._followers):
                follower.close()
            if self._queries:
                self._queries.close()
        for pool in (self._workers, self._query_workers, self._completers):
            pool.shutdown()
        self.route.frontends.close()


class Sessions:
    """Gives each process its own session.

    The child of a fork would otherwise send its parent's keys, on its parent's connections.
    """

    def __init__(self, cluster: Cluster, module: str) -> None:
        self.cluster, self.module = cluster, module
        self._by_process: dict[int, Session] = {}

    def current(self) -> Session:
        process = os.getpid()
        if session := self._by_process.get(process):
            return session
        # The number of an ancestor that has ended could come again.
        for other in set(self._by_process) - {process}:
            self._by_process.pop(other, None)
        return self._by_process.setdefault(process, Session(self.cluster, self.module))

    def close(self) -> None:
        if session := self._by_process.pop(os.getpid(), None):
            session.close()
