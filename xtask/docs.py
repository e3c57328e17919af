"""Builds the manual as a site in FOLDER/site, and checks its links. Usage: docs.py FOLDER

The site keeps the paths of the repository, so the same links work in both.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
README = ROOT / "README.md"
INDEX = ROOT / "docs/README.md"
LOCAL_LINK = re.compile(r"\]\(([^)#:\s]+)[)#]")
INDEX_ENTRY = re.compile(r"- \[(.+?)\]\((.+?)\)")


def linked_files() -> list[Path]:
    """Returns the files of the repository that a reader can reach from the README."""
    found = [README, INDEX]
    for page in found:
        links = LOCAL_LINK.findall(page.read_text("utf-8")) if page.suffix == ".md" else []
        for path in ((page.parent / link).resolve() for link in links):
            if path.is_file() and path.is_relative_to(ROOT) and path not in found:
                found.append(path)
    return found


def summary(files: list[Path]) -> str:
    """Turns the index into mdBook's table of contents. Other linked pages come last."""
    lines = ["[Quorate](README.md)", "[Contents](docs/README.md)"]
    listed = {README, INDEX}
    for line in INDEX.read_text("utf-8").splitlines():
        if line.startswith("## "):
            lines.append(f"\n{line[1:]}\n")
        elif entry := INDEX_ENTRY.match(line):
            page = (INDEX.parent / entry[2]).resolve()
            listed.add(page)
            lines.append(f"- [{entry[1]}]({page.relative_to(ROOT)})")
    if missing := sorted(set(INDEX.parent.rglob("*.md")) - listed):
        sys.exit(f"add these pages to docs/README.md: {', '.join(map(str, missing))}")
    others = [one.relative_to(ROOT) for one in files if one.suffix == ".md" and one not in listed]
    return "\n".join([*lines, *(f"- [{page}]({page})" for page in others), ""])


def run(tool: str, *arguments: str | Path) -> None:
    """Installs a tool if it is missing, and runs it."""
    program = subprocess.check_output([ROOT / "xtask/setup.sh", tool], text=True).strip()
    if subprocess.run([program, *arguments]).returncode != 0:
        sys.exit(f"{tool} has found the problems above")


def build(folder: Path) -> None:
    source, site, files = folder / "src", folder / "site", linked_files()
    shutil.rmtree(source, ignore_errors=True)
    for file in files:
        copy = source / file.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, copy)
    (source / "SUMMARY.md").write_text(summary(files), "utf-8")
    shutil.copy(ROOT / "docs/book.toml", folder)
    run("mdbook", "build", folder)
    options = ["--offline", "--include-fragments", "--no-progress", "--root-dir"]
    run("lychee", *options, site, *sorted(site.rglob("*.html")))
    print(f"Open {site / 'index.html'}")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build(Path(sys.argv[1]).resolve())
