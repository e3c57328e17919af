// The hooks for React, with the real client and a simulated frontend.

import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { createElement, StrictMode } from "react";
import { renderToString } from "react-dom/server";
import { Refused } from "../../../typescript/src/index.js";
import { COMMANDS, Posts } from "./posts.js";
import { createRoot, hydrateRoot, mount, settle, useCommand, usePages, useQuery } from "./react.js";

/** @import { TestContext } from "node:test" */
/** @import { Post, Target } from "./posts.js" */
/** @typedef {ReturnType<Posts["client"]>} Client */

const [SEEDS, STEPS, PAGE_SIZE] = [20, 120, 3];

const ids = (/** @type {Post[]} */ posts) => posts.map(({ id }) => id);

/** @param {{client: Client, id: number | null, initialData?: number}} props */
function useLikes({ client, id, initialData }) {
  const like = useCommand(client, "like", {
    optimistic: { likes: (likes, command, query) => (command.id === query.id ? likes + 1 : likes) },
  });
  return { ...useQuery(client, "likes", id === null ? null : { id }, { initialData }), like };
}

/**
 * Shows the likes of the first of two posts.
 * @param {TestContext} t
 */
async function showLikes(t) {
  const posts = new Posts(t, 2);
  const client = posts.client();
  const page = await mount(t, useLikes, { client, id: /** @type {number | null} */ (1) });
  await posts.send();
  const like = (id = 1) => {
    page.now.like.run({ id });
    return settle();
  };
  return { posts, client, page, like, shown: () => page.history(({ data }) => data) };
}

test("equal queries share one watch, which follows the arguments and ends with them", async (t) => {
  const { posts, client, page, shown } = await showLikes(t);
  const twin = await mount(t, useLikes, { client, id: 1 });
  assert.equal(twin.renders[0].data, 0, "the first render has the result");
  assert.deepEqual([posts.streamsOpened, posts.stream?.queries.size], [1, 1]);

  posts.write("like", { id: 1 });
  await posts.send();
  await page.render({ client, id: 2 });
  assert.equal(page.now.isLoading, true);
  await posts.send();
  assert.deepEqual([shown(), twin.now.data], [[null, 0, 1, null, 0], 1]);

  twin.unmount();
  await page.render({ client, id: null });
  assert.deepEqual(
    [page.now.data, page.now.isLoading, posts.stream],
    [undefined, false, undefined],
  );
});

test("an error replaces the result, and a new component watches an ended query again", async (t) => {
  const { posts, client, page } = await showLikes(t);
  posts.write("remove", { id: 1 });
  await posts.send();
  assert.deepEqual([page.now.data, page.now.error?.message], [undefined, "no such post"]);
  posts.write("add", { id: 1 });
  await posts.send();
  assert.deepEqual([page.now.data, page.now.error], [0, undefined]);

  posts.emit("quorate.error", { status: 403, error: "DENIED", code: 1142, message: "revoked" });
  await settle();
  assert.deepEqual([page.now.data, page.now.error?.message], [undefined, "revoked"]);
  await mount(t, useLikes, { client, id: 1 });
  await posts.send();
  assert.deepEqual([page.now.data, page.now.error], [0, undefined]);
});

test("another user's client shows nothing of the first one", async (t) => {
  const posts = new Posts(t, 1);
  const page = await mount(t, useLikes, { client: posts.client(), id: 1, initialData: 5 });
  await posts.send();
  page.now.like.run({ id: 9 });
  await settle();

  page.renders.length = 0;
  await page.render({ client: posts.client(), id: 1, initialData: 5 });
  await posts.answer();
  const states = page.history(({ data, like }) => [data, like.isPending, like.error]);
  assert.deepEqual(states, [[null, false, null]]);
});

test("a server renders the initial data without a request, and the browser takes over", async (t) => {
  const posts = new Posts(t, 3);
  const Page = (/** @type {{client: Client}} */ { client }) => {
    const { data } = useLikes({ client, id: 1, initialData: 0 });
    const initialData = posts.states[3];
    const { rows, hasMore } = usePages(client, "posts", {}, { pageSize: 2, initialData });
    return createElement("p", null, `${data} of ${ids(rows)} ${hasMore}`);
  };
  const pageOf = (/** @type {Client} */ client) =>
    createElement(StrictMode, null, createElement(Page, { client }));
  const body = document.createElement("div");
  body.innerHTML = renderToString(pageOf(posts.client()));
  await settle();
  assert.deepEqual([body.textContent, posts.streamsOpened], ["0 of 1,2 true", 0]);

  // The browser's client has a newer result before the hydration begins.
  const client = posts.client();
  posts.write("like", { id: 1 });
  await mount(t, useLikes, { client, id: 1 });
  await posts.send();
  const onRecoverableError = t.mock.fn();
  const root = hydrateRoot(body, pageOf(client), { onRecoverableError });
  t.after(() => root.unmount());
  await settle();
  assert.deepEqual([body.textContent, onRecoverableError.mock.callCount()], ["1 of 1,2 true", 0]);
});

