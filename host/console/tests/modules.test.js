// Tests of the code for modules that needs no browser.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { toJson } from "../../../typescript/src/json.js";
import * as counts from "../web/core/call-counts.js";
import { problems } from "../web/pages/cluster/problems.js";
import { firstText, indented, parsed, typeName, typesIn } from "../web/pages/module/values.js";
import { isLakeFile, LAKE_FILES } from "./lake-files.js";

/** @import { NamedType, Shape } from "../web/core/offer.js" */

const WEB = fileURLToPath(new URL("../web", import.meta.url));

test("a build without the lake has exactly the scripts that its first page imports", () => {
  const all = readdirSync(WEB, { recursive: true, encoding: "utf8" });
  for (const beginning of LAKE_FILES) {
    assert(
      all.some((name) => name.startsWith(beginning)),
      `${beginning} names no file`,
    );
  }

  const [imported, onDemand] = [new Set(["main.js"]), /** @type {string[][]} */ ([])];
  for (const name of imported) {
    assert(!isLakeFile(name), `${name} is left out, but imported`);
    const code = readFileSync(join(WEB, name), "utf8").replace(/\/\*\*.*?\*\//gs, "");
    for (const [, word, path] of code.matchAll(/\b(from|import|import\()\s*["'](\.[^"']+)["']/g)) {
      const target = join(dirname(name), path);
      if (word === "import(") onDemand.push([name, target]);
      else if (target !== "client/index.js") imported.add(target);
    }
  }
  const kept = all.filter((name) => name.endsWith(".js") && !isLakeFile(name));
  assert.deepEqual([...imported].sort(), kept.sort());
  assert.deepEqual(onDemand, [["core/offer.js", "lake-console.js"]]);
});

/**
 * Returns what the client sends for the text of a field.
 * @param {Parameters<typeof parsed>} field
 */
const jsonOf = (...field) => toJson(parsed(...field));

/** @type {Shape} */
const I64 = { kind: "integer", min: `${-(2n ** 63n)}`, max: `${2n ** 63n - 1n}` };
/** @type {Shape} */
const NODE = { kind: "named", name: "Node" };
/** @type {NamedType[]} */
const TYPES = [
  { name: "Genre", doc: "", choices: ["Opera", "Play"] },
  {
    name: "Node",
    doc: "",
    variants: [
      {
        name: "Branch",
        fields: [
          { name: "genre", doc: "", shape: { kind: "named", name: "Genre" } },
          { name: "next", doc: "", shape: NODE },
        ],
      },
    ],
  },
];

test("an integer keeps all its digits in a request and in an answer", () => {
  assert.equal(typeName({ kind: "list", inner: I64 }), "Vec<i64>");
  assert.equal(jsonOf(" -09007199254740993 ", I64, []), "-9007199254740993");
  for (const wrong of ["", "1.5", "1e3", "0x10", `${2n ** 63n}`]) {
    assert.throws(() => jsonOf(wrong, I64, []), /whole number from -9223372036854775808 to/);
  }
  assert.equal(
    jsonOf("[9007199254740993]", { kind: "list", inner: I64 }, []),
    "[9007199254740993]",
  );
  assert.equal(
    indented('{"a":[9007199254740993,2],"b":[{"c":"{\\",:"}],"d":{}}'),
    '{\n  "a": [9007199254740993, 2],\n  "b": [\n    {\n      "c": "{\\",:"\n    }\n  ],\n  "d": {}\n}',
  );
});

test("the text of a field cannot add another argument", () => {
  assert.equal(jsonOf('","admin":"1', { kind: "text" }, []), '"\\",\\"admin\\":\\"1"');
  assert.throws(() => jsonOf('{}, "admin": true', NODE, TYPES), /This is no JSON/);
});

test("an enum has its choices, and a type that contains itself has an example that ends", () => {
  const genre = /** @type {const} */ ({ kind: "named", name: "Genre" });
  assert.equal(jsonOf(firstText(genre, TYPES), genre, TYPES), '"Opera"');
  assert.equal(jsonOf(firstText({ kind: "bool" }, []), { kind: "bool" }, []), "false");
  const { type, next } = JSON.parse(firstText(NODE, TYPES));
  assert.deepEqual([type, next.genre], ["Branch", "Opera"]);
  assert.deepEqual(typesIn([{ kind: "optional", inner: NODE }], TYPES), TYPES.toReversed());
});

/**
 * Returns the metrics of a frontend whose calls of `reserve` took up to 1 ms, and up to 3 ms.
 * @param {number} fast
 * @param {number} slow
 */
function reading(fast, slow) {
  const of = 'module="seats",call="reserve"';
  return counts.parseReading(`process_start_time_seconds 1700000000.25
quorate_module_calls_total{${of}} ${fast + slow}
quorate_module_calls_total{module="seats",call="a\\"b"} 1
quorate_module_call_errors_total{${of}} ${slow}
quorate_module_call_duration_seconds_bucket{${of},le="0.001"} ${fast}
quorate_module_call_duration_seconds_bucket{${of},le="0.003"} ${fast + slow}
quorate_module_call_duration_seconds_bucket{${of},le="+Inf"} ${fast + slow}
quorate_module_call_duration_seconds_sum{${of}} ${(fast + 3 * slow) / 1000}
quorate_module_call_fuel_sum{${of}} ${500 * (fast + slow)}
quorate_module_call_fuel_count{${of}} ${fast + slow}
`);
}

test("calls add up over frontends, but fuel does not", () => {
  const all = counts.joinFrontends([reading(6, 2).counts, reading(2, 0).counts]);
  const { calls, errors, fuel } = counts.sumOf(all, "seats", "reserve");
  assert.deepEqual([calls, errors, fuel], [10, 2, 4000]);
  assert.equal(counts.sumOf(all, "seats").calls, 12);
  assert.equal(counts.sumOf(all, "seats", 'a"b').calls, 2);
  assert.equal(counts.meanSeconds(counts.sumOf(all, "kv")), null);
});

test("rates and latencies are those between two readings", () => {
  const [rate, ...others] = counts.ratesBetween(reading(100, 0), reading(104, 4), 2);
  assert.deepEqual([rate.calls, rate.errors, counts.meanFuel(rate), others], [4, 2, 500, []]);
  assert.equal(counts.meanSeconds(rate)?.toFixed(6), "0.002000");
  assert.equal(counts.quantileSeconds(rate, 0.75), 0.002);
  assert.equal(reading(0, 0).started, 1700000000.25);
});

test("the cures for backups speak of warehouses only while the catalog is active", () => {
  const backups = [{ Error: "waits", Time: "" }];
  const seen = { frontends: [{ Role: "LEADER", Alive: "true", IP: "a", Problems: "[]" }], backups };
  const cure = (/** @type {boolean} */ hasCatalog) =>
    problems({ ...seen, warnings: [], metrics: new Map(), hasCatalog })[0].cure;
  assert.match(cure(true), /take over its warehouses/);
  assert.equal(cure(false), "If it is the real one, set backup_location with a statement.");
});
