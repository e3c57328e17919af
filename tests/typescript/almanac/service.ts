// A service with schedules, which note their runs.

import { service, t } from "#quorate";

const app = service();
const notes = app.table(1, "notes", { key: { schedule: t.string }, row: t.list(t.string) });

function note(schedule: string, text: string): void {
  notes.put(schedule, [...(notes.get(schedule) ?? []), text]);
}

app.cron("report", "30 2 * * *", { timeZone: "Europe/Berlin" }, (time) =>
  note("report", time.toISOString().slice(5, 16)),
);

app.cron("purge", "@monthly", { cursor: t.u32 }, (time, cursor) => {
  note("purge", `${time.toISOString().slice(5, 10)} ${cursor}`);
  if (cursor === null) return 0;
  return cursor < 1 ? cursor + 1 : null;
});

export const runs = app.query(
  "runs",
  { args: { schedule: t.string }, result: t.list(t.string) },
  ({ schedule }) => notes.get(schedule) ?? [],
);
