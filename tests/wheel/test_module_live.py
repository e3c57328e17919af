"""Live queries and live events of a service."""

import json
import sys
import threading
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from itertools import batched

import pytest
import quorate
from commands import run
from quorate import _module_events
from quorate._module_attempts import Success
from quorate._module_queries import LiveQueries
from quorate._module_stream import ServerEvent
from services import PASSWORD, Cluster, Relayed, relay
from waiting import SECONDS_MAX, wait_until


@pytest.fixture
def seats(closed_cluster):
    with closed_cluster.connect(password=PASSWORD) as connection:
        yield connection.module("seats")


def reserve(seats, show, *numbers):
    for number in numbers:
        seats.call("reserve", show=show, seat=number, guest="ann")


def lsn(watch):
    return int(watch.position.split("-")[2])


def streams():
    return [
        one for one in threading.enumerate() if one.name in ("quorate-stream", "quorate-changes")
    ]


def test_a_watch_has_the_present_result_and_each_new_one(seats, show):
    watch = seats.watch("taken", show=show)
    assert watch.get(SECONDS_MAX) == []
    before = lsn(watch)

    reserve(seats, f"other {show}", 1)
    assert watch.sync() == [] and lsn(watch) > before
    with pytest.raises(TimeoutError):
        watch.get(0)
    reserve(seats, show, 7)
    assert next(watch) == [7]


def test_a_slow_consumer_gets_only_the_newest_result(seats, show):
    slow, fast = seats.watch("taken", show=show), seats.watch("taken", show=show)
    assert slow.get(SECONDS_MAX) == []
    for number in range(5):
        reserve(seats, show, number)
        assert fast.sync()[-1] == number
    assert (next(slow), slow.position) == ([0, 1, 2, 3, 4], fast.position)


