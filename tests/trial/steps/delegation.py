"""A user gains no right through a shared login, or through the signatures of the catalog."""

import itertools
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import requests
from history import History, Skip
from model import Finding
from rest import SESSION, Database, Refused, send
from servers import PATIENCE_SECONDS, insist, persist
from stores import ENDPOINT, REGION, bucket
from test_shared import OAUTH, bearer, naming

from steps import step
from steps.rights import PASSWORD

SIGNING = "ALTER CATALOG lake SET ('iceberg.catalog.remote-signing-enabled' = '{}')"
# In this order, the requests of a writer leave no file.
METHODS = ("PUT", "GET", "DELETE")


@contextmanager
def user_with(history: History, *rights: str) -> Iterator[tuple[str, str]]:
    """Yields the name and a token of a new user who has only these rights."""
    user = history.fresh("guest")
    [created] = insist(
        f"CREATE USER IF NOT EXISTS {user} IDENTIFIED BY '{PASSWORD}'",
        *(f"GRANT {right} TO USER {user}" for right in rights),
        f"CREATE TOKEN FOR {user}",
        frontend=history.frontend,
    )
    yield user, created["Token"]
    insist(f"DROP USER IF EXISTS {user}")


def ask(
    history: History, token: str, is_allowed: bool, method: str, path: str, **body: Any
) -> dict[str, Any]:
    """Sends a request that must succeed if it is allowed, and must be refused otherwise."""
    what, headers = f"{method} {path} {body}", bearer(token)
    try:
        answer = persist(lambda: send(history.frontend, method, path, headers=headers, **body))
    except Refused as error:
        if is_allowed:
            raise Finding(f"a user with the right for {what} is refused: {error}") from None
        return {}
    if not is_allowed:
        raise Finding(f"a user without the right for {what} is served")
    return answer


def exchange(user: str) -> dict[str, str]:
    """Returns the form with which Trino begins the session of a user."""
    subject = {"subject_token": naming(user), "subject_token_type": f"{OAUTH}token-type:jwt"}
    return {"grant_type": f"{OAUTH}grant-type:token-exchange"} | subject


@step(1)
def shared_login(history: History) -> None:
    """The login writes all tables, and acts for a user who only reads one."""
    own = history.table()
    update = {"action": "set-properties", "updates": {"comment": "by a reader"}}
    commit = {"requirements": [], "updates": [update]}
    with (
        user_with(history, f"SELECT ON TABLE lake.db.{own.name}") as (user, _),
        user_with(history, "WRITER ON CATALOG lake", "IMPERSONATE ON ALL USERS") as (_, login),
    ):
        ask(history, login, False, "POST", "oauth/tokens", data=exchange("root"))
        session = ask(history, login, True, "POST", "oauth/tokens", data=exchange(user))
        for table in history.sound(history.model.tables):
            token, path = session["access_token"], f"{history.db.path}/{table.name}"
            ask(history, login, True, "GET", path)
            ask(history, token, table == own, "GET", path)
            ask(history, token, False, "POST", path, json=commit)
            ask(history, token, False, "POST", f"{path}/unregister")


def use_signature(method: str, uri: str, signed: dict[str, Any]) -> None:
    headers = {name: value for name, [value] in signed["headers"].items()}
    answer = persist(
        lambda: SESSION.request(method, uri, headers=headers, timeout=PATIENCE_SECONDS)
    )
    if answer.status_code in (requests.codes.bad_request, requests.codes.forbidden):
        raise Finding(f"the store refuses the signature for {method} {uri}: {answer.text}")


@step(2)
def sign(history: History) -> None:
    """A user asks the signer of one table for the folders of all tables, in lake and branches."""
    if not bucket():
        raise Skip
    sides = {f"lake@{name}": branch.tables for name, branch in history.model.branches.items()}
    sides["lake"] = history.model.tables
    side, role = history.choose(sides), history.choose(["READER", "WRITER"])
    own = history.table(sides[side])
    history.say("as", role, "on", side)
    dbs = {name: Database(history.frontend, name) for name in sides}
    folders = {
        (name, table.uuid): dbs[name].load(table.name).metadata["location"]
        for name in sides
        for table in history.sound(sides[name])
    }
    signer, writes = f"{dbs[side].path}/{own.name}/sign", role == "WRITER" or side != "lake"
    insist(SIGNING.format("true"))
    rights = f"{role} ON DATABASE lake.db", f"USAGE ON CATALOG `{side}`"
    with user_with(history, *rights) as (user, token):
        for ((name, uuid), folder), method in itertools.product(folders.items(), METHODS):
            # After a merge, the lake's table owns the folders of its branches. Branches read those.
            may_reach = method == "GET" or (side, role) == ("lake", "WRITER")
            if may_reach and uuid == own.uuid and name != side:
                continue
            is_allowed = (name, uuid) == (side, own.uuid) and (writes or method == "GET")
            uri = f"{ENDPOINT}/{folder.removeprefix('s3://')}/data/{user}.parquet"
            wish = {"method": method, "uri": uri, "region": REGION, "headers": {}}
            if signed := ask(history, token, is_allowed, "POST", signer, json=wish):
                use_signature(method, uri, signed)
    insist(SIGNING.format("false"))
