// The views of the whole lake, of a catalog and of a database.

import { bytes, count } from "../../core/format.js";
import { useLoad, useRows } from "../../core/load.js";
import { may, momentOf } from "../../core/rights.js";
import { link } from "../../core/route.js";
import { rows } from "../../core/server.js";
import { name } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { ask } from "../../parts/ask.js";
import { anchor, badge, button, card, head, loaded, muted, when } from "../../parts/basics.js";
import { sqlCode } from "../../parts/code.js";
import { grid } from "../../parts/grid.js";
import { Feed } from "../changes/feed.js";
import { Properties, Rules } from "./definition.js";
import { Engines } from "./engines.js";
import { catalogs, databases, INTERNAL, lakeLink, named, OF_USERS } from "./names.js";
import { newCatalog } from "./new-catalog.js";
import { newTable } from "./new-table.js";
import { ClusterProblems, Totals } from "./totals.js";
import { pastActions, travelButton } from "./travel.js";

/** The number of tables that the view of a database lists. The tree has all. */
const TABLES_MAX = 200;

/** @param {string} catalog */
function createDatabase(catalog) {
  ask({
    title: `New database in ${catalog}`,
    verb: "Create database",
    fields: [{ key: "name", label: "Name" }],
    statement: (values) => `CREATE DATABASE ${name(catalog, values.name)}`,
    done: "The database was created",
  });
}

/** @param {AbortSignal} signal */
async function overview(signal) {
  const describe = async (/** @type {Record<string, string>} */ { Catalog, Type, Comment }) => {
    const from = name(Catalog, "information_schema", "tables");
    // The tables of a service beside the catalog are no sign that the lake is in use.
    const where = `${OF_USERS} AND ENGINE <> 'MODULE'`;
    const some = await rows(`SELECT TABLE_NAME FROM ${from} WHERE ${where} LIMIT 1`, signal);
    const inner = await databases(Catalog, signal);
    return {
      name: Catalog,
      type: Type,
      comment: Comment,
      databases: inner,
      hasTables: some.length > 0,
    };
  };
  return Promise.all((await catalogs(signal)).map(describe));
}

/** @param {Awaited<ReturnType<typeof overview>>} all */
function welcome(all) {
  const catalog = all.find((one) => one.name !== INTERNAL);
  const [lake, shop] = [catalog?.name ?? "lake", catalog?.databases[0] ?? "shop"];
  const table = `CREATE TABLE ${name(lake, shop, "orders")} (id BIGINT NOT NULL, total DOUBLE)`;
  const denial =
    !may("CREATE EXTERNAL CATALOG") && "This needs the privilege CREATE EXTERNAL CATALOG.";
  /** @type {[string, unknown, unknown][]} */
  const steps = [
    ["Create a catalog", catalog, button("New catalog", newCatalog, "primary", denial)],
    [
      "Create a database",
      catalog?.databases.length,
      button("New database", () => createDatabase(lake), "primary"),
    ],
    [
      "Create a table, here or with an engine",
      false,
      [
        sqlCode(table),
        html`<div class="actions">
          ${button("New table", () => newTable([lake, shop]), "primary")}
          <a class="button" href=${link(["sql"], { text: table })}>Open in SQL</a>
        </div>`,
      ],
    ],
  ];
  const next = steps.findIndex(([, isDone]) => !isDone);
  const items = steps.map(
    ([title, , action], at) =>
      html`<li class=${at < next ? "done" : ""}><h3>${title}</h3>${at === next && action}</li>`,
  );
  const actions = catalog && !denial && button("New catalog", newCatalog);
  const note = "There is no table yet, or none on which you have a privilege.";
  return [
    head({ title: "Welcome to Quorate", note, actions }),
    card({ title: "Three steps to the first table" }, html`<ol class="steps">${items}</ol>`),
    catalog && html`<${Engines} names=${[lake]} />`,
  ];
}

export function Home() {
  const state = useLoad("lake", overview);
  return loaded(state, (all) => {
    if (!all.some((one) => one.hasTables)) return welcome(all);
    const list = grid(all, [
      ["Catalog", (one) => anchor(one.name, lakeLink(one.name))],
      ["Type", (one) => badge(one.type)],
      ["Databases", (one) => count(one.databases.length), "number"],
      [
        "Comment",
        (one) =>
          muted(
            one.name === INTERNAL
              ? "StarRocks' own tables. Iceberg clients do not see them."
              : one.comment,
          ),
        "wide minor",
      ],
      ["", (one) => one.name !== INTERNAL && travelButton(one.name, "small"), "actions"],
    ]);
    return [
      head({
        title: "Lake",
        actions: may("CREATE EXTERNAL CATALOG") && button("New catalog", newCatalog),
      }),
      html`<${ClusterProblems} /><${Totals} />`,
      card({ title: "Catalogs" }, list),
      card(
        { title: "Latest changes", actions: anchor("All changes", link(["changes"])) },
        html`<${Feed} size=${8} isFixed />`,
      ),
    ];
  });
}

/** @param {{names: string[], isBranch: boolean}} props */
export function Catalog({ names, isBranch }) {
  const [catalog] = names;
  const isIceberg = catalog !== INTERNAL;
  const state = useLoad(catalog, (signal) => databases(catalog, signal));
  const actions = [
    !isBranch && pastActions(names),
    may("CREATE DATABASE", names) && button("New database", () => createDatabase(catalog)),
  ];
  const list = (/** @type {string[]} */ all) =>
    grid(
      all,
      [["Database", (one) => anchor(one, lakeLink(catalog, one)), "wide"]],
      "There is no database.",
    );
  return [
    head({ title: catalog, path: [["Catalogs", lakeLink()]], actions }),
    loaded(state, (all) => [
      card({ title: "Databases" }, list(all)),
      isIceberg &&
        !momentOf(catalog).moment &&
        html`<${Properties} names=${names} /><${Rules} names=${names} />`,
      isIceberg && html`<${Engines} names=${names} />`,
    ]),
  ];
}

/** @param {{names: string[], isBranch: boolean}} props */
export function Database({ names, isBranch }) {
  const [catalog, database] = names;
  const isIceberg = catalog !== INTERNAL;
  const state = useRows(
    `SELECT * FROM ${name(catalog, "information_schema", "tables")} ` +
      `WHERE ${named({ TABLE_SCHEMA: database })} LIMIT ${TABLES_MAX}`,
  );
  const list = loaded(state, (all) =>
    grid(
      all,
      [
        ["Table", (row) => anchor(row.TABLE_NAME, lakeLink(...names, row.TABLE_NAME))],
        ["Comment", (row) => muted(row.TABLE_COMMENT), "wide minor"],
        ["Rows", (row) => count(row.TABLE_ROWS), "number"],
        ["Size", (row) => bytes(row.DATA_LENGTH), "number"],
        ["Changed", (row) => when(row.UPDATE_TIME), "minor"],
      ],
      "There is no table.",
    ),
  );
  const note = state.data?.length === TABLES_MAX && `The first ${TABLES_MAX}. The tree has all.`;
  /** @type {[string, string][]} */
  const path = [
    ["Catalogs", lakeLink()],
    [catalog, lakeLink(catalog)],
  ];
  return [
    head({
      title: database,
      path,
      actions: [
        !isBranch && pastActions(names),
        isIceberg && may("CREATE TABLE", names) && button("New table", () => newTable(names)),
      ],
    }),
    card({ title: "Tables", note }, list),
    isIceberg && html`<${Properties} names=${names} />`,
    isIceberg && !momentOf(catalog).moment && html`<${Rules} names=${names} />`,
  ];
}
