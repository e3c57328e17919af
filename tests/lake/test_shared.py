"""One login acts for many users. `tests/it/shared_engine.rs` has the users and their grants."""

import base64
import json
import os
import unittest

import requests
from clients import URIS
from tools import TIMEOUT_SECONDS, becomes_true, sql
from trino import Trino, TrinoError

OAUTH = "urn:ietf:params:oauth:"
TABLES = "/v1/lake/namespaces/shop/tables"
PASSWORD = "secret"


def engine(name: str, users: str | None = "ALL USERS") -> str:
    """Creates a login that reads only `own` and may act for `users`. Returns its API token."""
    sql(
        f"CREATE USER {name} IDENTIFIED BY '{PASSWORD}'",
        f"GRANT SELECT ON TABLE lake.shop.own TO USER {name}",
        *([f"GRANT IMPERSONATE ON {users} TO USER {name}"] if users else []),
    )
    return sql(f"CREATE TOKEN FOR {name}")[0]["Token"]


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


def basic(name: str) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{name}:{PASSWORD}".encode()).decode()}


def ask(headers: dict[str, str], frontend: int = 1, **form: str) -> str | int:
    """Asks for a token. Returns the token, or the status of a refusal."""
    url, form = URIS[frontend] + "/v1/oauth/tokens", {"scope": "catalog"} | form
    answer = requests.post(url, form, headers=headers, timeout=TIMEOUT_SECONDS)
    return answer.json().get("access_token", answer.status_code)


def log_in(name: str) -> str | int:
    return ask({}, 0, grant_type="client_credentials", client_id=name, client_secret=PASSWORD)


def exchange(
    headers: dict[str, str], token: str, kind: str = "access_token", **form: str
) -> str | int:
    form |= {"subject_token": token, "subject_token_type": f"{OAUTH}token-type:{kind}"}
    return ask(headers, grant_type=f"{OAUTH}grant-type:token-exchange", **form)


def naming(user: object) -> str:
    """Returns the unsigned token with which Trino names a user."""
    parts = [json.dumps(part).encode() for part in [{"alg": "none"}, {"sub": user, "iss": "434"}]]
    return "".join(base64.urlsafe_b64encode(part).decode().rstrip("=") + "." for part in parts)


def act(own: str, user: object) -> str | int:
    """Sends the request with which Trino begins the session of a user."""
    actor = {"actor_token": own, "actor_token_type": f"{OAUTH}token-type:access_token"}
    return exchange(bearer(own), naming(user), "jwt", **actor)


def seen(token: str) -> list[str] | int:
    """Returns the tables that a token shows, or the status of a refusal."""
    answer = requests.get(URIS[2] + TABLES, headers=bearer(token), timeout=TIMEOUT_SECONDS)
    return [it["name"] for it in answer.json()["identifiers"]] if answer.ok else answer.status_code


def is_audited(login: str, user: str) -> bool:
    def is_written() -> bool:
        with open(os.environ["AUDIT_LOG"]) as log:
            return f"|User={login}|AuthorizedUser='{user}'@'%'|" in log.read()

    return becomes_true(is_written)


