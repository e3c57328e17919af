"""Engines and browsers log in at an identity provider. `tests/it/providers.rs` has the grants."""

import os
import unittest
from urllib.parse import parse_qsl, urlsplit

import duckdb
import requests
from clients import URIS, pyiceberg, rows
from pyiceberg.exceptions import ForbiddenError, UnauthorizedError
from trino import Trino, TrinoError

TOKENS = os.environ["PROVIDER_URL"] + "/token"
PAGES = os.environ["CONSOLE_URLS"].split(",")
TIMEOUT_SECONDS = 60


def lake(client):
    """Returns a PyIceberg catalog that gets its tokens from the provider."""
    login = {"credential": f"{client}:secret-of-{client}", "oauth2-server-uri": TOKENS}
    return pyiceberg(1, **login)


def duck(client):
    """Returns a DuckDB connection that gets its tokens from the provider."""
    connection = duckdb.connect()
    connection.sql("INSTALL iceberg; LOAD iceberg; INSTALL httpfs; LOAD httpfs")
    connection.sql(
        f"""CREATE SECRET login (TYPE iceberg, CLIENT_ID '{client}',
            CLIENT_SECRET 'secret-of-{client}', OAUTH2_SERVER_URI '{TOKENS}')"""
    )
    connection.sql(f"ATTACH 'lake' AS lake (TYPE iceberg, ENDPOINT '{URIS[2]}', SECRET login)")
    return connection


def trino(client):
    """Returns a catalog of Trino. Release 434 cannot ask a provider, so it gets a token."""
    form, login = {"grant_type": "client_credentials"}, (client, f"secret-of-{client}")
    token = requests.post(TOKENS, form, auth=login, timeout=TIMEOUT_SECONDS).json()["access_token"]
    return Trino(token=token)


class Engines(unittest.TestCase):
    def test_pyiceberg_has_the_rights_of_its_group(self):
        lake("etl").load_table("shop.orders").append(rows(1))
        with self.assertRaises(ForbiddenError):
            lake("etl").drop_table("shop.orders")
        report = lake("report")
        self.assertEqual(report.list_tables("shop"), [("shop", "orders")])
        orders = report.load_table("shop.orders")
        self.assertEqual(orders.scan("id = 1").to_arrow().num_rows, 1)
        with self.assertRaises(ForbiddenError):
            orders.append(rows(1))
        with self.assertRaises(ForbiddenError):
            report.load_table("shop.wages")
        with self.assertRaises(ForbiddenError):
            lake("guest").load_table("shop.orders")
        with self.assertRaises(UnauthorizedError):
            lake("other")

    def test_duckdb_has_the_rights_of_its_group(self):
        duck("etl").sql("INSERT INTO lake.shop.orders VALUES (2, 20)")
        report = duck("report")
        found = report.sql("SELECT total FROM lake.shop.orders WHERE id = 2").fetchall()
        self.assertEqual(found, [(20,)])
        for refused in ["INSERT INTO lake.shop.orders VALUES (2, 0)", "FROM lake.shop.wages"]:
            with self.assertRaisesRegex(duckdb.Error, "Forbidden|403"):
                report.execute(refused)


class WithTrino(unittest.TestCase):
    def test_trino_has_the_rights_of_its_group(self):
        trino("etl")("INSERT INTO shop.orders VALUES (3, 30)")
        report = trino("report")
        self.assertEqual(report("SHOW TABLES FROM shop"), [("orders",)])
        for refused in ["INSERT INTO shop.orders VALUES (4, 40)", "SELECT * FROM shop.wages"]:
            with self.assertRaises(TrinoError):
                report(refused)
        self.assertEqual(report("SELECT id FROM shop.orders"), [(3,)])


class Browser(unittest.TestCase):
    def step(self, frontend, step, **body):
        """Sends a request of the page at the first frontend to any frontend."""
        url, origin = f"{PAGES[frontend]}api/v1/providers/{step}", PAGES[0].rstrip("/")
        return requests.post(url, json=body, headers={"Origin": origin}, timeout=TIMEOUT_SECONDS)

    def code(self, provider, user):
        """Logs in at the provider. Returns the body of the last step."""
        begun = self.step(0, "begin", provider=provider).json()
        with requests.Session() as browser:
            form = browser.get(begun["url"]).url
            answer = browser.post(form, {"login": user}, allow_redirects=False)
            back = browser.get(answer.headers["Location"], allow_redirects=False)
        query = dict(parse_qsl(urlsplit(back.headers["Location"]).query))
        self.assertEqual(query["state"], begun["state"])
        return {"provider": provider, "code": query["code"], "verifier": begun["verifier"]}

    def test_each_step_of_a_login_works_at_another_frontend(self):
        offered = requests.get(PAGES[0] + "api/v1/providers", timeout=TIMEOUT_SECONDS).json()
        self.assertEqual([one["name"] for one in offered["providers"]], ["company", "portal"])
        for provider in ["company", "portal"]:
            first = self.step(1, "finish", **self.code(provider, "bob")).json()
            self.assertEqual(first["user"], f"{provider}:bob")
            refresh = {"provider": provider, "refresh_token": first["refresh_token"]}
            token = self.step(2, "renew", **refresh).json()["token"]
            self.assertEqual(pyiceberg(0, token=token).list_tables("shop"), [("shop", "orders")])

    def test_a_code_is_useless_without_its_verifier_and_for_other_sites(self):
        last = self.code("company", "ada")
        self.assertEqual(self.step(0, "finish", **last | {"verifier": "x" * 43}).status_code, 401)
        url, other = PAGES[0] + "api/v1/providers/finish", {"Origin": "https://other.example"}
        answer = requests.post(url, json=last, headers=other, timeout=TIMEOUT_SECONDS)
        self.assertEqual(answer.status_code, 403)
