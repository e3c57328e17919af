// The things that a module cannot have, with the reasons. The build refuses them in the author's
// files. A package may name them, and is stopped when it uses one.

const WAITING = "a call runs from its start to its end while all other commands wait";
const OUTSIDE =
  "each frontend runs the same command, and the outside could answer each differently";

const TIMER = `${WAITING}. Use a job for work that comes later`;
const NETWORK = `${OUTSIDE}. Send the request through app.outbox`;

export const ASYNC_REASON = TIMER;
export const LOCALE_REASON =
  "it has no data of languages and time zones. Let clients format values";
export const NODE_REASON = `${OUTSIDE}. Keep data in tables, and use packages that need no Node.js`;
export const LAST_MATCH_REASON = "its runtime keeps no last match. Use the result of exec or match";

/** The members of `RegExp` in which other engines keep the last match. */
export const LAST_MATCH_MEMBERS =
  "$1 $2 $3 $4 $5 $6 $7 $8 $9 $_ $& $+ $` $' input lastMatch lastParen leftContext rightContext";

/** The global functions and classes. */
export const REFUSED_GLOBALS: Readonly<Record<string, string>> = {
  fetch: NETWORK,
  WebSocket: NETWORK,
  setTimeout: TIMER,
  setInterval: TIMER,
  setImmediate: TIMER,
  queueMicrotask: TIMER,
  URL: "its runtime has no parser of URLs. Use a regular expression or a package",
};
