// The dialogs that change users, roles, grants and tokens.

import { basic, logIn } from "../../core/login.js";
import { objects, rows, run, session } from "../../core/server.js";
import { name, strings, text, whole } from "../../core/sql.js";
import { html } from "../../core/view.js";
import { ask } from "../../parts/ask.js";
import { notice } from "../../parts/basics.js";
import { code } from "../../parts/code.js";

/** @import { Field, Values } from "../../parts/ask.js" */

const ON_TABLES = [
  "SELECT",
  "SELECT, INSERT, UPDATE, DELETE",
  "INSERT",
  "UPDATE",
  "DELETE",
  "ALTER",
  "DROP",
  "ALL",
];
const BUNDLES = ["READER", "WRITER"];
const BUNDLES_HINT =
  "A reader reads all tables and views, also later ones. A writer also creates, changes and drops them.";
const ON_VIEWS = ["SELECT", "ALTER", "DROP", "ALL"];
const ON_SYSTEM = ["OPERATE", "PLUGIN", "FILE", "SECURITY", "REPOSITORY", "BACKUP", "USE MODULE"];

/**
 * The kinds of objects: their words in GRANT, the number of parts of their names, their privileges.
 * @type {Record<string, [string, number, string[]]>}
 */
const HOST_OBJECTS = {
  "A module": ["MODULE", 0, ["USE MODULE"]],
  "The cluster": ["SYSTEM", 0, ON_SYSTEM],
};

/** @type {typeof HOST_OBJECTS} the same while the catalog is active */
const CATALOG_OBJECTS = {
  "A table": ["TABLE", 3, ON_TABLES],
  "All tables of a database": ["ALL TABLES IN DATABASE", 2, ON_TABLES],
  "Everything in a database": ["DATABASE", 2, BUNDLES],
  "Everything in a catalog": ["CATALOG", 1, BUNDLES],
  "A view": ["VIEW", 3, ON_VIEWS],
  "All views of a database": ["ALL VIEWS IN DATABASE", 2, ON_VIEWS],
  "A materialized view": ["MATERIALIZED VIEW", 3, ["SELECT", "ALTER", "DROP", "REFRESH", "ALL"]],
  "A database": [
    "DATABASE",
    2,
    ["CREATE TABLE", "CREATE VIEW", "CREATE MATERIALIZED VIEW", "ALTER", "DROP", "ALL"],
  ],
  "A catalog": ["CATALOG", 1, ["USAGE", "CREATE DATABASE", "ALTER", "DROP", "ALL"]],
  ...HOST_OBJECTS,
  "The cluster": ["SYSTEM", 0, [...ON_SYSTEM, "CREATE EXTERNAL CATALOG", "MAINTAIN"]],
};

/**
 * @param {string} user
 * @param {string} host
 */
export const account = (user, host) => `${text(user)}@${text(host)}`;

/** @param {string} identity as the server writes it */
export function accountOf(identity) {
  const [user, host] = strings(identity);
  return account(user, host);
}

/**
 * Returns the name of a user, with its host unless that is any.
 * @param {string} identity such as `'ada'@'%'`
 */
export function userText(identity) {
  const [user, host] = strings(identity);
  return host === "%" ? user : `${user}@${host}`;
}

/** @param {string} typed `ada`, or `ada@10.1.%` */
function typedAccount(typed) {
  const at = typed.lastIndexOf("@");
  return at < 0 ? account(typed, "%") : account(typed.slice(0, at), typed.slice(at + 1));
}

/** Returns the names to suggest. Those who may not list them get none. */
const roleNames = async () => (await rows("SHOW ROLES").catch(() => [])).map((row) => row.Name);

const userNames = async () =>
  (await rows("SHOW USERS").catch(() => [])).map((row) => userText(row.User));

/**
 * Returns a lookup of each user's roles. Without `chosen` ones, all are active after a login.
 * @param {AbortSignal} signal
 */
export async function loadRoles(signal) {
  const [edges, choices] = await Promise.all([
    rows("SELECT * FROM sys.role_edges WHERE TO_USER IS NOT NULL", signal),
    rows("SELECT * FROM sys.default_roles", signal),
  ]);
  const holders = edges.map((edge) => accountOf(edge.TO_USER));
  const chosen = new Map(choices.map((row) => [accountOf(row.USER), listed(row.ROLES)]));
  /** @param {string} user quoted, with its host */
  return (user) => ({
    granted: edges.filter((_, at) => holders[at] === user).map((edge) => edge.FROM_ROLE),
    chosen: chosen.get(user),
  });
}

/** @param {string} roles */
export const listed = (roles) => roles.split(", ").filter(Boolean);

/**
 * @param {string} user quoted, with its host
 * @param {string[]} [roles] none for all, also later ones
 */
const setDefaults = (user, roles) =>
  `SET DEFAULT ROLE ${roles ? roles.map(text).join(", ") || "NONE" : "ALL"} TO ${user}`;

/**
 * Asks before a statement that takes something away.
 * @param {string} title begins with the verb
 * @param {string} words
 * @param {string} statement
 * @param {string} [after] the address to go to
 */
