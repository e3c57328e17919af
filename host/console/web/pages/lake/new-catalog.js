// The dialog that creates a catalog in a file system or a bucket, and tests the access to it.

import { call, reason } from "../../core/server.js";
import { name, properties } from "../../core/sql.js";
import { html, useState } from "../../core/view.js";
import { ask } from "../../parts/ask.js";
import { button, notice } from "../../parts/basics.js";
import { checkRetention } from "./names.js";

/** @import { Field, Values } from "../../parts/ask.js" */
/** @import { Tone } from "../../parts/basics.js" */

const VENDED = "Get keys from the catalog (credential vending)";

/** @param {Values} values */
const isS3 = (values) => /^s3[an]?:/i.test(values.url);

/** @type {Field[]} */
const FIELDS = [
  { key: "name", label: "Name", value: "lake" },
  { key: "url", label: "Warehouse", hint: "Such as s3://bucket/lake or file:///mnt/lake" },
  {
    key: "retention",
    label: "Retention",
    value: "7d",
    optional: true,
    hint: "Time travel and restores reach back so far, such as 36h, 7d or 4w.",
  },
  { key: "region", label: "Region for engines", optional: true, shown: isS3 },
  {
    key: "endpoint",
    label: "Endpoint for engines",
    optional: true,
    shown: isS3,
    hint: "Empty for Amazon S3. Frontends take their own endpoint and keys from storage_keys_file or from AWS_ variables.",
  },
  { key: "keys", label: "Engines", choices: ["Bring their own keys", VENDED], shown: isS3 },
];

/** @param {Values} values */
function statement(values) {
  checkRetention(values.retention);
  const all = {
    type: "iceberg",
    "iceberg.catalog.warehouse": values.url,
    "history.retention": values.retention,
    ...(isS3(values) && {
      "aws.s3.region": values.region,
      "aws.s3.endpoint": values.endpoint,
      "aws.s3.enable_path_style_access": values.endpoint && "true",
      "iceberg.catalog.vended-credentials-enabled": values.keys === VENDED ? "true" : "",
    }),
  };
  const set = Object.fromEntries(Object.entries(all).filter(([, value]) => value));
  return `CREATE EXTERNAL CATALOG ${name(values.name)} PROPERTIES ${properties(set)}`;
}

/** @param {{location: string}} props */
function AccessTest({ location }) {
  /** @type {{tone: Tone, text: string, runs?: boolean}} */
  const untested = { tone: "info", text: "A test writes, reads and deletes a small file there." };
  const [{ tone, text, runs }, set] = useState(untested);
  const test = async () => {
    set({ tone: "info", text: "Testing the access…", runs: true });
    try {
      await call("console/store", { body: { location }, repeatable: true });
      set({ tone: "good", text: "This frontend can write, read and delete files there." });
    } catch (error) {
      set({ tone: "bad", text: reason(error) });
    }
  };
  return notice(tone, text, !runs && button("Test the access", test, "small"));
}

export function newCatalog() {
  ask({
    title: "New catalog",
    text: "A catalog keeps Iceberg tables at a location in a bucket, or in a file system that all frontends see.",
    verb: "Create catalog",
    fields: FIELDS,
    statement,
    // The test waits for a click, or it would write to each location that is half typed.
    plan: async (_statement, _signal, { url, keys }) => ({
      view: [
        isS3({ url }) &&
          keys === VENDED &&
          notice("info", "Credential vending needs engine_keys_file on each frontend."),
        html`<${AccessTest} key=${url} location=${url} />`,
      ],
    }),
    done: "The catalog was created",
  });
}
