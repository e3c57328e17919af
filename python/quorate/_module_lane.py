"""Sends calls in their order, one request at a time, until each has an answer.

The calls that wait meanwhile share the next request, each with its own key and its own answer. Each
request has a higher number than the last, and the cluster runs no command of an earlier one after
it. So a call that has ended without an answer can neither hold back nor follow a later one.

A lane has no thread. The one that waits for the oldest call sends for all.
"""

from __future__ import annotations

import json
import threading
import time
import uuid
from collections.abc import Callable, Container
from concurrent.futures import CancelledError
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any

from quorate._module_attempts import Kind, Retries, Route, Success, unreachable
from quorate._module_http import NoAnswer, Request
from quorate._module_keys import Key, Keys
from quorate._module_verdicts import Refusal
from quorate.errors import OutcomeUnknown, Unreachable

SHARED_PATH = "/calls.json"
# Maximum number of calls that share a request, and of the bytes of their arguments.
SHARED_CALLS_MAX = 1000
SHARED_BYTES_MAX = 200_000
# The bytes that a call takes in a shared request besides its arguments, about.
CALL_BYTES = 120


@dataclass(frozen=True)
class Reply:
    """The answer to a call that has succeeded."""

    body: bytes
    position: str
    #: The JSON of the body. A proxy may have cut or replaced it, so the lane reads it.
    value: Any

    @staticmethod
    def of(body: bytes, position: str) -> Reply:
        return Reply(body, position, json.loads(body))


@dataclass(eq=False)
class Call:
    """A call until its end, with the knowledge that its attempts have brought."""

    name: str
    body: bytes
    own_key: str | None
    #: Is asked once, before the first attempt. False if the caller has cancelled the call.
    may_start: Callable[[], bool] = lambda: True
    key: Key | None = None
    may_have_run: bool = False
    failure: Exception | None = None
    outcome: Reply | BaseException | None = None
    #: Is set when the call has ended, or has become the oldest one.
    is_due: threading.Event = field(default_factory=threading.Event)

    def reply(self) -> Reply:
        """Returns the reply of a call that has ended, or raises its error."""
        assert self.outcome is not None, "the call has ended"
        if isinstance(self.outcome, BaseException):
            raise self.outcome
        return self.outcome


