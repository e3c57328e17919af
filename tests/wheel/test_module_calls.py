"""Calls of a service, and what the client makes of lost answers and refusals."""

import os
import pickle
import uuid

import pytest
import quorate
from quorate import _module_http
from services import PASSWORD, Relayed, in_turn, module_file, relay, running_cluster
from waiting import SECONDS_MAX

SHORT_SECONDS = 1
BUSY = b'{"error": "NO_LEADER", "code": 1105, "message": "there is no leader"}'


@pytest.fixture
def seats(closed_cluster):
    with closed_cluster.connect(password=PASSWORD) as connection:
        yield connection.module("seats")


@pytest.fixture
def proxy(closed_cluster):
    with relay(closed_cluster.frontends[0]) as started:
        yield started


@pytest.fixture
def relayed(proxy):
    with quorate.Module(proxy.url, "seats", password=PASSWORD) as module:
        yield module


def seat(show, number=7):
    return {"show": show, "seat": number, "guest": "ann"}


def play(**cents):
    return {"genre": "Play", "cents": cents, "is_open": True, "note": None, "parts": []}


def test_a_cluster_without_a_catalog_takes_calls_and_statements(closed_cluster, show):
    with closed_cluster.connect(password=PASSWORD) as connection:
        seats = connection.module("seats")
        assert seats.call("reserve", **seat(show))["guest"] == "ann"
        assert seats.call("taken", show=show) == [7]
        assert seats.call("announce", name=show, show=play()) is None
        assert connection.sql(f"CALL taken('{show}')")
    with pytest.raises(quorate.QuorateError):
        quorate.connect(closed_cluster.consoles, "pond", password=PASSWORD)


def test_each_refusal_has_its_class_and_is_not_repeated(relayed, proxy, show):
    relayed.call("reserve", **seat(show))
    for kind, name, arguments, facts in [
        (quorate.Conflict, "reserve", seat(show), ("DUPLICATE", 1062, 409)),
        (
            quorate.InvalidArgument,
            "taken",
            {"timeout": 1, "key": 2, "self": 3},
            ("INVALID_ARGUMENT", 1210, 400),
        ),
        (quorate.NotFound, "missing", {}, ("NOT_FOUND", 1032, 404)),
    ]:
        with pytest.raises(kind) as refusal:
            relayed.call(name, **arguments)
        copy = pickle.loads(pickle.dumps(refusal.value))
        assert (copy.error, copy.code, copy.status, str(copy)) == (*facts, str(refusal.value))
    assert len(proxy.posts) == 4
    assert len({post.client for post in proxy.posts}) == 1, "the connection is kept alive"


def test_a_missing_module_login_or_privilege_is_explained(closed_cluster, show):
    rest = closed_cluster.frontends[0].rest
    closed_cluster.sql(f"CREATE USER {show} IDENTIFIED BY 'other'")
    for kind, name, login, words in [
        (quorate.NotFound, "pond", {"password": PASSWORD}, "'pond' is no active service"),
        (quorate.Unauthenticated, "seats", {"token": "n0t-it"}, ""),
        (quorate.PermissionDenied, "seats", {"user": show, "password": "other"}, "USE MODULE"),
    ]:
        with quorate.Module(rest, name, **login) as module, pytest.raises(kind) as refusal:
            module.call("taken", show=show)
        assert words in str(refusal.value) and "n0t-it" not in f"{refusal.value}{module}"


def test_wrong_input_is_refused_before_it_is_sent(relayed, proxy):
    for kind, words, wrong in [
        (ValueError, "cannot name a call", lambda: relayed.call("../events")),
        (TypeError, "has the type bytes", lambda: relayed.submit("taken", show=b"aida")),
        (ValueError, "printable ASCII", lambda: relayed.with_options(key="a\r\nb: c")),
        (ValueError, "positive number", lambda: relayed.with_options(timeout=0)),
        (ValueError, "is empty", lambda: quorate.connect([])),
        (TypeError, "must return a str", lambda: quorate.connect(proxy.url, token=lambda: None)),
    ]:
        with pytest.raises(kind, match=words):
            wrong()
    assert proxy.posts == []


def test_wide_integers_become_numbers_and_texts_stay_texts(seats, show):
    wide = play(most=2**63 - 1, least=-(2**63), exact=2**53)
    wide |= {"note": str(2**60), "parts": [play(next=2**53 + 1)]}
    seats.call("announce", name=show, show=wide)
    assert seats.call("announce", name=show, show=wide) == wide
    assert seats.batch([("announce", {"name": show, "show": wide})]) == [wide]


