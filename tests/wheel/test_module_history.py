"""Seeded histories of both clients, behind a proxy that loses, delays and copies requests.

The oracle compares what a client has told its caller with the rows, which show each command that
has run, in its order.
"""

import gzip
import http.client
import json
import os
import random
import subprocess
import threading
from collections import Counter
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
import quorate
from services import relay, running_cluster
from waiting import SECONDS_MAX

MEMORY_BYTES = 16 << 20
# A frontend lacks the memory for this body, and refuses it before it looks for the key.
HUGE_BODY = gzip.compress(b" " * (MEMORY_BYTES + (1 << 20)))
FATES = {"pass": 8, "lose_answer": 2, "hold": 2, "copy": 2, "starve": 1, "hang_up": 1}
# No request with this reply is passed on in time, so that its caller gives up.
DOOMED = "doomed"
HASTY_SECONDS = 0.5
TOLD = {
    quorate.CallError: "refused",
    quorate.Unreachable: "unavailable",
    quorate.OutcomeUnknown: "unknown",
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    folder, settings = tmp_path_factory.mktemp("history"), {"client_mem_limit": MEMORY_BYTES}
    with running_cluster(folder, 2, "seats-1.2.0", settings) as started:
        yield started


def plan(chance, journal, waves):
    """Returns waves of calls. A client makes those of a wave without waiting."""
    items = iter(range(1 << 30))

    def step(is_doomed):
        item = next(items)
        values = {"journal": journal, "item": item, "is_fragile": chance.random() < 0.3}
        return {
            "values": values | {"reply": f"{DOOMED if is_doomed else 'reply'} {item}"},
            "key": f"{journal}-{item}" if chance.random() < 0.3 else None,
            "seconds": HASTY_SECONDS if is_doomed else SECONDS_MAX,
        }

    return [
        [step(at == 0 and wave % 5 == 4) for at in range(chance.randint(1, 12))]
        for wave in range(waves)
    ]


class Chaos:
    """Decides the fate of each request, and locks and unlocks the journal between them."""

    def __init__(self, chance, owner, journal):
        self.chance, self.owner, self.journal = chance, owner, journal
        self.lock, self.held, self.seen = threading.Lock(), [], Counter()
        self.is_dooming = True

    def on_post(self, request):
        with self.lock:
            if request.path.endswith("/items"):
                self.is_dooming = False
                return request.forward()
            if self.chance.random() < 0.3:
                self.set_locked(self.chance.random() < 0.5)
            if self.held and self.chance.random() < 0.5:
                self.held.pop(self.chance.randrange(len(self.held)))()

            [fate] = self.chance.choices(list(FATES), list(FATES.values()))
            if self.is_dooming and DOOMED.encode() in request.body:
                fate = self.chance.choice(["hold", "lose_answer"])
            self.seen[fate] += 1
            self.meet(fate, request)

    def meet(self, fate, request):
        target, path = request.server.target, request.path
        # The clients spell the names differently, and a request must not have two lengths.
        headers = {name.title(): value for name, value in request.headers.items()}

        def send(body=request.body, **further):
            sent = headers | {"Content-Length": len(body)} | further
            with closing(http.client.HTTPConnection("127.0.0.1", target, SECONDS_MAX)) as port:
                port.request("POST", path, body, sent)
                answer = port.getresponse()
                return answer.status, answer.read(), answer.getheaders()

        if fate == "hold":
            self.held.append(send)
            request.answer(504, b"<p>Gateway Timeout")
        elif fate == "starve":
            status, body, stated = send(HUGE_BODY, **{"Content-Encoding": "gzip"})
            assert b"OUT_OF_MEMORY" in body
            self.seen["out of memory"] += 1
            # The client hears that this attempt has changed nothing, and a copy of it can run.
            self.held.append(send)
            request.answer(status, body, stated)
        elif fate == "copy":
            status, body, stated = send()
            self.held.append(send)
            request.answer(status, body, stated)
        else:
            getattr(request, "forward" if fate == "pass" else fate)()

    def set_locked(self, is_locked):
        self.owner.call("lock", journal=self.journal, is_locked=is_locked)

    def end(self):
        """Lets all delayed requests arrive, at a time when none of them would panic."""
        with self.lock:
            self.set_locked(False)
            for send in self.held:
                send()


def run_in_python(urls, journal, waves):
    with quorate.Module(urls, "seats") as module:

        def append(values, key, seconds):
            return module.with_options(key=key, timeout=seconds).submit("append", **values)

        def told(future, values):
            if error := future.exception():
                return next((word for kind, word in TOLD.items() if isinstance(error, kind)), error)
            return "done" if future.result() == values["reply"] else "a foreign reply"

        # The first call reads the module's description, within its time limit.
        module.call("lock", journal=journal, is_locked=False)
        futures, first = [], []
        for wave in waves:
            futures += [append(it["values"], it["key"], it["seconds"]) for it in wave]
            first += [told(futures[len(first) + at], it["values"]) for at, it in enumerate(wave)]
        before, last = module.call("items", journal=journal), []
        for step, future, word in zip(sum(waves, []), futures, first, strict=True):
            if word == "unknown":
                again = append(step["values"], future.exception().key, SECONDS_MAX)
                word = told(again, step["values"])
            last.append(word)
        return {"first": first, "before": before, "last": last}


def run_in_node(urls, journal, waves):
    order = json.dumps({"urls": urls, "journal": journal, "waves": waves, "seconds": SECONDS_MAX})
    words = [os.environ["QUORATE_NODE"], Path(__file__).with_name("call_history.mjs")]
    ended = subprocess.run(words, input=order, stdout=subprocess.PIPE, text=True, check=True)
    return json.loads(ended.stdout)


def judge(items, first, before, last):
    """`before` has the items before any call with an unknown outcome was repeated."""
    assert set(first) <= {"done", "refused", "unavailable", "unknown"}
    assert "unknown" not in last, "a repetition learns the outcome"
    done = [item for item, word in enumerate(last) if word == "done"]
    assert sorted(items) == done, "exactly the commands that succeeded have run, each once"
    assert before == sorted(before), "no command has run after a later one"
    assert all(first[item] == "unknown" for item in items[len(before) :])


@pytest.mark.parametrize("run", [run_in_python, run_in_node])
@pytest.mark.parametrize(
    ("seed", "waves"),
    [(1, 25), *(pytest.param(seed, 100, marks=pytest.mark.costly) for seed in (2, 3, 4))],
)
def test_a_client_tells_the_truth_and_keeps_the_order(cluster, show, run, seed, waves):
    chance = random.Random(seed)
    steps = plan(chance, show, waves)
    with ExitStack() as ending:
        owner = ending.enter_context(quorate.Module(cluster.frontends[0].rest, "seats"))
        chaos = Chaos(chance, owner, show)
        relays = [ending.enter_context(relay(frontend)) for frontend in cluster.frontends]
        for one in relays:
            one.on_post = chaos.on_post
        history = run([one.url for one in relays], show, steps)
        chaos.end()
        judge(owner.call("items", journal=show), **history)

    assert {"done", "refused", "unknown"} <= set(history["first"])
    assert set(chaos.seen) == {*FATES, "out of memory"}
