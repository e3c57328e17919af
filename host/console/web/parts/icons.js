// Line icons on a grid of 24.

import { html } from "../core/view.js";

/** @param {number} x @param {number} y @param {number} r */
const ring = (x, y, r) => `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;

const BRANCH = `${ring(7, 18, 2.5)}${ring(17, 7, 2.5)}M7 4v11.5M17 9.5c0 5-3 8-7.5 8.5`;

const PATHS = {
  lake: "M3 7c3-3 6 3 9 0s6 3 9 0M3 12c3-3 6 3 9 0s6 3 9 0M3 17c3-3 6 3 9 0s6 3 9 0",
  changes: `${ring(12, 12, 9)}M12 7v5l3 2`,
  branches: BRANCH,
  rules: "M12 3l7.5 3v6c0 4.5-3 7.5-7.5 9c-4.5-1.5-7.5-4.5-7.5-9V6zM9 12l2.2 2.2L15 10",
  cluster: `${ring(12, 6, 3)}${ring(5, 18, 3)}${ring(19, 18, 3)}M10.5 8.6l-4 6.8M13.5 8.6l4 6.8M8 18h8`,
  maintenance: "M4 12a8 8 0 0 1 14-5.3L20 9M20 4v5h-5M20 12a8 8 0 0 1-14 5.3L4 15M4 20v-5h5",
  modules: "M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5l8-4.5M12 12v9",
  access: `${ring(8, 15, 4.5)}M11.3 11.7L20 3M16.5 6.5l3 3`,
  sql: "M4 7l5 5l-5 5M12 18h8",
  catalog: "M12 4l9 4.5l-9 4.5l-9-4.5zM3 14l9 4.5l9-4.5",
  database: "M3 6a1 1 0 0 1 1-1h5l2 3h9a1 1 0 0 1 1 1v9a1 1 0 0 1-1 1H4a1 1 0 0 1-1-1z",
  table: "M5 5h14a1 1 0 0 1 1 1v12a1 1 0 0 1-1 1H5a1 1 0 0 1-1-1V6a1 1 0 0 1 1-1M4 10h16M10 10v9",
  view: `M2 12c5-9 15-9 20 0c-5 9-15 9-20 0${ring(12, 12, 2.5)}`,
  column: "M9 4h6a1 1 0 0 1 1 1v14a1 1 0 0 1-1 1H9a1 1 0 0 1-1-1V5a1 1 0 0 1 1-1M8 9h8",
  branch: BRANCH,
  activity: "M3 12h4l3-7l4 14l3-7h4",
  command: "M13 3L5 13.5h6L10 21l9-11h-6.5z",
  next: "M9 6l6 6l-6 6",
  search: `${ring(11, 11, 6.5)}M16 16l4.5 4.5`,
  copy: "M10 9h9a1 1 0 0 1 1 1v9a1 1 0 0 1-1 1h-9a1 1 0 0 1-1-1v-9a1 1 0 0 1 1-1M5 15H4V5a1 1 0 0 1 1-1h10v1",
  remove: "M6 6l12 12M18 6L6 18",
  done: "M5 12.5l4.5 4.5L19 7.5",
  good: `${ring(12, 12, 9)}M8 12.5l3 3l5-6`,
  info: `${ring(12, 12, 9)}M12 11v5M12 8v.01`,
  warn: "M12 4l9.5 16h-19zM12 10v4M12 17v.01",
  bad: `${ring(12, 12, 9)}M12 7.5v5.5M12 16.5v.01`,
  lock: "M6 11h12a1 1 0 0 1 1 1v7a1 1 0 0 1-1 1H6a1 1 0 0 1-1-1v-7a1 1 0 0 1 1-1M8 11V8a4 4 0 0 1 8 0v3",
  theme: `${ring(12, 12, 8)}M12 4v16M12 9l4-3.5M12 14l7-6M12 19l7.5-6.5`,
  leave: "M10 4H5v16h5M15 8l4 4l-4 4M9 12h10",
};

/** @typedef {keyof typeof PATHS} Icon */

/** @param {Icon} name */
export function icon(name) {
  return html`<svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
    <path d=${PATHS[name]} />
  </svg>`;
}
