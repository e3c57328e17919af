// Light or dark: as the system is, until the user chooses.

import { recall, remember, Shared } from "../core/view.js";

const system = matchMedia("(prefers-color-scheme: dark)");
const chosen = () => recall("localStorage", "theme") ?? (system.matches ? "dark" : "light");

export const theme = new Shared(/** @type {string} */ (chosen()));

/** @param {string} name */
function use(name) {
  document.documentElement.dataset.theme = name;
  theme.set(name);
}

use(theme.value);
system.addEventListener("change", () => use(chosen()));

export function switchTheme() {
  const name = theme.value === "dark" ? "light" : "dark";
  remember("localStorage", "theme", (name === "dark") === system.matches ? null : name);
  use(name);
}
