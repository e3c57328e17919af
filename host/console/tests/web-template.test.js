// Tests of the template `web` that need no cluster and no browser.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, test } from "node:test";
import { WebProject } from "./web-project.js";

const SERVICE_LINES_MAX = 250;
const project = new WebProject();

/** @param {string} path from the root of the repository */
const source = (path) => readFileSync(new URL(`../../../${path}`, import.meta.url), "utf8");

before(() => project.create("box-office"));
after(() => project.remove());

test("the service passes its tests", async () => {
  assert.match(await project.run("npm test"), /pass [1-9]\d*\n.*fail 0/);
});

// `npm run page` also compiles the module for its types, so web-shop.test.js runs that.
test("the page names the service's type, and builds to static files", async () => {
  assert.match(project.read("page/shop.ts"), /types\.BoxOffice;/);
  await project.run("npx vite build page");
  assert.match(project.read("target/page/index.html"), /assets\/index-.*\.js/);
});

test("the service is short, also in the narrow lines that Prettier has by default", async () => {
  const formatted = await project.run("npx prettier --no-config src/service.ts");
  const lines = formatted.trimEnd().split("\n").length;
  assert(lines > 1 && lines <= SERVICE_LINES_MAX, `${lines} lines`);
});

test("the tools are those of the plain template, and the lock file names no registry", () => {
  const { devDependencies: plain } = JSON.parse(source("guest-sdk/template-ts/package.json"));
  const { devDependencies: own } = JSON.parse(project.read("package.json"));
  assert.deepEqual({ ...own, ...plain }, own);
  assert.doesNotMatch(project.read("package-lock.json"), /"resolved": "http/);
});

test("the code of the guide is that of the template", () => {
  const compact = (/** @type {string} */ code) => code.replaceAll(/\s/g, "");
  const blocks = [...source("docs/extend/web.md").matchAll(/```tsx?\n(.*)\n([^`]|`(?!``))*/g)];
  assert(blocks.length > 0);
  for (const [block, comment] of blocks) {
    // The first line names the file, and an empty line may stand for lines that are left out.
    const file = compact(project.read(comment.replace("// ", "")));
    for (const part of block.split("\n").slice(2).join("\n").split("\n\n")) {
      assert(file.includes(compact(part)), part);
    }
  }
});
