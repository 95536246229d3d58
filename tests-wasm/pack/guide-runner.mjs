// Follows a page of the manual as a reader does: it writes the named files and types each `sh` block into one shell.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { dirname, join } from "node:path";

const DONE = "[block done]\n";
const PATIENCE_MS = 300_000;
let turn = 0;

/** A port outside the range that the system hands out by itself. @type {() => Promise<number>} */
export async function freePort() {
  for (;;) {
    const port = 20_000 + (process.pid % 200) * 50 + (turn++ % 50);
    const server = createServer().listen(port, "127.0.0.1");
    const [{ status }] = await Promise.allSettled([once(server, "listening")]);
    if (status === "rejected") continue;
    await once(server.close(), "close");
    return port;
  }
}

/** A shell that stops at the first failure. Its process group holds everything that it starts. */
export class Shell {
  output = "";
  #child;
  #closed;

  /** @param {string} cwd @param {Record<string, string>} env */
  constructor(cwd, env) {
    this.#child = spawn("bash", ["-e"], { cwd, env: { ...process.env, NO_COLOR: "1", ...env }, detached: true });
    this.#closed = once(this.#child, "close");
    this.#child.stdout.setEncoding("utf8").on("data", (text) => {
      this.output += text;
    });
    this.#child.stdin.write("exec 2>&1\n");
  }

  /**
   * Resolves to the output of the commands. If they end with `&`, it also waits for that server to start.
   * @param {string} commands @returns {Promise<string>}
   */
  async type(commands) {
    const start = this.output.length;
    const isServer = commands.trimEnd().endsWith("&");
    this.#child.stdin.write(`{\n${commands}\n} < /dev/null\nprintf '%s' '${DONE}'\n`);
    const printed = () => this.output.slice(start);
    const deadline = Date.now() + PATIENCE_MS;
    while (!printed().includes(DONE) || (isServer && !/listening on|http:\/\/127/.test(printed()))) {
      assert.ok(this.#child.exitCode === null && Date.now() < deadline, `${commands}\nfailed:\n${this.output}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    return printed().replace(DONE, "");
  }

  /** @returns {Promise<void>} */
  async close() {
    try {
      process.kill(-this.#child.pid, "SIGKILL");
    } catch (error) {
      if (error.code !== "ESRCH") throw error;
    }
    await this.#closed;
  }
}

/**
 * @typedef {object} Visit
 * @property {Shell} shell
 * @property {string} url The provider's address.
 * @property {() => Promise<void>} next Types the next `sh` block.
 */

/**
 * Runs every block of a guide in `cwd`. Only the ports differ. A `text` block is the output of the block before it.
 * `setUp` is typed first. `visit` is called once `stopAfter` blocks of commands have run, or else at the end.
 *
 * @param {string} markdown
 * @param {string} cwd
 * @param {{ setUp?: string, stopAfter?: number, visit?: (visit: Visit) => Promise<void> }} [options]
 * @returns {Promise<void>}
 */
export async function follow(markdown, cwd, { setUp, stopAfter, visit } = {}) {
  const [port, serverPort] = [await freePort(), await freePort()];
  const url = `http://127.0.0.1:${port}`;
  const page = markdown
    .replace(/\b(8339|3000)\b/g, (found) => String(found === "8339" ? port : serverPort))
    .replace(/^npx remuda (dev|host)/gm, `$& --listen 127.0.0.1:${port}`);
  /** @type {{ commands: string, output?: string }[]} */
  const steps = [];
  for (const [, name, language, code] of page.matchAll(/^(?:`(\S+)`:\n\n)?```(\w*)\n(.*?)^```/gms)) {
    if (name) {
      mkdirSync(dirname(join(cwd, name)), { recursive: true });
      writeFileSync(join(cwd, name), code);
    } else if (language === "sh") steps.push({ commands: code });
    else if (language === "text") steps.at(-1).output = code;
    else assert.fail(`This block is neither a named file, nor commands, nor their output:\n${code}`);
  }
  const shell = new Shell(cwd, { REMUDA_URL: url });
  const next = async () => {
    const { commands, output } = steps.shift();
    const printed = await shell.type(commands);
    if (output !== undefined) assert.equal(printed, output);
  };
  try {
    if (setUp) await shell.type(setUp);
    for (let left = stopAfter ?? steps.length; left > 0; left--) await next();
    await visit?.({ shell, url, next });
    assert.deepEqual(steps, []);
  } finally {
    await shell.close();
  }
}
