// @ts-check
// Run after bundle.mjs. Builds the auditor of `www/audit` as `dist/auditor.html`: one file, which opens from the disk.
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { rolldown } from "rolldown";

const PACKAGE = fileURLToPath(new URL("..", import.meta.url));
const WWW = join(PACKAGE, "../www");

/** Replaces the package's loader by one that has these modules in its text. @type {(...names: string[]) => string} */
function wasmLoader(...names) {
  const file = (/** @type {string} */ name) => readFileSync(join(PACKAGE, `generated/${name}/remuda_${name}_bg.wasm`));
  const packed = Object.fromEntries(names.map((name) => [name, gzipSync(file(name)).toString("base64")]));
  return `import { unpackWasm } from "../../common/packed.js";
    import { compile } from "../../common/wasm.js";
    export const compileWasm = (name) => compile(unpackWasm(${JSON.stringify(packed)}[name]));`;
}

/**
 * Makes a classic script, because a page from the disk cannot start a module worker.
 * @type {(entry: string, replaced: Record<string, string>) => Promise<string>} `replaced` has sources by the ends of their paths.
 */
async function bundle(entry, replaced) {
  const unused = new Set(Object.keys(replaced));
  const load = (/** @type {string} */ id) => {
    const end = Object.keys(replaced).find((end) => id.replaceAll("\\", "/").endsWith(end));
    unused.delete(end ?? "");
    return end && replaced[end];
  };
  const made = await rolldown({
    input: join(WWW, entry),
    platform: "browser",
    logLevel: "warn",
    transform: { define: { "import.meta.url": "location.href" } },
    plugins: [{ name: "replace", load }],
  });
  const { output } = await made.generate({ format: "iife", minify: true, codeSplitting: false });
  if (unused.size > 0) throw new Error(`${entry} no longer imports ${[...unused].join(", ")}. Update this script.`);
  return output[0].code;
}

/** @type {(path: string) => string} */
const svgUrl = (path) => `data:image/svg+xml;base64,${readFileSync(path).toString("base64")}`;

/** @type {(path: string) => string} */
const stylesheet = (path) =>
  readFileSync(path, "utf8").replace(/url\("(\.[^"]+)"\)/g, (_, to) => `url("${svgUrl(join(dirname(path), to))}")`);

/** @type {(text: string) => string} */
const hash = (text) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;

// The verifier's own workers are files, so it uses one thread here.
const threads = { "/platform/browser/threads.js": "export const cores = () => 0, spawn = null;" };
const worker = await bundle("audit/worker.ts", {
  ...threads,
  "/platform/browser/wasm.js": wasmLoader("verifier", "inspect", "feeds"),
});
const page = await bundle("audit/standalone.ts", {
  ...threads,
  "/platform/browser/wasm.js": wasmLoader("verifier"),
  "/audit/spawn.ts": `const url = URL.createObjectURL(new Blob([${JSON.stringify(worker)}], { type: "text/javascript" }));
    export const spawn = () => new Worker(url);`,
});
const script = page.replace(/<(?=\/script|!--)/gi, "\\x3C");
// The page connects only to the chain nodes that its user names.
const policy = [
  "default-src 'none'",
  `script-src ${hash(script)} 'wasm-unsafe-eval'`,
  "worker-src blob:",
  "connect-src https: http://127.0.0.1:* http://localhost:*",
  "style-src 'unsafe-inline'",
  "img-src data:",
  "base-uri 'none'",
].join("; ");
const html = readFileSync(join(WWW, "audit.html"), "utf8")
  .replace("<title>", `<meta http-equiv="Content-Security-Policy" content="${policy}" />\n    <title>`)
  .replace(/<link rel="stylesheet" href="(.+?)" \/>/g, (_, path) => `<style>${stylesheet(join(WWW, path))}</style>`)
  .replaceAll("./mark.svg", svgUrl(join(WWW, "public/mark.svg")))
  .replace(/ *<script .*<\/script>\n/, "")
  .replace("</body>", () => `<script>${script}</script>\n</body>`);
writeFileSync(join(PACKAGE, "dist/auditor.html"), html);

// `remuda audit` reads the pages of a wiki as this page does.
const reader = await rolldown({ input: join(WWW, "audit/wiki-text.ts"), external: ["yjs"], logLevel: "warn" });
await reader.write({ file: join(PACKAGE, "dist/wiki-reader.js") });
