// The tree of catalogs, databases and tables. It loads a branch when that is opened, and draws only
// the lines in view.

import { count, counted } from "../../core/format.js";
import { useLoad } from "../../core/load.js";
import { link, setQuery } from "../../core/route.js";
import { read, reason } from "../../core/server.js";
import { name } from "../../core/sql.js";
import {
  html,
  onText,
  useEffect,
  useLayoutEffect,
  useMemo,
  useRef,
  useState,
} from "../../core/view.js";
import { empty, loaded } from "../../parts/basics.js";
import { icon } from "../../parts/icons.js";
import { catalogs, databases, INTERNAL } from "./names.js";
import { COLUMNS_MAX, LOOKUP_MAX, useSearch } from "./search.js";

/** The height of a line in pixels, as in the style sheet. */
const LINE = 30;
/** The number of lines that are drawn beyond each end of the view. */
const SPARE_LINES = 8;

/**
 * @typedef {object} Line
 * @property {string[]} names
 * @property {import("../../parts/icons.js").Icon} icon
 * @property {string} [column] a column or nested field of the table, which a search has found
 * @property {boolean} [isOpen]
 * @property {string[]} [around] the databases that enclose this one
 */
/** @typedef {Map<string, Line[]>} Branches the children of each open line, by its key */

/** @param {string[]} names */
const keyOf = (names) => JSON.stringify(names);

/** @param {Line} line */
const depthOf = (line) => line.names.length + (line.column === undefined ? 0 : 1);

/**
 * Returns the lines of databases. Each follows the databases `around` it, whose names begin its own.
 * @param {string} catalog
 * @param {string[]} all
 * @returns {Line[]}
 */
function nested(catalog, all) {
  const order = (/** @type {string} */ one) => one.replaceAll(".", "\0");
  let path = /** @type {string[]} */ ([]);
  return all
    .sort((a, b) => (order(a) < order(b) ? -1 : 1))
    .map((one) => {
      const around = path.filter((outer) => one.startsWith(`${outer}.`));
      path = [...around, one];
      return { names: [catalog, one], icon: "database", around };
    });
}

/**
 * @param {string[]} names
 * @param {AbortSignal} signal
 * @returns {Promise<Line[]>}
 */
async function children(names, signal) {
  if (names.length === 0) {
    return (await catalogs(signal)).map((row) => ({ names: [row.Catalog], icon: "catalog" }));
  }
  if (names.length === 1) {
    const found = await databases(names[0], signal);
    return nested(names[0], found);
  }
  const { rows } = await read(`SHOW FULL TABLES FROM ${name(...names)}`, signal);
  return rows.map(([one, type]) => ({
    names: [...names, one ?? ""],
    icon: type === "VIEW" ? "view" : "table",
  }));
}

/**
 * Loads the open branches that `known` lacks.
 * @param {(line: Line) => boolean} isOpen
 * @param {Branches} known
 * @param {AbortSignal} signal
 */
async function branches(isOpen, known, signal) {
  /** @type {Branches} */
  const found = new Map();
  const load = async (/** @type {string[]} */ names) => {
    const lines = known.get(keyOf(names)) ?? (await children(names, signal));
    found.set(keyOf(names), lines);
    if (names.length < 2) await Promise.all(lines.filter(isOpen).map((line) => load(line.names)));
  };
  await load([]);
  return found;
}

/**
 * With `past`, a catalog at a point in time, the tree has only that catalog.
 * @param {{chosen: string[], search: string, past: string}} props
 */
