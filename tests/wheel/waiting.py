"""Waits for a condition."""

import time

SECONDS_MAX = 120
PAUSE_SECONDS = 0.05


def wait_until(condition, what):
    deadline = time.monotonic() + SECONDS_MAX
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain until {what}"
        time.sleep(PAUSE_SECONDS)
