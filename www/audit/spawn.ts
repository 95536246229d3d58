/** Starts the auditor's worker. The auditor in one file replaces this module. */
export const spawn = (): Worker => new Worker(new URL("./worker.ts", import.meta.url), { type: "module" });
