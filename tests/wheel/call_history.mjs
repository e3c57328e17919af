// Makes the calls of a plan with the client for TypeScript, for test_module_history.py.

import { json } from "node:stream/consumers";
import { connect } from "../../typescript/src/index.js";

const TOLD = { Refused: "refused", Unavailable: "unavailable", OutcomeUnknown: "unknown" };

const { urls, journal, waves, seconds } = await json(process.stdin);
const client = connect({ urls, module: "seats", timeoutMs: seconds * 1000 });

/** Returns what the caller is told, and the key of an unknown outcome. */
async function append(values, key, seconds) {
  try {
    const options = { idempotencyKey: key ?? undefined, timeoutMs: seconds * 1000 };
    const reply = await client.call("append", values, options);
    return [reply === values.reply ? "done" : `the foreign reply ${reply}`, null];
  } catch (error) {
    return [TOLD[error.name] ?? String(error), error.key ?? null];
  }
}

const first = [];
for (const wave of waves) {
  first.push(...(await Promise.all(wave.map((it) => append(it.values, it.key, it.seconds)))));
}
const before = await client.call("items", { journal });
const last = [];
for (const [at, { values }] of waves.flat().entries()) {
  const [told, key] = first[at];
  last.push(told === "unknown" ? (await append(values, key, seconds))[0] : told);
}
console.log(JSON.stringify({ first: first.map(([told]) => told), before, last }));
client.close();
