"""Builds the manual as a site in FOLDER/site, and checks its links. Usage: docs.py FOLDER

The site keeps the paths of the repository, so the same links work in both. Only the site has the
generated references of the SDKs, in its folder `api`.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import api_docs

ROOT = Path(__file__).resolve().parent.parent
README = ROOT / "README.md"
INDEX = ROOT / "docs/README.md"
API_PAGE = Path("docs/extend/api.md")
API_PATH = re.compile(r"`(api/\S+\.html)`")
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
    indent = ""
    for line in INDEX.read_text("utf-8").splitlines():
        if line.startswith("## "):
            lines.append(f"\n{line[1:]}\n")
            indent = ""
        elif line.startswith("### "):
            # An entry without a page groups the entries below it.
            lines.append(f"- [{line[4:]}]()")
            indent = "  "
        elif entry := INDEX_ENTRY.match(line):
            page = (INDEX.parent / entry[2]).resolve()
            listed.add(page)
            lines.append(f"{indent}- [{entry[1]}]({page.relative_to(ROOT)})")
    if missing := sorted(set(INDEX.parent.rglob("*.md")) - listed):
        sys.exit(f"add these pages to docs/README.md: {', '.join(map(str, missing))}")
    others = [one.relative_to(ROOT) for one in files if one.suffix == ".md" and one not in listed]
    return "\n".join([*lines, *(f"- [{page}]({page})" for page in others), ""])


def run(tool: str, *arguments: str | Path) -> None:
    """Installs a tool if it is missing, and runs it."""
    if subprocess.run([api_docs.installed(tool), *arguments]).returncode != 0:
        sys.exit(f"{tool} has found the problems above")


def link_api_paths(page: Path) -> None:
    """The repository lacks the generated files, so only the site's copy of the page links them."""
    page.write_text(API_PATH.sub(r"[`\1`](../../\1)", page.read_text("utf-8")), "utf-8")


def build(folder: Path) -> None:
    source, site, files = folder / "src", folder / "site", linked_files()
    shutil.rmtree(source, ignore_errors=True)
    for file in files:
        copy = source / file.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, copy)
    (source / "SUMMARY.md").write_text(summary(files), "utf-8")
    link_api_paths(source / API_PAGE)
    shutil.copy(ROOT / "docs/book.toml", folder)
    run("mdbook", "build", folder)

    # The generators check the links of their own pages.
    pages = sorted(site.rglob("*.html"))
    api_docs.generate_for_rust(site / "api/rust", folder / "rustdoc")
    api_docs.generate_for_typescript(site / "api/typescript")

    options = ["--offline", "--include-fragments", "--no-progress", "--root-dir"]
    run("lychee", *options, site, *pages)
    print(f"Open {site / 'index.html'}")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build(Path(sys.argv[1]).resolve())
