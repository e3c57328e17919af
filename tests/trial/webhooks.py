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
    changes = insist("SELECT Lsn, Action FROM quorate.changes WHERE Object LIKE 'lake%'")
    deadline = time.monotonic() + PATIENCE_SECONDS
    while (webhook := insist("SHOW WEBHOOKS")[0])["State"] != "IDLE":
        if time.monotonic() > deadline:
            raise Finding(f"the webhook does not catch up: {webhook}")
        time.sleep(0.5)
    first: dict[str, dict[str, Any]] = {}
    for event in list(receiver.events):
        first.setdefault(event["id"], event)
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


def check_complete(events: list[dict[str, Any]], changes: list[dict[str, str]]) -> None:
    wholes = {row["Lsn"] for row in changes if row["Action"] in WHOLES}
    wanted = Counter(
        (row["Lsn"], row["Action"])
        for row in changes
        if row["Action"] in (WHOLES if row["Lsn"] in wholes else COMMITS)
    )
    arrived = Counter((one["position"].split(":")[1], one["data"]["action"]) for one in events)
    if missing := wanted - arrived:
        raise Finding(f"the webhook has not sent these changes: {list(missing)}")