export function Tree({ chosen, search, past }) {
  const [switched, setSwitched] = useState(/** @type {Map<string, boolean>} */ (new Map()));
  const isOpen = (/** @type {Line} */ { names }) =>
    switched.get(keyOf(names)) ?? (names.length === 1 && names[0] !== INTERNAL);
  const open = (/** @type {string[][]} */ some, /** @type {boolean} */ state) =>
    setSwitched(
      (old) =>
        new Map([...old, ...some.map((names) => /** @type {const} */ ([keyOf(names), state]))]),
    );
  useEffect(() => open([chosen.slice(0, 1), chosen.slice(0, 2)], true), [keyOf(chosen)]);

  // A click keeps what is loaded. The timer and an edit load everything again.
  const known = useRef({ key: "", branches: /** @type {Branches} */ (new Map()) });
  const key = JSON.stringify([...switched]);
  const tree = useLoad(key, async (signal) => {
    const kept = known.current.key === key ? new Map() : known.current.branches;
    if (past) kept.set(keyOf([]), [{ names: [past], icon: "catalog" }]);
    known.current = { key, branches: await branches(isOpen, kept, signal) };
    return known.current.branches;
  });
  const shown = known.current.branches;
  const lines = useMemo(() => {
    /** @type {(names: string[], around?: string[]) => Line[]} */
    const below = (names, around) =>
      (shown.get(keyOf(names)) ?? []).flatMap((line) => {
        if (line.names.length === 3) return around?.length ? { ...line, around } : line;
        return [
          { ...line, isOpen: isOpen(line) },
          ...(isOpen(line) ? below(line.names, line.around) : []),
        ];
      });
    return below([]);
  }, [shown, switched]);

  const words = search.trim();
  const found = useSearch(words, past);

  const list = (/** @type {Line[]} */ some) =>
    html`<${Lines} key=${words} lines=${some} chosen=${chosen} open=${open} search=${search} />`;
  return html`<nav class="tree" aria-label="Tables">
    <${Search} text=${search} />
    ${words ? results(found, list) : loaded({ ...tree, data: shown.size ? lines : undefined }, list)}
  </nav>`;
}

/**
 * @param {ReturnType<typeof useSearch>} found
 * @param {(lines: Line[]) => import("../../core/view.js").View} list
 */
function results({ state, columnError, isSearching, isPart, isCut }, list) {
  const remarks = [
    isPart &&
      `Only the first ${count(COLUMNS_MAX)} columns are searched for a part of a name. ` +
        "Type the whole name to find other columns, but not their fields.",
    isCut && `Of the columns with this name, only the first ${count(LOOKUP_MAX)} were read.`,
    columnError && `The search of columns has failed: ${reason(columnError)}`,
  ].filter(Boolean);
  return loaded(state, ({ lines, total }) => [
    html`<p class="muted" role="status">
      ${counted(total, "table")}${isSearching && ", searching columns…"}
    </p>`,
    remarks.length > 0 && html`<p class="muted">${remarks.join(" ")}</p>`,
    total > 0 ? list(lines) : !isSearching && empty("No table or column has such a name."),
  ]);
}

/** @param {{text: string}} props */
function Search({ text }) {
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  useEffect(() => {
    const jump = (/** @type {KeyboardEvent} */ event) => {
      const target = /** @type {HTMLElement} */ (event.target);
      if (event.key !== "/" || target.closest("input, textarea, select, dialog")) return;
      event.preventDefault();
      input.current?.select();
    };
    addEventListener("keydown", jump);
    return () => removeEventListener("keydown", jump);
  }, []);
  const leave = (/** @type {KeyboardEvent} */ event) => {
    if (event.key !== "ArrowDown" && event.key !== "Enter") return;
    event.preventDefault();
    /** @type {HTMLElement | null} */ (document.querySelector("[role=tree]"))?.focus();
  };
  const type = onText((typed) => setQuery("search", typed));
  return html`<label class="search">
    ${icon("search")}
    <input type="search" ref=${input} value=${text} onInput=${type} onKeyDown=${leave}
      placeholder="Search tables, columns" aria-label="Search tables" spellcheck=${false} />
    ${!text && html`<kbd>/</kbd>`}
  </label>`;
}

