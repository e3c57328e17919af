"""Idempotency keys, numbered so that the cluster need keep only the answers of calls in flight.

They have a date, by which the cluster refuses a key that it may have forgotten.
"""

from __future__ import annotations

import re
import threading
import time
import uuid
from dataclasses import dataclass, field

KEY_CHARS_MAX = 255
# The time for which keys have the same date.
SERIES_SECONDS = 3600
# The form of the keys that a client makes. A caller learns one only from an unknown outcome.
MADE_KEY = re.compile(r"quorate-[0-9]+-[0-9a-f-]{32,36}\.[0-9]+")
# Maximum number of the caller's keys of which the client remembers that they may have run.
DOUBTFUL_KEYS_MAX = 1024


@dataclass
class Series:
    """The keys with one date and one random name."""

    #: In seconds since 1970.
    date: int
    name: str = field(default_factory=lambda: str(uuid.uuid4()))
    last_number: int = 0
    #: The numbers that may still be repeated, in rising order.
    held: dict[int, None] = field(default_factory=dict)


@dataclass(frozen=True)
class Key:
    text: str
    #: None for a key that the caller has chosen. It has no floor, so the cluster keeps its answer.
    series: Series | None = None
    number: int = 0
    #: True if an earlier call with this key has ended in doubt.
    may_have_run: bool = False


class Keys:
    """The keys of one process. Threads can share it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        #: Added to the clock, to bring it past the cluster's horizon.
        self._lead_seconds = 0
        self._series = Series(self._now())
        #: The caller's keys whose last outcome was unknown, the oldest first.
        self._doubtful: dict[str, None] = {}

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

    def take(self, own_key: str | None) -> Key:
        """Returns the key for all attempts of a call, which must `finish` it."""
        with self._lock:
            if own_key is not None:
                was_sent = own_key in self._doubtful or bool(MADE_KEY.fullmatch(own_key))
                return Key(own_key, may_have_run=was_sent)
            if self._now() >= self._series.date + SERIES_SECONDS:
                self._series = Series(self._now())
            series = self._series
            series.last_number = number = series.last_number + 1
            series.held[number] = None
            return Key(f"quorate-{series.date}-{series.name}.{number}", series, number)

    def floor(self, key: Key) -> int | None:
        with self._lock:
            return next(iter(key.series.held)) if key.series else None

    def headers(self, key: Key) -> dict[str, str]:
        floor = self.floor(key)
        headers = {"Idempotency-Key": key.text}
        return headers if floor is None else headers | {"Idempotency-Floor": str(floor)}

    def finish(self, key: Key, *, is_outcome_known: bool) -> None:
        with self._lock:
            if key.series is None:
                self._doubtful.pop(key.text, None)
                if not is_outcome_known:
                    self._doubtful[key.text] = None
                if len(self._doubtful) > DOUBTFUL_KEYS_MAX:
                    del self._doubtful[next(iter(self._doubtful))]
            elif is_outcome_known:
                del key.series.held[key.number]
            elif key.series is self._series:
                # The caller may repeat this key, so no floor may pass it. Later calls take another
                # series, whose floor can rise.
                self._series = Series(self._now())


def check(key: str) -> None:
    is_printable = isinstance(key, str) and key.isascii() and key.isprintable()
    if not is_printable or not 0 < len(key) <= KEY_CHARS_MAX or key != key.strip():
        raise ValueError(
            f"a key is a text of 1 to {KEY_CHARS_MAX} printable ASCII characters, without a space "
            "at either end; take str(uuid.uuid4())"
        )
