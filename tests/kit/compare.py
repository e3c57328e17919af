"""Runs the kit, and fails unless its results are those in the manual. run.sh starts it."""

import json
import os
import re
import subprocess
import sys
import tempfile
from collections import Counter
from contextlib import contextmanager
from pathlib import Path
from xml.etree import ElementTree

HERE = Path(__file__).parent
PAGE = "docs/reference/rest.md"
HEADING = "\n## Iceberg's REST Compatibility Kit\n"
BRANCH = "feature/x"
WAREHOUSES = {"main": "lake", "a branch": f"lake@{BRANCH}"}
CLASSES = ["TableCases", "org.apache.iceberg.rest.RESTCompatibilityKitViewCatalogTests"]
RUN_SECONDS_MAX = 900
# The program and the kit would take a developer's logins and settings from these variables.
ENVIRONMENT = {
    name: value
    for name, value in os.environ.items()
    if name == "QUORATE_COMPILED_MODULES" or not name.startswith(("QUORATE_", "CATALOG_"))
}


def run(*command, check=True):
    return subprocess.run(
        command,
        env=ENVIRONMENT,
        stdout=subprocess.PIPE,
        text=True,
        check=check,
        timeout=RUN_SECONDS_MAX,
    ).stdout


@contextmanager
def catalog(program, port):
    """Yields the addresses of a new catalog. It keeps no history, which would pin all snapshots."""
    command = [program, "dev", "--frontends=1", "--retention=off", "--json", "--stop-with-stdin"]
    command += ["--temporary", *([f"--base-port={port}"] if port else [])]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, env=ENVIRONMENT, stdin=pipe, stdout=pipe) as server:
        yield json.loads(server.stdout.readline() or sys.exit("`quorate dev` did not start"))


def run_kit(program, kit, port, warehouse):
    """Returns the cases of JUnit's report."""
    on_branch = "@" in warehouse
    with tempfile.TemporaryDirectory() as work, catalog(program, port) as addresses:
        if on_branch:
            endpoint = f"127.0.0.1:{addresses['rpc_port']}"
            run(program, "branch", "create", BRANCH, f"--endpoints={endpoint}")
        # The kit chooses the locations of tables and views in Java's temporary folder.
        locations = Path(addresses["folder"], "lake", "kit")
        locations.mkdir(parents=True)
        settings = {
            "uri": addresses["iceberg"],
            "warehouse": warehouse,
            "java.io.tmpdir": locations,
            # Otherwise the kit starts a server of its own.
            "rck.local": "false",
            "rck.requires-namespace-create": "true",
            "rck.supports-names-with-dot": "true",
            "rck.overrides-requested-location": str(on_branch).lower(),
            "slf4j.internal.verbosity": "error",
        }
        run("javac", "-proc:none", "-cp", f"{kit}/*", "-d", work, HERE / "TableCases.java")
        java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{work}:{kit}/*"]
        java += [f"-D{name}={value}" for name, value in settings.items()]
        java += ["org.junit.platform.console.ConsoleLauncher", "execute", f"--reports-dir={work}"]
        output = run(*java, *(f"--select-class={name}" for name in CLASSES), check=False)
        report = Path(work, "TEST-junit-jupiter.xml")
        if not report.exists():
            sys.exit(f"{output}\nthe kit wrote no report")
        return ElementTree.parse(report).findall("testcase")


def documented(section, side):
    """Returns the manual's counts for main or a branch, and the cases that it explains."""
    lines = [line for line in section.splitlines() if line.startswith("| ")]
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in lines]
    [counts] = [[int(cell) for cell in row[1:]] for row in rows if row[0] == side]
    cells = [row[0] for row in rows if row[1] == side and row[2]]
    return counts, Counter(re.findall("`(.+?)`", " ".join(cells)))


def differences(cases, section, side):
    """Prints the counts of a run, and yields each difference from the manual."""
    # JUnit writes `name(boolean)[1]` where the manual has `name[1]`.
    failures = [
        (re.sub(r"\(.*\)", "", case.get("name")), result.text)
        for case in cases
        for result in case
        if result.tag in ("failure", "error")
    ]
    skipped = sum(case.find("skipped") is not None for case in cases)
    counts = [len(cases) - len(failures) - skipped, len(failures), skipped]
    words = "{} pass, {} fail, {} are skipped".format
    print(f"the compatibility kit on {side}: {words(*counts)}")
    wanted, explained = documented(section, side)
    failed = Counter(name for name, _ in failures)
    for name, trace in failures:
        if name in failed - explained:
            yield f"gives no reason why {name} fails on {side}:\n{trace}"
    for name in explained - failed:
        yield f"lists {name}, which does not fail on {side}"
    if counts != wanted:
        yield f"has other counts for {side}: {words(*wanted)}"


def main(program, kit, port=None):
    page = (HERE.parents[1] / PAGE).read_text(encoding="utf-8")
    section = page.split(HEADING)[1].split("\n## ")[0]
    release = ElementTree.parse(HERE / "pom.xml").findtext("properties/iceberg")
    found = [] if release in section else [f"does not name the kit's release, {release}"]
    for side, warehouse in WAREHOUSES.items():
        found += differences(run_kit(program, kit, port, warehouse), section, side)
    if found:
        sys.exit("\n".join(f"{PAGE} {difference}" for difference in found))


if __name__ == "__main__":
    main(*sys.argv[1:])
