// Calls the module `seats` with the types that openapi-typescript has generated.

import createClient from "openapi-fetch";
import type { components, paths } from "./seats.mjs";

declare const process: { env: { URL: string; TOKEN: string } };

function check(value: unknown, expected: unknown): void {
  const [found, wanted] = [JSON.stringify(value), JSON.stringify(expected)];
  if (found !== wanted) throw new Error(`${found} is not ${wanted}`);
}

const { URL: baseUrl, TOKEN } = process.env;
const client = createClient<paths>({ baseUrl, headers: { Authorization: `Bearer ${TOKEN}` } });
const body = { show: "typescript", seat: 7, guest: "Zoë" };
const before = await client.POST("/taken", { body: { show: body.show } });
check(before.data, []);

const params = { header: { "Idempotency-Key": "typescript" } };
const ticket = await client.POST("/reserve", { body, params });
check(ticket.data?.guest, "Zoë");
check((await client.POST("/reserve", { body, params })).data, ticket.data);
check((await client.POST("/reserve", { body })).error?.error, "DUPLICATE");

// @ts-expect-error: the compiler knows that a seat is a number.
const wrong = await client.POST("/reserve", { body: { ...body, seat: "7" } });
check(wrong.error?.error, "INVALID_ARGUMENT");

const query = { topics: "changes", after: before.response.headers.get("Quorate-Position") ?? "" };
const events = await client.GET("/events", { params: { query }, parseAs: "stream" });
const reader = events.data?.pipeThrough(new TextDecoderStream()).getReader();
const change = /event: changes\ndata: (.*)\n/;
let text = "";
while (!change.test(text)) {
  const chunk = await reader?.read();
  check(chunk?.done, false);
  text += chunk?.value;
}
await reader?.cancel();
type Events = components["schemas"]["QuorateEvents"];
const reserved: Events["changes"] = { type: "Reserved", show: body.show, seat: 7 };
check(JSON.parse(change.exec(text)?.[1] ?? ""), reserved);
