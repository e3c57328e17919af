// Sends what a test asks for, and publishes what its handlers get.

import { Failure, type OutboxRequest, service, t } from "#quorate";

const app = service();
const seen = app.topic("seen", t.string);
const outages = app.table(1, "outages", { key: { name: t.string }, row: t.bool });

const letters = app.outbox(
  "letters",
  { receiver: "post", key: [t.string, t.u32], payload: t.u64 },
  (key, answer, payload, context) => {
    if (outages.has("handler")) throw new Failure("BUSY", "the handler is out of order");
    const more =
      answer.type === "Status"
        ? [answer.status, answer.headers, answer.text().slice(0, 20), answer.isTruncated]
        : [];
    seen.publish(JSON.stringify([key, `${payload}`, answer.type, answer.ok, ...more]));
    if (answer.ok && answer.status === 202) receipts.send(context.caller.id, { path: "?next" });
  },
);
const receipts = app.outbox("receipts", { receiver: "post", key: t.u64 }, () => {});

app.hook("post", { headers: ["X-Event"] }, (webhook) => {
  seen.publish(JSON.stringify([webhook.headers["x-event"], webhook.headers, webhook.json()]));
});

app.hook("ledger", {}, (webhook) => seen.publish(`${(webhook.json() as unknown[]).length}`));

/** `request` is JSON, so that a test can also send what does not compile. */
export const send = app.command(
  "send",
  { args: { number: t.u32, request: t.string, fails: t.option(t.bool) } },
  ({ number, request, fails }) => {
    letters.send(["a", number], { payload: 7n, ...JSON.parse(request) } as OutboxRequest<bigint>);
    if (fails) throw new Failure("DENIED", "on purpose");
  },
);

export const sendUnusual = app.command("sendUnusual", {}, () => {
  letters.send(["b", 1], { path: "", json: [5n, 2n ** 60n], payload: 0n });
  letters.send(["b", 2], { path: "", body: Uint8Array.of(0, 255), payload: 0n });
});

export const setOutage = app.command("setOutage", { args: { lasts: t.bool } }, ({ lasts }) =>
  lasts ? outages.put("handler", true) : outages.delete("handler"),
);

export const sendInQuery = app.query("sendInQuery", {}, () => {
  // @ts-expect-error: This outbox needs a payload.
  letters.send(["a", 1], { path: "/" });
});