class Requests(unittest.TestCase):
    def test_each_user_has_only_their_own_privileges(self) -> None:
        for own in [engine("shared"), log_in("shared")]:
            self.assertEqual(seen(act(own, "ada")), ["orders"])
            self.assertEqual(seen(act(own, "bob")), ["orders", "wages"])
            self.assertEqual(seen(own), ["own"])
        self.assertTrue(is_audited("shared", "ada"))

    def test_the_name_has_no_effect_without_the_grant(self) -> None:
        for own in [engine("plain", None), log_in("root")]:
            self.assertEqual([act(own, "ada"), act(own, "nobody")], [own, own])

    def test_the_answer_says_that_the_name_has_no_effect(self) -> None:
        own = engine("forgotten", None)
        form = {
            "grant_type": f"{OAUTH}grant-type:token-exchange",
            "subject_token_type": f"{OAUTH}token-type:jwt",
        }
        for user, is_warned in [("ada", True), ("forgotten", False)]:
            url, asked = URIS[1] + "/v1/oauth/tokens", form | {"subject_token": naming(user)}
            answer = requests.post(url, asked, headers=bearer(own), timeout=TIMEOUT_SECONDS).json()
            self.assertEqual("GRANT IMPERSONATE" in answer.get("warning", ""), is_warned)

    def test_administrators_strangers_and_wrong_names_are_refused(self) -> None:
        own = engine("narrow", "USER ada, root, boss")
        for user in ["root", "boss", "bob", "nobody", "company:ada", "", "ä" * 500, None, 7]:
            self.assertEqual(act(own, user), 401, user)
        for token in ["", "..", naming("ada") + "signature"]:
            self.assertEqual(exchange(bearer(own), token, "jwt"), 401, token)

    def test_a_token_serves_no_other_user(self) -> None:
        own = engine("sealed")
        ada, bob = act(own, "ada"), act(own, "bob")
        bare = ada.split("~")[0]
        for token in [bare, bare + bob[bob.index("~") :], "expired"]:
            self.assertEqual([seen(token), exchange(basic("sealed"), token)], [401, 401])
        self.assertEqual(act(ada, "bob"), 401)

    def test_a_renewal_keeps_the_user(self) -> None:
        lasting, own = act(engine("renews"), "ada"), log_in("renews")
        self.assertEqual(exchange(bearer(lasting), lasting), lasting)
        short = act(own, "ada")
        self.assertEqual(exchange(bearer(short), short), 401)
        self.assertEqual(seen(exchange(basic("renews"), short)), ["orders"])
        self.assertEqual(seen(exchange(basic("renews"), own)), ["own"])
        sql("REVOKE IMPERSONATE ON ALL USERS FROM USER renews", frontend=1)
        self.assertTrue(becomes_true(lambda: exchange(basic("renews"), short) == 401))

    def test_a_token_ends_with_the_grant_the_login_and_the_user(self) -> None:
        ends = [
            "REVOKE IMPERSONATE ON ALL USERS FROM USER ends0",
            "ALTER USER ends1 IDENTIFIED BY 'another'",
            "DROP USER guest2",
            "GRANT cluster_admin TO USER guest3",
        ]
        for number, end in enumerate(ends):
            sql(f"CREATE USER guest{number} IDENTIFIED BY 'x' DEFAULT ROLE analysts")
            engine(f"ends{number}")
            token = act(log_in(f"ends{number}"), f"guest{number}")
            self.assertEqual(seen(token), ["orders"])
            sql(end)
            self.assertTrue(becomes_true(lambda token=token: seen(token) == 401), end)

    def test_a_rule_knows_both_names(self) -> None:
        rule = "CHECK (user != 'bob' || via == 'ruled')"
        sql(f"CREATE COMMIT RULE through ON TABLE lake.shop.wages {rule}")
        update = {"action": "set-properties", "updates": {"a": "b"}}
        for token, is_accepted in [(log_in("bob"), False), (act(engine("ruled"), "bob"), True)]:
            answer = requests.post(
                f"{URIS[0]}{TABLES}/wages",
                json={"requirements": [], "updates": [update]},
                headers=bearer(token),
                timeout=TIMEOUT_SECONDS,
            )
            self.assertEqual(answer.ok, is_accepted, answer.text)


class WithTrino(unittest.TestCase):
    def test_each_user_has_only_their_own_privileges(self) -> None:
        token = engine("trino")
        sql("REVOKE SELECT ON TABLE lake.shop.own FROM USER trino")
        sql("GRANT USAGE ON CATALOG lake TO USER trino")
        for number, secret in enumerate([token, PASSWORD], 1):
            trino = Trino(frontend=2, shared_login=f"trino:{secret}")
            trino("INSERT INTO shop.orders VALUES (1)", "bob")
            self.assertEqual(trino("SHOW TABLES FROM shop", "ada"), [("orders",)])
            for refused in ["INSERT INTO shop.orders VALUES (2)", "SELECT * FROM shop.wages"]:
                with self.assertRaises(TrinoError):
                    trino(refused, "ada")
            self.assertEqual(trino("SELECT sum(id) FROM shop.orders", "ada"), [(number,)])
            for user in ["root", "nobody"]:
                with self.assertRaisesRegex(TrinoError, f"cannot act for '{user}'"):
                    trino("SHOW SCHEMAS", user)
        self.assertTrue(is_audited("trino", "bob"))
