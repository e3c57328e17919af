// Floods a port on loopback with calls without a login, from many addresses of loopback.
// Prints a line once the frontend has served so many that the first burst is over.

import { Agent, request } from "node:http";

const [ADDRESSES, CONNECTIONS_EACH, SERVED_MIN] = [32, 16, 5000];
const port = Number(process.argv[2]);
let served = 0;

/**
 * @param {Agent} agent
 * @param {string} name
 * @param {object} args
 * @returns {Promise<number | undefined>} the status
 */
function call(agent, name, args) {
  const options = { agent, host: "127.0.0.1", port, method: "POST" };
  return new Promise((resolve, reject) => {
    request({ ...options, path: `/modules/width/${name}` }, (answer) =>
      answer.resume().on("end", () => resolve(answer.statusCode)),
    )
      .on("error", reject)
      .end(JSON.stringify(args));
  });
}

/**
 * @param {Agent} agent
 * @param {number} id
 */
async function flood(agent, id) {
  for (;;) {
    const status = await (id % 2 === 0
      ? call(agent, "sign", { id, note: "x".repeat(100) })
      : call(agent, "note", { id }));
    if (status !== 200 && status !== 429) throw new Error(`a visitor has got status ${status}`);
    if (status === 200 && ++served === SERVED_MIN) console.log("flooding");
  }
}

for (let address = 0; address < ADDRESSES; address++) {
  const agent = new Agent({ keepAlive: true, localAddress: `127.0.1.${address + 1}` });
  for (let at = 0; at < CONNECTIONS_EACH; at++) flood(agent, address * CONNECTIONS_EACH + at);
}