test("an update counts once, whether the answer or the stream is first", async (t) => {
  for (const namesLsn of [true, false]) {
    const { posts, page, like, shown } = await showLikes(t);
    posts.namesLsn = namesLsn;
    await like();
    assert.deepEqual([page.now.data, page.now.like.isPending], [1, true]);
    await posts.answer();
    assert.deepEqual([page.now.data, page.now.like.isPending], [1, false]);
    await posts.send();

    await like();
    posts.run();
    await posts.send();
    await posts.answer();
    await posts.send();
    posts.write("like", { id: 1 });
    await posts.send();
    assert.deepEqual(shown(), [null, 0, 1, 2, 3]);
  }
});

test("an update goes although its command has changed no result", async (t) => {
  const posts = new Posts(t, 2);
  const client = posts.client();
  const useWrongGuess = () => ({
    ...useQuery(client, "likes", { id: 1 }),
    ...useCommand(client, "like", { optimistic: { likes: () => 99 } }),
  });
  const page = await mount(t, useWrongGuess, {});
  await posts.send();
  page.now.run({ id: 2 });
  await settle();
  await posts.answer();
  assert.equal(page.now.data, 99);
  await posts.send();
  assert.equal(page.now.data, 0);
});

test("a refusal undoes only its own update, and is the command's error", async (t) => {
  const { posts, page, like, shown } = await showLikes(t);
  const { run } = page.now.like;
  const refused = run({ id: 1 });
  await like();
  posts.write("remove", { id: 1 });
  posts.run();
  posts.write("add", { id: 1 });
  await posts.answer();
  await assert.rejects(refused, Refused);
  assert.deepEqual([page.now.like.error?.message, page.now.like.isPending], ["no such post", true]);
  await posts.answer();
  await posts.send();
  assert.deepEqual(shown(), [null, 0, 2, 1]);

  await like();
  assert.deepEqual([page.now.like.error, page.now.like.run], [undefined, run]);
});

test("an update outlasts its component, and reaches a query that begins later", async (t) => {
  const { posts, client, page, like } = await showLikes(t);
  await like(2);
  page.unmount();
  const late = await mount(t, useLikes, { client, id: 2 });
  await posts.send();
  await posts.answer();
  assert.deepEqual(
    late.history(({ data }) => data),
    [null, 1],
  );
});

test("a command with the caller's key has no update, because it may have run", async (t) => {
  const { page } = await showLikes(t);
  page.now.like.run({ id: 1 }, { idempotencyKey: "stored" });
  await settle();
  assert.deepEqual([page.now.data, page.now.like.isPending], [0, true]);
});

test("the action of a form shows its update, and that it is pending", async (t) => {
  const posts = new Posts(t, 1);
  const client = posts.client();
  const Form = () => {
    const { data, like } = useLikes({ client, id: 1 });
    const action = async () => void (await like.run({ id: 1 }));
    return createElement(
      "form",
      { action },
      createElement("button", { type: "submit" }, `${data} ${like.isPending}`),
    );
  };
  const body = document.body.appendChild(document.createElement("div"));
  const root = createRoot(body);
  t.after(() => root.unmount());
  root.render(createElement(Form));
  await settle();
  await posts.send();
  body.querySelector("button")?.click();
  await settle();
  assert.equal(body.textContent, "1 true");
  await posts.answer();
});

test("pages stay live if a further one fails, and begin anew with another size", async (t) => {
  const posts = new Posts(t, 6);
  const client = posts.client();
  const useList = (/** @type {{pageSize: number}} */ size) => usePages(client, "posts", {}, size);
  const page = await mount(t, useList, { pageSize: 2 });
  await posts.send();
  const { loadMore } = page.now;
  posts.rowsMax = 5;
  for (const count of [2, 4]) {
    loadMore();
    loadMore();
    await settle();
    assert.deepEqual([page.now.rows.length, page.now.isLoading], [count, true]);
    await posts.send();
    await posts.send();
  }
  posts.write("remove", { id: 1 });
  await posts.send();
  assert.deepEqual([ids(page.now.rows), page.now.error?.message], [[2, 3, 4, 5], "too many rows"]);

  posts.rowsMax = Infinity;
  await page.render({ pageSize: 5 });
  await posts.send();
  assert.deepEqual([ids(page.now.rows), page.now.hasMore], [[2, 3, 4, 5, 6], false]);
});

/**
 * Returns a function that draws whole numbers below its argument.
 * @param {number} seed
 */
function chance(seed) {
  let state = seed * 7919;
  return (/** @type {number} */ end) => {
    state = (state * 48271) % 2147483647;
    return state % end;
  };
}

