"""Refuses a frontend that is too old for this package."""

import re

from quorate.errors import UNSUPPORTED, QuorateError

# A copy of the program's constant. A test keeps both equal.
OLDEST_RELEASE = "0.6.0"


def check_frontend(url: str, version: str) -> None:
    """Takes the value of `current_version()`, such as "3.5.0 quorate-0.6.0"."""
    found = re.search(r"quorate-(\d+\.\d+\.\d+)", version)
    if found and _numbers(found[1]) < _numbers(OLDEST_RELEASE):
        raise QuorateError(
            f"{url} runs release {found[1]}, but this package works only with {OLDEST_RELEASE} or "
            f"later; upgrade the cluster, or install the package of release {found[1]}",
            UNSUPPORTED,
        )


def _numbers(release: str) -> list[int]:
    return [int(part) for part in release.split(".")]
