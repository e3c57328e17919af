// A proxy before one frontend. It records the calls, and can lose or delay what a test chooses.

import { once } from "node:events";
import { createServer, request } from "node:http";
import { pipeline } from "node:stream";
import { text } from "node:stream/consumers";

/**
 * @typedef {object} Relayed
 * @property {string} path
 * @property {string} body
 * @property {import("node:http").IncomingHttpHeaders} headers
 *
 * @typedef {"pass" | "lose" | "hang" | number | {horizon: number}} Fate `lose` and a status come
 *   after the frontend has answered. `hang` passes nothing on, and a horizon refuses the key
 */

export class Relay {
  url = "";
  requests = /** @type {Relayed[]} */ ([]);
  /** The number of answers that have not ended. */
  open = 0;
  /** The bytes of all bodies that the frontend has answered with. */
  answeredBytes = 0;
  /** @type {(sent: Relayed) => Fate | Promise<Fate>} */
  decide = () => "pass";

  /**
   * @param {import("node:test").TestContext} context the relay ends with this test
   * @param {string} target
   */
  static async start(context, target) {
    const relay = new Relay();
    const server = createServer((asked, answer) => relay.#pass(target, asked, answer));
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
    relay.url = `http://127.0.0.1:${port}`;
    context.after(() => server.close().closeAllConnections());
    return relay;
  }

  /**
   * Lets the next requests have these fates, and all later ones pass.
   * @param {...Fate} fates
   */
  plan(...fates) {
    this.decide = () => fates.shift() ?? "pass";
  }

  /**
   * @param {string} target
   * @param {import("node:http").IncomingMessage} asked
   * @param {import("node:http").ServerResponse} answer
   */
  async #pass(target, asked, answer) {
    const { url: path = "", method, headers } = asked;
    this.open += 1;
    answer.on("close", () => this.open--);
    const sent = { path, headers, body: await text(asked).catch(() => "") };
    // A client asks for the description whenever one of its first calls would wait.
    const isAside = path.endsWith("/openapi.json");
    if (!isAside) this.requests.push(sent);
    const fate = isAside ? "pass" : await this.decide(sent);
    if (fate === "hang") return;
    if (typeof fate === "object") {
      const refusal = { ...fate, error: "OUTCOME_UNKNOWN", code: 1105, message: "too old" };
      answer.writeHead(500).end(JSON.stringify(refusal));
      return;
    }

    const onward = request(target + path, { method, headers }, (got) => {
      if (fate === "pass") {
        got.on("data", (chunk) => (this.answeredBytes += chunk.length));
        return pipeline(got, answer.writeHead(got.statusCode ?? 502, got.headers), () => {});
      }
      got.destroy();
      return fate === "lose" ? answer.destroy() : answer.writeHead(fate).end("<h1>Sorry</h1>");
    });
    onward.on("error", () => answer.destroy()).end(sent.body);
  }
}