def test_a_batch_has_a_result_or_an_error_for_each_call(seats, show):
    calls = [("reserve", seat(show, number)) for number in (1, 2, 1)]
    with pytest.raises(quorate.Conflict) as refusal:
        seats.batch(calls, atomic=True)
    assert (refusal.value.index, seats.call("taken", show=show)) == (2, [])

    first, second, third = seats.batch(calls)
    assert (first["guest"], second["guest"], type(third)) == ("ann", "ann", quorate.Conflict)
    assert (seats.call("taken", show=show), seats.batch([])) == ([1, 2], [])


def test_calls_in_flight_have_their_own_results(seats, show):
    guests = [str(uuid.uuid4()) for _ in range(200)]
    futures = [
        seats.submit("reserve", show=show, seat=at, guest=uuid.UUID(guest))
        for at, guest in enumerate(guests)
    ]
    assert [future.result(SECONDS_MAX)["guest"] for future in futures] == guests
    assert type(seats.submit("reserve", **seat(show)).exception(SECONDS_MAX)) is quorate.Conflict


def test_all_attempts_have_one_key_and_one_body_and_the_floor_rises(relayed, proxy, show):
    proxy.on_post = in_turn(
        Relayed.lose_answer,
        lambda request: request.answer(502, b"<html>Bad Gateway</html>"),
        lambda request: request.answer(503, BUSY),
    )
    assert relayed.call("reserve", **seat(show))["guest"] == "ann"
    relayed.call("reserve", **seat(show, 8))

    *attempts, later = [
        (post.headers["Idempotency-Key"], post.headers["Idempotency-Floor"], post.body)
        for post in proxy.posts
    ]
    assert attempts == [attempts[0]] * 4
    prefix = attempts[0][0].removesuffix(".1")
    assert (attempts[0][1], *later[:2]) == ("1", f"{prefix}.2", "2")


def test_the_key_of_an_unknown_outcome_outlives_later_calls(relayed, proxy, seats, show):
    relayed.call("taken", show=show)
    proxy.on_post = Relayed.lose_answer
    with pytest.raises(quorate.OutcomeUnknown) as unknown:
        relayed.with_options(timeout=SHORT_SECONDS).call("reserve", **seat(show))
    key = unknown.value.key
    assert key == proxy.posts[-1].headers["Idempotency-Key"] and key in str(unknown.value)

    proxy.on_post = Relayed.forward
    for number in range(3):
        relayed.call("reserve", **seat(show, number))
    assert proxy.posts[-1].headers["Idempotency-Floor"] == "3"
    again = seats.with_options(key=key)
    assert again.call("reserve", guest="ann", seat=7, show=show)["guest"] == "ann"
    with pytest.raises(quorate.CallError) as refusal:
        again.call("reserve", **seat(show, 9))
    assert refusal.value.error == "KEY_REUSED"


def test_only_a_key_that_has_never_been_sent_is_replaced_when_it_is_too_old(relayed, proxy, show):
    horizon = 5_000_000_000
    expired = b'{"horizon": %d, "error": "OUTCOME_UNKNOWN", "code": 1105, "message": "too old"}'

    def refuse(request):
        request.answer(500, expired % horizon)

    proxy.on_post = in_turn(refuse)
    assert relayed.call("reserve", **seat(show))["guest"] == "ann"
    first, second = [int(post.headers["Idempotency-Key"].split("-")[1]) for post in proxy.posts]
    assert first < horizon < second

    proxy.on_post = in_turn(Relayed.lose_answer, refuse, refuse)
    with pytest.raises(quorate.OutcomeUnknown, match="too old") as unknown:
        relayed.call("reserve", **seat(show, 8))
    with pytest.raises(quorate.OutcomeUnknown, match="too old"):
        relayed.with_options(key=unknown.value.key).call("reserve", **seat(show, 8))
    assert len(proxy.posts) == 5


def test_a_call_that_cannot_have_changed_anything_is_no_unknown_outcome(relayed, proxy, show):
    relayed.call("taken", show=show)
    hasty = relayed.with_options(timeout=SHORT_SECONDS)
    proxy.on_post = Relayed.lose_answer
    with pytest.raises(quorate.Unreachable):
        hasty.call("taken", show=show)

    def refuse_and_stop(request):
        proxy.shutdown()
        proxy.socket.close()
        request.answer(503, BUSY)
        request.hang_up()

    proxy.on_post = refuse_and_stop
    with pytest.raises(quorate.Unreachable, match="nothing was changed"):
        hasty.call("reserve", **seat(show))