class Lane:
    """Threads can share it. A lane for one query has no order, and its call is never in doubt."""

    def __init__(self, route: Route, keys: Keys, *, is_ordered: bool) -> None:
        self._route, self._keys = route, keys
        self._client = uuid.uuid4().hex if is_ordered else None
        self._lock = threading.Lock()
        #: The calls without an end, the oldest first.
        self._calls: dict[Call, None] = {}
        self._last_request = 0
        #: False for a frontend of release 0.6.0, and until one has answered.
        self._can_share = False
        #: The limit for the next request. It shrinks if calls were sent in vain.
        self._calls_max = SHARED_CALLS_MAX

    def add(self, call: Call) -> None:
        with self._lock:
            self._calls[call] = None
            next(iter(self._calls)).is_due.set()

    def take_out(self, call: Call) -> bool:
        """Removes a call for another lane, unless it has started. Returns whether it did."""
        with self._lock:
            if call.key is not None or call.outcome is not None:
                return False
            self._remove(call)
            call.is_due.clear()
            return True

    def end(self, call: Call, outcome: Reply | BaseException) -> None:
        with self._lock:
            # Only its key tells whether a call repeats one that may have run.
            self._start(call)
            self._end(call, outcome)

    def finish(self, call: Call, deadline: float, queries: Container[str] = ()) -> None:
        """Waits until a call has its outcome. `queries` are about to leave this lane."""
        with self._lock:
            self._start(call)
        if call.is_due.wait(deadline - time.monotonic()) and call.outcome is None:
            retries = Retries(self._route, deadline)
            while call.outcome is None and retries.seconds_left() > 0:
                if retries.distrusts_all() and not call.may_have_run:
                    break
                self._attempt(call, retries, queries)
                if call.outcome is None:
                    retries.pause()
        self.end(call, unreachable(call.failure))

    def _attempt(self, first: Call, retries: Retries, queries: Container[str]) -> None:
        try:
            login = self._route.credentials.current()
        except Exception as error:
            # The caller must not take a failure of its function for the outcome of the command.
            first.failure = error
            if not first.may_have_run:
                self.end(first, error)
            return

        #: Has each call that is sent, and whether it was in doubt before.
        sent: dict[Call, bool] = {}
        kind: Kind = "command" if self._client else "read"
        answer = retries.send(lambda: self._next_request(sent, queries), login, kind)
        replies = self._replies_in(answer, max(len(sent), 1))
        with self._lock:
            for call, was_in_doubt in sent.items():
                call.may_have_run = was_in_doubt
            for call, reply in zip(sent or [first], replies, strict=False):
                if call.outcome is None:
                    self._judge(call, reply, retries.seconds_left() > 0)
            ended = sum(call.outcome is not None for call in sent)
            wanted = 2 * (self._calls_max if sent and ended == len(sent) else ended)
            self._calls_max = max(1, min(wanted, SHARED_CALLS_MAX))

        # A later call can fail only because of an earlier one, which says nothing of the frontend.
        if replies and isinstance(refusal := replies[0], Refusal):
            if retries.goes_on_after(refusal, login) or first.outcome is not None:
                return
            # A login, a privilege or a proxy may come back, and a later attempt learn the outcome.
            if not (first.may_have_run and refusal.may_pass):
                self.end(first, refusal.error)

    def _next_request(self, sent: dict[Call, bool], queries: Container[str]) -> Request:
        """Chooses the calls once there is a connection, so that none is in doubt without need."""
        with self._lock:
            size = 0
            for call in list(self._calls)[: self._calls_max if self._can_share else 1]:
                size += CALL_BYTES + len(call.body)
                if sent and size > SHARED_BYTES_MAX:
                    break
                if not (sent and call.name in queries) and self._start(call):
                    sent[call] = call.may_have_run
                    call.may_have_run = self._client is not None
            self._last_request += 1
            order = f"{self._client}.{self._last_request}"
            headers = {"Quorate-Order": order} if self._client else {}
            keyed = [(call, call.key) for call in sent if call.key]

        if len(keyed) == 1:
            call, key = keyed[0]
            return Request(f"/{call.name}", call.body, headers | self._keys.headers(key))
        # The arguments stay the same bytes, so that each key also fits its call alone.
        items = []
        for call, key in keyed:
            floor = self._keys.floor(key)
            members = json.dumps({"call": call.name, "key": key.text, "floor": floor})
            items.append(b'%s,"arguments":%s}' % (members[:-1].encode(), call.body))
        return Request(SHARED_PATH, b"[%s]" % b",".join(items), headers)

    def _replies_in(
        self, answer: Success | Refusal | NoAnswer, calls: int
    ) -> list[Reply | Refusal | NoAnswer]:
        """Returns the replies to the first calls of a request. The others have not run."""
        if isinstance(answer, NoAnswer):
            return [answer] * calls
        if isinstance(answer, Refusal):
            self._can_share = answer.is_stated
            # The refusal may be one of sharing, as by a proxy's limit, so a call goes alone next.
            return [answer] * calls if calls == 1 or answer.is_transient else []

        self._can_share = answer.answer.outcome is not None
        try:
            if calls == 1:
                return [Reply.of(answer.body, answer.answer.position)]
            return [
                Reply.of(it["body"].encode(), it.get("position", ""))
                if it["status"] == HTTPStatus.OK
                else Refusal.of(it["status"], it["body"].encode(), it["outcome"])
                for it in json.loads(answer.body)
            ]
        except (ValueError, LookupError, TypeError) as error:
            return [NoAnswer(answer.answer.port.url, error, was_sent=True)] * calls

    def _judge(self, call: Call, reply: Reply | Refusal | NoAnswer, is_in_time: bool) -> None:
        if isinstance(reply, Reply):
            call.may_have_run = False
            self._end(call, reply)
        elif isinstance(reply, NoAnswer):
            call.may_have_run |= reply.was_sent and self._client is not None
            # The deadline cuts the last attempt short, and the one before has the better reason.
            call.failure = reply if is_in_time else call.failure or reply
        elif reply.horizon is not None:
            self._keys.pass_horizon(reply.horizon)
            # Only a key with which nothing can have run may be replaced.
            call.may_have_run |= call.own_key is not None
            if call.may_have_run:
                self._end(call, reply.error)
            elif call.key:
                self._keys.finish(call.key, is_outcome_known=True)
                call.key = self._keys.take(None)
        elif reply.verdict == "final":
            call.may_have_run = False
            self._end(call, reply.error)
        else:
            call.may_have_run |= reply.verdict == "unknown" and self._client is not None
            call.failure = reply.error

    def _start(self, call: Call) -> bool:
        """Gives a call its key. Returns false if it has ended."""
        if call.key is None and call.outcome is None:
            if call.may_start():
                call.key = self._keys.take(call.own_key)
                call.may_have_run = call.key.may_have_run and self._client is not None
            else:
                self._end(call, CancelledError())
        return call.outcome is None

    def _end(self, call: Call, outcome: Reply | BaseException) -> None:
        if call.outcome is not None:
            return
        if call.key and call.may_have_run and isinstance(outcome, Exception):
            cause = call.failure if isinstance(outcome, Unreachable) else outcome
            message = (
                f"the command may have run (last failure: {cause or 'no answer came in time'}); "
                f"to find out, repeat the call with with_options(key={call.key.text!r})"
            )
            outcome = OutcomeUnknown(message, key=call.key.text)
            outcome.__cause__ = cause
        if call.key:
            self._keys.finish(call.key, is_outcome_known=not call.may_have_run)
        call.outcome = outcome
        self._remove(call)
        call.is_due.set()

    def _remove(self, call: Call) -> None:
        del self._calls[call]
        if self._calls:
            next(iter(self._calls)).is_due.set()
