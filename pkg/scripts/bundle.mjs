// Run after tsc. Each worker becomes one module, so that whatever copies files need not follow its imports; and `remuda/inline`
// gets what it carries: the client's worker and its WebAssembly.
import { existsSync, mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { rolldown } from "rolldown";
import { writeCommands } from "./commands.mjs";
import { writeCommonJs } from "./commonjs.mjs";
import { bundleNodeClient } from "./node-client.mjs";

const at = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url));

async function bundle(path, postBanner = "") {
  const made = await rolldown({ input: at(path), platform: "browser", logLevel: "warn" });
  const options = { format: "esm", minify: true, comments: false, codeSplitting: false, sourcemap: true, postBanner };
  await made.write({ ...options, dir: dirname(at(path)), entryFileNames: basename(path) });
}

/** Only release builds have this stamp. A development build is five times as large, and the best level takes seconds on it. */
const level = existsSync(at("generated/.stamp")) ? 9 : 1;

/** Returns a WebAssembly file as gzipped base64. A server's compression cannot find the repeats in plain base64. */
const packed = (path) => gzipSync(readFileSync(at(`generated/${path}_bg.wasm`)), { level, memLevel: 9 }).toString("base64");

/** @type {(file: string, parts: Record<string, unknown>) => void} */
function embed(file, parts) {
  const lines = Object.entries(parts).map(([name, value]) => `export const ${name} = ${JSON.stringify(value)};\n`);
  writeFileSync(at(`generated/inline/${file}`), lines.join(""));
}

mkdirSync(at("generated/inline"), { recursive: true });
embed("kernels.js", { KERNELS: packed("simd/remuda_simd") });

for (const path of readdirSync(at("dist"), { recursive: true })) {
  if (basename(path) === "worker.js") await bundle(`dist/${path}`);
}

// A page without a bundler cannot resolve a package's name.
const licence = readFileSync(new URL("LICENSE", import.meta.resolve("@noble/hashes/sha3.js")), "utf8");
await bundle("dist/common/keccak.js", `/*! Includes @noble/hashes.\n\n${licence}*/`);
const cipherLicence = readFileSync(new URL("LICENSE", import.meta.resolve("@noble/ciphers/aes.js")), "utf8");
await bundle("dist/documents/encrypt-now.js", `/*! Includes @noble/ciphers.\n\n${cipherLicence}*/`);
const joseLicence = readFileSync(new URL("LICENSE.md", import.meta.resolve("jose/package.json")), "utf8");
await bundle("dist/admin/endpoint/jwt.js", `/*! Includes jose.\n\n${joseLicence}*/`);
const pakoLicence = readFileSync(new URL("LICENSE", import.meta.resolve("pako/package.json")), "utf8");
await bundle("dist/inspect/export/gunzip.js", `/*! Includes pako.\n\n${pakoLicence}*/`);
const diffLicence = readFileSync(new URL("LICENSE", import.meta.resolve("diff/package.json")), "utf8");
await bundle("dist/tiptap/diff.js", `/*! Includes diff.\n\n${diffLicence}*/`);

const worker = readFileSync(at("dist/worker.js"), "utf8").replace(/\/\/# sourceMappingURL=.*\n?$/, "");
embed("parts.js", { WASM: packed("client/remuda_client"), WORKER: worker });

// A bundled server has none of the package's files, so it gets them as a module.
const external = ["bufferutil", "utf-8-validate"];
const thread = await rolldown({ input: at("dist/client/node-thread.js"), platform: "node", external, logLevel: "warn" });
const { output } = await thread.generate({ format: "cjs", minify: true, codeSplitting: false });
const MODULES = Object.fromEntries(["admin", "feeds", "verifier"].map((name) => [name, packed(`${name}/remuda_${name}`)]));
embed("node.js", { MODULES, THREAD: output[0].code });

await writeCommands(at("dist"));
await writeCommonJs(at("dist"));
await bundleNodeClient(at(""));
