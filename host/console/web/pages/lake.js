// The page Lake: the tree, and beside it the chosen catalog, database or table.

import { html } from "../core/view.js";
import { Catalog, Database, Home } from "./lake/places.js";
import { Table } from "./lake/table.js";
import { Tree } from "./lake/tree.js";

/** @param {import("../main.js").Place} place */
export function Lake({ path, query }) {
  const names = path.slice(0, 3);
  const Shown = [Home, Catalog, Database, Table][names.length];
  return html`<div class="lake ${names.length > 0 ? "has-choice" : ""}">
    <${Tree} chosen=${names} search=${query.get("search") ?? ""} />
    <div class="page" key=${JSON.stringify(names)}><${Shown} names=${names} tab=${path[3]} /></div>
  </div>`;
}
