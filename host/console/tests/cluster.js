// A development cluster, and an identity provider, for the tests.
//
// QUORATE_PROGRAM names the program, QUORATE_CLIENTS the folder with PyIceberg, QUORATE_TOOLS the same
// with DuckDB 1.5, QUORATE_PROVIDER the script of the provider, QUORATE_NGINX nginx, and
// QUORATE_MODULES the folder with built modules.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

/** Time limit of each wait, in milliseconds. A frontend may compile a module meanwhile. */
export const PATIENCE_MS = Number(process.env.QUORATE_PATIENCE_MS ?? 300_000);
/** Five ports for each frontend, and one for the provider. */
const PORTS = 16;
/** The ports for all clusters. The default lies below those that the system gives to clients. */
const PORT_RANGE = process.env.QUORATE_PORTS ?? "20000-32000";

/** @param {string} name */
export function setting(name) {
  const value = process.env[`QUORATE_${name}`];
  if (!value) throw new Error(`QUORATE_${name} is not set: run the tests with make test-console`);
  return value;
}

/**
 * Returns the path of a module that `make test-console` has built.
 * @param {string} id such as `seats@1.0.0`
 */
export const moduleFile = (id) => join(setting("MODULES"), `${id.replace("@", "-")}.wasm`);

/**
 * Repeats a check until it throws no error, and returns its result.
 * @template T
 * @param {() => T | Promise<T>} check
 */
export async function eventually(check) {
  const deadline = Date.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await sleep(100);
    }
  }
}

/**
 * All environments share one home folder, which has DuckDB's extensions.
 * @param {string} folder an environment of Python
 * @param {string[]} words
 */
async function pythonIn(folder, words) {
  const env = { ...process.env, no_proxy: "*", HOME: join(setting("CLIENTS"), "home") };
  const program = join(folder, "bin/python");
  return (await promisify(execFile)(program, ["-B", ...words], { env })).stdout.trim();
}

/**
 * Runs Python with PyIceberg and DuckDB, and returns what it prints.
 * @param {...string} words
 */
export const python = (...words) => pythonIn(setting("CLIENTS"), words);

/**
 * Does the same with DuckDB 1.5. Only that release states no sizes in its snapshots, and lists a
 * delete file in the wrong partition.
 * @param {...string} words
 */
export const pythonWithDuckdb1 = (...words) => pythonIn(setting("TOOLS"), words);

// DuckDB prints a progress bar among the results once a query has run for two seconds.
const PRINT_ROWS = `
import duckdb, json, sys
duckdb.sql("SET enable_progress_bar = false")
print(json.dumps(duckdb.sql(sys.argv[1]).fetchall(), default=str))`;

/**
 * Runs a script in DuckDB, and returns the rows of its last statement.
 * @param {string} script
 * @returns {Promise<unknown[][]>}
 */
export const duckdbRows = async (script) => JSON.parse(await python("-c", PRINT_ROWS, script));

/**
 * Returns the first one of enough free ports. The port after them stays taken until this process
 * ends, so that a test file that runs at the same time chooses others.
 */
export function freePorts() {
  const [lowest, highest] = PORT_RANGE.split("-").map(Number);
  return eventually(async () => {
    const first = lowest + (PORTS + 1) * randomInt(Math.floor((highest - lowest) / (PORTS + 1)));
    await once(
      createServer()
        .listen(first + PORTS, "127.0.0.1")
        .unref(),
      "listening",
    );
    for (let port = first; port < first + PORTS; port++) {
      const server = createServer().listen(port, "127.0.0.1");
      await once(server, "listening");
      await once(server.close(), "close");
    }
    return first;
  });
}

export class Cluster {
  /** A short name, because pictures show it. */
  folder = mkdtempSync(join(tmpdir(), "lake-"));
  port = 0;
  /** The address of the console of each frontend. */
  urls = /** @type {string[]} */ ([]);
  /** The password of root. */
  password = "";
  /** The lines of fe.conf that all frontends have. */
  #conf = /** @type {string[]} */ ([]);
  #children = /** @type {import("node:child_process").ChildProcess[]} */ ([]);

  /**
   * Starts a program that ends with the cluster.
   * @param {string} program
   * @param {string[]} words
   * @param {string[]} [conf] lines of fe.conf, which the program gets as variables
   */
  run(program, words, conf = []) {
    const others = Object.entries(process.env).filter(([name]) => !name.startsWith("QUORATE_"));
    const pairs = conf.map((line) => line.split(" = "));
    const own = pairs.map(([key, value]) => [`QUORATE_${key.toUpperCase()}`, value]);
    const env = Object.fromEntries([...others, ...own]);
    const child = spawn(program, words, { env, stdio: ["ignore", "pipe", "inherit"] });
    this.#children.push(child);
    return child;
  }