/**
 * @param {object} props
 * @param {Line[]} props.lines
 * @param {string[]} props.chosen
 * @param {string} props.search
 * @param {(some: string[][], state: boolean) => void} props.open
 */
function Lines({ lines, chosen, search, open }) {
  const box = useRef(/** @type {HTMLElement | null} */ (null));
  const [top, setTop] = useState(0);
  const [cursor, setCursor] = useState(0);
  const chosenAt = useMemo(() => {
    const isSame = (/** @type {Line} */ { names }) =>
      names.length === chosen.length && names.every((part, at) => part === chosen[at]);
    return lines.findIndex(isSame);
  }, [lines, keyOf(chosen)]);
  const move = (/** @type {number} */ to) => {
    const [at, view] = [Math.max(0, Math.min(to, lines.length - 1)), box.current];
    setCursor(at);
    if (!view) return;
    view.scrollTop = Math.min(
      at * LINE,
      Math.max(view.scrollTop, (at + 2) * LINE - view.clientHeight),
    );
    setTop(view.scrollTop);
  };
  useLayoutEffect(() => {
    move(chosenAt >= 0 ? chosenAt : search ? 2 : cursor);
  }, [keyOf(chosen), chosenAt >= 0]);
  const address = (/** @type {Line} */ { names }) => link(["lake", ...names], { search });

  const press = (/** @type {KeyboardEvent} */ event) => {
    const [line, page] = [lines[cursor], Math.floor((box.current?.clientHeight ?? 0) / LINE)];
    if (!line) return;
    const parent = () =>
      lines.findLastIndex((one, at) => at < cursor && depthOf(one) < depthOf(line));
    /** @type {Record<string, () => void>} */
    const keys = {
      ArrowDown: () => move(cursor + 1),
      ArrowUp: () => move(cursor - 1),
      PageDown: () => move(cursor + page),
      PageUp: () => move(cursor - page),
      Home: () => move(0),
      End: () => move(lines.length),
      ArrowRight: () => (line.isOpen === false ? open([line.names], true) : move(cursor + 1)),
      ArrowLeft: () => (line.isOpen ? open([line.names], false) : parent() >= 0 && move(parent())),
      Enter: () => location.assign(address(line)),
    };
    if (!keys[event.key] || event.altKey) return;
    event.preventDefault();
    keys[event.key]();
  };

  const first = Math.max(0, Math.floor(top / LINE) - SPARE_LINES);
  const visible = lines.slice(first, first + Math.ceil(innerHeight / LINE) + 2 * SPARE_LINES);
  const drawn = visible.map((line, offset) => {
    const [at, depth] = [first + offset, depthOf(line)];
    const [full, outer] = [
      line.column ?? line.names[depth - 1],
      depth === 2 && line.around?.at(-1),
    ];
    const label = outer ? full.slice(outer.length + 1) : full;
    const style = { top: `${at * LINE}px`, marginLeft: `${line.around?.length ?? 0}em` };
    const toggle = () => {
      setCursor(at);
      if (line.isOpen !== undefined) open([line.names], !line.isOpen);
    };
    return html`<div role="treeitem" id="line-${at}" key=${at} aria-level=${depth}
      aria-expanded=${line.isOpen} aria-selected=${at === chosenAt}
      class=${at === cursor ? "cursor" : ""} style=${style}>
      <span class="twist" onClick=${toggle}>${line.isOpen !== undefined && icon("next")}</span>
      <a href=${address(line)} tabindex="-1" title=${full}>${icon(line.icon)}<span>${label}</span></a>
    </div>`;
  });
  return html`<div role="tree" ref=${box} tabindex="0" aria-label="Tables" onKeyDown=${press}
    aria-activedescendant="line-${cursor}" onScroll=${() => setTop(box.current?.scrollTop ?? 0)}>
    <div role="none" style=${{ height: `${lines.length * LINE}px` }}>${drawn}</div>
  </div>`;
}
