"""`quorate.connect` with a cluster that demands a login and TLS, and the answers to statements."""

import json
import socket
import subprocess
import threading
from contextlib import contextmanager
from types import SimpleNamespace

import duckdb
import pytest
import quorate
from commands import SCRIPT, VERB, run
from quorate import QuorateError, program, quoting
from quorate.frontend import Frontend
from services import module_file

PASSWORD = 'it\'s a \\ "secret": é&%'


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    """A closed cluster with TLS. Ada reads shop.open, and only writes shop.closed."""
    certs = tmp_path_factory.mktemp("certs")
    for command in ["create-ca"], ["create-node", "127.0.0.1"], ["create-client", "ada"]:
        program.run(["cert", *command, "--dir", str(certs)])
    words = "dev --frontends 1 --temporary --json --stop-with-stdin".split()
    variables = program.environment() | {"QUORATE_TLS_DIR": str(certs / "127.0.0.1")}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([program.find(), *words], env=variables, **pipes) as server:
        addresses = json.loads(server.stdout.readline())
        url = addresses["console"].replace("http:", "https:")

        def connect(**login):
            return quorate.connect(url, ca_file=certs / "ca.crt", **login)

        connect().sql(f"SET PASSWORD = PASSWORD({quoting.text(PASSWORD)})")
        with connect(password=PASSWORD) as root:
            root.sql("CREATE DATABASE shop")
            root.tag("empty")
            root.duckdb.sql("CREATE TABLE lake.shop.open AS SELECT 'for all' AS word")
            root.duckdb.sql("CREATE TABLE lake.shop.closed AS SELECT 'hidden' AS word")
            root.sql(f"CREATE USER ada IDENTIFIED BY {quoting.text(PASSWORD)}")
            root.sql("GRANT SELECT ON TABLE lake.shop.open TO USER ada")
            root.sql("GRANT INSERT ON TABLE lake.shop.closed TO USER ada")
            token = root.sql("CREATE TOKEN FOR ada")[0]["Token"]
        logins = {
            "password": {"user": "ada", "password": PASSWORD},
            "token": {"token": token},
            "certificate": {"cert_file": certs / "ada.crt"},
        }
        rpc = f"127.0.0.1:{addresses['rpc_port']}"
        yield SimpleNamespace(url=url, rpc=rpc, certs=certs, connect=connect, logins=logins)


@pytest.mark.parametrize("kind", ["password", "token", "certificate"])
def test_each_client_logs_in_over_tls(secure, kind, monkeypatch):
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", "/a/bundle/for/other/servers")
    with secure.connect(**secure.logins[kind]) as lake:
        assert lake.uri.startswith("https://127.0.0.1:")
        assert lake.sql("SELECT current_user() AS me") == [{"me": "'ada'@'%'"}]
        assert (
            lake.catalog.load_table("shop.open").scan().to_arrow()["word"][0].as_py() == "for all"
        )
        if kind == "certificate":
            with pytest.raises(QuorateError, match="connect with a token"):
                _ = lake.duckdb
        else:
            assert lake.duckdb.sql("FROM lake.shop.open").fetchall() == [("for all",)]
            with pytest.raises(duckdb.Error):
                lake.duckdb.sql("FROM lake.shop.closed").fetchall()


@pytest.mark.costly
def test_a_service_beside_the_catalog_is_called_and_watched_over_tls(secure, tmp_path):
    there = {"QUORATE_ENDPOINTS": secure.rpc, "QUORATE_CA_FILE": f"{secure.certs}/ca.crt"}
    types = ["client", "--module=seats", "--language=python", f"--out={tmp_path}"]
    for words in ["publish", module_file("seats-1.0.0")], types:
        code, _, errors = run(
            [program.find(), "module"], *words, QUORATE_PASSWORD=PASSWORD, **there
        )
        assert code == 0, errors
    secure.connect(password=PASSWORD).sql("GRANT USE MODULE ON MODULE seats TO USER ada")

    for kind, login in secure.logins.items():
        with secure.connect(**login) as lake:
            seats = lake.module("seats")
            watch = seats.watch("taken", show=kind)
            seats.call("reserve", show=kind, seat=7, guest="ada")
            assert watch.sync() == [7]

    with secure.connect(password=PASSWORD) as root:
        root.sql(f"CREATE USER usher IDENTIFIED BY {quoting.text(PASSWORD)}")
        root.sql("GRANT USE MODULE ON MODULE seats TO USER usher")
    with secure.connect(user="usher", password=PASSWORD) as without_lake:
        assert without_lake.module("seats").call("taken", show="token") == [7]
        with pytest.raises(QuorateError) as refusal:
            without_lake.sql("SHOW DATABASES")
        assert refusal.value.code == 5203

    stranger = quorate.Module(lake.uri, "seats", **secure.logins["token"])
    with pytest.raises(quorate.Unreachable, match="the cluster's CA"):
        stranger.with_options(timeout=3600).call("taken", show="aida")


