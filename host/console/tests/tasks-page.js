// Uses the page of docs/extend/first-module.md in two windows, for tests/it/module_guide.rs.
//
// Arguments: the file of the page, and the port at which to serve it. QUORATE_TOKEN has the login.
// Both windows add tasks until the standard input ends. The output has a line for each added task,
// and then one with the lists of both windows.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { launch, Tab } from "./browser.js";
import { setting } from "./cluster.js";

const [file, port] = process.argv.slice(2);
const server = createServer((_, answer) => {
  answer.setHeader("content-type", "text/html").end(readFileSync(file));
}).listen(Number(port), "127.0.0.1");
await once(server, "listening");

/**
 * Logs in, and loses every third answer to a command after the cluster has sent it.
 * @param {string} token
 */
function prepare(token) {
  sessionStorage.token = token;
  const send = window.fetch;
  let commands = 0;
  window.fetch = async (url, options) => {
    const answer = await send(url, options);
    if (String(url).endsWith("/add") && ++commands % 3 === 0) throw new TypeError("lost");
    return answer;
  };
}

const browser = await launch();
const tabs = await Promise.all(
  [0, 1].map(async (at) => {
    const tab = await Tab.open(browser, `http://127.0.0.1:${port}/#${at}`);
    await tab.page.addInitScript(prepare, setting("TOKEN"));
    await tab.page.goto(tab.url);
    await tab.sees("Live");
    return tab;
  }),
);

let isOver = false;
process.stdin.resume().on("end", () => {
  isOver = true;
});
await Promise.all(
  tabs.map(async (tab, at) => {
    for (let number = 0; !isOver; number++) {
      const text = `<b>${at}.${number}</b>`;
      await tab.page.getByLabel("New task").fill(text);
      await tab.page.keyboard.press("Enter");
      await tab.page.locator("#events").getByText(`added ${text}`, { exact: true }).waitFor();
      console.log(text);
    }
  }),
);
await tabs[0].page.getByRole("checkbox").first().click();
const shown = tabs.map(async (tab) => {
  await tab.sees(/^finished /);
  const texts = (/** @type {string} */ list) => tab.page.locator(`${list} li`).allTextContents();
  tab.assertQuiet(/Failed to load resource/);
  return { events: await texts("#events"), tasks: await texts("#tasks") };
});
console.log(JSON.stringify(await Promise.all(shown)));
await browser.close();
server.close();
