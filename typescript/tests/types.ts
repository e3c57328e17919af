// `tsc` checks this file, and nothing runs it. host/console/tests/client*.test.js run the client.

import * as api from "quorate-client";
import type { Client } from "../src/client.js";
import type * as errors from "../src/errors.js";
import { same } from "./same.js";

interface Task {
  number: number;
  text: string;
}

interface Tasks {
  commands: {
    add: { arguments: { text: string }; result: Task };
    clear: { arguments: Record<string, never>; result: null };
  };
  queries: { list: { arguments: Record<string, never>; result: Task[] } };
  events: { changed: Task; cleared: null };
}

const tasks = api.connect<Tasks>({ urls: ["/"], module: "tasks", token: async () => "t" });

const added = await tasks.call("add", { text: "a" });
same<typeof added, Task>(true);
const listed = await tasks.call("list");
same<typeof listed, Task[]>(true);
// @ts-expect-error: there is no such call
tasks.call("remove", {});
// @ts-expect-error: the arguments are missing
tasks.call("add");
// @ts-expect-error: the argument has another type
tasks.call("add", { text: 1 });

tasks.watch("list", {}, (result) => same<typeof result, Task[]>(true));
// @ts-expect-error: a command cannot be watched
tasks.watch("add", { text: "a" }, () => {});

const [first, second] = await tasks.batch([
  { call: "add", arguments: { text: "a" } },
  { call: "clear" },
]);
if (!first.error) same<typeof first.result, Task>(true);
if (second.error) same<typeof second.error, api.Refused>(true);
// @ts-expect-error: a batch has only commands
tasks.batch([{ call: "list" }]);

for await (const event of tasks.events()) {
  if (event.topic === "changed") same<typeof event.data, Task>(true);
}
for await (const { data } of tasks.events({ topics: ["cleared"] })) same<typeof data, null>(true);

const untyped = api.connect({ urls: "/", module: "any" });
(await untyped.call("anything", { at: 1 })).member.length;
untyped.watch("anything", {}, (result) => result.member);
(await untyped.batch([{ call: "anything" }]))[0].result?.member;

// The declarations have the members of the classes behind them.
same<keyof Client, keyof api.Client>(true);
same<keyof errors.Refused, keyof api.Refused>(true);
same<keyof errors.OutcomeUnknown, keyof api.OutcomeUnknown>(true);
