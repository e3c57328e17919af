// React with a simulated DOM, and the hooks as their users import them.

import { registerHooks } from "node:module";
import { setImmediate as nextTask } from "node:timers/promises";
import { Window } from "happy-dom";
import { createElement, StrictMode } from "react";

const PACKAGE = new URL("../../../typescript/package.json", import.meta.url).href;
/** The tasks after which the client and React have done all that needs no network. */
const SETTLE_TASKS = 8;

// The client's folder has no packages, so it gets the React of the tests.
registerHooks({
  resolve(name, context, next) {
    if (name === "react") return next(name, { ...context, parentURL: import.meta.url });
    if (name.startsWith("quorate-client")) return next(name, { ...context, parentURL: PACKAGE });
    return next(name, context);
  },
});

const window = new Window();
Object.assign(globalThis, { window, document: window.document, FormData: window.FormData });
export const { createRoot, hydrateRoot } = await import("react-dom/client");

const entry = "quorate-client/react";
/** @type {typeof import("../../../typescript/src/react.js")} */
export const { useCommand, usePages, useQuery } = await import(entry);

export async function settle() {
  for (let task = 0; task < SETTLE_TASKS; task++) await nextTask();
}

/**
 * Runs hooks in a component in strict mode, and records what each render has got.
 * @template {object} Props
 * @template State
 * @param {import("node:test").TestContext} context the component ends with this test
 * @param {(props: Props) => State} useHooks
 * @param {Props} props
 */
export async function mount(context, useHooks, props) {
  const renders = /** @type {State[]} */ ([]);
  const Probe = (/** @type {Props} */ props) => {
    renders.push(useHooks(props));
    return null;
  };
  const root = createRoot(document.createElement("div"));
  const render = (/** @type {Props} */ props) => {
    root.render(createElement(StrictMode, null, createElement(Probe, props)));
    return settle();
  };
  context.after(() => root.unmount());
  await render(props);

  return {
    renders,
    render,
    unmount: () => root.unmount(),
    get now() {
      return renders[renders.length - 1];
    },
    /**
     * Returns a part of each render, without repetitions in a row.
     * @param {(state: State) => unknown} part
     */
    history(part) {
      const texts = renders.map((state) => JSON.stringify(part(state) ?? null));
      return texts.filter((text, at) => text !== texts[at - 1]).map((text) => JSON.parse(text));
    },
  };
}
