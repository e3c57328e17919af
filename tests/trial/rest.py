"""Asks the catalog without an engine, which is much cheaper."""

from typing import NamedTuple

import requests
from clients import URIS
from servers import PATIENCE_SECONDS, persist

SESSION = requests.Session()
SESSION.trust_env = False


class Refused(Exception):
    """The catalog has answered with an error."""


class Version(NamedTuple):
    """A table as the catalog has sent it."""

    location: str
    metadata: dict

    @property
    def uuid(self):
        return self.metadata["table-uuid"]

    @property
    def head(self):
        return self.metadata.get("refs", {}).get("main", {}).get("snapshot-id")

    @property
    def snapshots(self):
        return {one["snapshot-id"]: one for one in self.metadata.get("snapshots", [])}

    @property
    def expired(self) -> set[int]:
        """Returns the snapshots that have expired, and stay only while a moment needs them."""
        refs = self.metadata.get("refs", {})
        return {id for id in self.snapshots if f"quorate-moment-{id}" in refs}

    @property
    def log(self):
        return [one["metadata-file"] for one in self.metadata.get("metadata-log", [])]

    @property
    def columns(self):
        schemas = {one["schema-id"]: one for one in self.metadata["schemas"]}
        return {one["name"]: one for one in schemas[self.metadata["current-schema-id"]]["fields"]}


def send(frontend, method, path, **options):
    url = f"{URIS[frontend]}/v1/{path}"
    answer = SESSION.request(method, url, timeout=PATIENCE_SECONDS, **options)
    if not answer.ok:
        kind = requests.HTTPError if answer.status_code in (429, 503) else Refused
        raise kind(f"{answer.status_code} {answer.text}")
    return answer.json()


class Database:
    """A database under one name of the warehouse. Reads wait until the frontend serves."""

    def __init__(self, frontend, warehouse="lake", name="db"):
        self.frontend = frontend
        prefix = self.get("config", warehouse=warehouse)["overrides"]["prefix"]
        self.path = f"{prefix}/namespaces/{name}/tables"

    def get(self, path, **parameters):
        return persist(lambda: send(self.frontend, "GET", path, params=parameters))

    def names(self):
        return sorted(one["name"] for one in self.get(self.path)["identifiers"])

    def load(self, name):
        answer = self.get(f"{self.path}/{name}")
        return Version(answer["metadata-location"], answer["metadata"])

    def commit(self, name, *updates, requirements=(), **options):
        body = {"requirements": requirements, "updates": updates}
        send(self.frontend, "POST", f"{self.path}/{name}", json=body, **options)


def move_main(snapshot):
    return {
        "action": "set-snapshot-ref",
        "ref-name": "main",
        "type": "branch",
        "snapshot-id": snapshot,
    }


def main_is(snapshot):
    return {"type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": snapshot}


def remove_ref(name):
    return {"action": "remove-snapshot-ref", "ref-name": name}
