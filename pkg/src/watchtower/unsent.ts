import type { Published } from "./types.js";

/** How to dismiss each message that was signed here and has not left the process. Its sequence can safely be signed again. */
export const unsent = new WeakMap<Published, () => Promise<void>>();
