/** This file lies beside the worker because esbuild leaves the URL as it is, and its users put the worker beside their bundle. */
export const startWorker = (): Worker => new Worker(new URL("./worker.js", import.meta.url), { type: "module" });
