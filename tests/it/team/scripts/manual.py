"""Code blocks of the manual, as a job of the team's cluster has them."""

import os
import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[4] / "docs"
BLOCK = re.compile(r"^```\w+\n(.*?)^```$", re.MULTILINE | re.DOTALL)
CONSOLE = "https://10.1.3.11:8030"
CA_FILE = os.environ["QUORATE_CA_FILE"]


def block(page, text):
    """Returns the first block of a page that contains a text."""
    found = next(one for one in BLOCK.findall((DOCS / page).read_text("utf-8")) if text in one)
    return found.replace('"http://127.0.0.1:8030"', f"{CONSOLE!r}, ca_file={CA_FILE!r}")
