/**
 * The built package as functions of a global scope. Each call makes new instances of all modules, as a new page does.
 * All realms share JavaScript's built-in classes, so tests can pass values in and out.
 */
import { existsSync, readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { compileFunction } from "node:vm";
import { rolldown } from "rolldown";
import { plant, switches } from "../planted/faults.js";
import type { Realm } from "./realm.js";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));
/** `REMUDA_PACKAGE` names another build, such as an unpacked release. */
export const PACKAGE = resolve(process.env.REMUDA_PACKAGE ?? join(ROOT, "pkg"));

/** A script reads these globals from its realm. Those that the realm lacks are undefined. */
const GLOBALS = `globalThis self window process setTimeout clearTimeout setInterval clearInterval setImmediate Date
  performance crypto WebAssembly CompressionStream DecompressionStream FinalizationRegistry WeakRef fetch Request WebSocket
  CloseEvent Worker BroadcastChannel navigator location document localStorage reportError indexedDB IDBCursor
  IDBCursorWithValue IDBDatabase IDBFactory IDBIndex IDBKeyRange IDBObjectStore IDBOpenDBRequest IDBRequest IDBTransaction
  IDBVersionChangeEvent sessionStorage structuredClone addEventListener removeEventListener`.split(/\s+/);
const REPLACEMENTS = {
  ...Object.fromEntries(GLOBALS.map((name) => [name, `__scope.${name}`])),
  global: "__scope",
  "Math.random": "__scope.random",
  "AbortSignal.timeout": "__scope.abortAfter",
  "AbortSignal.any": "__scope.abortWithAny",
};

/** The package's entry points and its peers, as an application imports them. */
export interface Imports {
  remuda: typeof import("remuda");
  admin: typeof import("remuda/admin");
  yjs: typeof import("remuda/yjs");
  keeper: typeof import("remuda/yjs/keeper");
  files: typeof import("remuda/files");
  pack: typeof import("remuda/pack");
  presence: typeof import("remuda/presence");
  inbox: typeof import("remuda/inbox");
  monitor: typeof import("remuda/monitor");
  verify: typeof import("remuda/verify");
  inspect: typeof import("remuda/inspect");
  erasing: typeof import("../../../pkg/src/client/erase.js");
  Y: typeof import("yjs");
  awareness: typeof import("y-protocols/awareness");
}

const ENTRIES = [
  "remuda",
  "admin",
  "yjs",
  "keeper",
  "files",
  "pack",
  "presence",
  "inbox",
  "monitor",
  "verify",
  "inspect",
];
const SUBPATHS = { remuda: ".", keeper: "./yjs/keeper" };

/** The source of a module with one getter for each import, so that a realm evaluates only what it uses. */
function application(condition: "node" | "browser"): string {
  const { exports } = JSON.parse(readFileSync(join(PACKAGE, "package.json"), "utf8"));
  const paths = ENTRIES.map((name) => {
    const entry = exports[SUBPATHS[name] ?? `./${name}`];
    return [name, join(PACKAGE, (entry[condition] ?? entry).default)];
  });
  paths.push(["erasing", join(PACKAGE, "dist/client/erase.js")]);
  const getters = [...paths, ["Y", "yjs"], ["awareness", "y-protocols/awareness"]].map(
    ([name, path]) => `get ${name}() { return require(${JSON.stringify(path)}); }`,
  );
  return `module.exports = { ${getters.join(", ")} };`;
}

/** Faults are planted in single modules, so the source of Node's client then takes the place of its bundle. */
function unbundled(id: string): { code: string; moduleType: "ts" } | null {
  if (!process.env.REMUDA_PLANTED || id !== join(PACKAGE, "dist/node.js")) return null;
  const source = readFileSync(join(PACKAGE, "src/index.ts"), "utf8");
  return { code: source.replaceAll("#platform/client", "./platform/node/client.js"), moduleType: "ts" };
}

export type Script<Exports = unknown> = (realm: Realm) => Exports;

