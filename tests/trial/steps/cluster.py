"""The leader is killed, backups are taken and tried, and the whole cluster is lost."""

import json
import shutil
import time
from contextlib import suppress
from pathlib import Path

import checks
from engines import PyIceberg
from files import Unreadable
from history import Skip
from model import Backup, Finding
from ports import COPY, MEMBERS, address
from rest import Database, Version
from servers import ATTEMPTS, PATIENCE_SECONDS, Stuck, insist, persist
from stores import IO, backdate, local, url_of
from tools import applied_lsn, becomes_true

from steps import step
from steps.writers import append_together

BACKUPS_KEPT = 2
OUTAGE_SECONDS = 1200


@step(2)
def kill_leader(history):
    """Kills it during a commit: just after a frontend has written a metadata file."""
    table, leader, seconds = (
        history.table(),
        history.cluster.leader(),
        history.random.expovariate(100),
    )
    history.say(f"(frontend {leader})")
    folder = Path(local(history.versions[table.uuid].location)).parent
    earlier = set(folder.glob("*.json"))

    def kill():
        becomes_true(lambda: set(folder.glob("*.json")) - earlier, history.age, pause=0.005)
        time.sleep(seconds)
        history.cluster.kill(leader)
        history.cluster.start(leader)

    append_together(history, table, kill)


def configure(**keys):
    listed = ", ".join(f"'{key}' = '{value}'" for key, value in keys.items())
    insist(f"ADMIN SET FRONTEND CONFIG ({listed})")


def scheduled_backup(history):
    """Makes a backup due, and returns its file."""
    folder = history.folder / "backups"
    earlier, first = set(folder.glob("*.qbk")), persist(applied_lsn)
    age = min((time.time() - file.stat().st_mtime for file in earlier), default=PATIENCE_SECONDS)
    seconds, found = int(age) + 1, []
    configure(
        backup_location=f"file://{folder}",
        backup_keep=BACKUPS_KEPT,
        backup_interval_seconds=seconds,
    )

    def is_taken():
        listed = {Path(local(row["Location"])) for row in insist("SHOW PROC '/backups'")}
        new = listed & set(folder.glob("*.qbk")) - earlier
        found.extend(file for file in new if int(file.stem.split("-")[-1]) >= first)
        return found

    if not becomes_true(is_taken, seconds + PATIENCE_SECONDS, pause=0.5):
        raise Stuck("the cluster takes no backup")
    configure(backup_interval_seconds=86_400)
    return found[0]


def saved_backup(history):
    file = history.folder / f"{history.fresh('saved')}.qbk"
    ended = history.cluster.ask("snapshot", "save", file, "--hold", "1d")
    return file if history.succeeds(ended.check_returncode) else None


@step(3)
def backup(history):
    model = history.model
    before = {uuid: history.db.load(table.name) for uuid, table in model.tables.items()}
    if not (file := (saved_backup if history.chance(0.2) else scheduled_backup)(history)):
        return
    history.say(file.name)
    versions = {uuid: [before[uuid], history.db.load(model.tables[uuid].name)] for uuid in before}
    if any(old.location not in [new.location, *new.log[-1:]] for old, new in versions.values()):
        history.errors.append(LookupError("maintenance has committed twice during the backup"))
        return
    moments, branches = list(model.moments), dict(model.branches)
    forks = [
        (name, table, Database(history.frontend, f"lake@{name}").load(table.name))
        for name, branch in branches.items()
        for table in history.sound(branch.tables)
        if table.uuid not in branch.base or table.rows != branch.base[table.uuid].rows
    ]
    saved = Backup(file, model.tables, model.dropped, moments, versions, branches, forks)
    model.backups.append(saved)


def fetch_backup(history):
    """Chooses a backup, and returns it with a copy that the schedule cannot delete."""
    backup = history.choose(history.model.backups)
    history.say(backup.file.name)
    try:
        return backup, shutil.copy(backup.file, history.folder / "fetched.qbk")
    except FileNotFoundError:
        raise Skip from None


@step(1)
def try_backup(history):
    """Restores a copy beside the cluster. It has the rows of the backup, and must harm nothing."""
    (backup, file), cluster = fetch_backup(history), history.cluster
    cluster.restore(file, COPY)
    cluster.start(COPY)
    checks.state(history, "a restored copy", COPY, "lake", backup.tables, backup.file.exists)
    # Its worker and its schedule get the time to act.
    time.sleep(history.age / 2)
    taken = insist("SHOW PROC '/backups'", frontend=COPY)
    cluster.kill(COPY)
    shutil.rmtree(cluster.data(COPY))
    if any(one["Position"].startswith(f"{cluster.generation + 1}:") for one in taken):
        raise Finding(f"a restored copy has taken a backup: {taken}")


@step(1)
def try_twin(history):
    """Restores again the backup from which the cluster began. The copy must not own the lake."""
    file, cluster = history.folder / "restored.qbk", history.cluster
    if not file.exists():
        raise Skip
    cluster.restore(file, COPY)
    cluster.start(COPY)
    insist("SHOW CATALOGS", frontend=COPY)
    copy = address(COPY, "rpc_port")
    ended = cluster.run("lake", "clean", "lake", "--delete", "--endpoints", copy)
    cluster.kill(COPY)
    shutil.rmtree(cluster.data(COPY))
    if ended.returncode == 0:
        raise Finding("a second restore of one backup cleans without a take-over")


