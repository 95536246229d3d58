// @ts-check
// Resolves `#platform/…` in the compiled package, because a page without a bundler cannot.
//
// A module that reaches the platform is written twice: `NAME.js` for browsers, and `NAME-node.js` for Node.
// The package's `exports` choose between them.
import { posix } from "node:path";

/** These run only in Node. */
const NODE_ONLY = /^(cli|dev|platform\/node)\/|^testing\/(node|playwright|test-stream|writer)\./;
/** These have no Node version. */
const BROWSER_ONLY = /^testing\/|(^|\/)worker\.js$/;
const SPECIFIER = /(?<=\b(?:from |import ?\(?)")(?:#platform\/|\.\.?\/)[^"]+/g;

/** @type {(path: string) => string} */
const nodePath = (path) => path.replace(/(\.js|\.d\.ts)$/, "-node$1").replace(/^index-node/, "node");

/** @type {(path: string, specifier: string, platform: string) => string} */
const target = (path, specifier, platform) =>
  specifier.startsWith("#")
    ? `platform/${platform}/${posix.basename(specifier)}.js`
    : posix.join(posix.dirname(path), specifier);

/** The modules that import the platform, directly or through others. @type {(files: Map<string, string>) => Set<string>} */
function platformDependent(files) {
  const modules = [...files].filter(
    ([path]) => path.endsWith(".js") && !NODE_ONLY.test(path) && !BROWSER_ONLY.test(path),
  );
  /** @type {Set<string>} */
  const found = new Set();
  for (let before = -1; before < found.size; ) {
    before = found.size;
    for (const [path, text] of modules)
      if (text.match(SPECIFIER)?.some((name) => name.startsWith("#") || found.has(target(path, name, "browser"))))
        found.add(path);
  }
  return found;
}

/**
 * Takes and returns the text of each file, by its path in `dist`.
 * @type {(files: Map<string, string>) => Map<string, string>}
 */
export function resolvePlatforms(files) {
  const dependent = platformDependent(files);
  /** @type {(path: string, text: string, platform: string) => string} */
  const resolve = (path, text, platform) =>
    text.replace(SPECIFIER, (specifier) => {
      const file = target(path, specifier, platform);
      const isCopied = platform === "node" && dependent.has(file);
      if (!isCopied && !specifier.startsWith("#")) return specifier;
      return posix.relative(posix.dirname(path), isCopied ? nodePath(file) : file).replace(/^(?!\.)/, "./");
    });
  const resolved = new Map(files);
  for (const [path, text] of files) {
    if (path.endsWith(".map")) continue;
    resolved.set(path, resolve(path, text, NODE_ONLY.test(path) ? "node" : "browser"));
    if (dependent.has(path.replace(/\.d\.ts$/, ".js"))) resolved.set(nodePath(path), resolve(path, text, "node"));
  }
  return resolved;
}