/** `replacements` names more globals that the script reads from its realm. */
export async function script<Exports>(
  name: string,
  platform: "node" | "browser",
  source: string,
  replacements: Record<string, string> = {},
): Promise<Script<Exports>> {
  const entry = join(PACKAGE, `${name}.world`);
  const isPeer = (id: string): boolean => /^(yjs|y-protocols|fake-indexeddb)(\/|$)/.test(id);
  const build = await rolldown({
    input: entry,
    platform,
    logLevel: "silent",
    treeshake: false,
    // A server's bundler embeds the first two. Here the package's own files are at hand.
    external: [/generated\/inline\/(node|parts)\.js$/, "ws"],
    transform: { define: { ...REPLACEMENTS, ...replacements } },
    plugins: [
      {
        name: "world",
        resolveId(id) {
          if (id === entry) return id;
          // An `import` and a `require` of a peer must get the same copy.
          return isPeer(id) ? this.resolve(id, join(ROOT, "index.js"), { kind: "import-statement" }) : null;
        },
        load: (id) => (id === entry ? source : unbundled(id)),
        transform: (code, id) =>
          (process.env.REMUDA_PLANTED ? plant(code, id) : code)
            .replaceAll("import.meta.url", `(__scope.packageUrl + ${JSON.stringify(relative(PACKAGE, id))})`)
            // Everything is in one script, but a device may refuse an `import()` as if its file were missing.
            .replace(/\bimport\("(\.[^"]+)"\)/g, (call, path) => {
              const file = JSON.stringify(relative(PACKAGE, join(id, "..", path)));
              return `(__scope.refuseImport?.(${file}) ?? ${call})`;
            }),
      },
    ],
  });
  const { output } = await build.generate({ format: "cjs", codeSplitting: false, dynamicImportInCjs: false });
  await build.close();
  const parameters = ["__scope", "__switches", "module", "exports", "require"];
  const run = compileFunction(`"use strict";${output[0].code}`, parameters, { filename: `world:${name}` });
  return ({ scope }) => {
    const module = { exports: {} };
    run(scope, switches, module, module.exports, scope.require);
    return module.exports as Exports;
  };
}

const file = (path: string): string => `export * from ${JSON.stringify(join(PACKAGE, path))};`;

export const SCRIPTS = {
  page: await script<Imports>("page", "browser", application("browser")),
  node: await script<Imports>("node", "node", application("node")),
  provider: await script<typeof import("../../../pkg/generated/testing/remuda_testing.js")>(
    "provider",
    "browser",
    file("generated/testing/remuda_testing.js"),
  ),
  indexedDB: await script<typeof import("fake-indexeddb")>("indexeddb", "browser", 'export * from "fake-indexeddb";'),
};

/** In a release up to 0.8.0, the thread is an ES module. */
const THREAD = `dist/client/node-thread.${existsSync(join(PACKAGE, "dist/client/node-thread.cjs")) ? "cjs" : "js"}`;

const WORKERS: Record<string, Script> = {
  "dist/worker.js": await script("worker", "browser", file("dist/worker.js")),
  [THREAD]: await script("thread", "node", `require(${JSON.stringify(join(PACKAGE, THREAD))});`),
};

/** The script of a worker, by its URL or path. */
export function workerScript(location: string): Script {
  // A page restarts its worker from its own copy of the script.
  if (location.startsWith("blob:")) return WORKERS["dist/worker.js"];
  const found = Object.keys(WORKERS).find((path) => location.endsWith(path));
  if (!found) throw new Error(`The world has no worker at ${location}.`);
  return WORKERS[found];
}

const files = new Map<string, Buffer>();

/** All realms share the result, so nobody may change it. It fills its `ArrayBuffer`. */
export function packageFile(path: string): Buffer {
  if (!files.has(path)) files.set(path, Buffer.from(new Uint8Array(readFileSync(join(PACKAGE, path))).buffer));
  return files.get(path);
}