def test_a_diff_has_only_the_rows_that_the_user_may_read(secure):
    diff = secure.connect(**secure.logins["token"]).diff("empty")
    assert diff["shop.open"].sample == (quorate.RowChange(None, {"word": "for all"}),)
    closed = diff["shop.closed"]
    assert (closed.added, closed.rows_after, closed.sample) == (None, None, ())
    assert "SELECT" in closed.problem and not diff.is_complete
    assert "hidden" not in f"{diff}{diff.to_json()}"


def test_a_replacement_that_the_user_may_not_see_is_no_dropped_table(secure):
    with secure.connect(password=PASSWORD) as root:
        branch = root.branch("rebuilt")
        branch.sql("DROP TABLE shop.open")
        branch.sql("CREATE TABLE shop.open (word STRING)")
    diff = secure.connect(**secure.logins["token"]).open_branch("rebuilt").diff()
    found = diff["shop.open"]
    assert (found.change, found.deleted, diff.is_complete) == ("replaced", None, False)


@pytest.mark.parametrize("kind", ["password", "token", "certificate"])
@pytest.mark.parametrize("command", [SCRIPT, VERB], ids=["script", "verb"])
def test_the_command_diff_logs_in_and_fails_at_a_table_that_is_closed(secure, command, kind):
    options, variables = {
        "password": (["--user=ada"], {"QUORATE_PASSWORD": PASSWORD, "QUORATE_TOKEN": "unused"}),
        "token": ([], {"QUORATE_TOKEN": secure.logins["token"]["token"]}),
        "certificate": ([f"--cert-file={secure.certs}/ada.crt"], {}),
    }[kind]
    there = [f"--console={secure.url}", f"--ca-file={secure.certs}/ca.crt"]
    code, shown, errors = run(command, *there, *options, "empty", **variables)
    assert code == 1 and "+ word='for all'" in shown and "incomplete at shop.closed" in errors
    assert not any(secret in shown + errors for secret in ["hidden", *variables.values()])


def test_the_script_of_diff_names_the_options_of_a_login(secure):
    there, ca = [*SCRIPT, f"--console={secure.url}", "empty"], f"--ca-file={secure.certs}/ca.crt"
    code, _, errors = run(there, ca, QUORATE_TOKEN="n0t-it")
    assert code == 1 and "log in with" in errors and "n0t-it" not in errors
    assert "the cluster's CA" in run(there)[2]


def test_the_verb_diff_finds_the_console_for_any_user(secure):
    there = {"QUORATE_ENDPOINTS": secure.rpc, "QUORATE_CA_FILE": f"{secure.certs}/ca.crt"}
    code, shown, _ = run(VERB, "empty", QUORATE_PASSWORD=PASSWORD, **there)
    assert code == 0 and "+ word='hidden'" in shown
    there["QUORATE_TOKEN"] = secure.logins["token"]["token"]
    assert run(VERB, "empty", "--table=shop.open", **there)[0] == 0
    assert run(VERB, "empty", "--table=shop.open", QUORATE_CONSOLE=secure.url, **there)[0] == 0


@pytest.mark.parametrize("login", [{}, {"user": "ada", "password": "n0t-it"}, {"token": "n0t-it"}])
def test_a_wrong_login_fails_at_once_and_is_not_printed(secure, login):
    with pytest.raises(QuorateError) as refusal:
        secure.connect(**login)
    assert refusal.value.code == 1045 and "n0t-it" not in str(refusal.value)


def test_a_certificate_of_an_unknown_ca_is_refused(secure):
    with pytest.raises(QuorateError, match="the cluster's CA"):
        quorate.connect(secure.url, **secure.logins["token"])


@pytest.mark.parametrize(
    ("url", "more", "cure"),
    [
        ("127.0.0.1:1", {}, "write it as https://"),
        ("http://ada:s3cret@127.0.0.1:1", {}, "as user and password"),
        ("http://127.0.0.1:1", {"token": "s3cret\n"}, "copy it again"),
        ("http://127.0.0.1:1", {"token": "s3cret", "user": "ada"}, "either token"),
        ("http://127.0.0.1:1", {"ca_file": "ca.crt"}, "with https://"),
        ("https://127.0.0.1:1", {"ca_file": "missing.crt"}, "missing.crt.*PEM"),
    ],
)
def test_wrong_arguments_get_a_cure_without_the_secret(url, more, cure):
    with pytest.raises(ValueError, match=cure) as refusal:
        quorate.connect(url, **more)
    assert "s3cret" not in str(refusal.value)


