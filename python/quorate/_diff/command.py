"""Does the work of `quorate diff`, which starts this script. See `quorate diff --help`.

The login comes from the variable QUORATE_TOKEN or QUORATE_PASSWORD, never from an argument.
"""

from __future__ import annotations

import argparse
import os
import signal
import socket
import sys
from collections.abc import Sequence
from contextlib import redirect_stdout
from dataclasses import fields
from urllib.parse import urlsplit

from quorate.clients import require
from quorate.connection import Connection, connect
from quorate.diff import Diff, DiffLimits
from quorate.errors import GateFailed, QuorateError, Unreachable
from quorate.frontend import parsed

# The exit codes of host/cli/src/exit.rs.
DONE, FAILED, USAGE, UNREACHABLE, DIFFERS = range(5)
LIMITS = [limit.name for limit in fields(DiffLimits)]
UNITS = {"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40}


def key(text: str) -> tuple[str, list[str]]:
    table, _, columns = text.rpartition("=")
    if not table or not all(columns.split(",")):
        raise argparse.ArgumentTypeError("write TABLE=COLUMNS, such as shop.items=order_id,line")
    return table, columns.split(",")


def limit(text: str) -> tuple[str, int]:
    name, _, value = text.partition("=")
    name = name.replace("-", "_")
    if name not in LIMITS:
        raise argparse.ArgumentTypeError(f"{name!r} is none of the limits {', '.join(LIMITS)}")
    unit = next((unit for unit in UNITS if value.endswith(unit)), "")
    if not (digits := value.removesuffix(unit)).isdecimal():
        raise argparse.ArgumentTypeError("write NAME=NUMBER, such as sample=50 or bytes=10GiB")
    return name, int(digits) * UNITS.get(unit, 1)


def parse(arguments: Sequence[str] | None) -> argparse.Namespace:
    """Reads the arguments that host/cli/src/lake/diff.rs passes on, and explains in its help."""
    parser = argparse.ArgumentParser(
        "quorate diff",
        usage="%(prog)s [OPTIONS] <SINCE [UNTIL] | --branch NAME>",
        description=__doc__,
        allow_abbrev=False,
    )
    compared = parser.add_mutually_exclusive_group(required=True)
    compared.add_argument("since", nargs="?", metavar="SINCE")
    compared.add_argument("--branch")
    parser.add_argument("until", nargs="?", metavar="UNTIL")
    parser.add_argument("--console", required=True)
    parser.add_argument("--catalog", default="lake")
    parser.add_argument("--table", action="append", default=[])
    parser.add_argument("--may-empty", action="append", default=[])
    parser.add_argument("--key", action="append", default=[], type=key)
    parser.add_argument("--limit", action="append", default=[], type=limit)
    for flag in "--json", "--exit-code", "--gate", "--allow-warnings", "--with-appends":
        parser.add_argument(flag, action="store_true")
    for option in "--database", "--user", "--ca-file", "--cert-file":
        parser.add_argument(option)
    return parser.parse_args(arguments)


def is_this_machine(host: str) -> bool:
    """Tells whether each address of a host is one of this machine, to which a socket can bind."""
    try:
        for family, kind, _, _, address in socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM):
            # The name localhost may have an address of IPv6 on a machine without IPv6.
            if address[0] != "::1":
                with socket.socket(family, kind) as probe:
                    probe.bind(address)
    except OSError:
        return False
    return True


def protect_secret(url: str) -> None:
    """Keeps a password or token from crossing the network in clear text, as all commands do."""
    parts = urlsplit(url)
    if parts.scheme == "https":
        return
    if not parts.hostname or not is_this_machine(parts.hostname):
        raise ValueError(
            f"{url} is another machine, and without TLS the password or token could be read on the "
            "way; use https://, or run the command on that machine"
        )
    # A proxy would be another machine too.
    direct = os.environ.get("no_proxy", os.environ.get("NO_PROXY", ""))
    if direct != "*":
        os.environ["no_proxy"] = f"{direct},{parts.hostname}".lstrip(",")


