// @ts-check
// Bundles the client for Node, whose loader spends about a millisecond on each module.
//
// The client's thread becomes one CommonJS file. An `import` of `ws` would make Node scan its source for exports,
// which costs about as much as a short script's requests and cryptography.
//
// In the application's thread, a module that another entry point imports stays a file of its own, so that all entry
// points share its classes and its state.
import { readdirSync, readFileSync } from "node:fs";
import { basename, dirname, isAbsolute, join, resolve } from "node:path";
import { rolldown } from "rolldown";

const CLIENT = "node.js";
/** The test kit makes member keys with the browser's client. That shares nothing with Node's but its keys. */
const BROWSER_CLIENT = "index.js";
const THREAD = "client/node-thread.js";
/** These bring a browser's client of their own, which cannot connect in Node. */
const BROWSER_ENTRIES = ["./slim", "./inline", "./worker", "./testing"];
const RELATIVE_IMPORT = /(?<=^(?:import|export)\b.*"|\bimport\(")\.[^"]+\.js(?=")/gm;

/** The files that Node can load first: the entry points and the commands. @type {(root: string) => string[]} */
function nodeEntries(root) {
  const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const entries = Object.entries(exports)
    .filter(([name]) => !BROWSER_ENTRIES.includes(name))
    .flatMap(([, entry]) => (entry.node ?? entry).default ?? []);
  const commands = ["bin", "dist/cli"].flatMap((folder) =>
    readdirSync(join(root, folder)).map((name) => join(folder, name)),
  );
  return [...entries, ...commands].filter((path) => /\.m?js$/.test(path)).map((path) => join(root, path));
}

/** The modules that the entries reach without passing an end. @type {(entries: string[], isEnd: (path: string) => boolean) => Set<string>} */
function sharedModules(entries, isEnd) {
  const shared = new Set(entries.filter((entry) => !isEnd(entry)));
  for (const path of shared)
    for (const name of readFileSync(path, "utf8").match(RELATIVE_IMPORT) ?? []) {
      const target = resolve(dirname(path), name);
      if (!isEnd(target)) shared.add(target);
    }
  return shared;
}

/**
 * Writes a module's bundle beside it. An ES module replaces its source. Packages stay outside.
 *
 * @type {(input: string, format: "esm" | "cjs", isShared: (path: string) => boolean) => Promise<void>}
 */
async function bundle(input, format, isShared) {
  const external = (/** @type {string} */ name, /** @type {string | undefined} */ importer) =>
    importer !== undefined && (name.startsWith(".") ? isShared(resolve(dirname(importer), name)) : !isAbsolute(name));
  const build = await rolldown({ input, platform: "node", logLevel: "warn", external });
  const name = basename(input, ".js");
  const extension = format === "cjs" ? "cjs" : "js";
  const files = { entryFileNames: `${name}.${extension}`, chunkFileNames: `${name}.[name].${extension}` };
  await build.write({ ...files, dir: dirname(input), format, strict: true, comments: false, sourcemap: true });
}

/** @type {(root: string) => Promise<void>} */
export async function bundleNodeClient(root) {
  const client = join(root, "dist", CLIENT);
  const clients = [client, join(root, "dist", BROWSER_CLIENT)];
  // Generated modules import nothing of the package. The demo's first build has only some of them.
  const isGenerated = (/** @type {string} */ path) => path.startsWith(join(root, "generated"));
  const shared = sharedModules(nodeEntries(root), (path) => clients.includes(path) || isGenerated(path));
  await bundle(client, "esm", (path) => shared.has(path) || isGenerated(path));
  await bundle(join(root, "dist", THREAD), "cjs", () => false);
}