export function remove(title, words, statement, after) {
  const [verb] = title.split(" ");
  ask({
    title,
    // A privilege can be granted again, but what is dropped does not come back.
    ...(statement.startsWith("DROP") ? { loss: () => words } : { text: words }),
    verb,
    destroys: true,
    statement: () => statement,
    act: after ? () => run(statement).then(() => void location.assign(after)) : undefined,
    done: "Done",
  });
}

/**
 * Returns the field for the user's password, and the header that it gives. The server lets no token
 * change the password, default roles or tokens of its own account, and the session is a token.
 * @param {string} user
 * @param {(values: Values) => boolean} isOwn
 */
function proof(user, isOwn) {
  const shown = (/** @type {Values} */ values) =>
    Boolean(session.value?.token) && !user.includes(":") && isOwn(values);
  const hint = "Empty only if you have none.";
  /** @type {Field} */
  const field = {
    key: "own",
    label: "Your present password",
    type: "password",
    optional: true,
    hint,
    shown,
  };
  const authorization = (/** @type {Values} */ values) =>
    shown(values) ? basic(user, values.own) : undefined;
  return { field, authorization };
}

export async function createUser() {
  const statement = (/** @type {Values} */ { user, password, role }) => {
    const create = `CREATE USER ${typedAccount(user)} IDENTIFIED BY ${text(password)}`;
    // DEFAULT ROLE alone would leave each later role inactive.
    return role
      ? `${create} DEFAULT ROLE ${text(role)};\n${setDefaults(typedAccount(user))}`
      : create;
  };
  ask({
    title: "New user",
    verb: "Create user",
    fields: [
      { key: "user", label: "Name" },
      { key: "password", label: "Password", type: "password" },
      { key: "role", label: "Role", optional: true, suggestions: await roleNames() },
    ],
    statement,
    done: "The user was created",
  });
}

/**
 * @param {string} user
 * @param {string} host
 * @param {boolean} isOwn true if the session of this page ends with the old password
 */
export function changePassword(user, host, isOwn) {
  const statement = (/** @type {Values} */ { password }) =>
    `SET PASSWORD FOR ${account(user, host)} = PASSWORD(${text(password)})`;
  const { field, authorization } = proof(user, () => isOwn);
  ask({
    title: `Set the password of ${user}`,
    text: "Clients need the new password from their next login on.",
    verb: "Set password",
    fields: [
      field,
      { key: "password", label: "New password", type: "password" },
      { key: "again", label: "The same again", type: "password" },
    ],
    statement,
    act: async (values) => {
      if (values.password !== values.again) throw new Error("The two passwords differ.");
      await run(statement(values), { authorization: authorization(values) });
      if (isOwn) await logIn(user, values.password);
      return null;
    },
    done: "The password was set",
  });
}

export function createRole() {
  ask({
    title: "New role",
    verb: "Create role",
    fields: [
      { key: "role", label: "Name" },
      { key: "comment", label: "Comment", optional: true },
    ],
    statement: ({ role, comment }) =>
      `CREATE ROLE ${name(role)}${comment && ` COMMENT ${text(comment)}`}`,
    done: "The role was created",
  });
}

/** @param {string} own the name of the one who is logged in */
export async function createToken(own) {
  const { field, authorization } = proof(own, ({ user }) => [own, ""].includes(user));
  ask({
    title: "New token",
    verb: "Create token",
    fields: [
      {
        key: "user",
        label: "User",
        optional: true,
        hint: "You, if this is empty.",
        suggestions: await userNames(),
      },
      { key: "days", label: "Days until it expires", type: "number", value: "90", optional: true },
      { key: "comment", label: "Comment", optional: true },
      field,
    ],
    authorization,
    statement: ({ user, days, comment }) =>
      [
        "CREATE TOKEN",
        user && `FOR ${typedAccount(user)}`,
        days && `EXPIRES IN ${whole(days)} DAYS`,
        comment && `COMMENT ${text(comment)}`,
      ]
        .filter(Boolean)
        .join(" "),
    done: "The token was created",
    result: (result) => [
      code(objects(result)[0].Token),
      notice("warn", "Copy it now. It is not shown again."),
    ],
  });
}

/** @param {string} [grantee] a quoted role or group. Without it, the dialog asks for a group */
export async function grantRole(grantee) {
  const group = { key: "group", label: "Group", hint: "As the tokens of the provider name it." };
  ask({
    title: grantee ? "Grant a role" : "Map a group to a role",
    verb: "Grant",
    fields: [
      ...(grantee ? [] : [group]),
      { key: "role", label: "Role", suggestions: await roleNames() },
    ],
    statement: (values) =>
      `GRANT ${text(values.role)} TO ${grantee ?? `EXTERNAL GROUP ${text(values.group)}`}`,
    done: "The role was granted",
  });
}

/**
 * @typedef {object} User
 * @property {string} name
 * @property {string} account quoted, with its host
 * @property {boolean} isOwn
 * @property {string[]} granted
 * @property {string[]} [chosen] the default roles, unless all roles are
 */