def test_the_address_of_iceberg_or_an_unknown_catalog_is_explained(lake):
    for url in lake.uri, f"http://127.0.0.1:{lake.mysql_port}":
        with pytest.raises(QuorateError, match="address of the console"):
            quorate.connect(url)
    with pytest.raises(QuorateError, match="pond"):
        quorate.connect(lake.console, "pond")


def test_the_address_from_a_browser_works(lake):
    assert quorate.connect(f"{lake.console}/#/lake?at=monday").console == lake.console


@contextmanager
def answering(answer):
    """Yields the address of a server that sends these bytes after one request, and hangs up."""
    with socket.create_server(("127.0.0.1", 0)) as server:

        def hang_up():
            with server.accept()[0] as client, client.makefile("rb") as request:
                while request.read(1) not in (b"}", b""):
                    pass
                client.sendall(answer)

        threading.Thread(target=hang_up, daemon=True).start()
        yield f"http://127.0.0.1:{server.getsockname()[1]}"


@pytest.mark.parametrize("answer", [b"", b'HTTP/1.1 504 Timeout\r\n\r\n{"error": "too slow"}'])
def test_a_lost_answer_says_that_the_statement_may_have_run(answer):
    unknown = pytest.raises(quorate.OutcomeUnknown, match="may have run")
    with answering(answer) as url, unknown as failure:
        quorate.connect(url, catalog_url=url)
    assert failure.value.code is None


def test_a_frontend_that_is_too_old_is_refused():
    rows = {"columns": [{"name": "Version"}], "rows": [["3.5.0 quorate-0.5.0"]]}
    body = json.dumps(rows | {"warnings": [], "warning_codes": []}).encode()
    refused = pytest.raises(QuorateError, match=r"runs release 0\.5\.0.*upgrade the cluster")
    with answering(b"HTTP/1.1 200 OK\r\n\r\n" + body) as url, refused as failure:
        quorate.connect(url, catalog_url=url)
    assert failure.value.code == 1235


def test_a_catalog_that_is_too_old_is_refused(lake, monkeypatch):
    facts = {"has_catalog": True, "catalog_too_old": "it is too old"}
    monkeypatch.setattr(Frontend, "modules", lambda *_: facts)
    with pytest.raises(QuorateError, match="it is too old") as failure:
        quorate.connect(lake.console)
    assert failure.value.code == 1235


def test_a_certain_failure_is_no_unknown_outcome(lake):
    with pytest.raises(QuorateError) as failure:
        lake.sql("ALTER SYSTEM SET LEVEL 1")
    assert (failure.value.code, type(failure.value)) == (1105, QuorateError)


@pytest.mark.parametrize("state", ["", ', "sqlstate": "08007"'])
def test_any_other_error_1105_is_an_unknown_outcome(state):
    answer = f'HTTP/1.1 200 OK\r\n\r\n{{"error": "no answer", "code": 1105{state}}}'
    with answering(answer.encode()) as url, pytest.raises(quorate.OutcomeUnknown) as failure:
        quorate.connect(url, catalog_url=url)
    assert failure.value.code == 1105


def test_a_statement_can_end_as_in_a_mysql_client(lake):
    for mark in ["\\G", " \\g;", "\\G -- all\n", ";"]:
        assert lake.sql(f"SELECT 'a\\\\G' AS t{mark}") == [{"t": "a\\G"}]


def test_values_have_their_types_and_all_their_digits(lake):
    text = "a'b\\'c`\n%_"
    values = f"9007199254740993 AS n, 1.5 AS x, '7' AS t, NULL AS z, {quoting.text(text)} AS t"
    wanted = [{"n": 9007199254740993, "x": 1.5, "t": "7", "z": None, "t_2": text}]
    assert lake.sql(f"SELECT {values}") == wanted
    assert lake.sql("SELECT 1 AS one WHERE 0").columns == ("one",)


def test_values_are_those_that_the_command_line_prints(lake):
    select = "SELECT 2.0 AS x, x'ff' AS b, CAST(1.50 AS DECIMAL(5, 2)) AS d, CURDATE() > 0 AS t"
    words = ["sql", "--endpoints", f"127.0.0.1:{lake.rpc_port}", "--format", "json", select]
    assert json.dumps(lake.sql(select)) == json.dumps(json.loads(program.run(words)))


def test_an_error_has_its_code_and_only_its_own_text(lake):
    with pytest.raises(QuorateError) as refusal:
        lake.sql("DROP DATABASE missing")
    assert refusal.value.code == 1008
    assert str(refusal.value) == f"ERROR 1008: {refusal.value.message}"


def test_a_warning_is_returned_and_logged(lake, caplog):
    rows = lake.sql("ALTER CATALOG lake SET ('colour' = 'blue')")
    assert "colour" in rows.warnings[0] and caplog.messages == [*rows.warnings]
    assert rows.warning_codes == (1235,)
