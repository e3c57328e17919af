// Prints the console's diff of each table, with the key `id`, as JSON. The tests of the wheel call
// this. Arguments: the address of the console, the base of a branch, and the branch.

import assert from "node:assert/strict";
import { launch, Tab } from "./browser.js";

/** @import { RowDiff } from "../web/iceberg/diff.js" */

/**
 * Runs in the page.
 * @param {string[]} given
 */
async function diffs([url, ...states]) {
  const files = [
    "iceberg/diff",
    "iceberg/diff-metadata",
    "pages/changes/diff-load",
    "pages/changes/pairs",
    "pages/changes/diff-guards",
  ];
  const [
    { rowDiff },
    { metadataDiff, viewDiff },
    { stateOf, viewsOf },
    { pairs },
    { withoutInherited },
  ] = await Promise.all(files.map((file) => import(`${url}/console/${file}.js`)));
  const { signal } = new AbortController();
  const all = /** @type {Record<string, object>} */ ({});
  const partsOf = (/** @type {any} */ { columns, definition, properties }) =>
    [...columns, ...definition, ...properties].map((one) => one.name);
  for (const pair of await pairs(states, signal)) {
    const { name, sides } = pair;
    // A dropped table yields to the next holder of its name.
    if (name in all && !sides[1]) continue;
    if (sides[1]?.row.TABLE_TYPE === "VIEW") {
      const parts = partsOf(viewDiff(...(await viewsOf(pair, signal))));
      all[name] = { problem: null, rows: [null, null], pairs: null, parts, updates: [] };
      continue;
    }
    const [old, fresh] = [await stateOf(sides[0], signal), await stateOf(sides[1], signal)];
    /** @type {RowDiff} */
    const found = await rowDiff(old, fresh, { key: ["id"], sampleRows: 10 }, signal);
    const named = (/** @type {unknown[]} */ cells) =>
      Object.fromEntries(found.columns.map((one, at) => [one.name, cells[at]]));
    all[name] = {
      problem: found.problem ? `${found.problem}` : null,
      rows: [found.added, found.deleted],
      pairs: found.updated ?? null,
      parts: partsOf(withoutInherited(metadataDiff(old, fresh), pair, { branch: states[1] })),
      updates: found.sample.flatMap(({ before, after }) =>
        before && after ? [[named(before), named(after)]] : [],
      ),
    };
  }
  return JSON.stringify(all);
}

const given = process.argv.slice(2);
const browser = await launch();
try {
  const tab = await Tab.open(browser, `${given[0]}/`);
  await tab.go("sql");
  await tab.settle();
  process.stdout.write(await tab.page.evaluate(diffs, given));
  assert.deepEqual(tab.errors, []);
} finally {
  await browser.close();
}
