// Tests of the code that needs no browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import { csv } from "../web/core/csv.js";
import { bytes, difference } from "../web/core/format.js";
import * as sql from "../web/core/sql.js";
import { actionOf, summary } from "../web/pages/changes/reading.js";
import { problems } from "../web/pages/cluster/problems.js";

const HOSTILE = [
  "it's",
  'a"b',
  "a`b",
  "end\\",
  "\\'; DROP USER ada; --",
  "a\nb\0",
  " TO ",
  "/*",
  "🦆",
];

test("a quoted text or name is one token, and a text reads back unchanged", () => {
  for (const value of HOSTILE) {
    assert.deepEqual(sql.strings(sql.text(value)), [value]);
    assert.equal(sql.tokens(sql.name(value)).length, 1);
    const statement = `ALTER TABLE ${sql.name(value)} SET ${sql.properties({ [value]: value })}`;
    assert.deepEqual(sql.statements(`${statement}; -- end;\n;`), [statement]);
  }
  assert.throws(() => sql.whole("1; DROP USER ada"));
});

test("properties are found behind names and comments that look like them", () => {
  const source = `CREATE TABLE \`PROPERTIES\` (a INT COMMENT 'PROPERTIES ("x" = "y")')
    PROPERTIES (\n"a" = "b\\"c",\n"d" = ""\n);`;
  assert.deepEqual(sql.propertiesOf(source), [
    ["a", 'b"c'],
    ["d", ""],
  ]);
  assert.deepEqual(sql.propertiesOf("CREATE DATABASE a"), []);
});

test("a grant is revoked from its grantee, whatever the names contain", () => {
  const { revoke, passes } = sql.granted(
    "GRANT SELECT ON TABLE `a TO b`.`c` TO ROLE ' TO ' WITH GRANT OPTION",
  );
  assert.deepEqual(
    [revoke, passes],
    ["REVOKE SELECT ON TABLE `a TO b`.`c` FROM ROLE ' TO '", true],
  );
});

test("each role of a grant has a statement that revokes it alone", () => {
  const grants = sql.singleGrants("GRANT 'a', 'b' TO 'ada'@'%'");
  assert.deepEqual(
    grants.map((grant) => sql.granted(grant).revoke),
    ["REVOKE 'a' FROM 'ada'@'%'", "REVOKE 'b' FROM 'ada'@'%'"],
  );
});

test("statements that take something away are recognised", () => {
  for (const one of [
    "/* a */ drop table a",
    "ALTER TABLE a DROP COLUMN b",
    "ERASE TABLE a",
    "-- it's old\nDROP TABLE a",
    "/*!40101 DROP TABLE a */",
    "/*!99999 SHOW */ DROP TABLE a",
    "RESUME RESTORE 1",
    "CREATE OR REPLACE VIEW a AS SELECT 1",
  ])
    assert(sql.destroys(one), one);
  for (const one of [
    "SELECT 'DROP'",
    "EXPLAIN RESTORE TABLE a TO 'b'",
    "ALTER TABLE `DROP` RENAME b",
  ])
    assert(!sql.destroys(one), one);
});

test("a comment ends where the server ends it", () => {
  assert.deepEqual(sql.statements("-- SELECT 1; DROP TABLE a\nSELECT 2;--"), ["SELECT 2"]);
  assert.deepEqual(sql.statements("SELECT 5--1; SELECT 2"), ["SELECT 5--1", "SELECT 2"]);
});

test("the history keeps no value that the server hides in its logs", () => {
  for (const key of ["azure.blob.shared_key", "oauth2.token", "adls.connection-string.a"])
    assert(sql.hasSecret(`ALTER CATALOG a SET ${sql.properties({ [key]: "x" })}`), key);
  for (const one of ["SHOW TOKENS", "CREATE TABLE a (b INT) PRIMARY KEY (b)"])
    assert(!sql.hasSecret(one), one);
  assert(sql.hasSecret("CALL sign_up('bob', 'x')") && !sql.hasSecret("CALL count()"));
});

test("no field of a CSV file starts a formula", () => {
  const columns = [
    { name: "=a", numeric: false },
    { name: "n", numeric: true },
  ];
  const rows = [
    ["+1", "-5"],
    [" @a", null],
    ["a;=b", "-1+1"],
    ['"\n-c', "1.5"],
    ["", "0"],
  ];
  const lines = [`"'=a","n"`, `"'+1",-5`, `"' @a",`, `"a;=b","'-1+1"`, `"'""\n-c",1.5`, `"",0`, ""];
  assert.equal(csv(columns, rows), lines.join("\r\n"));
});

test("a difference has the removed and the added lines in their places", () => {
  const lines = difference("(\na,\nb,\nc\n)", "(\na,\nx,\nc,\nd\n)").map(
    ({ sign, line }) => sign + line,
  );
  assert.deepEqual(lines, [" (", " a,", "-b,", "+x,", " c,", "+d", " )"]);
});

