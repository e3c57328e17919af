// Builds src/service.ts into target/module.core.wasm. `quorate module publish` calls this, and
// packs that file. The same sources and packages always give the same bytes.

import { execFile } from "node:child_process";
import fs from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { bundle } from "./bundle.ts";
import { BuildError } from "./error.ts";
import { snapshot } from "./snapshot.ts";
import { readText } from "./text.ts";

const OUTPUT = "target/module.core.wasm";
/** The fuel for each byte of the heap that a call puts back. */
const FUEL_PER_HEAP_BYTE = 0.28;

/** The settings for the files that the service imports. Only what the runtime has compiles. */
const SERVICE_SETTINGS = {
  extends: "../tsconfig.json",
  compilerOptions: { lib: ["es2026", "esnext.disposable"], types: [], skipLibCheck: true },
  files: ["../src/service.ts", "../sdk/src/ambient.d.ts"],
  include: ["../src/**/*.d.ts"],
};
/** The codes with which `tsc` reports an unknown name. Its advice is to install more types. */
const UNKNOWN_NAME = /\bTS(2304|2552|258\d|259\d)\b/;

/** Returns the errors in the types. Only with `--tests`, a mistake in a test stops the build. */
async function checkTypes(): Promise<string> {
  fs.writeFileSync("target/tsconfig.json", JSON.stringify(SERVICE_SETTINGS));
  const [ofService, ofAll] = await Promise.all([
    runTsc("target/tsconfig.json"),
    process.argv.includes("--tests") ? runTsc("tsconfig.json") : "",
  ]);
  if (!UNKNOWN_NAME.test(ofService)) return ofService || ofAll;
  return `${ofService}A module has only the globals of ECMAScript and of sdk/src/ambient.d.ts`;
}

/** Returns the errors that `tsc` finds, or an empty text. */
function runTsc(settings: string): Promise<string> {
  const manifest = createRequire(path.resolve("package.json")).resolve("typescript/package.json");
  const words = [path.join(path.dirname(manifest), "bin/tsc"), "--noEmit", "--project", settings];
  if (process.stderr.isTTY) words.push("--pretty");
  return new Promise((resolve) => {
    execFile(process.execPath, words, { maxBuffer: 64 << 20 }, (error, output, errors) =>
      resolve(error ? output + errors || error.message : ""),
    );
  });
}

/** Returns the name and the version of the module. npm has checked the syntax of the file. */
function identity(): { name: string; version: string } {
  const { name, version } = JSON.parse(readText("package.json"));
  if (typeof name !== "string") {
    throw new BuildError('package.json has no name; add one, as in "name": "tasks"');
  }
  if (typeof version !== "string") {
    throw new BuildError('package.json has no version; add one, as in "version": "0.1.0"');
  }

  // A module's name has no scope, as in @team/tasks.
  return { name: name.replace(/^@.*\//, ""), version };
}

async function build(): Promise<void> {
  fs.mkdirSync(path.dirname(OUTPUT), { recursive: true });
  // No test must run the file of an earlier build.
  fs.rmSync(OUTPUT, { force: true });
  const { name, version } = identity();
  // tsc and esbuild report its syntax, but not its encoding.
  readText("tsconfig.json");

  const typeErrors = checkTypes();
  const bundled = await bundle(name, version);

  // A wrong type is the likelier cause if loading fails too.
  const loaded = await Promise.resolve()
    .then(() => snapshot(bundled))
    .catch((error: unknown) => ({ error }));
  if (await typeErrors) throw new BuildError((await typeErrors).trimEnd());
  if ("error" in loaded) throw loaded.error;

  fs.writeFileSync(OUTPUT, loaded.module);
  // `quorate module dev` also watches the files that lie outside of the project.
  const sources = bundled.ownFiles.map((file) => path.resolve(file).replaceAll(" ", "\\ "));
  fs.writeFileSync("target/module.d", `${OUTPUT}: ${sources.join(" ")}\n`);

  const kilobytes = (bytes: number): string => `${Math.round(bytes / 1000)} kB`;
  const fuel = Math.round((loaded.heapBytes * FUEL_PER_HEAP_BYTE) / 1000) * 1000;
  console.error(
    `built ${OUTPUT}: ${kilobytes(loaded.module.length)}. Each call begins by putting back ` +
      `${kilobytes(loaded.heapBytes)} of variables and code, for about ${fuel} units of fuel`,
  );
}

try {
  await build();
} catch (error) {
  if (!(error instanceof BuildError)) throw error;
  console.error(error.message);
  process.exitCode = 1;
}
