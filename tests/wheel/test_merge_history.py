"""Main has exactly what a gate has shown, and an undo changes no other row, also under load."""

import pytest
import quorate
from merge_history import History

# A history goes on beyond its length until it has had these events, but at most so many times.
EVENTS = ("merges", "undos", "shared entries")
LENGTHS_MAX = 10


@pytest.mark.parametrize(
    ("seed", "steps", "retention"),
    [
        (1, 40, "off"),
        pytest.param(2, 150, "off", marks=pytest.mark.costly),
        pytest.param(3, 150, "7d", marks=pytest.mark.costly),
    ],
)
def test_main_has_the_reviewed_rows_after_random_merges_and_undos(seed, steps, retention):
    with quorate.start(retention=retention) as lake:
        history = History(lake, seed)
        for step in range(LENGTHS_MAX * steps):
            if step >= steps and all(history.counts[event] for event in EVENTS):
                break
            history.step()
    assert history.findings == []
    assert all(history.counts[event] for event in EVENTS), history.counts
