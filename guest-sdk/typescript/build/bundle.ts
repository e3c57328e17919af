// Joins the service, the SDK and all packages into one script.

import fs from "node:fs";
import { isBuiltin } from "node:module";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { decode } from "@jridgewell/sourcemap-codec";
import * as esbuild from "esbuild";
import { NODE_REASON } from "../src/refusals.ts";
import { BuildError } from "./error.ts";
import { prepared } from "./source.ts";
import { readText } from "./text.ts";
import { visibleSources } from "./visible.ts";

const ENTRY = "src/service.ts";
/** The files of the SDK that run in the module. */
const SDK = fileURLToPath(new URL("../src/", import.meta.url));

/** Stands in the bundle for a value that is computed from the bundle. */
const VISIBLE_SOURCES = "__quorateVisibleSources";

type Owner = "Author" | "Package" | "Sdk";

/** The places of a bundle, as `guest-sdk/script/src/source_lines.rs` reads them. */
export interface SourceLines {
  files: { path: string; owner: Owner }[];
  places: number[];
}

export interface Bundle {
  script: string;
  lines: SourceLines;
  /** The files of the author that the script has. */
  ownFiles: string[];
}

function ownerOf(file: string): Owner {
  if (path.resolve(file).startsWith(SDK)) return "Sdk";
  return path.relative(".", file).split(path.sep).includes("node_modules") ? "Package" : "Author";
}

const plugin: esbuild.Plugin = {
  name: "quorate",
  setup(build) {
    build.onResolve(
      { filter: /^[^./#]/ },
      async ({ path: name, kind, resolveDir, importer, pluginData }) => {
        if (!isBuiltin(name) || pluginData) return undefined;
        // Packages such as `buffer` have the name of a module of Node.js, and stand in for it.
        const found = await build.resolve(name, { kind, resolveDir, importer, pluginData: true });
        if (found.errors.length === 0) return undefined;
        return { errors: [{ text: `a module cannot use '${name}' of Node.js: ${NODE_REASON}` }] };
      },
    );
    build.onLoad({ filter: /\.([cm]?[jt]sx?|json|txt)$/, namespace: "file" }, ({ path: file }) => {
      if (ownerOf(file) !== "Author") return undefined;
      const text = readText(file);
      return /\.[cm]?[jt]s$/.test(file) ? prepared(file, text) : undefined;
    });
  },
};

/**
 * Keeps of a source map the places at which another line of the author, or another file, begins.
 */
function sourceLines(map: { sources: string[]; mappings: string }): SourceLines {
  const files = map.sources.map((file) => ({
    path: file.replace(/^.*node_modules\//, ""),
    owner: ownerOf(file),
  }));
  const places: number[] = [];
  for (const [line, segments] of decode(map.mappings).entries()) {
    for (const [column, file, sourceLine] of segments) {
      if (file === undefined || sourceLine === undefined) continue;
      const ownLine = files[file]?.owner === "Author" ? sourceLine + 1 : 0;
      if (places.at(-2) !== file || places.at(-1) !== ownLine) {
        places.push(line + 1, column + 1, file, ownLine);
      }
    }
  }
  return { files, places };
}

export async function bundle(name: string, version: string): Promise<Bundle> {
  if (!fs.existsSync(ENTRY)) throw new BuildError(`${ENTRY} is missing; it declares the service`);
  const entry = `import "./globals.ts";
    import ${JSON.stringify(path.resolve(ENTRY))};
    import { finish } from "./declared.ts";
    finish(${JSON.stringify(name)}, ${JSON.stringify(version)}, ${VISIBLE_SOURCES});`;
  const options = {
    stdin: { contents: entry, resolveDir: SDK, sourcefile: "entry.js" },
    // The file is not written. Its folder is the one from which the source map names the sources.
    outfile: "bundle.js",
    write: false,
    bundle: true,
    format: "iife",
    target: "es2024",
    // Packages then choose the code that needs no Node.js.
    platform: "browser",
    define: { "process.env.NODE_ENV": '"production"' },
    inject: [path.join(SDK, "comments.ts")],
    sourcemap: "external",
    sourcesContent: false,
    legalComments: "none",
    logLevel: "silent",
    plugins: [plugin],
  } satisfies esbuild.BuildOptions;

  const result = await esbuild.build(options).catch(async (failure: esbuild.BuildFailure) => {
    if (!failure.errors) throw failure;
    const unreadable = failure.errors.find((error) => error.detail instanceof BuildError);
    if (unreadable) throw unreadable.detail;

    const errors = failure.errors.map((error) => ({ ...error, pluginName: "", notes: [] }));
    const color = process.stderr.isTTY ?? false;
    const texts = await esbuild.formatMessages(errors, { kind: "error", color });
    throw new BuildError(texts.join("").trimEnd());
  });
  const text = (ending: string): string =>
    result.outputFiles.find((file) => file.path.endsWith(ending))?.text ?? "";
  const lines = sourceLines(JSON.parse(text(".map")));
  const ownFiles = lines.files.filter((file) => file.owner === "Author").map((file) => file.path);
  const script = text(".js").replace(VISIBLE_SOURCES, JSON.stringify(visibleSources(text(".js"))));
  return { script, lines, ownFiles };
}
