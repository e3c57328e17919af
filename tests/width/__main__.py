"""Times each feature of a service through each interface, beside PostgreSQL and etcd."""

import argparse
import itertools
import os
import re
import signal
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import report
import services
from bench import Bench
from features import CALLERS, FEATURES, Feature
from processes import run, say, tool

ROWS_MIN = 1000


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser("make bench name=width args=", description=__doc__)
    add = parser.add_argument
    add("--program", type=Path, nargs="+", required=True, help="the last is compared to the others")
    add("--rows", type=int, nargs="+", default=[10_000, 1_000_000], help="sizes of the table")
    add("--seconds", type=float, default=1.0, help="time for which each measurement is repeated")
    add("--quick", action="store_true", help=f"the same as --rows {ROWS_MIN} --seconds 0.1")
    add("--only", type=re.compile, default="", help="regular expression for names of features")
    add("--languages", nargs="+", choices=services.FILES, default=list(services.FILES))
    add("--interfaces", nargs="+", choices=CALLERS, default=CALLERS)
    add("--base-port", type=int, default=19_010, help="first of the frontends' 20 ports")
    add("--out", type=Path, default="target/width", help="folder for builds, table and chart")
    options = parser.parse_args()
    if options.quick:
        options.rows, options.seconds = [ROWS_MIN], 0.1
    if min(options.rows) < ROWS_MIN:
        parser.error(f"give at least {ROWS_MIN} rows")
    if not list(chosen(options)):
        parser.error(f"no row is chosen; the features are: {'; '.join(f.name for f in FEATURES)}")
    return options


def chosen(options: argparse.Namespace) -> Iterator[tuple[Feature, str]]:
    for feature in FEATURES:
        if options.only.search(feature.name):
            yield from ((feature, via) for via in feature.interfaces if via in options.interfaces)


def main() -> int:
    options = parse()
    out, programs = options.out.resolve(), [path.resolve() for path in options.program]
    names = [" ".join(run(program, "--version").split()[:2]) for program in programs]
    if len(set(names)) < len(names):
        names = [str(path) for path in options.program]

    # The caller's settings and logins must not reach the clusters.
    for name in [name for name in os.environ if name.startswith(("QUORATE_", "PG", "ETCD_"))]:
        if name != "QUORATE_CACHE":
            del os.environ[name]
    # All frontends share the machine code, so that no row times the compiler.
    (compiled := out / "compiled-modules").mkdir(parents=True, exist_ok=True)
    os.environ["QUORATE_COMPILED_MODULES"] = str(compiled)
    os.environ["PATH"] = f"{tool('node').parent}:{os.environ['PATH']}"

    results, failures = [], []
    runs = list(itertools.product(options.rows, options.languages, enumerate(programs)))
    cases, numbers = list(chosen(options)), itertools.count(1)
    for rows, language, (at, program) in runs:
        project = services.build(program, language, out)
        title = f"{names[at]}, {language}, {rows:,} rows"
        say(f"starting {title}")
        with ExitStack() as stack:
            bench = Bench(stack, program, project, rows, options.seconds, options.base_port)
            for feature, via in cases:
                step = f"[{next(numbers)}/{len(runs) * len(cases)}] {feature.name}, {via}"
                print(step, end=": ", file=sys.stderr, flush=True)
                try:
                    times = feature.measure(bench, via)
                except Exception as error:
                    failures.append(f"FAILED: {title}, {feature.name}, {via}: {error!s:.500}\n")
                    say(failures[-1].strip())
                    continue
                result = report.Result(feature.name, rows, language, via, feature.peer, at, *times)
                say(f"{report.duration(result.seconds)} ms, {result.ratio:,.2f} times the peer")
                results.append(result)

    print(text := "\n".join([report.markdown(results, names), *failures]))
    (out / "width.md").write_text(text)
    if results:
        report.draw(results, names, out / "width.svg")
    say(f"the table and the chart are in {out}")
    return 1 if failures else 0


# An exception stops the servers, which the signal's default would leave running.
signal.signal(signal.SIGTERM, signal.default_int_handler)
sys.exit(main())
