/// <reference types="node" />
/** An audit worker in Node.js. */
import { parentPort } from "node:worker_threads";
import { serveLookahead } from "./worker-service.js";

const fail = (thrown: unknown): void =>
  queueMicrotask(() => {
    throw thrown;
  });
parentPort?.on(
  "message",
  serveLookahead((results) => parentPort?.postMessage(results), fail),
);
