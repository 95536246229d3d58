/** The workers of an audit, in browsers. */
import type { Threads } from "../../verify/worker-pool.js";

export const cores = (): number => globalThis.navigator?.hardwareConcurrency ?? 0;

export const spawn: Threads["spawn"] = (onResults, onError) => {
  const worker = new Worker(new URL("../../verify/worker.js", import.meta.url), { type: "module" });
  worker.onmessage = ({ data }) => onResults(data);
  worker.onerror = (event) => {
    event.preventDefault();
    onError(event.message ?? "Its script did not load.");
  };
  return worker;
};
