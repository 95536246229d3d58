/** The inputs of every program that the benchmark of breadth runs on a device. */
import type { Store } from "./plain/store.js";

/** The harness chooses these for each device. */
export interface Settings {
  client: "package" | "crate" | "plain";
  /** The application's server. Its access endpoint knows the device's tenant. */
  origin: string;
  user: string;
  provider: string;
  /** The server of the plain clients. */
  plainServer: string;
  /** The header for topics, feeds and broadcasts. */
  authorization: string;
  /** The storage of a Node process. Without it, the process stores in memory. */
  folder?: string;
  isPolling?: boolean;
}

/** The settings, and the parts that differ between a page and Node. */
export interface Environment extends Settings {
  WebSocket: typeof WebSocket;
  openStore(): Promise<Store>;
  startWorker(name: "topics" | "mls"): Worker;
}

/** The `storage` option of the package. */
export function storageOf({ folder }: Settings): { storage?: { path: string } } {
  return folder ? { storage: { path: folder } } : {};
}
