"""Repeats a request at one frontend after another, until it has an answer or its time is over."""

from __future__ import annotations

import random
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import Literal

from quorate._module_frontends import Credentials, Frontends
from quorate._module_http import Answer, NoAnswer, Request
from quorate._module_verdicts import Refusal
from quorate.errors import Unreachable
from quorate.login import Login

# A frontend that is silent for so long is left. The time doubles with each silent attempt, so that
# a slow query gets its answer in the end.
FIRST_SILENCE_SECONDS = 2.0
FIRST_PAUSE_SECONDS = 0.02
PAUSE_SECONDS_MAX = 0.5
# A retry with less time would hardly get its answer, and only put the outcome in doubt.
RETRY_SECONDS_MIN = 0.05
DESCRIPTION = Request("/openapi.json")

Kind = Literal["command", "read", "stream"]


@dataclass(frozen=True)
class Route:
    """The way to one module."""

    module: str
    frontends: Frontends
    credentials: Credentials

    def request(self, request: Request, login: Login) -> Request:
        path = f"/modules/{self.module}{request.path}"
        return replace(request, path=path, headers={**request.headers, **login.headers()})


@dataclass(frozen=True)
class Success:
    """An answer with status 200."""

    #: The index of the frontend.
    frontend: int
    answer: Answer
    #: Empty for a stream, whose answer is still open.
    body: bytes


class Backoff:
    """The pauses between attempts. There is none until each frontend has had its chance."""

    def __init__(self, frontends: int) -> None:
        self._free_retries, self._seconds = frontends, FIRST_PAUSE_SECONDS

    def pause(self, seconds_max: float = PAUSE_SECONDS_MAX) -> None:
        if self._free_retries:
            self._free_retries -= 1
            return
        time.sleep(max(0, min(random.uniform(self._seconds / 2, self._seconds), seconds_max)))
        self._seconds = min(2 * self._seconds, PAUSE_SECONDS_MAX)


class Retries:
    """Chooses the frontend, the time limit and the pause for each attempt until a deadline."""

    def __init__(self, route: Route, deadline: float) -> None:
        self._route, self._deadline = route, deadline
        self._backoff = Backoff(route.frontends.count)
        self._silence_seconds = FIRST_SILENCE_SECONDS
        if route.frontends.count > 1:
            self._silence_seconds = min(FIRST_SILENCE_SECONDS, self.seconds_left() / 3)
        #: The frontend of the last attempt.
        self._index = 0
        self._has_renewed = False
        self._distrusted: set[int] = set()

    def send(
        self, request: Callable[[], Request], login: Login, kind: Kind
    ) -> Success | Refusal | NoAnswer:
        """Makes one attempt. `request` is called once there is a connection for it."""
        self._index = index = self._route.frontends.chosen
        try:
            port = self._route.frontends.port(index, self._patience())
            connection = port.connect(self._patience())
            answer = port.send(self._route.request(request(), login), self._patience(), connection)
            is_open = kind == "stream" and answer.status == HTTPStatus.OK
            body = b"" if is_open else answer.read(self._silence_seconds, self._deadline)
        except NoAnswer as failure:
            self._silence_seconds *= 2 if failure.is_silence else 1
            self._distrusted |= {index} if failure.is_distrust else set()
            self._route.frontends.leave(index)
            return failure
        if answer.status == HTTPStatus.OK:
            return Success(index, answer, body)
        return Refusal.of(answer.status, body, answer.outcome, is_read=kind != "command")

    def goes_on_after(self, refusal: Refusal, login: Login) -> bool:
        """Prepares another attempt. Returns false if that would be refused too."""
        if refusal.is_transient:
            self._route.frontends.leave(self._index)
            return True
        if refusal.error.status != HTTPStatus.UNAUTHORIZED:
            return False
        may_renew = self._route.credentials.discard(login) and not self._has_renewed
        self._has_renewed = True
        return may_renew

    def pause(self) -> None:
        self._backoff.pause(self.seconds_left())
        if 0 < (seconds := self.seconds_left()) < RETRY_SECONDS_MIN:
            time.sleep(seconds)

    def distrusts_all(self) -> bool:
        return len(self._distrusted) == self._route.frontends.count

    def seconds_left(self) -> float:
        return self._deadline - time.monotonic()

    def _patience(self) -> float:
        # A socket takes 0 as the order not to block.
        return max(min(self._silence_seconds, self.seconds_left()), 0.001)


class Attempts:
    """The attempts of a request that changes nothing."""

    def __init__(self, route: Route, request: Request, kind: Kind, deadline: float) -> None:
        self._route, self._request, self._kind = route, request, kind
        self._retries = Retries(route, deadline)

    def run(self, is_wanted: Callable[[], bool] = lambda: True) -> Success:
        retries = self._retries
        failure: Exception | None = None
        while retries.seconds_left() > 0 and is_wanted():
            login = self._route.credentials.current()
            answer = retries.send(lambda: self._request, login, self._kind)
            if isinstance(answer, Success):
                return answer
            if isinstance(answer, Refusal) and not retries.goes_on_after(answer, login):
                raise answer.error
            # The deadline cuts the last attempt short, and the one before has the better reason.
            if failure is None or retries.seconds_left() > 0:
                failure = answer.error if isinstance(answer, Refusal) else answer
            if retries.distrusts_all():
                break
            retries.pause()
        raise unreachable(failure)


def unreachable(failure: Exception | None) -> Unreachable:
    reason = failure or "the time limit had passed before the first attempt"
    error = Unreachable(f"no frontend has served the request, and nothing was changed: {reason}")
    error.__cause__ = failure
    return error
