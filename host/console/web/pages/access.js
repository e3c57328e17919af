// The page Access: users, roles, groups of identity providers, their grants, and tokens.

import { useLoad, useRows } from "../core/load.js";
import { may, mayGrantAny } from "../core/rights.js";
import { link } from "../core/route.js";
import { isDenied, rows } from "../core/server.js";
import { granted, name, singleGrants, strings, text, whole } from "../core/sql.js";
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
  accountOf,
  changePassword,
  chooseDefaultRoles,
  createRole,
  createToken,
  createUser,
  grantActiveRole,
  grantPrivilege,
  grantRole,
  listed,
  loadRoles,
  remove,
  userText,
} from "./access/actions.js";

/** @import { Offer } from "../core/offer.js" */
/** @import { Row } from "../core/server.js" */
/** @import { User } from "./access/actions.js" */

/** The built-in roles that nobody can change. Only root can give or take the first two. */
const FIXED_ROLES = ["root", "cluster_admin", "db_admin", "user_admin", "security_admin"];
const isPowerful = (/** @type {string} */ role) => FIXED_ROLES.slice(0, 2).includes(role);
const needsGrant = () => !may("GRANT") && "This needs the privilege GRANT.";

/** Returns the reason against an action that only root may take, unless the user has that role. */
function useNeedsRoot() {
  const roles = useRows("SELECT ROLE_NAME FROM information_schema.applicable_roles").data;
  return roles?.every((row) => row.ROLE_NAME !== "root") && "Only the role root can do this.";
}

/** @param {{granted: string[], chosen?: string[]}} roles */
const roleBadges = ({ granted, chosen = granted }) =>
  granted.map((role) => badge(chosen.includes(role) ? role : `${role} (inactive)`));