def log_in(options: argparse.Namespace) -> Connection:
    token = None if options.user else os.environ.get("QUORATE_TOKEN") or None
    password = None if token else os.environ.get("QUORATE_PASSWORD")
    if token or password:
        protect_secret(parsed(options.console).geturl())
    lake = connect(
        options.console,
        options.catalog,
        user=options.user,
        password=password,
        token=token,
        ca_file=options.ca_file,
        cert_file=options.cert_file,
        # Unlike the package, `protect_secret` knows all addresses of this machine.
        insecure=True,
    )
    if token or password:
        protect_secret(lake.uri)
    return lake


def compared(options: argparse.Namespace) -> Diff:
    require("pyiceberg", "pyarrow", "duckdb")
    from quorate._diff.tables import compare

    keys, limits, only = dict(options.key), DiffLimits(**dict(options.limit)), set(options.table)
    database = options.database
    with log_in(options) as lake:
        if options.branch is not None:
            return lake.open_branch(options.branch)._diff(keys, limits, only, database=database)
        if options.until is None and options.since in lake.branches():
            hint = f"for the changes on that branch, write --branch {options.since}"
            tell(f"this diff leads from the branch {options.since} to main; {hint}")
        after = lake if options.until is None else lake.at(options.until)
        return compare(lake.at(options.since), after, keys, limits, only=only, database=database)


def _gated(options: argparse.Namespace) -> str:
    if options.branch is None:
        raise ValueError("--gate needs --branch")
    if options.database is not None:
        raise ValueError("--gate reviews the whole branch; leave out --database")
    with log_in(options) as lake, redirect_stdout(sys.stderr):
        return lake.open_branch(options.branch, with_appends=options.with_appends).gate(
            keys=dict(options.key),
            limits=DiffLimits(**dict(options.limit)),
            may_empty=options.may_empty,
            allow_warnings=options.allow_warnings,
        )


def show(text: str) -> None:
    """A reader such as `head` may close the output early. That changes no exit code."""
    try:
        sys.stdout.buffer.write(f"{text}\n".encode(errors="backslashreplace"))
        sys.stdout.buffer.flush()
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def tell(text: str) -> None:
    inert = (one if one.isprintable() else repr(one)[1:-1] for one in text)
    print("quorate:", "".join(inert), file=sys.stderr)


def fail(code: int, reason: str) -> int:
    tell(reason)
    return code


def run(arguments: Sequence[str] | None = None) -> int:
    """Prints a diff, and returns the exit code."""
    options = parse(arguments)
    try:
        if options.gate:
            show(_gated(options))
            return DONE
        diff = compared(options)
        show(diff.to_json() if options.json else str(diff))
    except GateFailed as error:
        return fail(DIFFERS, str(error))
    except Unreachable as error:
        return fail(UNREACHABLE, str(error))
    except QuorateError as error:
        return fail(FAILED, str(error))
    except (ModuleNotFoundError, ValueError) as error:
        return fail(USAGE, str(error))
    except Exception as error:
        # PyIceberg and its library for HTTP have no common error.
        return fail(FAILED, f"{type(error).__name__}: {error}")
    if problems := [table for table in diff.tables if table.problem]:
        more = f" (and {len(problems) - 1} more)" if problems[1:] else ""
        first = problems[0]
        return fail(FAILED, f"the diff is incomplete at {first.name}{more}: {first.problem}")
    if diff.problems:
        return fail(FAILED, f"the diff is incomplete: {diff.problems[0]}")
    return DIFFERS if options.exit_code and not diff.is_empty else DONE


def main() -> None:
    """Runs the script `quorate-diff`."""
    # A signal unwinds the stack, so that DuckDB's temporary files are deleted.
    for ending in signal.SIGINT, signal.SIGTERM:
        signal.signal(ending, lambda number, _: sys.exit(128 + number))
    sys.exit(run())


if __name__ == "__main__":
    main()