def read_version(url):
    with IO.new_input(url).open() as file:
        return Version(url, json.load(file))


def named_versions(history):
    """Returns the versions that `lake check` names, each followed by the one before it.

    The last file of a killed cluster may be that of a commit which never took effect.
    """
    ended, versions = history.cluster.ask("lake", "check", "lake", "--json"), []
    for line in map(json.loads, ended.stdout.splitlines()):
        if line["kind"] in ("newer", "unknown"):
            with suppress(FileNotFoundError):
                versions.append(read_version(line["file"]))
                versions += map(read_version, versions[-1].log[-1:])
    return ended.returncode, versions


def has_rows(history, version, table):
    try:
        return version.uuid == table.uuid and not checks.difference(
            history.files.rows(version), table.rows
        )
    except Unreadable:
        return False


def register(history, table, version):
    model = history.model
    known = model.tables.get(table.uuid)
    name = known.name if known else history.fresh("found")
    history.say(f"(registers {name})")

    def command():
        replace = ["--replace"] if name in history.db.names() else []
        ended = history.cluster.ask(
            "lake", "register", "lake", "db", name, version.location, *replace
        )
        ended.check_returncode()

    persist(command)
    earlier = known or model.dropped.get(table.uuid)
    model.adopt(model.having(table._replace(name=name, entry=earlier.entry if earlier else name)))
    model.change_history(table.uuid)
    if table.uuid in model.own_folders:
        history.cluster.once(f"ALTER TABLE lake.db.{name} EXECUTE own_folders()")


def bring_back(history, backup, tables):
    """Registers what `lake check` names. That must give each table its acknowledged rows."""
    saved = {uuid: table.rows for uuid, table in (backup.dropped | backup.tables).items()}
    changed = [table for table in tables if table.rows != saved.get(table.uuid)]
    for _ in range(ATTEMPTS):
        code, versions = named_versions(history)
        found = {
            one: new for one in tables for new in reversed(versions) if has_rows(history, new, one)
        }
        lacking = [table.name for table in changed if table not in found]
        if not lacking or code == 0:
            break
        history.cluster.fence()
    if lacking:
        raise Finding(f"lake check (code {code}) does not name the last commits to {lacking}")
    if changed and code == 0:
        raise Finding("lake check ends as a success, but the catalog lacks commits")
    for table, version in found.items():
        register(history, table, version)


def append_too_early(history, tables):
    """An engine commits before the operator has looked. `register --replace` discards that."""
    for table in tables:
        saved = history.model.tables.get(table.uuid)
        if saved and saved.rows != table.rows and table.format == 2:
            history.say(f"(an early append to {saved.name})")
            history.succeeds(lambda name=saved.name: PyIceberg(0).append(name, {(0, 0)}))


@step(1)
def lose_cluster(history):
    """Restores a backup in the place of the cluster, by the steps of the manual."""
    (backup, file), cluster, model = fetch_backup(history), history.cluster, history.model
    cluster.kill(*MEMBERS)
    if not backup.file.exists():
        cluster.start(*MEMBERS)
        return
    for frontend in MEMBERS:
        shutil.rmtree(cluster.data(frontend))
    if history.chance(0.5):
        history.say("(a long outage)")
        for document in history.warehouse.rglob("*.metadata.json"):
            backdate(document, OUTAGE_SECONDS)
    cluster.restore(file, 0)
    shutil.copy(file, history.folder / "restored.qbk")
    cluster.generation += 1
    cluster.start(*MEMBERS)
    checks.state(history, "the restored cluster", 0, "lake", backup.tables, lambda: True)

    latest, tags = history.sound(model.dropped | model.tables), {one.tag for one in model.moments}
    model.tables, model.dropped, model.backups, model.replaced = (
        backup.tables,
        backup.dropped,
        [],
        {},
    )
    model.moments = [one for one in backup.moments if one.tag in tags - {None}]
    for moment in backup.moments:
        if moment.tag and moment.tag not in tags:
            history.drop_tag(moment.tag)
    lives = {branch.life for branch in model.branches.values()}
    model.branches = dict(backup.branches)
    for name, branch in backup.branches.items():
        if branch.life not in lives:
            history.drop_branch(name)
    if history.chance(0.3):
        bring_back(history, backup, [table for table in latest if table.uuid in backup.tables])
        latest = [table for table in latest if table.uuid not in backup.tables]
    history.say("(takes over)")
    insist("PAUSE MAINTENANCE", f"ALTER SYSTEM TAKE OVER WAREHOUSE '{url_of(history.warehouse)}'")
    if history.chance(0.5):
        append_too_early(history, latest)
    if history.chance(0.3):
        history.say("(maintenance runs first)")
        insist("RESUME MAINTENANCE")
        time.sleep(1.5 * history.age)
        insist("PAUSE MAINTENANCE")
    bring_back(history, backup, latest)
    model.adopt(model.tables)
    known = model.tables | model.dropped
    model.own_folders = {uuid: path for uuid, path in model.own_folders.items() if uuid in known}
    cluster.once(f"RELEASE WAREHOUSE '{url_of(history.warehouse)}'")
    insist("RESUME MAINTENANCE")
