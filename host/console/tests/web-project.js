// The application of `quorate module new --template web`, in a folder of its own.

import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { promisify } from "node:util";
import { setting } from "./cluster.js";

export class WebProject {
  folder = mkdtempSync(join(tmpdir(), "shop-"));

  /**
   * Returns the options for a user's program in the folder. Node's runner of tests would run no
   * tests if it saw the variable of this one.
   * @param {Record<string, string>} [variables]
   */
  options(variables = {}) {
    const own = /^(QUORATE_|NODE_TEST_CONTEXT$)/;
    const others = Object.entries(process.env).filter(([name]) => !own.test(name));
    const path = [dirname(setting("PROGRAM")), dirname(process.execPath), process.env.PATH];
    const env = { ...Object.fromEntries(others), PATH: path.join(delimiter), ...variables };
    return { cwd: this.folder, env };
  }

  /**
   * Runs a command, and returns what it prints.
   * @param {string} command words without quotes
   * @param {Record<string, string>} [variables]
   */
  async run(command, variables) {
    const [program, ...words] = command.split(" ");
    return (await promisify(execFile)(program, words, this.options(variables))).stdout;
  }

  /** @param {string} name */
  async create(name) {
    await this.run(`quorate module new ${name} --language ts --template web --path .`);
    await this.run("npm ci --prefer-offline --no-audit --no-fund");
  }

  /** @param {string} file */
  read(file) {
    return readFileSync(join(this.folder, file), "utf8");
  }

  /**
   * @param {string} file
   * @param {string} old
   * @param {string} replacement
   */
  edit(file, old, replacement) {
    if (!this.read(file).includes(old)) throw new Error(`${file} lacks ${old}`);
    writeFileSync(join(this.folder, file), this.read(file).replace(old, replacement));
  }

  remove() {
    rmSync(this.folder, { recursive: true, force: true });
  }
}
