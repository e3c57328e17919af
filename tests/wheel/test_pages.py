"""Runs the code blocks of the manual against the sample, and compares their output.

Only the ports differ from the pages: each page gets a temporary cluster on free ports.
"""

import json
import os
import re
import shlex
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
BLOCK = re.compile(r"^```(\w+)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
START = "quorate dev --sample --frontends 1"
# `make test-wheel` has built the wheel and entered a new environment.
PREPARED = "make wheel PGO=no\npython3 -m venv target/venv && . target/venv/bin/activate\n"
RUNNERS = {"sh": ["bash", "-euo", "pipefail"], "python": ["python"], "sql": ["quorate", "sql"]}
BLOCK_SECONDS_MAX = 300
# The first section of these guides is a task on the sample.
GUIDES = [
    "engines/pyiceberg",
    "use/access",
    "use/commit-rules",
    "use/concurrent-writes",
    "use/events",
    "use/compaction",
    "use/maintenance",
    "use/rule-expressions",
    "use/testing",
    "use/time-travel",
]


class Reader:
    """Types the blocks of a page in an empty folder."""

    def __init__(self, folder, ending):
        self.folder, self.ending, self.uri = folder, ending, None
        self.variables = {k: v for k, v in os.environ.items() if not k.startswith("QUORATE_")}
        self.variables["PIP_NO_INDEX"] = "1"

    def start(self, command):
        words = [*shlex.split(command), "--temporary", "--json", "--stop-with-stdin"]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        server = subprocess.Popen(words, cwd=self.folder, env=self.variables, **pipes)
        addresses = json.loads(self.ending.enter_context(server).stdout.readline())
        self.uri = addresses["iceberg"]
        self.variables["QUORATE_ENDPOINTS"] = f"127.0.0.1:{addresses['rpc_port']}"

    def type(self, kind, code):
        """Returns the exit code and the output of a block."""
        assert self.uri or code.startswith("pip "), "the page has started no cluster"
        code = code.replace("http://127.0.0.1:8181", self.uri or "")
        if name := re.match(r"# (\w+\.py)\n", code):
            (self.folder / name[1]).write_text(code)
            return 0, ""
        ended = subprocess.run(
            RUNNERS[kind],
            input=code,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            cwd=self.folder,
            env=self.variables,
            encoding="utf-8",
            timeout=BLOCK_SECONDS_MAX,
        )
        return ended.returncode, ended.stdout

    def follow(self, page):
        blocks = BLOCK.findall(page)
        assert any(kind == "text" for kind, _ in blocks), "the page shows no output"
        for (kind, code), (next_kind, text) in zip(blocks, [*blocks[1:], ("", "")], strict=True):
            if kind in ("text", "json"):
                continue
            wanted = text if next_kind == "text" else ""
            code, start, rest = code.removeprefix(PREPARED).partition(START)
            status, shown = self.type(kind, code)
            print(code, shown)
            assert (status != 0) == ("ERROR" in wanted), shown
            assert_shown(wanted, shown)
            if start:
                self.start(start + rest)


def assert_shown(wanted, shown):
    """Finds the lines in their order. Widths of columns may differ, and `…` stands for any text."""

    def narrow(text):
        return re.sub(r"([-=─ ])\1+", r"\1", text).splitlines()

    lines = iter(narrow(shown))
    for line in narrow(wanted):
        pattern = ".*".join(map(re.escape, line.split("…")))
        assert any(re.fullmatch(pattern, one) for one in lines), f"{line!r} is not in\n{shown}"


@pytest.fixture
def reader(tmp_path):
    with ExitStack() as ending:
        yield Reader(tmp_path, ending)


@pytest.mark.parametrize("page", ["README.md", "docs/start/quickstart.md"])
def test_a_newcomer_sees_what_the_page_shows(reader, page):
    wheel, packages = Path(os.environ["QUORATE_WHEEL"]), reader.folder / "target/package"
    packages.mkdir(parents=True)
    (packages / wheel.name).symlink_to(wheel.resolve())
    reader.follow((ROOT / page).read_text("utf-8"))


@pytest.mark.parametrize("guide", GUIDES)
def test_the_first_task_of_a_guide_works_on_the_sample(reader, guide):
    reader.start(START)
    reader.follow((ROOT / f"docs/{guide}.md").read_text("utf-8").split("\n## ")[1])