@pytest.mark.parametrize("loss", ["token", "privilege"])
def test_a_refusal_of_the_host_does_not_hide_an_earlier_attempt(closed_cluster, proxy, show, loss):
    token = closed_cluster.user(show)
    revoke = f"REVOKE USE MODULE ON MODULE seats FROM USER {show}"
    with quorate.Module(proxy.url, "seats", token=token.secret) as seats:
        seats.call("taken", show=show)
        token.drop() if loss == "token" else closed_cluster.sql(revoke)
        proxy.on_post = in_turn(Relayed.hang_up)
        with pytest.raises(quorate.OutcomeUnknown) as unknown:
            seats.with_options(timeout=2 * SHORT_SECONDS).call("reserve", **seat(show))
    kind = quorate.Unauthenticated if loss == "token" else quorate.PermissionDenied
    assert type(unknown.value.__cause__) is kind


def test_a_refusal_of_the_module_is_the_outcome_also_after_a_lost_answer(relayed, proxy):
    proxy.on_post = in_turn(Relayed.lose_answer)
    with pytest.raises(quorate.NotFound):
        relayed.call("missing")


def test_the_function_for_tokens_is_asked_again_after_a_refusal(closed_cluster, show):
    tokens = [closed_cluster.user(show), closed_cluster.token(show)]
    asked = []

    def new_token():
        asked.append(tokens[min(len(asked), 1)])
        return asked[-1].secret

    with closed_cluster.connect(token=new_token) as connection:
        seats = connection.module("seats")
        seats.call("reserve", **seat(show))
        tokens[0].drop()
        futures = [seats.submit("taken", show=show) for _ in range(8)]
        assert [future.result(SECONDS_MAX) for future in futures] == [[7]] * 8
        assert asked == tokens

        tokens[1].drop()
        with pytest.raises(quorate.Unauthenticated):
            seats.call("taken", show=show)
        assert len(asked) == 3


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_the_child_of_a_fork_has_its_own_keys_and_threads(seats, show):
    seats.submit("reserve", **seat(show, 1)).result(SECONDS_MAX)
    if (child := os.fork()) == 0:
        try:
            seats.submit("reserve", **seat(show, 2)).result(SECONDS_MAX)
            seats.close()
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    seats.call("reserve", **seat(show, 3))
    assert seats.call("taken", show=show) == [1, 2, 3]


def test_calls_go_through_the_proxy_of_the_environment(closed_cluster, proxy, show, monkeypatch):
    monkeypatch.setattr(_module_http, "is_loopback", lambda _: False)
    monkeypatch.setenv("http_proxy", proxy.url.replace("//", "//ann:p%40ss@"))
    monkeypatch.setenv("no_proxy", "")
    with quorate.Module(closed_cluster.frontends[0].rest, "seats", password=PASSWORD) as seats:
        assert seats.call("taken", show=show) == []
    assert proxy.posts[0].headers["Proxy-Authorization"] == "Basic YW5uOnBAc3M="


@pytest.mark.costly
def test_a_client_follows_a_swap_with_its_types_and_its_failed_queries(tmp_path):
    with running_cluster(tmp_path, 1) as cluster, cluster.connect() as connection:
        seats = connection.module("seats")
        seats.call("reserve", **seat("aida"))
        watch = seats.watch("seats_of", user=0, show="tosca")
        with pytest.raises(quorate.NotFound):
            watch.get(SECONDS_MAX)
        cluster.command("module", "install", module_file("seats-2.0.0"))
        plan = cluster.sql("EXPLAIN ACTIVATE MODULE 'seats@2.0.0'")
        token = next(row["Value"] for row in plan if row["Property"] == "Token")
        cluster.sql(f"ACTIVATE MODULE 'seats@2.0.0' BREAKING '{token}'")

        assert seats.call("reserve", show="tosca", seat=8, cents=2**60) == 2**60
        assert watch.sync() == [8]
        with pytest.raises(quorate.CallError) as panic:
            seats.call("claim", user=99, show="aida")
        assert (panic.value.error, panic.value.status) == ("MODULE_ABORTED", 500)
