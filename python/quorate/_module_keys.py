"""Idempotency keys, numbered so that the cluster need keep only the answers of calls in flight."""

from __future__ import annotations

import threading
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

from quorate.errors import OutcomeUnknown

KEY_CHARS_MAX = 255


@dataclass
class Series:
    """The keys with one prefix."""

    prefix: str = field(default_factory=lambda: str(uuid.uuid4()))
    last_number: int = 0
    #: The numbers that may still be repeated, in rising order.
    held: dict[int, None] = field(default_factory=dict)


class Keys:
    """The keys of one process. Threads can share it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._series = Series()

    @contextmanager
    def headers(self, own_key: str | None) -> Iterator[dict[str, str]]:
        """Yields the headers for all attempts of a call. An `OutcomeUnknown` gets the key."""
        if own_key is not None:
            with _naming(own_key):
                yield {"Idempotency-Key": own_key}
            return

        with self._lock:
            series = self._series
            series.last_number = number = series.last_number + 1
            series.held[number] = None
            floor = next(iter(series.held))
        key, is_in_doubt = f"{series.prefix}.{number}", False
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
                    # another prefix, whose floor can rise.
                    self._series = Series()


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
