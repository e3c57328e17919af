// Time travel: the picker of a point in time, and the bar above a catalog that is shown at one.

import { counted, pointInTime } from "../../core/format.js";
import { may, momentOf, TO_RESTORE } from "../../core/rights.js";
import { link, route } from "../../core/route.js";
import { rows } from "../../core/server.js";
import { name } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { ask } from "../../parts/ask.js";
import { button, notice } from "../../parts/basics.js";
import { icon } from "../../parts/icons.js";
import { restore, retention } from "../changes/restore.js";
import { atMoment, databases, INTERNAL, lakeLink } from "./names.js";

/** @import { Values } from "../../parts/ask.js" */

/** The age of the time that the picker suggests. The browser's clock may be ahead. */
const SUGGESTED_AGE_MS = 60_000;
/** Time for which the picker waits for the tags and the retention, in milliseconds. */
const CHOICES_MS = 30_000;
const [TAG, TIME, POSITION, NOW] = ["A catalog tag", "A time", "A catalog version", "Now"];

/** @param {Values} values */
function chosen({ kind, tag, time, position }) {
  if (kind === TIME) return pointInTime(`${time}Z`);
  return { [TAG]: tag, [POSITION]: pointInTime(position) }[kind] ?? "";
}

/**
 * Asks for a point in time that the catalog keeps, and goes to its address.
 * @param {string} catalog
 * @param {(moment: string) => string} address
 */
export async function pickMoment(catalog, address) {
  const list = (/** @type {string} */ statement) =>
    rows(statement, AbortSignal.timeout(CHOICES_MS)).catch(() => []);
  const [tags, histories] = await Promise.all([
    list(`SHOW TAGS FROM ${name(catalog)}`),
    list("SELECT * FROM quorate.history"),
  ]);
  const newestFirst = tags.sort((a, b) => b.Time.localeCompare(a.Time)).map((row) => row.Tag);
  const only = (/** @type {string} */ kind) => (/** @type {Values} */ all) => all.kind === kind;
  ask({
    title: `Time travel in ${catalog}`,
    text: histories.length > 0 && retention(histories.find((row) => row.Catalog === catalog)),
    verb: "Show",
    fields: [
      {
        key: "kind",
        label: "Go to",
        choices: [...(tags.length > 0 ? [TAG] : []), TIME, POSITION, NOW],
      },
      { key: "tag", label: "Tag", choices: newestFirst, shown: only(TAG) },
      {
        key: "time",
        label: "Time in UTC",
        type: "datetime-local",
        value: new Date(Date.now() - SUGGESTED_AGE_MS).toISOString().slice(0, 19),
        shown: only(TIME),
      },
      {
        key: "position",
        label: "Catalog version",
        hint: "Such as 1:4711. The page of each change has one.",
        shown: only(POSITION),
      },
    ],
    statement: (values) => `SHOW DATABASES FROM ${name(atMoment(catalog, chosen(values)))}`,
    plan: async (_, signal, values) => {
      const found = await databases(atMoment(catalog, chosen(values)), signal);
      return {
        view: notice("good", `This point in time has ${counted(found.length, "database")}.`),
      };
    },
    act: async (values) => void location.assign(address(chosen(values))),
  });
}

/**
 * Returns the address of the open view of the page Lake at another point in time.
 * @param {string} catalog
 * @param {string} moment
 */
export const sameView = (catalog, moment) =>
  lakeLink(atMoment(catalog, moment), ...route.value.path.slice(2));

/**
 * @param {string} catalog
 * @param {"small"} [kind]
 */
export const travelButton = (catalog, kind) =>
  button("Time travel", () => pickMoment(catalog, (moment) => sameView(catalog, moment)), kind);

/**
 * Returns the buttons that show and restore the past of a catalog, a database or a table.
 * @param {string[]} names
 */
export function pastActions([catalog, ...inner]) {
  if (catalog === INTERNAL) return null;
  const { present, moment } = momentOf(catalog);
  const names = [present, ...inner];
  const label = moment ? "Restore to this point in time…" : "Restore…";
  return [
    travelButton(present),
    may(TO_RESTORE, names) && button(label, () => restore(names, moment)),
  ];
}

/** @param {string} [catalog] */
export function momentBar(catalog) {
  const { present, moment } = momentOf(catalog);
  if (!moment) return null;
  const compare = link(["changes", "compare"], { catalog: present, from: moment });
  return html`<section class="notice info moment" aria-label="Time travel">
    ${icon("changes")}
    <div>This is ${present} as of <b>${moment}</b>. The past is read-only.</div>
    <span class="actions">
      <a class="button small" href=${compare}>Compare</a>
      <a class="button small" href=${sameView(present, "")}>Back to now</a>
    </span>
  </section>`;
}
