// Prints the WebAssembly modules that the demo's first pages and `remuda dev` import, one name on each line.
// It follows the sources, so it runs before anything is built.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { rolldown } from "rolldown";
import { FIRST_PAGES } from "./pages.mjs";

const WWW = fileURLToPath(new URL("..", import.meta.url));
const PACKAGE = join(WWW, "../pkg");
/** @type {Record<string, { default: string }>} */
const EXPORTS = JSON.parse(readFileSync(join(PACKAGE, "package.json"), "utf8")).exports;

const MODULE_FILE = /\/generated\/(\w+)\/remuda_/;
const PAGE_SCRIPT = /<script type="module" src="([^"]+)"/g;
/** A bundler treats this expression as an import. It names a worker or a `.wasm` file. */
const FILE_URL = /new URL\(\s*"([^"]+\.(?:js|ts|wasm))",\s*import\.meta\.url/g;

/** @type {(text: string, pattern: RegExp) => string[]} */
const captured = (text, pattern) => [...text.matchAll(pattern)].flatMap(([, found]) => found ?? []);

/** @type {(specifier: string) => string} The source of an entry point such as `remuda/yjs`. */
function entrySource(specifier) {
  const entry = EXPORTS[specifier.replace("remuda", ".")];
  if (!entry) throw new Error(`The package does not export ${specifier}.`);
  return join(PACKAGE, entry.default.replace("dist", "src").replace(/\.js$/, ".ts"));
}

/** @type {(input: string[], platform: "browser" | "node") => Promise<string[]>} */
async function importedModules(input, platform) {
  /** @type {string[]} */
  const modules = [];
  /** @type {import("rolldown").Plugin} */
  const plugin = {
    name: "imported-modules",
    resolveId(id, importer) {
      const module = MODULE_FILE.exec(id)?.[1];
      if (module) modules.push(module);
      if (/^remuda(\/|$)/.test(id)) return entrySource(id);
      const isSource = !importer || (/^[.#]/.test(id) && !/\/generated\/|\.css$/.test(id));
      return isSource ? null : { id, external: true };
    },
    transform: (code) => [code, ...captured(code, FILE_URL).map((path) => `import "${path}";`)].join("\n"),
  };
  const build = await rolldown({ input, platform, logLevel: "silent", plugins: [plugin] });
  await build.generate();
  await build.close();
  return modules;
}

const scripts = Object.values(FIRST_PAGES)
  .flatMap((page) => captured(readFileSync(join(WWW, page), "utf8"), PAGE_SCRIPT))
  .map((path) => join(WWW, path));
const ofPages = await importedModules(scripts, "browser");
const ofProvider = await importedModules([join(PACKAGE, "src/cli/dev.ts")], "node");
console.log([...new Set([...ofPages, ...ofProvider])].sort().join("\n"));
