/** A device that is a page. Its settings are in its address. */
import { openIndexedDb } from "./plain/store.js";
import { dispatcher, PROGRAMS } from "./programs.js";

const WORKERS = {
  topics: () => new Worker(new URL("./topics-worker.mjs", import.meta.url), { type: "module" }),
  mls: () => new Worker(new URL("../../support/mls-thread.mjs", import.meta.url), { type: "module" }),
};

const dispatch = dispatcher(PROGRAMS, {
  ...JSON.parse(decodeURIComponent(location.hash.slice(1))),
  WebSocket,
  openStore: openIndexedDb,
  startWorker: (name) => WORKERS[name](),
});
Object.assign(globalThis, { dispatch });
