/// <reference types="node" />
/**
 * Runs clients in a worker thread, out of reach of a test runner's fake timers and DOM globals.
 * Each storage folder has one thread, and the clients without a folder share another.
 */
import type { MessagePort } from "node:worker_threads";
import { MessageChannel, Worker } from "node:worker_threads";
import type { WorkerLike } from "../runtime/supervisor.js";
import { installedPath } from "./files.js";
import { networkSettings, trustedCertificates } from "./network-settings.js";
import type { Location } from "./storage/sqlite.js";

/** A new client's port, or the request to end. A feed or broadcast brings its WebAssembly. */
export type ToThread =
  { port: MessagePort; feeds: WebAssembly.Module | undefined; certificates: string[] | undefined } | "stop";

export class ClientThread {
  #thread: Promise<Worker> | undefined;
  #stopped: Promise<unknown> = Promise.resolve();
  readonly #clients = new Set<WorkerLike>();

  constructor(private readonly location: Location | null) {}

  readonly spawn = (feeds?: WebAssembly.Module): WorkerLike => {
    const { port1, port2 } = new MessageChannel();
    const client: WorkerLike = {
      onmessage: null,
      onerror: null,
      postMessage: (message) => port1.postMessage(message),
      terminate: () => {
        this.#clients.delete(client);
        port1.close();
      },
    };
    port1.on("message", (data) => client.onmessage?.({ data }));
    this.#clients.add(client);
    this.#thread ??= this.#start();
    const thread = this.#thread;
    const message: ToThread = { port: port2, feeds, certificates: trustedCertificates() };
    thread.then((started) => started.postMessage(message, [port2])).catch((error: Error) => this.#fail(thread, error));
    return client;
  };

  /** Resolves after the thread has closed its files and ended. The next client starts another. */
  async stop(): Promise<void> {
    const ended = this.#thread?.then((thread) => {
      thread.ref();
      thread.postMessage("stop" satisfies ToThread);
      return thread.threadId < 0 || new Promise((resolve) => thread.once("exit", resolve));
    });
    this.#thread = undefined;
    // A thread that did not start has reported that to its clients.
    this.#stopped = Promise.allSettled([this.#stopped, ended]);
    await this.#stopped;
  }

  #start(): Promise<Worker> {
    const starting = this.#stopped.then(async () => {
      const path = installedPath("dist/client/node-thread.cjs");
      const source = path ?? (await import("../../generated/inline/node.js")).THREAD;
      const started = new Worker(source, { ...networkSettings(), eval: !path, workerData: this.location });
      started.on("error", (error) => this.#fail(starting, error));
      // Only an open client's port keeps the process alive.
      started.unref();
      return started;
    });
    return starting;
  }

  #fail(thread: Promise<Worker>, error: Error): void {
    if (this.#thread !== thread) return;
    this.#thread = undefined;
    for (const client of [...this.#clients]) client.onerror?.(error);
  }
}

/** Starts a client whose storage is its memory. */
export const spawn: ClientThread["spawn"] = new ClientThread(null).spawn;
