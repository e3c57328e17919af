"""The meaning of a refused attempt for its call. tests/clients/call_cases.json has the cases."""

from __future__ import annotations

import json
from dataclasses import dataclass
from http import HTTPStatus

from quorate import _module_errors
from quorate._module_errors import CallError

# `final` holds for all attempts. After `refused` and `retry` only this attempt has changed nothing,
# and after `unknown` it may have run.
VERDICTS = ("final", "refused", "retry", "unknown")
# The errors with which a frontend of release 0.6.0 asks for another attempt.
PASSING = (
    "BUSY",
    "DISK_FULL",
    "LAGGING",
    "NO_LEADER",
    "NO_THREAD",
    "OUT_OF_MEMORY",
    "SHUTTING_DOWN",
    "STORAGE_UNREACHABLE",
    "UNREADABLE_STATE",
)
# The errors that only a function returns, so that such a frontend has kept them for their keys.
KEPT = ("APPLICATION", "CONFLICT", "DUPLICATE")


@dataclass(frozen=True)
class Refusal:
    """An answer whose status is not 200."""

    error: CallError
    verdict: str
    #: False for a proxy and for a frontend of release 0.6.0, which state no verdict.
    is_stated: bool
    #: The latest date of the user's forgotten keys, if this key may be among them.
    horizon: int | None

    @staticmethod
    def of(status: int, body: bytes, stated: str | None) -> Refusal:
        error = _module_errors.of_answer(status, body)
        horizon = json.loads(body).get("horizon") if error.error == "OUTCOME_UNKNOWN" else None
        if stated in VERDICTS:
            return Refusal(error, stated, True, horizon)
        return Refusal(error, _verdict_on(status, error.error), False, horizon)

    @property
    def is_transient(self) -> bool:
        return self.verdict in ("retry", "unknown")

    @property
    def may_pass(self) -> bool:
        """True if the refusal may be one of the login, of a privilege, or of a proxy."""
        is_of_user = self.error.status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)
        return is_of_user or self.error.error is None


def _verdict_on(status: int, error: str | None) -> str:
    if error in KEPT:
        return "final"
    if error in PASSING or status == HTTPStatus.TOO_MANY_REQUESTS:
        return "retry"
    if status == HTTPStatus.NOT_IMPLEMENTED or error == "MODULE_ABORTED":
        return "refused"
    # With 408 and with its own statuses above 431, a proxy gives up a request that it has sent.
    if status == HTTPStatus.REQUEST_TIMEOUT or status > HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE:
        return "unknown"
    return "refused" if status >= HTTPStatus.MULTIPLE_CHOICES else "unknown"
