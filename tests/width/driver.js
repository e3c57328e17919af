// Runs the actions of `clients.py` with the client for TypeScript, and times them itself. It reads
// one line of JSON for each action, and writes one line.

import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";

const [library, url] = process.argv.slice(2);
const { connect } = await import(pathToFileURL(library).href);
const width = connect({ urls: [url], module: "width" });

const actions = {
  call: (name, args) => width.call(name, args),

  async batch(name, calls) {
    const outcomes = await width.batch(calls.map((args) => ({ call: name, arguments: args })));
    return outcomes.map(({ result }) => result);
  },

  async flood(name, calls, inFlight) {
    const [waiting, results] = [calls.entries(), []];
    const caller = async () => {
      for (const [at, args] of waiting) results[at] = await width.call(name, args);
    };
    await Promise.all(Array.from({ length: inFlight }, caller));
    return results;
  },

  async events(count) {
    const { position } = await width.callWithPosition("tally", {});
    await width.call("tick", { events: count });
    const numbers = [];
    for await (const { data } of width.events({ topics: ["ticks"], after: position })) {
      if (numbers.push(data) === count) return numbers;
    }
  },

  async watch(id) {
    this.stop?.();
    const { promise, resolve, reject } = Promise.withResolvers();
    this.watched = promise;
    this.stop = width.watch("note", { id }, (note) => note && resolve(note), { onError: reject });
    await width.sync();
  },

  async change(args) {
    await width.call("put", args);
    return this.watched;
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [action, ...args] = JSON.parse(line);
  const start = performance.now();
  const answer = await actions[action](...args).then(
    (result = null) => ({ seconds: (performance.now() - start) / 1000, result }),
    (error) => ({ error: String(error) }),
  );
  console.log(JSON.stringify(answer));
}
width.close();
