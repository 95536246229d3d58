// @ts-check
// Writes `NAME.cjs` for each module that reaches Yjs.
//
// Node loads ES modules through `require`. But `require("yjs")` and `import "yjs"` give two copies of Yjs, and a text
// that mixes them reads as empty. These files use the caller's copy, which `scripts/peer-copy.cjs` finds at its first use.
// Every other module is shared with `import`.
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { rolldown } from "rolldown";

const ENTRIES = ["admin-node", "yjs", "yjs-keeper", "tiptap"];
/** The file in `dist` that stands in for each peer. */
const PEERS = { yjs: "peer-yjs", "y-protocols/awareness": "peer-awareness" };
/** Tiptap has two copies too, so a module that imports it is also written for `require`. */
const TIPTAP = /^@tiptap\//;
const SPECIFIER = /(?<=\b(?:from |import ?\(?)")[^"]+/g;

/** The modules below `entries` that import Yjs or Tiptap, directly or through others. @type {(entries: string[], dist: string) => Set<string>} */
function yjsDependent(entries, dist) {
  /** @type {Map<string, string[]>} */
  const imports = new Map(entries.map((path) => [path, []]));
  for (const [path, found] of imports)
    for (const name of readFileSync(path, "utf8").match(SPECIFIER) ?? []) {
      const target = /^\..*\.js$/.test(name) ? resolve(dirname(path), name) : name;
      found.push(target);
      if (target.startsWith(dist) && !imports.has(target)) imports.set(target, []);
    }
  const tiptap = [...imports.values()].flat().filter((name) => TIPTAP.test(name));
  const dependent = new Set([...Object.keys(PEERS), ...tiptap]);
  for (const reached of dependent)
    for (const [path, found] of imports) if (found.includes(reached)) dependent.add(path);
  return dependent;
}

/** Writes a module for each peer whose exports are those of the caller's copy. @type {(dist: string) => Promise<void>} */
async function writePeers(dist) {
  copyFileSync(new URL("peer-copy.cjs", import.meta.url), join(dist, "peer-copy.cjs"));
  for (const [peer, file] of Object.entries(PEERS)) {
    const names = JSON.stringify(Object.keys(await import(peer)));
    const copies = `() => require("${peer}"), () => require("./${file}.js")`;
    writeFileSync(join(dist, `${file}.js`), `export * from "${peer}";\n`);
    writeFileSync(join(dist, `${file}.cjs`), `require("./peer-copy.cjs").forward(exports, ${names}, ${copies});\n`);
  }
}

/** Makes a CommonJS file require those modules in place of the peers. @type {(dist: string) => import("rolldown").Plugin} */
const peerCopies = (dist) => ({
  name: "peer-copies",
  renderChunk(code, { fileName }) {
    const root = relative(dirname(join(dist, fileName)), dist).replaceAll("\\", "/") || ".";
    let text = code;
    for (const [peer, file] of Object.entries(PEERS))
      text = text.replaceAll(`require("${peer}")`, `require("${root}/${file}.cjs")`);
    if (fileName !== "yjs.cjs") return text;
    return `${text}\nexports.RemudaProvider = require("./peer-copy.cjs").choosingByDocument(exports.RemudaProvider);\n`;
  },
});

/** @type {(dist: string) => Promise<void>} */
export async function writeCommonJs(dist) {
  const input = ENTRIES.map((name) => join(dist, `${name}.js`));
  const dependent = yjsDependent(input, dist);
  const build = await rolldown({
    input,
    platform: "node",
    logLevel: "warn",
    plugins: [peerCopies(dist)],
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
  await writePeers(dist);
  for (const name of ENTRIES) writeFileSync(join(dist, `${name}.d.cts`), `export * from "./${name}.js";\n`);
}
