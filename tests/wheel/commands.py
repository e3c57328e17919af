"""Runs `quorate diff`, or the script to which that command hands its work."""

import subprocess

from quorate import program
from waiting import SECONDS_MAX

SCRIPT = ["quorate-diff"]
VERB = ["quorate", "diff"]


def run(command, *arguments, **variables):
    """Returns the exit code, the output and the errors."""
    ended = subprocess.run(
        [*command, *arguments],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        encoding="utf-8",
        env=program.environment() | variables,
        timeout=SECONDS_MAX,
    )
    return ended.returncode, ended.stdout, ended.stderr
