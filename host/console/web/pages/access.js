// The page Access: users, roles, groups of identity providers, their grants, and tokens.

import { useLoad, useRows } from "../core/load.js";
import { may } from "../core/rights.js";
import { link } from "../core/route.js";
import { isDenied, rows } from "../core/server.js";
import { granted, name, strings, text, whole } from "../core/sql.js";
import { html } from "../core/view.js";
import {
  anchor,
  badge,
  button,
  card,
  head,
  loaded,
  mono,
  muted,
  tabs,
  when,
} from "../parts/basics.js";
import { grid } from "../parts/grid.js";
import {
  account,
  changePassword,
  createRole,
  createToken,
  createUser,
  grantPrivilege,
  grantRole,
  remove,
} from "./access/actions.js";

/** @import { Offer } from "../core/offer.js" */
/** @import { Row } from "../core/server.js" */

/** @param {string[]} roles */
const roleBadges = (roles) => roles.map((role) => badge(role));

/**
 * Returns the name of a user, with its host unless that is any.
 * @param {string} identity such as `'ada'@'%'`
 */
function userText(identity) {
  const [user, host] = strings(identity);
  return host === "%" ? user : `${user}@${host}`;
}

/** @param {{user: string, offer: Offer}} props */
function Users({ user, offer }) {
  const state = useLoad("users", (signal) =>
    Promise.all([
      rows("SHOW ALL AUTHENTICATION", signal),
      rows("SELECT * FROM sys.role_edges", signal),
    ]),
  );
  if (isDenied(state.error)) return html`<${You} user=${user} offer=${offer} />`;
  const list = loaded(state, ([all, edges]) =>
    grid(all, [
      [
        "User",
        ({ UserIdentity: id }) => anchor(userText(id), link(["access", "users", ...strings(id)])),
      ],
      [
        "Login",
        (row) => (row.Password === "Yes" ? muted("password") : badge("no password", "info")),
      ],
      [
        "Roles",
        (row) =>
          roleBadges(
            edges.filter((edge) => edge.TO_USER === row.UserIdentity).map((edge) => edge.FROM_ROLE),
          ),
        "wide",
      ],
    ]),
  );
  const note = "People who log in through an identity provider need no user here.";
  return card(
    { title: "Users", note, actions: may("GRANT") && button("New user", createUser, "small") },
    list,
  );
}

function Roles() {
  const list = loaded(useRows("SHOW ROLES"), (all) =>
    grid(all, [
      ["Role", (row) => anchor(row.Name, link(["access", "roles", row.Name]))],
      [
        "Kind",
        (row) =>
          badge(row.Builtin === "true" ? "built in" : "own", row.Builtin === "true" ? "" : "info"),
      ],
      ["Comment", (row) => muted(row.Comment), "wide"],
    ]),
  );
  return card(
    { title: "Roles", actions: may("GRANT") && button("New role", createRole, "small") },
    list,
  );
}

function Groups() {
  const groups = loaded(useRows("SHOW EXTERNAL GROUPS"), (all) =>
    grid(
      all,
      [
        ["Group", (row) => anchor(row.Group, link(["access", "groups", row.Group])), "name"],
        ["Provider", (row) => muted(row.Integration ?? "")],
        ["Roles", (row) => roleBadges(row.Roles.split(", ").filter(Boolean)), "wide"],
      ],
      "No group has a role.",
    ),
  );
  const drop = (/** @type {Row} */ { Name }) =>
    remove(
      `Drop the provider ${Name}?`,
      "Its users can no longer log in.",
      `DROP SECURITY INTEGRATION ${name(Name)}`,
    );
  const template =
    'CREATE SECURITY INTEGRATION company PROPERTIES (\n  "type" = "oauth2",\n' +
    '  "required_issuer" = "https://login.example.com",\n  "required_audience" = "quorate",\n' +
    '  "client_id" = "quorate"\n)';
  const integrations = loaded(useRows("SHOW SECURITY INTEGRATIONS"), (all) =>
    grid(
      all,
      [
        ["Name", (row) => html`<b>${row.Name}</b>`],
        ["Type", (row) => badge(row.Type)],
        ["Issuer", (row) => row.Issuer, "wide"],
        ["Keys", (row) => muted(row.Keys), "name minor"],
        ["", (row) => button("Drop", () => drop(row), "small danger"), "actions"],
      ],
      "There is no identity provider.",
    ),
  );
  const note = "Whoever logs in through an identity provider gets the roles of their groups.";
  const add = html`<a class="button small" href=${link(["sql"], { text: template })}>Add in SQL</a>`;
  return [
    card(
      { title: "Groups", note, actions: may("GRANT") && button("Map a group", grantRole, "small") },
      groups,
    ),
    card({ title: "Identity providers", actions: add }, integrations),
  ];
}