  /**
   * Starts a program, and returns what it prints up to a line with `last`.
   * @param {string} program
   * @param {string[]} words
   * @param {string} last
   * @param {string[]} [conf]
   */
  async #spawn(program, words, last, conf) {
    const child = this.run(program, words, conf);
    let printed = "";
    for await (const line of createInterface(child.stdout)) {
      printed += `${line}\n`;
      if (line.includes(last)) return printed;
    }
    throw new Error(`${program} did not start: ${printed}`);
  }

  /**
   * @param {number} size
   * @param {() => string[]} more returns lines of fe.conf, once the ports are chosen
   * @param {string[]} flags further flags of `quorate dev`
   */
  async start(size = 3, more = () => [], flags = []) {
    this.port = await freePorts();
    const words = ["dev", `--frontends=${size}`, "--dir", this.folder, `--base-port=${this.port}`];
    const conf = ["election_profile = lan", ...more()];
    this.#conf = conf;
    const printed = await this.#spawn(setting("PROGRAM"), [...words, ...flags], "Ctrl-C", conf);
    const [, url] = printed.match(/Open the console: (\S+)/) ?? [];
    const { frontends } = await (await fetch(`${url}api/v1/console`)).json();
    this.urls = frontends.map((/** @type {string} */ address) => `http://${address}/`);
  }

  /**
   * Starts one frontend that has no `rest_port`.
   * @param {string} module the file of its first module
   * @param {(folder: string, port: number) => Promise<unknown>} [fill] writes its data first
   */
  async startWithoutRest(module, fill) {
    this.port = await freePorts();
    await fill?.(join(this.folder, "meta"), this.port);
    const ports = ["edit_log", "rpc", "query", "http"].map(
      (name, at) => `${name}_port = ${this.port + at}`,
    );
    const folders = [`meta_dir = ${join(this.folder, "meta")}`, `sys_log_dir = ${this.folder}`];
    const conf = [...ports, ...folders, "development = true", "insecure = true"];
    this.run(setting("PROGRAM"), ["start", "--module", module], conf);
    this.urls = [`http://127.0.0.1:${this.port + 3}/`];
    await eventually(() => this.sql("SHOW MODULES", "SHOW DATABASES"));
  }

  /**
   * Installs a module, and activates it once all frontends can run it.
   * @param {string} id its name and version
   * @param {string} [place] `BESIDE`, or nothing for the place of the default module
   * @param {string} [file]
   */
  async activate(id, place = "", file = moduleFile(id)) {
    await this.sql(`INSTALL MODULE FROM '${file}'`);
    const statement = `ACTIVATE MODULE '${id}' ${place}`;
    const plan = await this.sql(`EXPLAIN ${statement}`);
    const token = plan.find(([property]) => property === "Token")?.[1];
    await eventually(() => this.sql(token ? `${statement} BREAKING '${token}'` : statement));
  }

  /** Starts the identity provider, and returns its issuer. */
  async startProvider(pages = this.urls) {
    const port = this.port + PORTS - 1;
    await this.#spawn(process.execPath, [setting("PROVIDER"), `${port}`, ...pages], "ready");
    return `http://127.0.0.1:${port}`;
  }

  /**
   * Runs statements as root, and returns the rows of the last one. Each sees all earlier changes.
   * @param {...string} statements
   */
  async sql(...statements) {
    const headers = {
      "Content-Type": "application/json",
      Authorization: `Basic ${btoa(`root:${this.password}`)}`,
    };
    /** @type {(string | null)[][]} */
    let rows = [];
    for (const statement of statements) {
      const body = JSON.stringify({
        statement,
        settings: ["SET read_consistency = 'linearizable'"],
      });
      const url = `${this.urls[0]}api/v1/console/statement`;
      const answer = await (await fetch(url, { method: "POST", headers, body })).json();
      if (answer.error) throw new Error(`${statement}: ${answer.error}`);
      rows = answer.rows;
    }
    return rows;
  }

  /** Lets PyIceberg write the tables of `fill.py`. */
  async fill() {
    const script = fileURLToPath(new URL("fill.py", import.meta.url));
    await python(script, `http://127.0.0.1:${this.port + 4}`);
  }

  /** Returns the index of the leader in `urls`. */
  async leader() {
    const [[port]] = await this.sql(
      "SELECT EditLogPort FROM quorate.frontends WHERE Role = 'LEADER'",
    );
    return (Number(port) - this.port) / 5;
  }

  /**
   * Kills a frontend, and takes it out of `urls`.
   * @param {number} index
   */
  kill(index) {
    process.kill(this.pid(index), "SIGKILL");
    this.urls.splice(index, 1);
  }

  /**
   * Starts the one frontend that was killed, and waits until it is ready.
   * @param {number} index
   */
  async restart(index) {
    await eventually(() => assert.throws(() => process.kill(this.pid(index), 0)));
    const [folder, first] = [join(this.folder, `fe${index + 1}`), this.port + 5 * index];
    const ports = ["edit_log", "rpc", "query", "http", "rest"].map(
      (name, at) => `${name}_port = ${first + at}`,
    );
    const folders = [`meta_dir = ${join(folder, "meta")}`, `sys_log_dir = ${folder}`];
    const conf = [...ports, ...folders, "development = true", "insecure = true", ...this.#conf];
    writeFileSync(join(folder, "fe.pid"), `${this.run(setting("PROGRAM"), ["start"], conf).pid}`);
    const url = `http://127.0.0.1:${first + 3}/`;
    await eventually(async () => assert.equal((await fetch(`${url}readyz`)).status, 200));
    this.urls.splice(index, 0, url);
  }

  /** @param {number} index */
  pid(index) {
    return Number(readFileSync(join(this.folder, `fe${index + 1}/fe.pid`), "utf8"));
  }

  /**
   * Returns the `rest_port` of each of three frontends.
   * @param {number} first the index of the one to begin with
   */
  restUrls(first = 0) {
    return [0, 1, 2].map((at) => `http://127.0.0.1:${this.port + 5 * ((first + at) % 3) + 4}`);
  }

  async stop() {
    const running = this.#children.filter((child) => child.exitCode === null && !child.signalCode);
    await Promise.all(running.map((child) => child.kill("SIGINT") && once(child, "exit")));
    rmSync(this.folder, { recursive: true, force: true });
  }
}
