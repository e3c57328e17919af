"""`quorate diff` and its script. `test_connect.py` has their logins."""

import json
import os
import socket
import subprocess
import sys
from dataclasses import fields
from pathlib import Path

import pytest
import quorate
from commands import SCRIPT, VERB, run
from quorate import program
from quorate._diff import command as diff_command
from waiting import SECONDS_MAX

PRICES = [
    "table shop.items: changed, 2 -> 2 rows, +2 -2 (2 updated)",
    "  ~ id=1: price 5 -> 500",
    "  ~ id=2: price 7 -> 700",
]
EMPTIED = ["table shop.notes: changed, 1 -> 0 rows, +0 -1", "  - word='é'"]


@pytest.fixture(scope="module")
def shop(lake):
    """The branch `wrong` has changed two tables. Main has got a row between two tags."""
    lake.duckdb.sql("""CREATE SCHEMA lake.shop; CREATE TABLE lake.shop.notes AS SELECT 'é' AS word;
        CREATE TABLE lake.shop.items AS FROM (VALUES (1, 5), (2, 7)) AS items (id, price)""")
    lake.tag("monday")
    lake.branch("idle")
    wrong = lake.branch("wrong").duckdb
    wrong.sql("UPDATE lake.shop.items SET price = price * 100; DELETE FROM lake.shop.notes")
    lake.duckdb.sql("CREATE TABLE lake.shop.later AS SELECT 1 AS n")
    lake.tag("tuesday")
    lake.duckdb.sql("INSERT INTO lake.shop.later VALUES (2)")
    return lake


@pytest.fixture
def diff(shop, capfd, monkeypatch):
    """Calls the script in this process, which has loaded the libraries already."""
    for name in "QUORATE_TOKEN", "QUORATE_PASSWORD":
        monkeypatch.delenv(name, raising=False)

    def call(*arguments):
        try:
            code = diff_command.run([f"--console={shop.console}", *arguments])
        except SystemExit as ending:
            code = ending.code
        return code, *capfd.readouterr()

    return call


def test_the_script_prints_the_changes_of_a_branch(shop):
    arguments = [f"--console={shop.console}", "--branch=wrong", "--key=shop.items=id"]
    code, shown, errors = run(SCRIPT, *arguments)
    assert (code, shown.splitlines()[1:], errors) == (0, PRICES + EMPTIED, "")


def test_the_second_point_in_time_is_now_by_default(diff):
    for points, added in (["monday"], 2), (["--", "monday", "tuesday"], 1):
        code, shown, _ = diff("--json", *points)
        (table,) = json.loads(shown)["tables"]
        assert (code, table["name"], table["added"]) == (0, "shop.later", added)
        assert shown.count("\n") == 1


def test_a_branch_as_the_earlier_state_gets_a_hint(diff):
    code, _, errors = diff("idle")
    assert code == 0 and "write --branch idle" in errors


def test_exit_code_tells_whether_the_chosen_tables_differ(diff):
    assert diff("--exit-code", "--branch=idle")[0] == 0
    assert diff("--exit-code", "--table=shop.items", "monday")[0] == 0
    code, shown, errors = diff("--exit-code", "--branch=wrong", "--table=shop.notes")
    assert (code, shown.splitlines()[1:], errors) == (4, EMPTIED, "")


def test_a_renamed_table_is_chosen_by_either_name(diff, shop):
    branch = shop.branch("renaming")
    branch.sql("ALTER TABLE shop.notes RENAME remarks")
    branch.sql("CREATE DATABASE other")
    for name in "notes", "remarks":
        _, shown, _ = diff("--branch=renaming", f"--table=shop.{name}")
        renamed = "table shop.remarks: renamed from shop.notes, no row differs"
        assert shown.splitlines()[1:] == [renamed]


@pytest.mark.parametrize("flags", [[], ["--exit-code"]])
@pytest.mark.parametrize("limit", ["tables=1", "bytes=1KiB", "listed-files=0"])
def test_an_incomplete_diff_is_printed_and_fails(diff, limit, flags):
    code, shown, errors = diff("--branch=wrong", "--json", f"--limit={limit}", *flags)
    assert (code, json.loads(shown)["is_complete"]) == (1, False)
    assert f"raise the limit {limit.split('=')[0].replace('-', '_')}" in errors


def test_a_short_sample_is_no_incomplete_diff(diff):
    code, shown, _ = diff("--branch=wrong", "--key=shop.items=id", "--limit=sample=1")
    assert (code, shown.splitlines()[1:4]) == (0, [*PRICES[:2], "  ... 1 more not shown"])


