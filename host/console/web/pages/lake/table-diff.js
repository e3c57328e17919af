// The tab Diff of a table: what a branch or a snapshot changes, or what has changed since a time.

import { ONCE, USUAL_MS, useLoad } from "../../core/load.js";
import { momentOf } from "../../core/rights.js";
import { link, route } from "../../core/route.js";
import { html, useShared } from "../../core/view.js";
import { button, empty, loaded, mono } from "../../parts/basics.js";
import { Diff } from "../changes/diff.js";
import { stateOf } from "../changes/diff-load.js";
import { pairOf, statesOfBranch } from "../changes/pairs.js";
import { atMoment } from "./names.js";
import { pickMoment } from "./travel.js";

/**
 * Returns a snapshot with its parent.
 * @param {string[]} names
 * @param {string} wanted empty for the current snapshot
 * @param {AbortSignal} signal
 */
async function ofSnapshot(names, wanted, signal) {
  const side = { names, row: {}, snapshot: wanted };
  const snapshot = (await stateOf(side, signal))?.snapshot;
  if (!snapshot) return null;
  const [id, parent] = [snapshot["snapshot-id"], snapshot["parent-snapshot-id"]];
  const sides = [parent, id].map((one) => (one ? { ...side, snapshot: `${one}` } : undefined));
  const rest = parent ? " against its parent." : " has no parent, so all its rows count as added.";
  const note = [wanted ? "The snapshot " : "The current snapshot ", mono(id), rest];
  return {
    pair: { kind: "", name: names.slice(1).join("."), sides },
    scope: { snapshotsIn: names[0] },
    note,
  };
}

/** @param {{names: string[], isBranch: boolean}} props the catalog may be a point in time */
export function TableDiff({ names, isBranch }) {
  const { query } = useShared(route);
  const [snapshot, from] = [query.get("snapshot") ?? "", query.get("from") ?? ""];
  const { present, moment } = momentOf(names[0]);
  // A merge takes what the diff of its branch has shown, and a snapshot cannot change.
  const every = isBranch || snapshot ? ONCE : USUAL_MS;
  const state = useLoad(
    JSON.stringify([names, isBranch, snapshot, from]),
    async (signal) => {
      if (snapshot || !(moment || from)) return ofSnapshot(names, snapshot, signal);
      const between = async (/** @type {string[]} */ states, /** @type {string} */ note) => ({
        pair: await pairOf(states, names, signal),
        scope: isBranch && !from ? { branch: names[0] } : { states },
        note,
      });
      if (from)
        return between([atMoment(present, from), names[0]], `From ${from} to ${moment || "now"}.`);
      if (!isBranch) return between([names[0], present], `From ${moment} to now.`);
      const note = "The branch against main as it was when the branch began.";
      return between(await statesOfBranch(present, moment, signal), note);
    },
    every,
  );
  const pick = () => pickMoment(present, (one) => link(["lake", ...names, "diff"], { from: one }));
  return [
    html`<div class="actions">${button("Compare with a point in time…", pick)}</div>`,
    loaded(state, (one) =>
      one
        ? html`<${Diff} pair=${one.pair} scope=${one.scope} note=${one.note} />`
        : empty("The table has no snapshot."),
    ),
  ];
}
