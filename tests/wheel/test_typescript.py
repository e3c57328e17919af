"""Follows the guide for TypeScript with the wheel, on a machine that has no Rust."""

import os
import re
import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path

from pages import BLOCK, DOCS, Reader, assert_shown

GUIDE = DOCS / "extend/first-module-ts.md"
SOURCE = re.compile(r"// (at the end of )?(src/[\w.]+)\n")


def path_without_rust(folder):
    """Links all programs but those of Rust into a folder, with a new enough Node.js first."""
    folder.mkdir()
    places = [Path(os.environ["QUORATE_NODE"]).parent, *map(Path, os.environ["PATH"].split(":"))]
    for program in (one for place in places if place.is_dir() for one in place.iterdir()):
        link = folder / program.name
        if not program.name.startswith(("cargo", "rust")) and not link.is_symlink():
            link.symlink_to(program)
    return str(folder)


def wait_for_publication(watcher):
    """Returns once `quorate module dev` has published a build. Fails if it ends before."""
    lines = []
    for line in watcher.stdout:
        lines.append(line)
        if line.endswith("waiting for a change\n"):
            break
    assert lines and lines[-1].startswith("published "), "".join(lines)


def test_the_guide_needs_only_the_wheel_and_node(tmp_path):
    blocks = BLOCK.findall(GUIDE.read_text("utf-8"))
    with ExitStack() as ending:
        reader, watcher = Reader(tmp_path, ending), None
        reader.variables["PATH"] = path_without_rust(tmp_path / "programs")
        reader.variables["npm_config_userconfig"] = os.environ["QUORATE_NPM_SETTINGS"]
        assert shutil.which("cargo", path=reader.variables["PATH"]) is None
        reader.start("quorate dev --frontends 1")

        for (kind, code), (next_kind, text) in zip(blocks, [*blocks[1:], ("", "")], strict=True):
            if source := SOURCE.match(code):
                with (reader.folder / source[2]).open("a" if source[1] else "w") as file:
                    file.write(code)
                if watcher:
                    wait_for_publication(watcher)
            elif code.endswith("quorate module dev\n"):
                pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
                words = code.splitlines()[-1].split()
                watcher = subprocess.Popen(words, cwd=reader.folder, env=reader.variables, **pipes)
                ending.enter_context(watcher)
                ending.callback(watcher.terminate)
                wait_for_publication(watcher)
            elif kind == "sh" and not code.endswith("quorate dev\n"):
                status, shown = reader.type(kind, code)
                assert status == 0, shown
                assert_shown(text if next_kind == "text" else "", shown)
                if folder := re.search(r"^cd (\w+)$", code, re.MULTILINE):
                    reader.folder /= folder[1]
        assert watcher, "the guide has not changed the running module"
