// The files that a build without the feature `lake` leaves out.

import { readFileSync } from "node:fs";

/** The beginnings of their names. */
export const LAKE_FILES = readFileSync(new URL("../lake-files.txt", import.meta.url), "utf8")
  .split("\n")
  .filter((line) => line && !line.startsWith("#"));

/** @param {string} name relative to `web` */
export const isLakeFile = (name) => LAKE_FILES.some((beginning) => name.startsWith(beginning));
