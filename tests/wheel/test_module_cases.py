"""The client of a service, against a server that a test scripts."""

import json
import threading
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace

import pytest
import quorate
from quorate import _module_attempts
from quorate._module_verdicts import Refusal
from services import Relayed, in_turn, relay
from waiting import SECONDS_MAX, wait_until

CASES = json.loads((Path(__file__).parents[1] / "clients/call_cases.json").read_text())
TOLD = {
    "refused": quorate.CallError,
    "unavailable": quorate.Unreachable,
    "unknown": quorate.OutcomeUnknown,
}
FINAL = [("Quorate-Outcome", "final")]
RESULT = {"200": {"content": {"application/json": {"schema": {}}}}}
DESCRIPTION = {
    "components": {"schemas": {"QuorateEvents": {"properties": {}}}},
    "paths": {
        "/put": {"post": {"parameters": [{}], "responses": RESULT}},
        "/get": {"post": {"parameters": [], "responses": RESULT}},
    },
}


@pytest.fixture
def server(monkeypatch):
    """Its module has the command `put` and the query `get`, which return their arguments."""
    description = json.dumps(DESCRIPTION).encode()
    monkeypatch.setattr(Relayed, "do_GET", lambda request: request.answer(200, description))
    with relay(SimpleNamespace(ports={"rest_port": None})) as started:
        started.on_post = echo
        yield started


@pytest.fixture
def module(server, monkeypatch):
    monkeypatch.setattr(_module_attempts, "FIRST_SILENCE_SECONDS", SECONDS_MAX)
    with quorate.Module(server.url, "m") as client:
        yield client


def echo(request, headers=FINAL):
    if not request.path.endswith("/calls.json"):
        return request.answer(200, request.body, headers)
    bodies = [json.dumps(call["arguments"]) for call in json.loads(request.body)]
    answers = [{"status": 200, "outcome": "final", "body": body} for body in bodies]
    request.answer(200, json.dumps(answers).encode(), headers)


def hold_first(server, ending):
    """Lets the first request wait for the event that it returns."""
    released = threading.Event()
    ending.callback(released.set)

    def in_time(request):
        return request.body is not server.posts[0].body or released.wait()

    server.on_post = lambda it: in_time(it) and echo(it)
    return released


@pytest.mark.parametrize("case", CASES["errors"] + CASES["answers"], ids=json.dumps)
def test_the_caller_hears_the_truth(server, module, case, monkeypatch):
    error = {"error": case.get("error"), "code": 1, "message": ""}
    body = json.dumps(error).encode() if "error" in case else b"<p>"
    stated = [("Quorate-Outcome", case["stated"])] if "stated" in case else []

    def refuse(request):
        request.answer(case["status"], body, stated)

    # The time is over after three attempts.
    def pause(retries):
        if len(server.posts) >= 3:
            retries._deadline = 0

    monkeypatch.setattr(_module_attempts.Retries, "pause", pause)
    for history, told in CASES["told"][case["verdict"]].items():
        server.posts.clear()
        server.on_post = in_turn(refuse if history == "alone" else Relayed.hang_up, refuse, refuse)
        with pytest.raises(TOLD[told]):
            module.call("put")


def test_only_the_listed_statuses_are_refusals():
    def refusing(is_read):
        answers = {it: Refusal.of(it, b"<p>", None, is_read=is_read) for it in range(201, 600)}
        return {status for status, answer in answers.items() if answer.verdict != "unknown"}

    listed = CASES["statuses"]
    assert refusing(is_read=False) == set(listed["refusing"])
    assert refusing(is_read=True) == {*listed["refusing"], *listed["refusing_reads"]}


def test_a_query_that_a_gateway_forbids_is_not_repeated(server, module):
    with ExitStack() as ending:
        hold_first(server, ending)
        module.submit("put")
        wait_until(lambda: server.posts, "the command is sent")
        server.on_post = lambda request: request.answer(403, b"<p>")
        with pytest.raises(quorate.CallError):
            module.call("get")
        assert len(server.posts) == 2


def test_a_value_that_json_would_change_is_refused(server, module):
    for wrong in [float("nan"), float("inf"), {1: "a"}, {None: "a"}, {True: "a"}, {1}, b"a"]:
        values = {"deep": [({"wrong": wrong},)]}
        for send in (module.call, module.submit, module.watch):
            with pytest.raises((TypeError, ValueError)):
                send("get", **values)
        with pytest.raises((TypeError, ValueError)):
            module.batch([("put", values)])
    assert server.posts == []
    assert module.call("put", wide=2**70, pair=(1, 2)) == {"wide": 2**70, "pair": [1, 2]}


@pytest.mark.parametrize("body", [b"", b'{"cut": ', b"<html>"])
def test_a_success_that_is_no_json_is_asked_for_again_with_the_same_key(server, module, body):
    server.on_post = in_turn(lambda request: request.answer(200, body), echo)
    assert module.call("put", value=1) == {"value": 1}
    first, second = (post.headers["Idempotency-Key"] for post in server.posts)
    assert first == second


def test_commands_wait_and_share_a_request_and_a_query_does_not_wait(server, module):
    with ExitStack() as ending:
        released = hold_first(server, ending)
        futures = [module.submit("put", at=at) for at in range(200)]
        wait_until(lambda: server.posts, "the first command is sent")
        assert module.submit("get", of=1).result(SECONDS_MAX) == {"of": 1}
        assert futures.pop(150).cancel()
        released.set()
    wanted = [{"at": at} for at in range(200) if at != 150]
    assert [future.result(SECONDS_MAX) for future in futures] == wanted
    first, _, shared = [json.loads(post.body) for post in server.posts]
    assert [first, *(call["arguments"] for call in shared)] == wanted


def test_the_callback_of_a_future_can_make_a_call(server, module):
    results = []

    def call_again(future):
        results.append(module.call("put", **future.result()))

    for at in range(300):
        module.submit("put", at=at).add_done_callback(call_again)
    wait_until(lambda: len(results) == 300, "each callback has its result")


@pytest.mark.parametrize("headers", [FINAL, []])
def test_no_call_fails_because_it_has_shared_a_request_and_0_6_0_gets_none(server, module, headers):
    released = threading.Event()

    def refuse_shared(request):
        released.wait()
        request.answer(413, b"<p>") if "calls.json" in request.path else echo(request, headers)

    server.on_post = refuse_shared
    futures = [module.submit("put", at=at) for at in range(4)]
    released.set()
    assert [future.result(SECONDS_MAX)["at"] for future in futures] == [0, 1, 2, 3]
    assert (len(server.posts) > 4) == (headers == FINAL)


def test_a_command_that_is_given_up_holds_back_no_later_one_and_stays_in_doubt(server, module):
    mine = module.with_options(key="mine")
    with ExitStack() as ending:
        module.call("get")
        server.posts.clear()
        hold_first(server, ending)
        first = mine.with_options(timeout=1).submit("put")
        assert module.call("put", at=2) == {"at": 2}
    assert first.exception(SECONDS_MAX).key == "mine"

    gone = b'{"error": "NOT_FOUND", "code": 1032, "message": "no module"}'
    server.on_post = lambda it: it.answer(404, gone, [("Quorate-Outcome", "refused")])
    with pytest.raises(quorate.OutcomeUnknown):
        mine.call("put")
