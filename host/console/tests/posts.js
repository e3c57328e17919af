// A simulated frontend with a list of posts. It stands in for `fetch`, so the real client talks to
// it, and a test decides when each command runs, is answered, and reaches the stream.

import { connect } from "../../../typescript/src/index.js";
import { settle } from "./react.js";

/**
 * @typedef {{id: number, rank: number, likes: number}} Post
 * @typedef {{call: string, arguments: {id: number, rank: number, limit: number}}} Call
 *
 * @typedef {object} Types
 * @property {Record<keyof typeof COMMANDS, {arguments: Target, result: null}>} commands
 * @property {{posts: {arguments: {limit: number}, result: Post[]}, likes: Likes}} queries
 * @property {object} events
 * @typedef {{id: number, rank?: number}} Target
 * @typedef {{arguments: {id: number}, result: number}} Likes
 *
 * @typedef {object} Commands a request that waits for its answer
 * @property {(Call & {key: string})[]} calls
 * @property {boolean} isShared
 * @property {(answer?: Response) => void} end
 *
 * @typedef {object} Stream
 * @property {ReadableStreamDefaultController} body
 * @property {Map<string, Call & {sent?: string}>} queries
 * @property {number} revision
 * @property {boolean} owesEvent true from a request until the next event
 * @property {number} lsnMin that of the next event
 */

const sorted = (/** @type {Post[]} */ posts) =>
  posts.toSorted((a, b) => a.rank - b.rank || a.id - b.id);

/** Neither `add` nor `like` is idempotent, so an update that counts twice shows. */
export const COMMANDS = {
  add: (/** @type {Post[]} */ posts, /** @type {Target} */ { id, rank = id }) =>
    sorted([...posts, { id, rank, likes: 0 }]),
  like: (/** @type {Post[]} */ posts, /** @type {Target} */ { id }) =>
    posts.map((post) => (post.id === id ? { ...post, likes: post.likes + 1 } : post)),
  move: (/** @type {Post[]} */ posts, /** @type {Target} */ { id, rank = id }) =>
    sorted(posts.map((post) => (post.id === id ? { ...post, rank } : post))),
  remove: (/** @type {Post[]} */ posts, /** @type {Target} */ { id }) =>
    posts.filter((post) => post.id !== id),
};

const NOT_FOUND = { status: 404, error: "NOT_FOUND", code: 1032, message: "no such post" };
const TOO_LARGE = { status: 413, error: "TOO_LARGE", code: 1153, message: "too many rows" };

export class Posts {
  /** @type {Post[][]} the state at each LSN */
  states = [[]];
  /** @type {{lsn: number, isRefused: boolean}[]} the commands of clients that have run */
  commands = [];
  /** The number of those whose answers have left. */
  answered = 0;
  /** @type {Stream | undefined} */
  stream;
  streamsOpened = 0;
  /** The LSN of the last event. */
  sentLsn = 0;
  rowsMax = Infinity;
  /** False lets the frontend be one of release 0.6.0. */
  namesLsn = true;
  /** @type {Map<string, number>} the index in `commands` for each idempotency key */
  #keys = new Map();
  /** @type {Commands | undefined} */
  #request;
  #context;