/** Each render must have the first rows of one state, with each later command of the user once. */
class Model {
  /** @type {[keyof typeof COMMANDS, Target][]} the user's commands */
  sent = [];
  /** The lowest LSN that the last render may have shown. */
  #lsn = 0;
  #pages = 1;

  /** @param {Posts} posts */
  constructor(posts) {
    this.posts = posts;
  }

  /**
   * @param {number} lsn
   * @param {number} pages
   * @param {number} answered the number of commands whose refusals the page knows
   */
  rowsAt(lsn, pages, answered) {
    let rows = this.posts.states[lsn].slice(0, pages * PAGE_SIZE + 1);
    for (const [at, [name, target]] of this.sent.entries()) {
      const { lsn: ranAt = Infinity, isRefused = false } = this.posts.commands[at] ?? {};
      if (ranAt > lsn && !(isRefused && at < answered)) rows = COMMANDS[name](rows, target);
    }
    return rows.slice(0, pages * PAGE_SIZE);
  }

  /**
   * Returns whether the rows are right, and neither older nor fewer pages than the last ones.
   * @param {Post[]} rows
   * @param {number} answeredBefore the answers before the step that has caused the render
   */
  allows(rows, answeredBefore) {
    const { sentLsn, answered } = this.posts;
    for (const pages of [this.#pages, this.#pages + 1]) {
      for (let lsn = this.#lsn; lsn <= sentLsn; lsn++) {
        for (let known = answeredBefore; known <= answered; known++) {
          if (!isDeepStrictEqual(rows, this.rowsAt(lsn, pages, known))) continue;
          [this.#lsn, this.#pages] = [lsn, pages];
          return true;
        }
      }
    }
    return false;
  }
}

/**
 * @param {TestContext} t
 * @param {number} seed
 */
async function checkHistory(t, seed) {
  const [draw, posts] = [chance(seed), new Posts(t, 12)];
  const [client, model] = [posts.client(), new Model(posts)];
  const useList = () => ({
    ...usePages(client, "posts", {}, { pageSize: PAGE_SIZE }),
    add: useCommand(client, "add", { optimistic: { posts: COMMANDS.add } }),
    like: useCommand(client, "like", { optimistic: { posts: COMMANDS.like } }),
    move: useCommand(client, "move", { optimistic: { posts: COMMANDS.move } }),
    remove: useCommand(client, "remove", { optimistic: { posts: COMMANDS.remove } }),
  });
  const page = await mount(t, useList, {});
  await posts.send();

  let [lastId, pages] = [12, 1];
  /** @returns {[keyof typeof COMMANDS, Target]} */
  const command = () => {
    const name = /** @type {const} */ (["add", "add", "like", "move", "remove"])[draw(5)];
    return [name, { id: name === "add" ? ++lastId : 1 + draw(lastId), rank: draw(14) }];
  };
  const sendSome = () => posts.send(posts.sentLsn + draw(posts.lsn - posts.sentLsn + 1));
  const runOwn = () => {
    const [name, target] = command();
    model.sent.push([name, target]);
    page.now[name].run(target);
  };
  const loadMore = () => {
    if (page.now.hasMore && !page.now.isLoading) pages += 1;
    page.now.loadMore();
  };
  const [write, answer] = [() => posts.write(...command()), () => posts.answer()];
  const rareSteps = [loadMore, loadMore, () => posts.failOver()];
  const steps = [write, write, runOwn, () => posts.run(), answer, sendSome, sendSome];

  for (let step = 0; step < STEPS; step++) {
    const [renderedBefore, answeredBefore] = [page.renders.length, posts.answered];
    await (draw(10) === 0 ? rareSteps[draw(3)] : steps[draw(steps.length)])();
    await settle();

    const place = `seed ${seed}, step ${step}`;
    for (const { rows } of page.renders.slice(renderedBefore)) {
      assert(model.allows(rows, answeredBefore), `${place}: ${JSON.stringify(rows)}`);
    }
    // Only a command without an answer may keep the page behind the stream.
    if (posts.answered === model.sent.length && !page.now.isLoading) {
      assert.deepEqual(page.now.rows, model.rowsAt(posts.sentLsn, pages, posts.answered), place);
    }
  }

  while (posts.answered < model.sent.length) await posts.answer();
  for (let round = 0; round < 3; round++) await posts.send();
  const [all, count] = [posts.states[posts.lsn], pages * PAGE_SIZE];
  assert.deepEqual([page.now.rows, page.now.hasMore], [all.slice(0, count), all.length > count]);
  page.unmount();
  client.close();
}

test("pages lose and repeat no row, and each command counts once, in random histories", async (t) => {
  for (let seed = 1; seed <= SEEDS; seed++) await checkHistory(t, seed);
});
