// Builds statements, and reads those that the server prints.

/**
 * Returns a name, or a full name from its parts, in backticks.
 * @param {...string} parts
 */
export function name(...parts) {
  return parts.map((part) => `\`${part.replaceAll("`", "``")}\``).join(".");
}

/** @type {Record<string, string>} */
const ESCAPES = { "\0": "0", "\n": "n", "\r": "r", "\t": "t", "\x1a": "Z", "\\": "\\", "'": "'" };

/**
 * Returns a string literal.
 * @param {string} value
 */
export function text(value) {
  return `'${[...value].map((char) => (ESCAPES[char] ? `\\${ESCAPES[char]}` : char)).join("")}'`;
}

/**
 * Returns a whole number for a statement.
 * @param {string | number} value
 */
export function whole(value) {
  if (!/^\d+$/.test(String(value))) throw new Error(`'${value}' is not a whole number`);
  return String(value);
}

/**
 * Returns a pattern for LIKE that finds `part` anywhere.
 * @param {string} part
 */
export function containing(part) {
  return text(`%${part.replace(/[\\%_]/g, "\\$&")}%`);
}

/**
 * Returns a list of properties in parentheses.
 * @param {Record<string, string>} values
 */
export function properties(values) {
  const pairs = Object.entries(values).map(([key, value]) => `${text(key)} = ${text(value)}`);
  return `(${pairs.join(", ")})`;
}

/** @typedef {"comment" | "string" | "name" | "number" | "word" | "space" | "sign"} Kind */
/** @typedef {{kind: Kind, text: string}} Token */

const TOKEN = new RegExp(
  [
    /(?<comment>(?:--(?=[\p{White_Space}\p{Cc}]|$)|#)[^\n]*|\/\*.*?(?:\*\/|$))/u,
    /(?<string>'(?:[^'\\]+|\\.|'')*'?|"(?:[^"\\]+|\\.|"")*"?)/,
    /(?<name>`(?:[^`]+|``)*`?)/,
    /(?<number>\d+(?:\.\d+)?\b)/,
    /(?<word>[\w$]+)/,
    /(?<space>\s+)/,
    /(?<sign>.)/,
  ]
    .map((part) => part.source)
    .join("|"),
  "gsu",
);

/**
 * Splits a text into tokens, which together are the text.
 * @param {string} source
 * @returns {Token[]}
 */
export function tokens(source) {
  return [...source.matchAll(TOKEN)].map((match) => {
    const [kind] = Object.entries(match.groups ?? {}).find(([, found]) => found) ?? ["sign"];
    return { kind: /** @type {Kind} */ (kind), text: match[0] };
  });
}

/** @param {Token} token */
const counts = (token) => token.kind !== "space" && token.kind !== "comment";

/** @param {Token[]} some */
const joined = (some) => some.map((token) => token.text).join("");

/**
 * Returns the content of a string literal.
 * @param {string} literal
 */
function unquoted(literal) {
  const quote = literal[0];
  const escaped = new RegExp(`\\\\(.)|${quote}${quote}`, "gs");
  const plain = (/** @type {string} */ code) =>
    Object.keys(ESCAPES).find((char) => ESCAPES[char] === code) ?? code;
  return literal.slice(1, -1).replace(escaped, (_, code) => (code ? plain(code) : quote));
}

/**
 * Returns the contents of the string literals in a text, such as name and host of `'ada'@'%'`.
 * @param {string} source
 */
export function strings(source) {
  const literals = tokens(source).filter((token) => token.kind === "string");
  return literals.map((token) => unquoted(token.text));
}

/**
 * Returns the statements of a script, without the comments before each.
 * @param {string} script
 */
export function statements(script) {
  /** @type {Token[][]} */
  const found = [[]];
  for (const token of tokens(script)) {
    const last = found[found.length - 1];
    if (token.text === ";") found.push([]);
    else if (last.length > 0 || counts(token) || token.text.startsWith("/*!")) last.push(token);
  }
  return found.map((some) => joined(some).trim()).filter(Boolean);
}

/**
 * Returns the properties in an answer to SHOW CREATE.
 * @param {string} definition
 * @returns {[string, string][]}
 */
export function propertiesOf(definition) {
  const all = tokens(definition).filter(counts);
  const start = all.findIndex(
    (token, at) => token.text === "PROPERTIES" && all[at + 1]?.text === "(",
  );
  /** @type {[string, string][]} */
  const found = [];
  for (let at = start + 2; start >= 0 && all[at + 1]?.text === "=" && all[at + 2]; at += 4) {
    found.push([unquoted(all[at].text), unquoted(all[at + 2].text)]);
  }
  return found;
}

/**
 * Splits a row of SHOW GRANTS into what is granted, and the statement that revokes it.
 * @param {string} grant
 */
export function granted(grant) {
  const all = tokens(grant);
  const to = all.findLastIndex((token) => token.text === "TO");
  const what = joined(all.slice(1, to)).trim();
  const whom = joined(all.slice(to + 1)).trim();
  const grantee = whom.replace(/ WITH GRANT OPTION$/, "");
  const role = what.startsWith("'") ? strings(what)[0] : undefined;
  return { what, role, passes: grantee !== whom, revoke: `REVOKE ${what} FROM ${grantee}` };
}

/**
 * Returns a grant for each role in a row of SHOW GRANTS, or else that row's grant.
 * @param {string} grant
 */
export function singleGrants(grant) {
  const { what, role } = granted(grant);
  if (role === undefined) return [grant];
  return strings(what).map((one) => grant.replace(what, () => text(one)));
}

/** @param {Token} token a word, or a name in backticks */
export const nameIn = ({ kind, text }) =>
  kind === "name" ? text.slice(1, -1).replaceAll("``", "`") : text;

/**
 * Returns the parts of the name after the first FROM of a query.
 * @param {string} statement
 */
export function selectedFrom(statement) {
  const all = tokens(statement).filter(counts);
  const from = all.findIndex((token) => token.text.toUpperCase() === "FROM");
  if (from < 0 || !/^(SELECT|WITH)$/i.test(all[0].text)) return [];
  const parts = [];
  for (let at = from + 1; ["word", "name"].includes(all[at]?.kind); at += 2) {
    parts.push(nameIn(all[at]));
    if (all[at + 1]?.text !== ".") break;
  }
  return parts;
}

/** The version of MySQL that the server reports. It runs the comments `/*!` up to this one. */
const MYSQL_VERSION = 80033;

/**
 * Returns the words of a statement that the server runs, in upper case.
 * @param {string} statement
 */
function wordsOf(statement) {
  const run = tokens(statement).flatMap((token) => {
    const [mark, version = 0] = /^\/\*!(\d{5,6})?/.exec(token.text) ?? [];
    return mark && Number(version) <= MYSQL_VERSION ? tokens(token.text.slice(mark.length)) : token;
  });
  const words = run.filter((token) => token.kind === "word");
  return words.map((token) => token.text.toUpperCase()).join(" ");
}

/**
 * Returns whether a statement takes something away.
 * @param {string} statement
 */
export function destroys(statement) {
  const line = wordsOf(statement);
  const verbs = "DROP|TRUNCATE|DELETE|ERASE|PURGE|RETIRE|RESTORE|REVOKE|DEACTIVATE|KILL";
  const phrases = "RESUME RESTORE|MERGE BRANCH|RESUME MERGE|CREATE OR REPLACE";
  return new RegExp(`^(${verbs}|${phrases}|ALTER\\b.*\\b(DROP|EXECUTE|TAKE OVER))\\b`).test(line);
}

/**
 * Returns whether a statement may contain a secret, which the browser must not store.
 * @param {string} statement
 */
export function hasSecret(statement) {
  const words = /identified|password|secret|credential|access[_-]?key|qr[tl]_|\beyJ/i;
  const property = /(key|token|pwd|connection.string|authorization)[\w.-]*["']\s*=/i;
  // Only a service knows which of its arguments are secrets.
  const call = /\bcall\s[^(]*\(\s*[^\s)]/i;
  return words.test(statement) || property.test(statement) || call.test(statement);
}
