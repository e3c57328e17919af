// The live list of changes.

import { count, counted } from "../../core/format.js";
import { LIVE_MS, useLoad } from "../../core/load.js";
import { checkUpgraded } from "../../core/offer.js";
import { link } from "../../core/route.js";
import { lsnOf, objects, read, rows } from "../../core/server.js";
import { containing, name } from "../../core/sql.js";
import { html, useRef, useState } from "../../core/view.js";
import { anchor, badge, button, loaded, muted, when } from "../../parts/basics.js";
import { grid } from "../../parts/grid.js";
import { named } from "../lake/names.js";
import { folded, unfolded } from "./folds.js";
import { actionOf, catalogOf, details, summary } from "./reading.js";

/** @import { Row } from "../../core/server.js" */
/** @import { Line } from "./folds.js" */
/** @typedef {{changes: Row[], lsn: number, size: number}} Latest `size` changes were asked for */

/** The number of catalogs whose tags are looked up for one list of changes. */
const CATALOGS_MAX = 20;
/** The number of changes that are read at most for each line that is asked for. */
const CHANGES_PER_LINE = 64;

/** @param {string} recorded */
export function actionBadge(recorded) {
  const action = recorded.replace("namespace", "database");
  if (/^(drop|purge|erase|delete|truncate)/.test(action)) return badge(action, "bad");
  if (/^(restore|recover|rollback|rule|overwrite)/.test(action)) return badge(action, "warn");
  if (/^(create|register)/.test(action)) return badge(action, "good");
  return badge(action, action === "append" ? "info" : "");
}

/**
 * Returns the tags of the catalogs in which a change names a catalog version.
 * @param {Row[]} changes
 */
export function useTags(changes) {
  const naming = changes.filter((change) => details(change).moment);
  const catalogs = [...new Set(naming.map(catalogOf))].slice(0, CATALOGS_MAX);
  const known = useRef(/** @type {Row[]} */ ([]));
  const state = useLoad(JSON.stringify([catalogs, naming[0]?.Lsn]), async (signal) => {
    // Without its tags, a change still has the catalog version.
    const tagsOf = async (/** @type {string} */ Catalog) => {
      const tags = await rows(`SHOW TAGS FROM ${name(Catalog)}`, signal).catch(() => []);
      return tags.map((tag) => ({ ...tag, Catalog }));
    };
    return (await Promise.all(catalogs.map(tagsOf))).flat();
  });
  known.current = state.data ?? known.current;
  return known.current;
}

/**
 * Reads the latest changes until they fill some lines. Later looks read only what is new.
 * @param {{conditions: unknown[], limit: number, linesOf: typeof folded}} wanted
 * @param {Latest | undefined} last
 * @param {AbortSignal} signal
 * @returns {Promise<Latest>}
 */
async function latest(wanted, last, signal, size = last?.size ?? wanted.limit + 1) {
  const { conditions, limit, linesOf } = wanted;
  const where = [`Lsn > ${last?.lsn ?? 0}`, ...conditions].join(" AND ");
  const result = await read(`SELECT * FROM quorate.changes WHERE ${where} LIMIT ${size}`, signal);
  const fresh = objects(result);
  // Any other change than a new snapshot may have renamed or dropped the objects of older ones.
  if (last && fresh.some((change) => !details(change)["snapshot-id"]))
    return latest(wanted, undefined, signal, size);

  const changes = [...fresh, ...(last?.changes ?? [])].slice(0, size);
  const isShort = changes.length === size && linesOf(changes).length <= limit;
  if (isShort && size < limit * CHANGES_PER_LINE)
    return latest(wanted, undefined, signal, size * 4);
  return { changes, size, lsn: Math.max(lsnOf(result.position), Number(changes[0]?.Lsn ?? 0)) };
}

/**
 * Counts the changes of a fold by their actions, so that a drop among them stays in sight.
 * @param {Row[]} changes
 */
function tally(changes) {
  const actions = changes.map((change) => actionOf(change).replace("namespace", "database"));
  const times = (/** @type {string} */ action) => actions.filter((one) => one === action).length;
  return [...new Set(actions)].map((action) => `${count(times(action))} × ${action}`).join(" · ");
}

/** @param {{lines: Line[], tags: Row[], none: string}} props */
function Lines({ lines, tags, none }) {
  const [opened, setOpened] = useState(/** @type {string[]} */ ([]));
  const first = (/** @type {Line} */ line) => line.change ?? line.inner[0];
  const isOpen = (/** @type {Line} */ line) => opened.includes(first(line).Lsn);
  const object = (/** @type {Line} */ { change, inner }) =>
    change
      ? anchor(change.Object, link(["changes", change.Lsn, change.Object]))
      : catalogOf(inner[0]);
  const words = (/** @type {Line} */ line) => {
    if (line.inner.length === 0) return muted(summary(first(line), tags));
    const { Lsn } = first(line);
    const toggle = () =>
      setOpened(isOpen(line) ? opened.filter((it) => it !== Lsn) : [...opened, Lsn]);
    const label = `${isOpen(line) ? "Hide" : "Show"} ${counted(line.inner.length, "change")}`;
    const parts = [line.change && summary(line.change, tags), tally(line.inner)];
    return [button(label, toggle, "small"), " ", muted(parts.filter(Boolean).join(" · "))];
  };
  return grid(
    lines.flatMap((line) => (isOpen(line) ? [line, ...unfolded(line.inner)] : line)),
    [
      ["Time", (line) => when(first(line).Time), "time"],
      ["User", (line) => first(line).User || muted("the cluster")],
      ["Action", ({ change }) => actionBadge(change ? actionOf(change) : "many at once")],
      ["Object", object, "name"],
      ["Details", words, "wide"],
    ],
    none,
  );
}

/**
 * @param {object} props
 * @param {number} props.size the number of lines that are shown at first
 * @param {boolean} [props.isFixed] true if older changes are not offered
 * @param {string} [props.exactly] the current name of the only object
 * @param {string} [props.object] a part of the names of the objects
 * @param {string} [props.user] a part of the names of the users
 */
export function Feed({ size, isFixed, exactly, object, user }) {
  const [limit, setLimit] = useState(size);
  const conditions = [
    exactly && named({ CurrentName: exactly }),
    object && `(Object LIKE ${containing(object)} OR CurrentName LIKE ${containing(object)})`,
    user && `\`User\` LIKE ${containing(user)}`,
  ].filter(Boolean);
  const linesOf = exactly || object ? unfolded : folded;
  const state = useLoad(
    JSON.stringify([conditions, limit]),
    (signal, /** @type {Latest | undefined} */ last) => {
      if (exactly || object) checkUpgraded();
      return latest({ conditions, limit, linesOf }, last, signal);
    },
    LIVE_MS,
  );
  const tags = useTags(state.data?.changes ?? []);
  const none = conditions.length > 0 ? "No change fits." : "Nothing that you may see has changed.";
  return loaded(state, (found) => {
    const lines = linesOf(found.changes);
    return [
      html`<${Lines} lines=${lines.slice(0, limit)} tags=${tags} none=${none} />`,
      !isFixed &&
        (lines.length > limit || found.changes.length === found.size) &&
        html`<div class="more">${button("Show older", () => setLimit(limit * 4), "small")}</div>`,
    ];
  });
}
