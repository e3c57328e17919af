"""Ends a history: gives up all holds, and waits until maintenance has deleted the garbage."""

import signal
import time

from engines import DuckDb, PyIceberg
from files import Unreadable
from history import STEP_SECONDS_MAX
from model import Finding, without
from rest import remove_ref
from servers import ATTEMPTS, PATIENCE_SECONDS, insist, persist
from steps.cluster import named_versions
from stores import below, local
from tools import applied_lsn

SHOWN_FILES = 5


def release(history):
    model, cluster = history.model, history.cluster
    model.moments, model.backups, model.writers = [], [], []
    insist(
        "ADMIN SET FRONTEND CONFIG ('backup_interval_seconds' = '0')",
        "ALTER CATALOG lake SET ('history.retention' = 'off', 'maintenance.longest-pause' = '1s')",
    )
    for name in list(model.branches):
        history.drop_branch(name)
    for row in insist("SHOW TAGS FROM lake"):
        history.drop_tag(row["Tag"])
    cluster.once(f"RELEASE BACKUPS BEFORE {persist(applied_lsn) + 1}")
    for row in cluster.once("SELECT DISTINCT Name FROM quorate.holds WHERE Kind = 'BACKUP'") or []:
        cluster.once(f"RELEASE BACKUP {row['Name']}")
    for name in sorted({table.name for table in model.dropped.values()}):
        history.erase(name)


def commit_once_more(history, uuid):
    """Removes the branches of writers, and appends rows: only a commit makes a clean due."""
    table = history.model.tables[uuid]
    rows = history.new_rows(table)

    def commit():
        for name, ref in history.db.load(table.name).metadata.get("refs", {}).items():
            if name != "main" and ref["type"] == "branch":
                history.db.commit(table.name, remove_ref(name))
        (PyIceberg if table.format == 2 else DuckDb)(0).append(table.name, rows)

    return history.write(commit, table, table.rows | rows)


def unprovable(history):
    """Returns the erased tables whose remains `lake check` names as an unknown table.

    If the last metadata file of a table is gone, no UUID proves that other versions in its folder
    are that table's. A clean must keep those versions.
    """
    damaged = history.model.damaged
    return damaged and damaged & {version.uuid for version in named_versions(history)[1]}


def garbage(history):
    """Returns the snapshots other than the heads, or else the files that no table needs."""
    model = history.model
    folders = without(model.own_folders, *unprovable(history))
    files = set().union(*map(below, folders.values()))
    # A table that the catalog does not know may name merged files.
    if history.cluster.generation == 1 and folders == model.own_folders:
        files |= below(history.warehouse / "quorate.branches")
    for table in model.tables.values():
        version = history.db.load(table.name)
        if old := version.snapshots.keys() - {version.head}:
            return [f"snapshot {id} of {table.name}" for id in old]
        needed = [version.location, *version.log]
        needed += [one["statistics-path"] for one in version.metadata.get("statistics", [])]
        try:
            needed += history.files.tree(version.snapshots[version.head]) if version.head else []
        except Unreadable as error:
            return [str(error)]
        files -= set(map(local, needed))
    return sorted(files)


def garbage_goes(history):
    signal.alarm(STEP_SECONDS_MAX + 2 * history.age)
    history.log("all holds end, and the garbage must go")
    release(history)
    for uuid in history.model.tables:
        if not any(commit_once_more(history, uuid) for _ in range(ATTEMPTS)):
            name = history.model.tables[uuid].name
            if uuid not in history.model.ruined:
                raise Finding(f"{name} takes no more rows: {history.errors[-1]!r}")
    deadline = time.monotonic() + PATIENCE_SECONDS + 2 * history.age
    while left := garbage(history):
        if time.monotonic() > deadline:
            tasks = insist("SELECT * FROM quorate.maintenance WHERE Kind = 'clean'")
            (history.folder / "garbage.log").write_text("\n".join(map(str, left + tasks)))
            raise Finding(f"{len(left)} pieces of garbage stay, such as {left[:SHOWN_FILES]}")
        history.check()
        time.sleep(2)
    history.check()
