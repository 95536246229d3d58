/** `node:fs/promises` on the real disk, with the working directory and the calendar of one process. */
import * as fs from "node:fs/promises";
import { join, relative, resolve } from "node:path";
import type { Host } from "./realm.js";
import { PACKAGE, packageFile } from "./scripts.js";

const isModule = (path: unknown): path is string =>
  typeof path === "string" && path.startsWith(join(PACKAGE, "generated")) && path.endsWith(".wasm");

export function fileSystem(host: Host & { cwd: string }): typeof fs {
  const absolute = (path: unknown): unknown => (typeof path === "string" ? resolve(host.cwd, path) : path);
  const methods = Object.entries(fs).map(([name, method]) => [
    name,
    typeof method === "function" ? (path: unknown, ...rest: unknown[]) => method(absolute(path), ...rest) : method,
  ]);
  return {
    ...Object.fromEntries(methods),
    // Every process and thread loads the package's modules, which have megabytes.
    readFile: async (path: unknown, options?: object) =>
      isModule(path) ? packageFile(relative(PACKAGE, path)) : fs.readFile(absolute(path) as string, options),
    rename: (from: string, to: string) => fs.rename(resolve(host.cwd, from), resolve(host.cwd, to)),
    // A lock is a folder. With the real time on it, every lock would look abandoned.
    async mkdir(path: string, options?: object): Promise<unknown> {
      const [folder, now] = [resolve(host.cwd, path), new Date(host.clock.now + host.skewMs)];
      const created = await fs.mkdir(folder, options);
      await fs.utimes(folder, now, now);
      return created;
    },
  };
}
