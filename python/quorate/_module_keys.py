"""Idempotency keys, numbered so that the cluster need keep only the answers of calls in flight.

They have a date, by which the cluster refuses a key that it may have forgotten.
"""

from __future__ import annotations

import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from quorate.errors import OutcomeUnknown

KEY_CHARS_MAX = 255
# The time for which keys have the same date.
SERIES_SECONDS = 3600


class KeyExpired(Exception):
    """The cluster has refused a key that it may have forgotten."""

    def __init__(self, message: str, horizon: int, *, may_have_run: bool) -> None:
        super().__init__(message)
        #: The latest date of the user's keys that the cluster has forgotten.
        self.horizon = horizon
        #: True if an earlier attempt of this call may have run.
        self.may_have_run = may_have_run


@dataclass
class Series:
    """The keys with one date and one random name."""

    #: In seconds since 1970.
    date: int
    name: str = field(default_factory=lambda: str(uuid.uuid4()))
    last_number: int = 0
    #: The numbers that may still be repeated, in rising order.
    held: dict[int, None] = field(default_factory=dict)


class Keys:
    """The keys of one process. Threads can share it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        #: Added to the clock, to bring it past the cluster's horizon.
        self._lead_seconds = 0
        self._series = Series(self._now())

    def _now(self) -> int:
        return int(time.time()) + self._lead_seconds

    def pass_horizon(self, horizon: int) -> None:
        """Dates all further keys after the latest one that the cluster has forgotten."""
        with self._lock:
            # This clock is slow, or that of another client of the user was fast.
            if self._now() <= horizon:
                self._lead_seconds += horizon + SERIES_SECONDS - self._now()
            if self._series.date <= horizon:
                self._series = Series(self._now())

    @contextmanager
    def headers(self, own_key: str | None) -> Iterator[dict[str, str]]:
        """Yields the headers for all attempts of a call. An `OutcomeUnknown` gets the key."""
        if own_key is not None:
            with _naming(own_key):
                yield {"Idempotency-Key": own_key}
            return

        with self._lock:
            if self._now() >= self._series.date + SERIES_SECONDS:
                self._series = Series(self._now())
            series = self._series
            series.last_number = number = series.last_number + 1
            series.held[number] = None
            floor = next(iter(series.held))
        key, is_in_doubt = f"quorate-{series.date}-{series.name}.{number}", False
        try:
            with _naming(key):
                yield {"Idempotency-Key": key, "Idempotency-Floor": str(floor)}
        except OutcomeUnknown:
            is_in_doubt = True
            raise
        finally:
            with self._lock:
                if not is_in_doubt:
                    del series.held[number]
                elif series is self._series:
                    # The caller may repeat this key, so no floor may pass it. Later calls take
                    # another series, whose floor can rise.
                    self._series = Series(self._now())


@contextmanager
def _naming(key: str) -> Iterator[None]:
    try:
        yield
    except OutcomeUnknown as error:
        message = f"{error.message}; to find out, repeat the call with with_options(key={key!r})"
        raise OutcomeUnknown(message, key=key) from error.__cause__


def check(key: str) -> None:
    is_printable = isinstance(key, str) and key.isascii() and key.isprintable()
    if not is_printable or not 0 < len(key) <= KEY_CHARS_MAX or key != key.strip():
        raise ValueError(
            f"a key is a text of 1 to {KEY_CHARS_MAX} printable ASCII characters, without a space "
            "at either end; take str(uuid.uuid4())"
        )
