"""The text of a branch's version, such as "4711.3", which jobs pass from step to step."""

import re

from quorate.errors import SYNTAX, QuorateError

# After a version, it also demands that main has not changed the rows of a merged table.
SAME_ROWS = "+rows"
FORM = re.compile(rf"[0-9]+\.[0-9]+({re.escape(SAME_ROWS)})?")


def tidied(version: object) -> str:
    """Returns a version without the blanks that a file adds. A wrong form is no conflict."""
    if not isinstance(version, str):
        why = "a number loses digits, so pass the version as text"
        raise QuorateError(f"the version {version!r} is a {type(version).__name__}; {why}", SYNTAX)
    text = version.strip()
    if not FORM.fullmatch(text):
        cure = "give one such as '4711.3', from the gate"
        raise QuorateError(f"{text!r} is no version of a branch; {cure}", SYNTAX)
    return text


def after_merge(version: str) -> str:
    """Returns the version that a merge leaves: it counts as one change of the branch."""
    identity, _, changes = version.removesuffix(SAME_ROWS).partition(".")
    return f"{identity}.{int(changes) + 1}"
