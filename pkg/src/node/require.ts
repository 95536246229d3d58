/// <reference types="node" />
/** Loading optional packages, which most users have not installed. */
import { join } from "node:path";

/** A `require` that bundlers do not follow. */
export function requireFrom(base: string): NodeRequire {
  return process.getBuiltinModule("node:module").createRequire(base);
}

/** The path of a package, or null if it is not installed. */
export function resolveFrom(base: string, name: string): string | null {
  try {
    return requireFrom(base).resolve(name);
  } catch (thrown) {
    const { code } = thrown as NodeJS.ErrnoException;
    // A bundler may give `import.meta.url` a value that is no file.
    if (code === "MODULE_NOT_FOUND" || code === "ERR_INVALID_ARG_VALUE") return null;
    throw thrown;
  }
}

/** Where to look. A bundled server has no package folder, so its script and working directory are tried too. */
export function requireBases(): string[] {
  return [import.meta.url, process.argv[1], join(process.cwd(), "index.js")].flatMap((base) => base ?? []);
}
