// The page Rules: what the rules have refused, and which rules are in force.

import { mayAddAnyRule } from "../core/rights.js";
import { html } from "../core/view.js";
import { button, head } from "../parts/basics.js";
import { Bindings, bindRule } from "./modules/rules.js";
import { BuiltIn } from "./rules/built-in.js";
import { Refusals } from "./rules/refusals.js";

/** @param {import("../main.js").Place} place */
export function Rules({ query }) {
  const note = "Conditions that each commit must meet, whichever client sends it.";
  const denial = !mayAddAnyRule() && "This needs the privilege ALTER on an object, or PLUGIN.";
  const actions = button("Add a rule", () => bindRule(), "primary", denial);
  return html`<div class="page">
    ${head({ title: "Rules", note, actions })}
    <${Refusals} />
    <${Bindings} />
    <${BuiltIn} filter=${query.get("object") ?? ""} />
  </div>`;
}