  /**
   * @param {import("node:test").TestContext} context
   * @param {number} count the posts at the start, with ids from 1
   */
  constructor(context, count) {
    this.#context = context;
    for (let id = 1; id <= count; id++) this.write("add", { id });
    context.mock.method(globalThis, "fetch", this.#fetch.bind(this));
  }

  get lsn() {
    return this.states.length - 1;
  }

  client() {
    // The client pauses only after it has tried each URL.
    const urls = Array(1000).fill("http://127.0.0.1:1");
    /** @type {import("../../../typescript/src/index.js").Client<Types>} */
    const client = connect({
      urls,
      module: "posts",
      timeoutMs: Infinity,
      attemptTimeoutMs: Infinity,
    });
    this.#context.after(() => client.close());
    return client;
  }

  /**
   * Adds an entry to the log.
   * @param {keyof typeof COMMANDS} name
   * @param {Target} target
   */
  write(name, target) {
    this.states.push(COMMANDS[name](this.states[this.lsn], target));
  }

  /** Runs the commands that have arrived, each once. One for a post that is missing is refused. */
  run() {
    for (const { call, arguments: target, key } of this.#request?.calls ?? []) {
      if (this.#keys.has(key)) continue;
      const isRefused = call !== "add" && !this.states[this.lsn].some(({ id }) => id === target.id);
      this.write(/** @type {keyof typeof COMMANDS} */ (call), target);
      this.#keys.set(key, this.commands.push({ lsn: this.lsn, isRefused }) - 1);
    }
  }

  /** Runs and answers the commands that have arrived. */
  async answer() {
    this.run();
    const request = this.#request;
    if (!request) return;
    this.#request = undefined;
    this.answered += request.calls.length;

    const answers = request.calls.map(({ key }) => {
      const { lsn, isRefused } = this.commands[this.#keys.get(key) ?? -1];
      if (isRefused) return { status: 404, outcome: "final", body: JSON.stringify(NOT_FOUND) };
      return { status: 200, outcome: "final", body: "null", lsn: this.namesLsn ? `${lsn}` : "" };
    });
    const [{ status, body, lsn = "" }] = answers;
    const headers = { "Quorate-Outcome": "final", "Quorate-Lsn": lsn };
    if (request.isShared) request.end(Response.json(answers, { headers }));
    else request.end(new Response(body, { status, headers }));
    await settle();
  }

  /** Brings the stream to an LSN. It stays silent unless a result differs or a request waits. */
  async send(lsn = this.lsn) {
    const { stream } = this;
    if (!stream) return;
    stream.lsnMin = Math.max(stream.lsnMin, lsn);
    const results = /** @type {Record<string, unknown>} */ ({});
    for (const [name, query] of stream.queries) {
      const outcome = this.#evaluate(query, this.states[stream.lsnMin]);
      if (query.sent !== JSON.stringify(outcome)) results[name] = outcome;
      query.sent = JSON.stringify(outcome);
    }
    if (!stream.owesEvent && Object.keys(results).length === 0) return;

    stream.owesEvent = false;
    this.sentLsn = stream.lsnMin;
    this.emit("quorate.results", { revision: stream.revision, results });
    await settle();
  }

  /**
   * @param {string} name
   * @param {object} data
   */
  emit(name, data) {
    const text = `id: 7-1-${this.sentLsn}\nevent: ${name}\ndata: ${JSON.stringify(data)}\n\n`;
    this.stream?.body.enqueue(new TextEncoder().encode(text));
  }

  /** Loses the stream, and the answer that is due. */
  async failOver() {
    const [request, stream] = [this.#request, this.stream];
    this.#request = this.stream = undefined;
    request?.end();
    stream?.body.close();
    await settle();
  }

  /**
   * @param {Call} query
   * @param {Post[]} posts
   */
  #evaluate({ call, arguments: { id, limit } }, posts) {
    if (call === "posts")
      return limit > this.rowsMax ? TOO_LARGE : { result: posts.slice(0, limit) };
    const post = posts.find((post) => post.id === id);
    return post ? { result: post.likes } : NOT_FOUND;
  }

  /**
   * @param {string} url
   * @param {{body: string, headers: Record<string, string>, signal: AbortSignal}} request
   */
  async #fetch(url, { body, headers, signal }) {
    const path = new URL(url).pathname.split("/")[3];
    if (path === "openapi.json") return Response.json({ paths: {} });
    const sent = JSON.parse(body);
    if (path === "watch.json") return this.#watch(sent, signal);

    const isShared = path === "calls.json";
    const calls = isShared
      ? sent
      : [{ call: path, arguments: sent, key: headers["Idempotency-Key"] }];
    const answer = await new Promise((end) => {
      this.#request = { calls, isShared, end };
    });
    if (!answer) throw new TypeError("the connection is lost");
    return answer;
  }

  /**
   * @param {{stream?: string, add: Record<string, Call>, remove?: string[]}} change
   * @param {AbortSignal} signal
   */
  #watch({ stream: id, add, remove = [] }, signal) {
    if (id === undefined) return this.#open(new Map(Object.entries(add)), signal);
    const { stream } = this;
    if (!stream || id !== `${this.streamsOpened}`) return new Response("", { status: 410 });
    for (const name of remove) stream.queries.delete(name);
    for (const [name, query] of Object.entries(add)) stream.queries.set(name, query);
    Object.assign(stream, { revision: stream.revision + 1, owesEvent: true, lsnMin: this.lsn });
    return Response.json({ revision: stream.revision });
  }

  /**
   * @param {Stream["queries"]} queries
   * @param {AbortSignal} signal
   */
  #open(queries, signal) {
    const start = (/** @type {Stream["body"]} */ body) => {
      this.stream = { body, queries, revision: 0, owesEvent: true, lsnMin: this.lsn };
      this.emit("quorate.stream", { stream: `${++this.streamsOpened}` });
      signal.addEventListener("abort", () => {
        if (this.stream?.body === body) this.stream = undefined;
        body.error(signal.reason);
      });
    };
    return new Response(new ReadableStream({ start }));
  }
}
