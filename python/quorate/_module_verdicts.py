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
# The errors that such a frontend refuses with, although their statuses do not show that.
REFUSALS = ("DENIED", "MODULE_ABORTED")
# The statuses that only a request gets that has not run.
REFUSING = (400, 401, 404, 405, 409, 410, 411, 413, 414, 415, 422, 431, 501)
# The statuses that a gateway repeats, but may send after it has forwarded the request.
REFUSING_READS = (301, 302, 303, 307, 308, 403)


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
    def of(status: int, body: bytes, stated: str | None, *, is_read: bool = False) -> Refusal:
        error = _module_errors.of_answer(status, body)
        horizon = json.loads(body).get("horizon") if error.error == "OUTCOME_UNKNOWN" else None
        if stated in VERDICTS:
            return Refusal(error, stated, True, horizon)
        return Refusal(error, _verdict_on(status, error.error, is_read), False, horizon)

    @property
    def is_transient(self) -> bool:
        return self.verdict in ("retry", "unknown")

    @property
    def may_pass(self) -> bool:
        """True if the refusal may be one of the login, of a privilege, or of a proxy."""
        is_of_user = self.error.status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)
        return is_of_user or self.error.error is None


def _verdict_on(status: int, error: str | None, is_read: bool) -> str:
    if error in KEPT:
        return "final"
    if error in PASSING:
        return "retry"
    if error in REFUSALS or status in REFUSING:
        return "refused"
    return "refused" if is_read and status in REFUSING_READS else "unknown"