/** @param {{user: string}} props */
function Tokens({ user }) {
  const revoke = (/** @type {Row} */ { Id }) =>
    remove(
      `Revoke the token ${Id}?`,
      "Programs that use it can no longer log in.",
      `DROP TOKEN ${whole(Id)}`,
    );
  const list = loaded(useRows("SHOW TOKENS"), (all) =>
    grid(
      all,
      [
        ["Id", (row) => row.Id],
        ["User", (row) => html`<b>${userText(row.User)}</b>`],
        ["Comment", (row) => [muted(row.Comment), row.Roles && badge(`only ${row.Roles}`)], "wide"],
        ["Created", (row) => when(row.CreatedAt), "minor"],
        ["Expires", (row) => (row.ExpiresAt ? when(row.ExpiresAt) : "never"), "titled"],
        ["", (row) => button("Revoke", () => revoke(row), "small danger"), "actions"],
      ],
      "There is no token.",
    ),
  );
  const note = "Programs log in with a token instead of a password.";
  const actions = button("New token", () => createToken(user), "small");
  return card({ title: "Tokens", note, actions }, list);
}

/**
 * @param {{grantee?: string, offer: Offer}} props `grantee` is quoted. Without it, the grants are
 * the user's own
 */
function Grants({ grantee, offer }) {
  const isGroup = grantee?.startsWith("EXTERNAL");
  const revoke = (/** @type {Row} */ { Grants, Catalog }) => {
    const settings = Catalog ? [`SET CATALOG ${name(Catalog)}`] : [];
    remove(
      "Revoke this grant?",
      "It ends with the next statement of each client.",
      granted(Grants).revoke,
      { settings },
    );
  };
  const describe = (/** @type {Row} */ row) => {
    const { what, passes } = granted(row.Grants);
    const shown = what.startsWith("'") ? ["roles ", roleBadges(strings(what))] : mono(what);
    return [shown, passes && badge("may pass it on", "info")];
  };
  const state = useRows(
    grantee ? `SHOW GRANTS FOR ${grantee.replace(/^USER /, "")}` : "SHOW GRANTS",
  );
  /** @type {import("../parts/grid.js").Column<Row>[]} */
  const place = offer.hasCatalog ? [["Catalog", (row) => muted(row.Catalog)]] : [];
  const list = loaded(state, (all) =>
    grid(
      all.filter((row) => row.Grants),
      [
        ["Grant", describe, "wide"],
        ...place,
        ["", (row) => grantee && button("Revoke", () => revoke(row), "small danger"), "actions"],
      ],
      "Nothing is granted.",
    ),
  );
  const actions = grantee && [
    button("Grant a role", () => grantRole(grantee), "small"),
    !isGroup && button("Grant a privilege", () => grantPrivilege(grantee, offer), "small"),
  ];
  return card({ title: grantee ? "Grants" : "Your grants", actions }, list);
}

/** @param {{user: string, offer: Offer}} props */
function You({ user, offer }) {
  const [row] = useRows("SELECT CURRENT_USER() AS account, CURRENT_ROLE() AS roles").data ?? [];
  const isLocal = row && !user.includes(":");
  const change = () => changePassword(user, strings(row.account)[1], true);
  const actions = isLocal && button("Change password", change, "small");
  return [
    card({ title: `You are ${user}`, note: row && `Active roles: ${row.roles}`, actions }),
    html`<${Grants} offer=${offer} />`,
  ];
}

/**
 * The view of one user, role or group.
 * @param {string[]} path
 * @param {string} user the name of the one who is logged in
 * @param {Offer} offer
 */
function grantee([kind, one, host = "%"], user, offer) {
  const isUser = kind === "users";
  const keyword = isUser ? "USER" : kind === "roles" ? "ROLE" : "EXTERNAL GROUP";
  const quoted = `${keyword} ${isUser ? account(one, host) : text(one)}`;
  const words = isUser
    ? "Its grants and tokens go with it, and its sessions end."
    : "Its users lose its privileges.";
  const drop = () =>
    remove(`Drop ${one}?`, words, `DROP ${quoted}`, { after: link(["access", kind]) });
  const actions = [
    isUser && button("Set password", () => changePassword(one, host, one === user)),
    kind !== "groups" && may("GRANT") && button("Drop", drop, "danger"),
  ];
  const above = kind[0].toUpperCase() + kind.slice(1);
  return [
    head({
      title: isUser ? userText(quoted) : one,
      path: [
        ["Access", link(["access"])],
        [above, link(["access", kind])],
      ],
      actions,
    }),
    html`<${Grants} grantee=${quoted} offer=${offer} />`,
  ];
}

/** @type {[string, (props: {user: string, offer: Offer}) => unknown][]} */
const SECTIONS = [
  ["Users", Users],
  ["Roles", Roles],
  ["Groups", Groups],
  ["Tokens", Tokens],
  ["You", You],
];

/** @param {import("../main.js").Place} place */
export function Access({ path, user, offer }) {
  if (path.length > 1 && ["users", "roles", "groups"].includes(path[0])) {
    return html`<div class="page">${grantee(path, user, offer)}</div>`;
  }
  const [chosen, Section] =
    SECTIONS.find(([label]) => label.toLowerCase() === path[0]) ?? SECTIONS[0];
  const href = (/** @type {string} */ label) => link(["access", label.toLowerCase()]);
  return html`<div class="page">
    ${head({ title: "Access" })}
    ${tabs(SECTIONS.map(([label]) => ({ label, href: href(label), isCurrent: label === chosen })))}
    <${Section} user=${user} offer=${offer} />
  </div>`;
}