@pytest.mark.parametrize(
    ("arguments", "wanted", "cure"),
    [
        ([], 2, "SINCE --branch is required"),
        (["--branch=wrong", "monday"], 2, "not allowed with"),
        (["--table=items", "monday"], 2, "write 'database.table'"),
        (["--key=shop.items", "monday"], 2, "write TABLE=COLUMNS"),
        (["--key=shop.items=id,cost", "--branch=wrong"], 2, "no column 'cost'; correct the key"),
        (["--limit=size=1", "monday"], 2, "none of the limits tables, sample"),
        (["--limit=rows=-1", "monday"], 2, "write NAME=NUMBER"),
        (["--branch=no\x1bne"], 1, "lake@no\\x1bne does not exist; see SHOW BRANCHES"),
        (["--", "--json"], 1, "ERROR 1049"),
        (["--catalog=pond", "monday"], 1, "pond"),
    ],
)
def test_a_mistake_gets_a_cure_and_no_diff(diff, arguments, wanted, cure):
    code, shown, errors = diff(*arguments)
    assert (code, shown) == (wanted, "") and cure in errors


def test_a_console_that_does_not_answer_gives_the_code_for_trying_again(diff):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        code, _, errors = diff(f"--console=http://127.0.0.1:{closed.getsockname()[1]}", "monday")
    assert code == 3 and "cannot reach" in errors


def test_a_secret_goes_to_another_machine_only_with_tls(diff, monkeypatch):
    assert diff_command.is_this_machine("127.0.0.1")
    monkeypatch.setattr(diff_command, "is_this_machine", lambda _: False)
    assert diff("monday")[0] == 0
    monkeypatch.setenv("QUORATE_TOKEN", "s3cret")
    code, _, errors = diff("monday")
    assert code == 2 and "without TLS" in errors and "s3cret" not in errors


def test_a_closed_output_changes_no_exit_code(shop):
    reading, writing = os.pipe()
    os.close(reading)
    command = [*SCRIPT, f"--console={shop.console}", "--branch=wrong", "--exit-code"]
    settings = {"stderr": subprocess.PIPE, "env": program.environment(), "timeout": SECONDS_MAX}
    with open(writing, "wb") as output:
        ended = subprocess.run(command, stdout=output, **settings)
    assert (ended.returncode, ended.stderr) == (4, b"")


def test_the_script_names_the_extra_that_it_lacks(shop, tmp_path):
    (tmp_path / "quorate").symlink_to(Path(quorate.__file__).parent)
    alone = [sys.executable, "-S", "-m", "quorate._diff.command", f"--console={shop.console}"]
    code, _, errors = run(alone, "monday", PYTHONPATH=str(tmp_path))
    assert code == 2 and "pip install 'FILE.whl[clients]'" in errors


def test_the_verb_finds_the_console_and_passes_each_option_on(shop):
    there = {"QUORATE_ENDPOINTS": f"127.0.0.1:{shop.rpc_port}"}
    options = "--branch wrong --table shop.items --key shop.items=id --limit sample=1 --exit-code"
    code, shown, _ = run(VERB, *options.split(), **there)
    assert (code, shown.splitlines()[1:]) == (4, [*PRICES[:2], "  ... 1 more not shown"])
    code, shown, _ = run(VERB, "monday", "tuesday", "--json", **there)
    assert (code, [table["added"] for table in json.loads(shown)["tables"]]) == (0, [1])
    code, _, errors = run(VERB, "monday", "--catalog", "pond", **there)
    assert code == 1 and "pond" in errors


def test_the_verb_puts_no_secret_among_the_arguments_of_the_script(shop, tmp_path):
    os.link(program.find(), tmp_path / "quorate")
    alone = [tmp_path / "quorate", "diff", "monday", "--console", shop.console]
    code, _, errors = run(alone, PATH=str(tmp_path))
    assert code == 2 and "pip install 'FILE.whl[clients]'" in errors

    script = tmp_path / "quorate-diff"
    script.write_text('#!/bin/sh\necho "$*"\necho "$QUORATE_PASSWORD/$QUORATE_TOKEN"\n')
    script.chmod(0o755)
    (tmp_path / "password").write_text("s3cret\n")
    login = ["--user", "ada", "--password-file", tmp_path / "password"]
    _, shown, _ = run(alone, *login, QUORATE_TOKEN="unused")
    passed = f"--console={shop.console} --user=ada --catalog=lake -- monday"
    assert shown.splitlines() == [passed, "s3cret/"]

    code, shown, errors = run(alone[:-1], shop.console.replace("//", "//ada:s3cret@"))
    assert (code, shown) == (2, "") and "s3cret" not in errors


def test_the_help_of_the_verb_names_each_limit():
    words = run(VERB, "--help")[1].replace(",", " ").split()
    assert {limit.name for limit in fields(quorate.DiffLimits)} <= set(words)
