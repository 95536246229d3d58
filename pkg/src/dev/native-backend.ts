/// <reference types="node" />
/** Runs `remuda-dev-provider serve` on a private port. It serves every protocol. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Backend, BackendOptions } from "./backend.js";
import { DataFolder } from "./data-folder.js";
import { markNativeUser } from "./native-lock.js";
import { ReverseProxy } from "./reverse-proxy.js";

export async function startNativeBackend(program: string, options: BackendOptions): Promise<Backend> {
  // The constructor locks the folder.
  new DataFolder(options.data);
  // The system closes the pipe when this process dies, so the provider stops even after a SIGKILL.
  const own = ["serve", "--stop-on-stdin-close", "--listen", "127.0.0.1:0", `--data=${options.data}`];
  const child = spawn(program, [...own, ...options.arguments], { env: { RUST_LOG: "warn", ...process.env } });
  const unmark = child.pid === undefined ? undefined : markNativeUser(options.data, child.pid);
  const closed = once(child, "close").finally(unmark);
  let log = "";
  const collect = (text: string): void => {
    log += text;
  };
  child.stderr.setEncoding("utf8").on("data", collect);

  const address = await new Promise<string>((resolve, reject) => {
    createInterface(child.stdout).on("line", (line) => {
      const [, found] = / listening on http:\/\/(\S+)/.exec(line) ?? [];
      if (found) resolve(found);
    });
    closed.then(
      ([code, signal]) => reject(new Error(asOwnMessage(log) || `${program} ended with ${signal ?? code}.`)),
      ({ message }: Error) =>
        reject(new Error(`${program} cannot start (${message}). Install a platform package built for this system.`)),
    );
  });
  process.stderr.write(log);
  child.stderr.off("data", collect).pipe(process.stderr);

  const ended = closed.then(([code, signal]) => {
    if (code !== 0) throw new Error(`The provider ended with ${signal ?? `exit code ${code}`}. Start it again.`);
  });
  const proxy = new ReverseProxy(address, options.host);
  return {
    info: () => proxy.info(),
    answer: (request, body, response) => proxy.answer(request, body, response),
    upgrade: (request, socket, head) => proxy.upgrade(request, socket, head),
    ended,
    stop() {
      child.stdin.destroy();
      return ended;
    },
  };
}

/** Names the command that the user typed. */
function asOwnMessage(log: string): string {
  return log
    .replace(/^Error: /, "")
    .replace(/^Usage: .*/m, "Usage: remuda dev [OPTIONS]")
    .trim();
}
