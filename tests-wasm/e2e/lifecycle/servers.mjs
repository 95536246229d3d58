/** The team's servers: `remuda-provider`, and an access endpoint for a fast stream and a standard stream. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { getRequestListener } from "@hono/node-server";
import { accessHandler, createStream, defaultConfig, generateOwnerKeys } from "remuda/admin";
import { Database, Folder } from "./storage.mjs";

export const CLASSES = ["fast", "standard"];
const BOT_VERBS = ["APPEND", "CONSUME", "ACKNOWLEDGE", "REPLAY", "GROUP_ADMIN", "REDRIVE", "LANE_ADMIN"];

export class Provider {
  /** How far its clock will be ahead of the system's after the next start. */
  aheadMs = 0;
  log = "";
  storage = process.env.REMUDA_DATABASE ? new Database(process.env.REMUDA_DATABASE) : new Folder();
  #child;

  constructor(port) {
    this.url = `http://127.0.0.1:${port}`;
    process.on("exit", () => this.#child?.kill("SIGKILL"));
  }

  async start() {
    const flags = [...this.storage.flags, "--backups", "backups", "--listen", new URL(this.url).host];
    const command = [process.env.REMUDA_PROVIDER, ...flags, "--clock-ahead-ms", `${this.aheadMs}`];
    // Without the trap, a write beyond the file size limit would kill the process.
    this.#child = spawn("sh", ["-c", 'trap "" XFSZ; exec "$@"', "sh", ...command]);
    this.log = "";
    await new Promise((resolve, reject) => {
      this.#child.once("exit", (code) => reject(new Error(`the provider exited with ${code}: ${this.log}`)));
      for (const output of [this.#child.stdout, this.#child.stderr])
        output.on("data", (text) => {
          this.log += text;
          if (this.log.includes("listening on")) resolve();
        });
    });
  }

  async stop(signal) {
    if (this.#child.kill(signal)) await once(this.#child, "exit");
  }

  fillDisk(isFull) {
    this.storage.fill(isFull, this.#child.pid);
  }

  async isHealthy() {
    return (await fetch(`${this.url}/health`)).ok;
  }

  peakMemoryBytes() {
    return 1024 * Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${this.#child.pid}/status`, "utf8"))[1]);
  }
}

/** A bearer token is `user/device`, and the path is the stream's class. */
export class Endpoint {
  isDown = false;
  streams = {};
  errors = [];
  #handlers = {};

  constructor(provider, encrypted) {
    this.encrypted = encrypted;
    const token = process.env.REMUDA_OPERATOR_TOKEN;
    this.owner = {
      node: provider.url,
      token,
      keys: generateOwnerKeys(),
      state: "state",
      authors: Boolean(process.env.REMUDA_AUTHORS),
    };
  }

  async listen() {
    // An outage refuses a client's first request and delays the later ones, so that the test waits for no back-off.
    const refused = new Set();
    const server = createServer(async (request, response) => {
      const [name, token] = [request.url.slice(1), request.headers.authorization.slice(7)];
      if (this.isDown && !refused.has(name + token)) return refused.add(name + token) && request.destroy();
      while (this.isDown && !request.socket.destroyed) await sleep(50);
      if (request.socket.destroyed) return;
      refused.delete(name + token);
      this.#handlers[name](request, response);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    this.url = `http://127.0.0.1:${server.address().port}`;
  }

  /** Does what the application's server does at every start. */
  async deploy() {
    for (const name of CLASSES) {
      // The year is about records that expire.
      const config = { retentionMs: defaultConfig(name).retentionMs };
      const kind = { class: name, encrypted: this.encrypted, authors: false, config };
      const stream = await createStream({ ...this.owner, ...kind, name });
      const authorize = ({ headers }) => {
        const [user] = headers.get("authorization").slice(7).split("/");
        return user === "bot" ? { user, verbs: BOT_VERBS, closeLanes: true } : { user };
      };
      const handler = accessHandler({ stream, authorize, onError: (error) => this.errors.push(error.message) });
      this.streams[name] = stream;
      this.#handlers[name] = getRequestListener(handler, { overrideGlobalObjects: false });
    }
  }

  onEachStream(task) {
    return Promise.all(Object.values(this.streams).map(task));
  }
}
