"""Repeats a request at one frontend after another, until it has an answer or its time is over."""

from __future__ import annotations

import json
import random
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import Literal

from quorate import _module_errors
from quorate._module_errors import CallError
from quorate._module_frontends import Credentials, Frontends
from quorate._module_http import Answer, NoAnswer, Request
from quorate._module_keys import KeyExpired
from quorate.errors import OutcomeUnknown, Unreachable
from quorate.login import Login

# A frontend that is silent for so long is left. The time doubles with each silent attempt, so that
# a slow query gets its answer in the end.
FIRST_SILENCE_SECONDS = 2.0
FIRST_PAUSE_SECONDS = 0.02
PAUSE_SECONDS_MAX = 0.5
# A retry with less time would hardly get its answer, and only put the outcome in doubt.
RETRY_SECONDS_MIN = 0.05
DESCRIPTION = Request("/openapi.json")
# With these, a proxy says that it has not passed the request on.
PASSING_STATUSES = (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS)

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


class Attempts:
    """The attempts of one request. Each has the same headers and the same bytes."""

    def __init__(self, route: Route, request: Request, kind: Kind, deadline: float) -> None:
        self._route, self._request, self._kind, self._deadline = route, request, kind, deadline
        self._silence_seconds = FIRST_SILENCE_SECONDS
        if route.frontends.count > 1:
            self._silence_seconds = min(FIRST_SILENCE_SECONDS, self._seconds_left() / 3)
        #: True once an attempt of a command may have run.
        self._is_in_doubt = False
        self._has_renewed = False
        #: True if the host has just let the user through to the module.
        self._is_admitted = False
        self._distrusted: set[int] = set()

    def run(self, is_wanted: Callable[[], bool] = lambda: True) -> Success:
        frontends = self._route.frontends
        backoff = Backoff(frontends.count)
        failure: Exception | None = None
        while self._seconds_left() > 0 and is_wanted():
            outcome = self._attempt(frontends.chosen)
            if isinstance(outcome, Success):
                return outcome
            # The deadline cuts the last attempt short, and the one before has the better reason.
            if failure is None or self._seconds_left() > 0:
                failure = outcome
            if len(self._distrusted) == frontends.count and not self._is_in_doubt:
                break
            backoff.pause(self._seconds_left())
            if 0 < (seconds := self._seconds_left()) < RETRY_SECONDS_MIN:
                time.sleep(seconds)

        reason = failure or "the time limit had passed before the first attempt"
        if self._is_in_doubt:
            raise OutcomeUnknown(f"the command may have run (last failure: {reason})") from failure
        message = f"no frontend has served the request, and nothing was changed: {reason}"
        raise Unreachable(message) from failure

    def _attempt(self, index: int) -> Success | Exception:
        """Returns a failure after which another attempt makes sense, and raises any other."""
        try:
            login = self._route.credentials.current()
        except Exception as error:
            # The caller must not take a failure of its function for the outcome of the command.
            if self._is_in_doubt:
                return error
            raise

        was_admitted, self._is_admitted = self._is_admitted, False
        try:
            answer, body = self._exchange(index, self._request, login)
        except NoAnswer as failure:
            self._is_in_doubt |= failure.was_sent and self._kind == "command"
            self._silence_seconds *= 2 if failure.is_silence else 1
            self._distrusted |= {index} if failure.is_distrust else set()
            self._route.frontends.leave(index)
            return failure
        if answer.status == HTTPStatus.OK:
            return Success(index, answer, body)

        refusal = _module_errors.of_answer(answer.status, body)
        if refusal.error == "OUTCOME_UNKNOWN" and "horizon" in (members := json.loads(body)):
            raise KeyExpired(str(refusal), members["horizon"], may_have_run=self._is_in_doubt)
        if _may_pass(answer.status, refusal):
            self._is_in_doubt |= _may_have_run(answer.status, refusal) and self._kind == "command"
            self._route.frontends.leave(index)
        elif answer.status == HTTPStatus.UNAUTHORIZED:
            may_renew = self._route.credentials.discard(login) and not self._has_renewed
            self._has_renewed = True
            if not (may_renew or self._is_in_doubt):
                raise refusal
        elif self._is_in_doubt and refusal.error is None:
            self._route.frontends.leave(index)
        elif self._is_in_doubt and _may_be_of_host(answer.status) and not was_admitted:
            self._is_admitted = self._admits(index, login)
        else:
            raise refusal
        return refusal

    def _admits(self, index: int, login: Login) -> bool:
        """Returns whether the module is active and the user may use it.

        Only then does the host look up the key, so only then is a refusal the command's outcome.
        """
        try:
            return self._exchange(index, DESCRIPTION, login)[0].status == HTTPStatus.OK
        except NoAnswer:
            return False

    def _exchange(self, index: int, request: Request, login: Login) -> tuple[Answer, bytes]:
        port = self._route.frontends.port(index, self._patience())
        answer = port.send(self._route.request(request, login), self._patience())
        if self._kind == "stream" and answer.status == HTTPStatus.OK:
            return answer, b""
        return answer, answer.read(self._silence_seconds, self._deadline)

    def _patience(self) -> float:
        # A socket takes 0 as the order not to block.
        return max(min(self._silence_seconds, self._seconds_left()), 0.001)

    def _seconds_left(self) -> float:
        return self._deadline - time.monotonic()


def _may_pass(status: int, refusal: CallError) -> bool:
    is_lasting = status == HTTPStatus.NOT_IMPLEMENTED or refusal.error == "MODULE_ABORTED"
    return status in PASSING_STATUSES or (status >= 500 and not is_lasting)


def _may_have_run(status: int, refusal: CallError) -> bool:
    """Only Quorate's own status 503 promises that nothing was changed; a proxy's does not."""
    is_certain = status == HTTPStatus.SERVICE_UNAVAILABLE and refusal.error is not None
    return status not in PASSING_STATUSES and not is_certain


def _may_be_of_host(status: int) -> bool:
    """A function refuses with the same statuses as the host does after a REVOKE or DEACTIVATE."""
    return status in (HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND)
