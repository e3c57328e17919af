"""The client of a service: calls that run exactly once, live queries and live events."""

from __future__ import annotations

import copy
import math
import re
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Future
from os import PathLike
from typing import Any

from quorate import _module_errors, _module_keys
from quorate._module_events import Event, Events
from quorate._module_frontends import Cluster
from quorate._module_json import QUOTED_WIDE_DIGITS, encoded
from quorate._module_lane import Call, Reply
from quorate._module_session import Session, Sessions
from quorate._module_watch import Watch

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
        """Runs a command exactly once and after the earlier ones, or a query. Returns its result.

        A refusal raises a `CallError`. The end of the time limit raises `OutcomeUnknown` if a
        command may have run, and else `Unreachable`.
        """
        return self.call_with_position(name, **arguments)[0]

    def call_with_position(self, name: str, /, **arguments: object) -> tuple[Any, str]:
        """Works as `call`, and also returns the position from which `events` can go on."""
        session, call = self._sessions.current(), self._call(name, arguments)
        reply = session.call(call, self._timeout)
        return _result(session, call, reply), reply.position

    def submit(self, name: str, /, **arguments: object) -> Future[Any]:
        """Makes a `call` in the background. Its time limit begins once it has a thread.

        The method blocks while too many calls are waiting.
        """
        session, call = self._sessions.current(), self._call(name, arguments)
        return session.submit(call, self._timeout, lambda reply: _result(session, call, reply))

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
        call = Call(BATCH, encoded({"atomic": bool(atomic), "calls": listed}), self._key)
        reply = session.call(call, self._timeout)
        has_digits = QUOTED_WIDE_DIGITS.search(reply.body)

        def result_of(name: str, outcome: dict[str, Any]) -> object:
            if "result" not in outcome:
                return _module_errors.of_json(outcome)
            result = outcome["result"]
            return session.decoder.widened(result, ("call", name)) if has_digits else result

        outcomes = zip(pairs, reply.value["results"], strict=True)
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

    def _call(self, name: str, arguments: Mapping[str, object]) -> Call:
        # A query gets a key too, because a hot swap can make it a command.
        return Call(_checked(name, "call"), encoded(arguments), self._key)


def _result(session: Session, call: Call, reply: Reply) -> Any:  # noqa: ANN401
    return session.decoder.decoded(reply.value, reply.body, ("call", call.name))


def _checked(name: str, kind: str) -> str:
    if not isinstance(name, str) or not NAME.fullmatch(name):
        letters = "1 to 64 letters, digits, '_' and '-'"
        raise ValueError(f"{name!r} cannot name a {kind}: a name has {letters}")
    return name
