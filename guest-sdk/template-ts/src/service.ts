// A service for Quorate. Each command or query is a statement, such as `CALL get('greeting')`, and
// a route, such as `POST /modules/my-module/get`.

import { Failure, service, t } from "#quorate";

const NAME_LENGTH_MAX = 64;

/** Stores texts under names. */
const app = service();

const Entry = t.struct("Entry", {
  text: t.string,
  /** The time of the last change, in ISO 8601. */
  changedAt: t.string,
});

// A table is private. With `visible`, users of the module can SELECT from `my_module.entries`.
const entries = app.table(1, "entries", {
  key: { name: t.string },
  row: Entry,
  visible: () => true,
});

/** The name of an entry that has changed. */
const changed = app.topic("changed", t.string);

/** Stores a text under a name. */
export const put = app.command(
  "put",
  { args: { name: t.string, text: t.string } },
  ({ name, text }) => {
    if (name.length > NAME_LENGTH_MAX) {
      throw new Failure("TOO_LONG", `a name has at most ${NAME_LENGTH_MAX} characters`);
    }
    entries.put(name, { text, changedAt: new Date().toISOString() });
    changed.publish(name);
  },
);

/** Returns the entry with a name, if there is one. */
export const get = app.query(
  "get",
  { args: { name: t.string }, result: t.option(Entry) },
  ({ name }) => entries.get(name) ?? null,
);
