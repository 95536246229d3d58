/// <reference types="node" />
/** Loading optional packages, which most users have not installed. */
import { join } from "node:path";

/** A `require` that bundlers do not follow. */
export function requireFrom(base: string): NodeRequire {
  return process.getBuiltinModule("node:module").createRequire(base);
}

/** Where to look. A bundled server has no package folder, so its script and working directory are tried too. */
export function requireBases(): string[] {
  return [import.meta.url, process.argv[1], join(process.cwd(), "index.js")].flatMap((base) => base ?? []);
}
