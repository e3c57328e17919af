// `tsc` checks this file, and nothing runs it. host/console/tests/*react.test.js run the hooks.

import { connect, type QuorateError } from "quorate-client";
import { useCommand, usePages, useQuery } from "quorate-client/react";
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
  queries: {
    all: { arguments: Record<string, never>; result: Task[] };
    count: { arguments: { limit: number }; result: number };
    get: { arguments: { number: number }; result: Task | null };
    search: { arguments: { word: string; limit: number }; result: Task[] };
  };
  events: Record<string, never>;
}

const tasks = connect<Tasks>({ urls: "/", module: "tasks" });

const one = useQuery(tasks, "get", { number: 1 }, { initialData: null });
same<typeof one.data, Task | null | undefined>(true);
same<typeof one.error, QuorateError | undefined>(true);
useQuery(tasks, "all");
useQuery(tasks, "get", null);
// @ts-expect-error: the arguments are missing
useQuery(tasks, "get");
// @ts-expect-error: a command cannot be watched
useQuery(tasks, "clear");
// @ts-expect-error: the initial data have another type
useQuery(tasks, "all", {}, { initialData: 1 });

const found = usePages(tasks, "search", { word: "milk" }, { pageSize: 20 });
same<typeof found.rows, Task[]>(true);
// @ts-expect-error: the hook sets the limit
usePages(tasks, "search", { word: "milk", limit: 5 }, { pageSize: 20 });
// @ts-expect-error: the query has no limit
usePages(tasks, "all", {}, { pageSize: 20 });
// @ts-expect-error: the query returns no list
usePages(tasks, "count", {}, { pageSize: 20 });

const add = useCommand(tasks, "add", {
  optimistic: {
    count: (count) => count + 1,
    search: (rows, { text }, { word }) =>
      text.includes(word) ? [...rows, { number: 0, text }] : rows,
  },
});
const added = await add.run({ text: "milk" }, { timeoutMs: 1000 });
same<typeof added, Task>(true);
useCommand(tasks, "clear").run();
// @ts-expect-error: the argument has another type
add.run({ text: 1 });
// @ts-expect-error: a query is no command
useCommand(tasks, "all");
// @ts-expect-error: an update returns the type of its query
useCommand(tasks, "clear", { optimistic: { count: () => "none" } });
// @ts-expect-error: there is no such query
useCommand(tasks, "clear", { optimistic: { none: () => 0 } });

const untyped = connect({ urls: "/", module: "any" });
useQuery(untyped, "anything").data.member;
usePages(untyped, "anything", { at: 1 }, { pageSize: 20 }).rows[0].member;
useCommand(untyped, "anything", { optimistic: { list: (rows, row) => [...rows, row] } }).run();
