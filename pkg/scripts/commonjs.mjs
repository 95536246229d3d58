// @ts-check
// Writes `NAME.cjs` for each module that reaches Yjs.
//
// Node loads ES modules through `require`. But `require("yjs")` and `import "yjs"` give two copies of Yjs, and a text
// that mixes them reads as empty. These files use the caller's copy. Every other module is shared with `import`.
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { rolldown } from "rolldown";

const ENTRIES = ["admin-node", "yjs", "yjs-keeper"];
const SPECIFIER = /(?<=\b(?:from |import ?\(?)")[^"]+/g;

/** The modules below `entries` that import Yjs, directly or through others. @type {(entries: string[], dist: string) => Set<string>} */
function yjsDependent(entries, dist) {
  /** @type {Map<string, string[]>} */
  const imports = new Map(entries.map((path) => [path, []]));
  for (const [path, found] of imports)
    for (const name of readFileSync(path, "utf8").match(SPECIFIER) ?? []) {
      const target = /^\..*\.js$/.test(name) ? resolve(dirname(path), name) : name;
      found.push(target);
      if (target.startsWith(dist) && !imports.has(target)) imports.set(target, []);
    }
  const dependent = new Set(["yjs", "y-protocols/awareness"]);
  for (const reached of dependent)
    for (const [path, found] of imports) if (found.includes(reached)) dependent.add(path);
  return dependent;
}

/** @type {(dist: string) => Promise<void>} */
export async function writeCommonJs(dist) {
  const input = ENTRIES.map((name) => join(dist, `${name}.js`));
  const dependent = yjsDependent(input, dist);
  const build = await rolldown({
    input,
    platform: "node",
    logLevel: "warn",
    external: (name, importer) => importer !== undefined && !dependent.has(resolve(dirname(importer), name)),
  });
  await build.write({
    dir: dist,
    format: "cjs",
    entryFileNames: "[name].cjs",
    preserveModules: true,
    preserveModulesRoot: dist,
    dynamicImportInCjs: false,
    comments: false,
  });
  for (const name of ENTRIES) writeFileSync(join(dist, `${name}.d.cts`), `export * from "./${name}.js";\n`);
}