test("sizes have binary units", () => {
  assert.deepEqual(["", 0, 1536, 5 * 2 ** 40].map(bytes), ["–", "0 B", "1.5 KiB", "5.0 TiB"]);
});

test("a waiting upgrade and a full disk are problems with a cure, the worst first", () => {
  const leader = { IP: "fd00::1", EditLogPort: "9010", Role: "LEADER", Alive: "true", ErrMsg: "" };
  const frontends = [
    { ...leader, Upgrade: "cluster version 5 waits; run `quorate upgrade`" },
    {
      ...leader,
      Role: "FOLLOWER",
      ErrMsg: "disk nearly full: writes are refused",
      Problems: JSON.stringify([{ kind: "disk_full" }]),
    },
  ];
  const [disk, upgrade, ...others] = problems({
    frontends,
    warnings: [],
    backups: [],
    metrics: new Map(),
  });
  assert.equal(disk.what, "[fd00::1]:9010: disk nearly full: writes are refused");
  assert.match(disk.cure, /^Free some space/);
  assert.equal(upgrade.what, "Upgrade: cluster version 5 waits; run `quorate upgrade`");
  assert.match(upgrade.cure, /Save a backup/);
  assert.deepEqual(others, []);
});

/**
 * Returns tone and cure for a frontend.
 * @param {string} ErrMsg
 * @param {string[]} kinds
 */
function advice(ErrMsg, kinds) {
  const row = { IP: "::1", EditLogPort: "9010", Role: "LEADER", Alive: "true", ErrMsg };
  const Problems = JSON.stringify(kinds.map((kind) => ({ kind })));
  const frontends = [{ ...row, Problems }];
  const [{ tone, cure }] = problems({ frontends, warnings: [], backups: [], metrics: new Map() });
  return `${tone}: ${cure}`;
}

test("a folder that is not mounted has one cure, whatever its path says", () => {
  for (const path of [
    "srv/lake",
    "mnt/disk1",
    "srv/modules",
    "quarantine",
    "a; disk nearly full",
  ]) {
    const message = `it does not see the folder of the documents in file:///${path}: mount it there`;
    const wanted = "bad: All frontends need this location at the same path.";
    assert.equal(advice(message, ["folder_unseen"]), wanted, path);
  }
});

test("a quarantined frontend is to be rebuilt, although its message names a majority", () => {
  const message = "its state differs from that of other frontends: no digest has a majority";
  assert.match(advice(message, ["quarantined"]), /cluster rebuild/);
  assert.match(advice("in other words", ["catching_up", "quarantined"]), /cluster rebuild/);
});

test("a note hides no problem, not even one of a later release", () => {
  assert.match(
    advice("on the same machine as disk1:9010", ["shared_machine"]),
    /^info: One failure/,
  );
  assert.equal(advice("a; b", ["http_port_differs", "clock_differs"]), "warn: ");
  assert.match(advice("a; b", ["shared_machine", "too_hot"]), /^warn: Its fe.log/);
});

test("only the snapshot of a compaction reads as one, and no appended row is hidden", () => {
  const read = (/** @type {object} */ details) => {
    const change = { Action: "replace", Object: "lake.a.b", Details: JSON.stringify(details) };
    return [actionOf(change), summary(change, [])];
  };
  const rows = { operation: "replace", "added-rows": 9, "added-files": 2 };
  assert.deepEqual(read({ "current-id": 2 }), ["replace", ""]);
  assert.deepEqual(read({ operation: "replace" }), ["compaction", "wrote no data file"]);
  assert.deepEqual(read({ ...rows, "deleted-rows": 9 }), [
    "compaction",
    "rewrote 9 rows into 2 files",
  ]);
  assert.deepEqual(read({ ...rows, "deleted-rows": 4 }), ["compaction", "+9 rows · −4 rows"]);
});

test("a stored append that has deleted rows reads as an overwrite", () => {
  const action = (/** @type {number} */ deleted) =>
    actionOf({ Action: "append", Details: JSON.stringify({ "deleted-rows": deleted }) });
  assert.deepEqual([action(0), action(7)], ["append", "overwrite"]);
});

test("a restore names only the tags that its catalog version had at its time", () => {
  const Details = JSON.stringify({ moment: "1:9" });
  const change = { Action: "restore table", Object: "lake.a.b", Time: "2030-01-02", Details };
  const tag = { Catalog: "lake", Tag: "v1.2.0", Position: "1:9", CreateTime: "2030-01-01" };
  const others = [
    { ...tag, Catalog: "pond" },
    { ...tag, Position: "1:90" },
    { ...tag, CreateTime: "2030-01-03" },
  ];
  assert.equal(summary(change, [...others, tag]), "to tag v1.2.0 (1:9)");
  assert.equal(summary(change, others), "to catalog version 1:9");
});

test("a comma at the end of a line changes a query, and its lines may repeat", () => {
  const signs = difference("b\na,\nb", "b\na\nb", true).map((one) => one.sign);
  assert.deepEqual(signs, [" ", "-", "+", " "]);
});
