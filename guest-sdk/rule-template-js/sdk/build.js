// @ts-check
// Builds target/rule.wasm. Two builds of the same sources may differ, and a cluster takes only one
// file for each version. So the file stays until src/, sdk/ or the package's own files change.

import { isUtf8 } from "node:buffer";
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";

const [ENTRY, OUTPUT, DIGEST] = ["target/entry.js", "target/rule.wasm", "target/sources.sha256"];

/** @param {string} path */
const isFile = (path) => fs.statSync(path, { throwIfNoEntry: false })?.isFile();
/** @param {string} folder */
const list = (folder) => fs.readdirSync(folder, { recursive: true }).map((it) => `${folder}/${it}`);

/** @param {string} message */
function refuse(message) {
  console.error(message);
  process.exit(1);
}

/**
 * Returns the text of a file. The bundler would replace the bytes that it cannot decode.
 * @param {string} path
 */
function readText(path) {
  const bytes = fs.readFileSync(path);
  const lines = bytes.toString("latin1").split("\n");
  const wrong = lines.findIndex((it) => it.includes("\0") || !isUtf8(Buffer.from(it, "latin1")));
  if (wrong !== -1) refuse(`${path}:${wrong + 1}: the line is not UTF-8; save the file as UTF-8`);
  return new TextDecoder().decode(bytes);
}

const hash = createHash("sha256");
for (const path of [...fs.readdirSync("."), ...list("src"), ...list("sdk")].sort()) {
  if (/\.(m?js|json|wit)$/.test(path) && isFile(path)) {
    hash.update(path).update(path.startsWith("src/") ? readText(path) : fs.readFileSync(path));
  }
}
const digest = hash.digest("hex");

if (!isFile(OUTPUT) || !isFile(DIGEST) || fs.readFileSync(DIGEST, "utf8") !== digest) {
  const { name, version } = JSON.parse(readText("package.json"));
  if (!name || !version) refuse(`package.json has no ${name ? "version" : "name"}; add one`);
  fs.mkdirSync("target", { recursive: true });
  fs.rmSync(DIGEST, { force: true });
  fs.writeFileSync(
    ENTRY,
    `import * as rule from "../src/rule.js";
import { exported } from "../sdk/glue.js";
export const judging = exported(rule, ${JSON.stringify(name)}, ${JSON.stringify(version)});
`,
  );
  const world = ["--wit", "sdk/wit", "--world-name", "rule"];
  const words = ["componentize", ENTRY, "--bundle", ...world, "-o", OUTPUT, "--disable", "all"];
  const { status, error } = spawnSync("jco", words, { stdio: "inherit" });
  if (error) console.error("cannot run jco; run `npm install` first");
  if (status !== 0) process.exit(1);
  fs.writeFileSync(DIGEST, digest);
}