def test_a_change_among_4000_rows_takes_under_2_kb(
    seats: quorate.Module, show: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def reserve_at_once(numbers: Iterable[int]) -> None:
        places = [{"show": show, "seat": number, "guest": "ann"} for number in numbers]
        seats.batch([("reserve", place) for place in places], atomic=True)

    def receive(queries: LiveQueries, stream: Success, event: ServerEvent) -> None:
        sizes.append(len(event.data))
        original(queries, stream, event)

    taken, sizes = list(range(2, 8002, 2)), []
    for part in batched(taken, 500, strict=True):
        reserve_at_once(part)
    original = LiveQueries.receive
    monkeypatch.setattr(LiveQueries, "receive", receive)
    with seats.watch("taken", show=show) as watch:
        assert watch.get(SECONDS_MAX) == taken and max(sizes) > 15_000
        for numbers in [1], [4001], [3, 7999]:
            sizes.clear()
            reserve_at_once(numbers)
            taken = sorted(taken + numbers)
            result = watch.get(SECONDS_MAX)
            assert result == taken and sum(sizes) < 2000
            result.reverse()


def test_patches_keep_text_and_wide_integers(closed_cluster: Cluster) -> None:
    def answer_with_patch(request: Relayed) -> None:
        lines = ['{"result":["😀,\\"é",18446744073709551615,1]}', '[[0,3],"\\"ü,\\"",[3,4]]']
        head = 'event: quorate.results\ndata: {"revision":0,"names":["1"]}'
        events = "".join(f"{head}\ndata: {line}\n\n" for line in lines)
        request.wfile.write(f"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{events}".encode())

    with (
        relay(closed_cluster.frontends[0]) as proxy,
        quorate.Module(proxy.url, "seats", password=PASSWORD) as seats,
    ):
        proxy.on_post = answer_with_patch
        watch = seats.watch("taken", show="any")
        while len(result := watch.get(SECONDS_MAX)) < 4:
            pass
        assert result == ['😀,"é', 2**64 - 1, "ü,", 1]


@pytest.mark.parametrize("is_sticky", [True, False])
def test_watches_come_and_go_on_one_stream(closed_cluster, show, is_sticky):
    def balance(request):
        if is_sticky or not request.body.startswith(b'{"stream"'):
            return Relayed.forward(request)
        request.answer(410, b'{"error": "CHANGES_GONE", "code": 1236, "message": "not here"}')

    with (
        relay(closed_cluster.frontends[0]) as proxy,
        quorate.Module(proxy.url, "seats", password=PASSWORD) as seats,
    ):
        proxy.on_post = balance
        first = seats.watch("taken", show=show)
        assert first.get(SECONDS_MAX) == []
        with seats.watch("taken", show=f"other {show}") as second:
            reserve(seats, f"other {show}", 2)
            assert second.sync() == [2]
        with pytest.raises(TimeoutError):
            first.get(0)
        reserve(seats, show, 1)
        assert (first.sync(), list(second)) == ([1], [])

        bodies = [json.loads(post.body) for post in proxy.posts]
        opened = [body for body in bodies if "add" in body and "stream" not in body]
        assert (len(opened) == 1) == is_sticky
        assert any(body.get("remove") == ["2"] for body in bodies)


def test_a_failed_query_raises_and_stays_subscribed(seats, show):
    wrong, right = seats.watch("taken", film=show), seats.watch("taken", show=show)
    with pytest.raises(quorate.InvalidArgument):
        wrong.get(SECONDS_MAX)
    reserve(seats, show, 7)
    assert right.sync() == [7] and not wrong.is_closed
    with pytest.raises(TimeoutError):
        wrong.get(0)


def test_one_query_too_many_leaves_the_others_alone(seats, show):
    watches = [seats.watch("taken", show=f"{show} {number}") for number in range(256)]
    with pytest.raises(quorate.QuorateError, match="can watch 256 queries"):
        seats.watch("taken", show=show)
    watches.pop(0).close()
    assert (seats.watch("taken", show=show).sync(), watches[-1].sync()) == ([], [])


def test_a_closed_or_forgotten_iterator_ends_its_loop_and_its_threads(seats, show):
    watch, events = seats.watch("taken", show=show), seats.events("notices")
    assert watch.get(SECONDS_MAX) == []
    with ThreadPoolExecutor() as threads:
        loops = [threads.submit(list, iterator) for iterator in (watch, events)]
        seats.close()
        assert [loop.result(SECONDS_MAX) for loop in loops] == [[], []]

    assert next(seats.watch("taken", show=show)) == []
    seats.events()
    wait_until(lambda: not streams(), "the threads have ended")


@pytest.mark.parametrize(
    ("iterator", "lock"), [('watch("taken", show="x")', "_queries"), ("events()", "_follower")]
)
def test_a_program_ends_although_a_thread_of_its_iterator_has_a_lock(
    closed_cluster, iterator, lock
):
    # At its end, Python stops the threads of a stream wherever they are.
    script = f"""
import threading, quorate
seats = quorate.connect({closed_cluster.consoles!r}, password={PASSWORD!r}).module("seats")
iterator = seats.{iterator}
stopped = threading.Thread(target=iterator.{lock}.changed.acquire)
stopped.start()
stopped.join()
"""
    assert run([sys.executable, "-c", script]) == (0, "", "")


def test_streams_renew_their_token_and_end_with_the_privilege(closed_cluster, seats, show):
    tokens = [closed_cluster.user(show), closed_cluster.token(show)]
    with closed_cluster.connect(
        token=iter(token.secret for token in tokens).__next__
    ) as connection:
        own = connection.module("seats")
        watch, events = own.watch("taken", show=show), own.events("changes")
        assert watch.get(SECONDS_MAX) == []
        tokens[0].drop()
        reserve(seats, show, 7)
        assert (watch.get(SECONDS_MAX), events.get(SECONDS_MAX).data["seat"]) == ([7], 7)

        closed_cluster.sql(f"REVOKE USE MODULE ON MODULE seats FROM USER {show}")
        for iterator in watch, events:
            with pytest.raises(quorate.PermissionDenied):
                iterator.get(SECONDS_MAX)
            assert list(iterator) == []


def test_events_go_on_from_the_position_of_an_answer_or_an_event(seats, show, monkeypatch):
    monkeypatch.setattr(_module_events, "BUFFERED_EVENTS_MAX", 2)
    reserve(seats, show, 0)
    taken, position = seats.call_with_position("taken", show=show)
    reserve(seats, show, *range(1, 7))
    seats.call("notify", text="two\nlines")

    with seats.events("changes", after=position) as events:
        seen = [events.get(SECONDS_MAX) for _ in range(5)]
    assert taken + [event.data["seat"] for event in seen] == list(range(6))
    assert events.position == seen[-1].position
    with seats.events("changes", "notices", after=events.position) as events:
        rest = [(event.topic, event.data) for event in (next(events), next(events))]
    reserved = {"type": "Reserved", "show": show, "seat": 6}
    assert rest == [("changes", reserved), ("notices", "two\nlines")]


def test_events_that_cannot_be_had_are_refused_at_once(seats):
    with pytest.raises(quorate.NotFound, match="no live topic"):
        seats.events("gossip")
    with pytest.raises(quorate.EventsGone):
        seats.events(after="1-1-1")
