// Leaves out of a branch's diff the properties that the merge hands on to a replacing table.

/** @import { Change, metadataDiff } from "../../iceberg/diff-metadata.js" */

const PREFIXES = ["history.", "maintenance.", "rule."];
const NAMES = [
  "commit.check-appends",
  "commit.merge-appends",
  "maintenance",
  "write.metadata.previous-versions-max",
];

/** @param {Change} change */
const isInherited = ({ name, after }) =>
  after === undefined && (NAMES.includes(name) || PREFIXES.some((one) => name.startsWith(one)));

/**
 * @param {ReturnType<typeof metadataDiff>} found
 * @param {import("./pairs.js").Pair} pair
 * @param {import("./diff-incomplete.js").Scope} scope
 */
export function withoutInherited(found, pair, scope) {
  if (!("branch" in scope) || pair.kind !== "Replaced" || pair.formerName) return found;
  return { ...found, properties: found.properties.filter((one) => !isInherited(one)) };
}