/**
 * Grants a role, and adds it to the default roles if the user has chosen some.
 * @param {User} user
 */
export async function grantActiveRole(user) {
  const { field, authorization } = proof(user.name, () => user.isOwn && Boolean(user.chosen));
  ask({
    title: "Grant a role",
    verb: "Grant",
    fields: [{ key: "role", label: "Role", suggestions: await roleNames() }, field],
    statement: ({ role }) => `GRANT ${text(role)} TO USER ${user.account}`,
    plan: async (grant, signal, { role }) => {
      const { chosen } = (await loadRoles(signal))(user.account);
      const isActive = !chosen || chosen.includes(role);
      const script = isActive
        ? grant
        : `${grant};\n${setDefaults(user.account, [...chosen, role])}`;
      return { statement: script, basis: script };
    },
    authorization,
    done: "The role was granted",
  });
}

/** @param {User} user */
export function chooseDefaultRoles({ name, account, isOwn, granted, chosen }) {
  const [all, some] = ["All roles, also later ones", "Only the chosen roles"];
  const { field, authorization } = proof(name, () => isOwn);
  /** @type {Field["lines"]} */
  const lines = (value, set) => {
    const isChosen = (/** @type {string} */ role) => listed(value).includes(role);
    return granted.map((role) => {
      const toggle = () =>
        set(granted.filter((one) => isChosen(one) !== (one === role)).join(", "));
      return html`<label><input type="checkbox" checked=${isChosen(role)} onChange=${toggle} />${role}</label>`;
    });
  };
  ask({
    title: `Default roles of ${name}`,
    text: "The other roles need SET ROLE in each session.",
    verb: "Set default roles",
    fields: [
      {
        key: "kind",
        label: "Active after a login",
        choices: [all, some],
        value: chosen ? some : all,
      },
      {
        key: "roles",
        label: "Roles",
        value: (chosen ?? granted).join(", "),
        optional: true,
        lines,
        shown: ({ kind }) => kind === some,
      },
      field,
    ],
    authorization,
    statement: ({ kind, roles }) => setDefaults(account, kind === some ? listed(roles) : undefined),
    plan: async (_, signal) => {
      const present = (await loadRoles(signal))(account);
      const basis = JSON.stringify([present.granted, present.chosen]);
      const isShown = basis === JSON.stringify([granted, chosen]);
      return { basis, refusal: !isShown && "These roles have changed. Open this dialog again." };
    },
    done: "The default roles were set",
  });
}

/**
 * @param {string} grantee quoted, with its keyword
 * @param {import("../../core/offer.js").Offer} offer
 */
export function grantPrivilege(grantee, { hasCatalog, modules }) {
  const kinds = hasCatalog ? CATALOG_OBJECTS : HOST_OBJECTS;
  /** @type {Field} */
  const module = {
    key: "module",
    label: "Module",
    suggestions: modules.map((one) => one.name),
    shown: ({ on }) => on === "A module",
  };
  /** @type {Field[]} */
  const parts = ["Catalog", "Database", "Name"].map((label, at) => {
    return { key: label, label, shown: ({ on }) => at < kinds[on][1] };
  });
  /** @type {Field[]} */
  const privileges = Object.entries(kinds).map(([key, [, , choices]]) => {
    const hint = choices === BUNDLES ? BUNDLES_HINT : undefined;
    return { key, label: "Privileges", choices, hint, shown: ({ on }) => on === key };
  });
  ask({
    title: "Grant a privilege",
    verb: "Grant",
    fields: [
      { key: "on", label: "On", choices: Object.keys(kinds) },
      module,
      ...parts,
      ...privileges,
    ],
    statement: (values) => {
      const [words, length] = kinds[values.on];
      const named = module.shown?.(values) ? [module] : parts.slice(0, length);
      const names = named.map(({ key }) => values[key]);
      return `GRANT ${values[values.on]} ON ${`${words} ${name(...names)}`.trim()} TO ${grantee}`;
    },
    done: "The privilege was granted",
  });
}

/**
 * @param {"TABLE" | "VIEW"} type
 * @param {string[]} names
 */
export async function grantOn(type, names) {
  const [roles, users] = await Promise.all([roleNames(), userNames()]);
  ask({
    title: `Grant a privilege on ${names.join(".")}`,
    verb: "Grant",
    fields: [
      { key: "privileges", label: "Privileges", choices: type === "VIEW" ? ON_VIEWS : ON_TABLES },
      { key: "to", label: "To", choices: ["A role", "A user"] },
      { key: "role", label: "Role", suggestions: roles, shown: ({ to }) => to === "A role" },
      { key: "user", label: "User", suggestions: users, shown: ({ to }) => to === "A user" },
    ],
    statement: ({ privileges, to, role, user }) => {
      const grantee = to === "A role" ? `ROLE ${text(role)}` : `USER ${typedAccount(user)}`;
      return `GRANT ${privileges} ON ${type} ${name(...names)} TO ${grantee}`;
    },
    done: "The privilege was granted",
  });
}
