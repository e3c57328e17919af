"""A client of a service goes on while frontends hang or are killed."""

import pytest
from services import running_cluster
from waiting import SECONDS_MAX


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    with running_cluster(tmp_path_factory.mktemp("three"), 3) as cluster:
        yield cluster


@pytest.fixture
def cluster(three):
    three.heal()
    return three


def test_a_hung_frontend_is_left_within_the_time_limit(cluster, show):
    follower = next(one for one in cluster.frontends if one is not cluster.leader())
    with cluster.connect(follower) as connection:
        seats = connection.module("seats")
        seats.call("reserve", show=show, seat=1, guest="ann")
        with follower.frozen():
            seats.call("reserve", show=show, seat=2, guest="ann")
            with cluster.connect(follower) as second:
                assert second.module("seats").call("taken", show=show) == [1, 2]


def test_a_watch_survives_its_frontend_and_repeats_no_result(cluster, show):
    leader = cluster.leader()
    with cluster.connect(leader) as connection:
        seats = connection.module("seats")
        changing, steady = seats.watch("taken", show=show), seats.watch("taken", show="none")
        assert (changing.get(SECONDS_MAX), steady.get(SECONDS_MAX)) == ([], [])

        leader.kill()
        seats.call("reserve", show=show, seat=7, guest="ann")
        assert changing.get(SECONDS_MAX) == [7] and changing.is_connected
        with pytest.raises(TimeoutError):
            steady.get(0)


@pytest.mark.parametrize(
    ("calls", "kills"), [(400, 1), pytest.param(10_000, 10, marks=pytest.mark.costly)]
)
def test_each_call_runs_exactly_once_through_kills(cluster, show, calls, kills):
    with cluster.connect(cluster.leader()) as connection:
        seats = connection.module("seats").with_options(timeout=SECONDS_MAX)
        events, share = seats.events("changes"), calls // kills
        for first in range(0, calls, share):
            cluster.heal()
            victim = cluster.leader() if first // share % 2 == 0 else used_frontend(cluster, seats)
            numbers = range(first, first + share)
            futures = []
            for at in numbers:
                futures.append(seats.submit("reserve", show=show, seat=at, guest=f"{at}"))
                if len(futures) == share // 2:
                    futures[share // 8].result()
                    victim.kill()
            # A second run of a call would fail, because its seat is taken.
            assert [int(future.result()["guest"]) for future in futures] == list(numbers)

        assert seats.call("taken", show=show) == list(range(calls))
        seen = [events.get(SECONDS_MAX).data["seat"] for _ in range(calls)]
        assert seen == list(range(calls))


def used_frontend(cluster, module):
    sessions = module._sessions
    console = sessions.cluster.urls[sessions.current().route.frontends.chosen]
    return cluster.frontends[cluster.consoles.index(console)]
