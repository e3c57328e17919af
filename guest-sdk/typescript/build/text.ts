// Reads the files of a project. Node.js and esbuild would replace bytes that they cannot decode.

import { isUtf8 } from "node:buffer";
import fs from "node:fs";
import path from "node:path";
import { BuildError } from "./error.ts";

/** Returns the text of a file in UTF-8, without the byte order mark of editors on Windows. */
export function readText(file: string): string {
  const shown = path.relative(".", file);
  if (!fs.existsSync(file)) throw new BuildError(`${shown} is missing`);
  const bytes = fs.readFileSync(file);

  const lines = bytes.toString("latin1").split("\n");
  const wrong = lines.findIndex((it) => it.includes("\0") || !isUtf8(Buffer.from(it, "latin1")));
  if (wrong === -1) return new TextDecoder().decode(bytes);

  const cause = lines[wrong]?.includes("\0") ? "a NUL, as in UTF-16" : "bytes that are not UTF-8";
  throw new BuildError(`${shown}:${wrong + 1}: the line has ${cause}; save the file as UTF-8`);
}
