"""The client of a service: calls that run exactly once, live queries and live events."""

from __future__ import annotations

import copy
import json
import math
import re
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Future
from os import PathLike
from typing import Any

from quorate import _module_errors, _module_keys
from quorate._module_attempts import Attempts, Kind, Success
from quorate._module_events import Event, Events
from quorate._module_frontends import Cluster
from quorate._module_http import Request
from quorate._module_json import QUOTED_WIDE_DIGITS, encoded
from quorate._module_session import Session, Sessions
from quorate._module_watch import Watch
from quorate.errors import OutcomeUnknown, QuorateError

TIMEOUT_SECONDS = 30.0
BATCH = "batch.json"
NAME = re.compile(r"[A-Za-z0-9_-]{1,64}")


class Module:
    """A service of a cluster, which `Connection.module` returns. Threads can share it.

    tasks = quorate.connect(["https://fe1:8030", "https://fe2:8030"], token=token).module("tasks")
    tasks.call("add", text="buy milk")
    for all_tasks in tasks.watch("list"):
        print(all_tasks)
    """

    def __init__(
        self,
        url: str | Sequence[str],
        name: str,
        *,
        user: str | None = None,
        password: str | None = None,
        token: str | Callable[[], str] | None = None,
        ca_file: str | PathLike[str] | None = None,
        cert_file: str | PathLike[str] | None = None,
        insecure: bool = False,
    ) -> None:
        """For a program that cannot reach the console: each `url` is that of a `rest_port`.

        The other arguments are those of `connect`. Nothing is sent before the first call.
        """
        cluster = Cluster.of(url, user, password, token, ca_file, cert_file, insecure=insecure)
        self._begin(cluster, name)

    @classmethod
    def _of(cls, cluster: Cluster, name: str) -> Module:
        module = cls.__new__(cls)
        module._begin(cluster, name)
        return module

    def _begin(self, cluster: Cluster, name: str) -> None:
        self.name = _checked(name, "module")
        self._sessions = Sessions(cluster, name)
        self._timeout = TIMEOUT_SECONDS
        self._key: str | None = None

    def __repr__(self) -> str:
        return f"<quorate.Module {self.name} at {', '.join(self._sessions.cluster.urls)}>"

    def __enter__(self) -> Module:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Ends all watches and events, waits for submitted calls, and closes the connections."""
        self._sessions.close()

    def with_options(self, *, timeout: float | None = None, key: str | None = None) -> Module:
        """Returns the module with other options, on the same connections.

        `timeout` is the time limit of a call with all its attempts, in seconds. `key` replaces the
        idempotency key that the client would make, so it serves for one command or batch only.
        """
        other = copy.copy(self)
        if timeout is not None:
            if not 0 < timeout < math.inf:
                raise ValueError(f"the timeout is {timeout}; give a positive number of seconds")
            other._timeout = timeout
        if key is not None:
            _module_keys.check(key)
            other._key = key
        return other

    def call(self, name: str, /, **arguments: object) -> Any:  # noqa: ANN401
        """Runs a command exactly once, or a query, and returns its result.

        A refusal raises a `CallError`. The end of the time limit raises `OutcomeUnknown` if a
        command may have run, and else `Unreachable`.
        """
        return self.call_with_position(name, **arguments)[0]

    def call_with_position(self, name: str, /, **arguments: object) -> tuple[Any, str]:
        """Works as `call`, and also returns the position from which `events` can go on."""
        return self._call(self._sessions.current(), _checked(name, "call"), encoded(arguments))

    def submit(self, name: str, /, **arguments: object) -> Future[Any]:
        """Makes a `call` in the background, in no fixed order. Its time limit begins when it does.

        The method blocks while too many calls are waiting.
        """
        session, name, body = self._sessions.current(), _checked(name, "call"), encoded(arguments)
        return session.submit(lambda: self._call(session, name, body)[0])

    def batch(
        self, calls: Iterable[tuple[str, Mapping[str, object]]], *, atomic: bool = False
    ) -> list[Any]:
        """Runs pairs of a command and its arguments in order, exactly once.

        Returns the result of each command, or its `CallError`. With `atomic`, all commands take
        effect, or the first error is raised.
        """
        pairs = [(_checked(name, "call"), dict(arguments)) for name, arguments in calls]
        if not pairs:
            return []
        listed = [{"call": name, "arguments": arguments} for name, arguments in pairs]
        session = self._sessions.current()
        body = self._send(session, BATCH, encoded({"atomic": bool(atomic), "calls": listed})).body
        has_digits = QUOTED_WIDE_DIGITS.search(body)

        def result_of(name: str, outcome: dict[str, Any]) -> object:
            if "result" not in outcome:
                return _module_errors.of_json(outcome)
            result = outcome["result"]
            return session.decoder.widened(result, ("call", name)) if has_digits else result

        outcomes = zip(pairs, json.loads(body)["results"], strict=True)
        return [result_of(name, outcome) for (name, _), outcome in outcomes]

    def watch(self, name: str, /, **arguments: object) -> Watch[Any]:
        """Returns an iterator of a query's results: the present one, and one after each change."""
        request = encoded({"call": _checked(name, "query"), "arguments": arguments})
        session = self._sessions.current()
        session.decoder.description(time.monotonic() + self._timeout)
        return Watch(*session.watch(request), name, session.decoder, self._timeout)

    def events(self, *topics: str, after: str | None = None) -> Events[Event[str, Any]]:
        """Returns an iterator of the events of some topics, or of all.

        It begins now, or `after` the position of an event or of `call_with_position`.
        """
        names = [_checked(topic, "topic") for topic in topics]
        session, deadline = self._sessions.current(), time.monotonic() + self._timeout
        session.decoder.description(deadline)
        return Events(session.follower(names, after), session.decoder, deadline - time.monotonic())

    def _call(self, session: Session, name: str, body: bytes) -> tuple[Any, str]:
        success = self._send(session, name, body)
        return session.decoder.decoded(success.body, ("call", name)), success.answer.position

    def _send(self, session: Session, name: str, body: bytes) -> Success:
        deadline = time.monotonic() + self._timeout
        description = session.decoder.description(deadline)
        # Nothing says that a module without declared calls honours keys, so a retry is not safe.
        if not description.has_calls and not session.decoder.renew(deadline).has_calls:
            raise QuorateError(f"'{self.name}' declares no calls; this client needs a service")

        # A query gets a key too, because a hot swap can make it a command.
        kind: Kind = "read" if name in description.queries else "command"
        while True:
            try:
                with session.keys.headers(self._key) as headers:
                    request = Request(f"/{name}", body, headers)
                    return Attempts(session.route, request, kind, deadline).run()
            except _module_keys.KeyExpired as refusal:
                session.keys.pass_horizon(refusal.horizon)
                # Only a key with which nothing can have run may be replaced.
                if refusal.may_have_run or self._key is not None:
                    raise OutcomeUnknown(str(refusal), key=headers["Idempotency-Key"]) from None


def _checked(name: str, kind: str) -> str:
    if not isinstance(name, str) or not NAME.fullmatch(name):
        letters = "1 to 64 letters, digits, '_' and '-'"
        raise ValueError(f"{name!r} cannot name a {kind}: a name has {letters}")
    return name
