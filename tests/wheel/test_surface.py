"""The package keeps its documented names, and offers nothing by accident."""

from pathlib import Path

import surface

LIST = Path(__file__).resolve().parents[1] / "surface/python.txt"
ADVICE = """A program that follows the last release's docs must keep working. Begin the name of a
new helper with `_`. Then write the list again, as tests/surface/README.md says."""


def test_the_list_has_the_public_items_of_the_package():
    listed, offered = set(LIST.read_text("utf-8").splitlines()), set(surface.offered())
    gone = [f"gone: {line}" for line in sorted(listed - offered)]
    new = [f"new: {line}" for line in sorted(offered - listed)]
    assert listed == offered, "\n".join([*gone, *new, ADVICE])