/** @param {{user: string, offer: Offer}} props */
function Users({ user, offer }) {
  const state = useLoad("users", (signal) =>
    Promise.all([rows("SHOW ALL AUTHENTICATION", signal), loadRoles(signal)]),
  );
  if (isDenied(state.error)) return html`<${You} user=${user} offer=${offer} />`;
  const list = loaded(state, ([all, rolesOf]) =>
    grid(all, [
      [
        "User",
        ({ UserIdentity: id }) => anchor(userText(id), link(["access", "users", ...strings(id)])),
      ],
      [
        "Login",
        (row) => (row.Password === "Yes" ? muted("password") : badge("no password", "info")),
      ],
      ["Roles", (row) => roleBadges(rolesOf(accountOf(row.UserIdentity))), "wide"],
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
  const needsRoot = useNeedsRoot();
  const groups = loaded(useRows("SHOW EXTERNAL GROUPS"), (all) =>
    grid(
      all,
      [
        ["Group", (row) => anchor(row.Group, link(["access", "groups", row.Group])), "name"],
        ["Provider", (row) => muted(row.Integration ?? "")],
        ["Roles", (row) => roleBadges({ granted: listed(row.Roles) }), "wide"],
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
        ["", (row) => button("Drop", () => drop(row), "small danger", needsRoot), "actions"],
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
  const hasNoAccount = user.includes(":") && !may("GRANT");
  const obstacle = hasNoAccount && "Get your tokens from your identity provider.";
  const actions = button("New token", () => createToken(user), "small", obstacle);
  return card({ title: "Tokens", note, actions }, list);
}

/**
 * @param {{grantee?: string, user?: User, fixed?: string | false, offer: Offer}} props `grantee` is
 * quoted. Without it, the grants are the user's own. `fixed` is the reason why they cannot change
 */
function Grants({ grantee, user, fixed, offer }) {
  const isGroup = grantee?.startsWith("EXTERNAL");
  const needsRoot = useNeedsRoot();
  const againstRoles = fixed || needsGrant();
  const againstPrivileges = fixed || (!mayGrantAny() && "You have no privilege to pass on.");
  const revoke = (/** @type {Row} */ { Grants, Catalog }) => {
    const { role, revoke: statement } = granted(Grants);
    const script = Catalog ? `SET CATALOG ${name(Catalog)};\n${statement}` : statement;
    const title = `Revoke ${role ? `the role ${role}` : "this grant"}?`;
    const act = () => remove(title, "It ends with the next statement of each client.", script);
    const isLast = role === "root" && user?.account === account("root", "%");
    const obstacle = role
      ? (isLast && "The user root keeps this role.") ||
        againstRoles ||
        (isPowerful(role) && needsRoot)
      : againstPrivileges;
    return grantee && button("Revoke", act, "small danger", obstacle);
  };
  const describe = (/** @type {Row} */ row) => {
    const { what, role, passes } = granted(row.Grants);
    if (!role) return [mono(what), passes && badge("may pass it on", "info")];
    const isInactive = user?.chosen && !user.chosen.includes(role);
    return ["role ", badge(role), isInactive && badge("not active after a login", "warn")];
  };
  const state = useRows(
    grantee ? `SHOW GRANTS FOR ${grantee.replace(/^USER /, "")}` : "SHOW GRANTS",
  );
  /** @type {import("../parts/grid.js").Column<Row>[]} */
  const place = offer.hasCatalog ? [["Catalog", (row) => muted(row.Catalog)]] : [];
  const list = loaded(state, (all) =>
    grid(
      all
        .filter((row) => row.Grants)
        .flatMap((row) => singleGrants(row.Grants).map((Grants) => ({ ...row, Grants }))),
      [["Grant", describe, "wide"], ...place, ["", revoke, "actions"]],
      "Nothing is granted.",
    ),
  );
  const addRole = () => (user ? grantActiveRole(user) : grantRole(grantee));
  const actions = grantee && [
    user && button("Default roles…", () => chooseDefaultRoles(user), "small"),
    button("Grant a role", addRole, "small", againstRoles),
    !isGroup &&
      button("Grant a privilege", () => grantPrivilege(grantee, offer), "small", againstPrivileges),
  ];
  return card({ title: grantee ? "Grants" : "Your grants", note: fixed, actions }, list);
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
 * @param {{path: string[], own: string, offer: Offer}} props `own` is the one who is logged in
 */
function Grantee({ path: [kind, one, host = "%"], own, offer }) {
  const isUser = kind === "users";
  const keyword = isUser ? "USER" : kind === "roles" ? "ROLE" : "EXTERNAL GROUP";
  const quoted = `${keyword} ${isUser ? account(one, host) : text(one)}`;
  const words = isUser
    ? "Its grants and tokens go with it, and its sessions end."
    : "Its users lose its privileges.";
  const drop = () => remove(`Drop ${one}?`, words, `DROP ${quoted}`, link(["access", kind]));

  const state = useLoad(quoted, async (signal) => {
    if (!isUser) return null;
    const roles = (await loadRoles(signal))(account(one, host));
    return { name: one, account: account(one, host), isOwn: one === own, ...roles };
  });
  const needsRoot = useNeedsRoot();
  const isFixed = kind === "roles" && FIXED_ROLES.includes(one);
  const isBuiltIn = isFixed || quoted === "ROLE 'public'";
  const againstTakeover = state.data?.granted.some(isPowerful) && needsRoot;
  const againstDrop =
    (quoted === "USER 'root'@'%'" && "The user root cannot be dropped.") ||
    (isBuiltIn && "A built-in role cannot be dropped.") ||
    againstTakeover;
  const setPassword = () => changePassword(one, host, one === own);
  const actions = [
    isUser &&
      button("Set password", setPassword, "", one !== own && (needsGrant() || againstTakeover)),
    kind !== "groups" && may("GRANT") && button("Drop", drop, "danger", againstDrop),
  ];
  const fixed = isFixed && "This built-in role cannot be changed.";
  const above = kind[0].toUpperCase() + kind.slice(1);
  return [
    head({
      title: isUser ? userText(quoted) : one,
      note: may("GRANT") && againstDrop,
      path: [
        ["Access", link(["access"])],
        [above, link(["access", kind])],
      ],
      actions,
    }),
    loaded(
      state,
      (user) => html`<${Grants} grantee=${quoted} user=${user} fixed=${fixed} offer=${offer} />`,
    ),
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
    return html`<div class="page"><${Grantee} path=${path} own=${user} offer=${offer} /></div>`;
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
