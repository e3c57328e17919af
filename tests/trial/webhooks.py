"""Receives the events of a history, and compares them with `quorate.changes` at its end."""

import itertools
import signal
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from history import STEP_SECONDS_MAX, History
from model import Finding
from receiver import Receiver
from servers import PATIENCE_SECONDS, insist

WHOLES = {"restore table", "restore database", "restore catalog", "merge branch"}
COMMITS = {"append", "overwrite", "delete", "replace"}
RUNNING_TAGS = ("lake@running_restore_", "lake@running_merge_")


@contextmanager
def receiving(history: History) -> Iterator[Receiver]:
    """Runs the receiver. The frontends need its file when they start."""
    with Receiver(history.folder) as receiver:
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        try:
            yield receiver
        finally:
            receiver.shutdown()


@contextmanager
def all_events_arrive(history: History, receiver: Receiver) -> Iterator[None]:
    insist("CREATE WEBHOOK IF NOT EXISTS trial ON CATALOG lake TO flaky")
    yield
    signal.alarm(STEP_SECONDS_MAX)
    changes = insist("SELECT * FROM quorate.changes WHERE Object LIKE 'lake%'")
    deadline = time.monotonic() + PATIENCE_SECONDS
    while (webhook := insist("SHOW WEBHOOKS")[0])["State"] != "IDLE":
        if time.monotonic() > deadline:
            raise Finding(f"the webhook does not catch up: {webhook}")
        time.sleep(0.5)
    first: dict[str, dict[str, Any]] = {}
    for event in list(receiver.events):
        # A repeated gap has a new id.
        first.setdefault(event["sequence" if event["type"] == "quorate.gap" else "id"], event)
    check_order(list(first.values()), history.cluster.generation)
    check_complete(list(first.values()), changes)


def check_order(events: list[dict[str, Any]], last_generation: int) -> None:
    for earlier, later in itertools.pairwise(events):
        if earlier["sequence"] > later["sequence"]:
            raise Finding(f"the event {later} has arrived after {earlier}")
    known = 1
    for event in events:
        generation = int(event["position"].split(":")[0])
        if generation != known and event["type"] != "quorate.gap":
            raise Finding(f"no gap has told of the restore before {event}")
        known = generation
    if known != last_generation:
        raise Finding(f"the last event is of generation {known}, not {last_generation}")


def positions_of_parts(changes: list[dict[str, str]]) -> set[str]:
    """Returns the LSNs with the single changes of restores and merges.

    A large restore or merge lists further changes, and refuses writers, until its tag goes.
    """
    positions, is_running, is_visible = set(), False, False
    for row in reversed(changes):
        if row["Object"].startswith(RUNNING_TAGS):
            is_running, is_visible = row["Action"] == "create tag", False
        elif is_visible or row["Action"] in WHOLES:
            positions.add(row["Lsn"])
            is_visible = is_running
    if is_visible:
        raise Finding("a restore or merge has not ended")
    return positions


def check_complete(events: list[dict[str, Any]], changes: list[dict[str, str]]) -> None:
    """Each commit has an event, unless the event of a restore or merge stands for the commit."""
    positions, wanted, parts = positions_of_parts(changes), Counter(), Counter()
    for row in changes:
        key = row["Lsn"], row["Time"], row["Action"], row["Object"]
        if row["Action"] in COMMITS and row["Lsn"] in positions:
            parts[key] += 1
        elif row["Action"] in COMMITS | WHOLES:
            wanted[key] += 1
    arrived = Counter(map(as_change, events))
    if missing := wanted - arrived:
        raise Finding(f"the webhook has not sent these changes: {list(missing)}")
    if doubled := parts & arrived:
        raise Finding(f"the webhook has sent parts of a restore or merge: {list(doubled)}")


def as_change(event: dict[str, Any]) -> tuple[str, ...]:
    """A restored cluster uses LSNs again, so the time counts too."""
    second = event["time"].split(".")[0].replace("T", " ")
    return event["position"].split(":")[1], second, event["data"]["action"], event["subject"]
