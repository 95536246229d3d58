/** These budgets guard against accidents, such as a large new dependency. They are no reason for a trick. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { brotliCompressSync, gzipSync } from "node:zlib";
import { rolldown } from "rolldown";
import { expect, test } from "vitest";

const at = (path: string) => fileURLToPath(new URL(path, import.meta.url));
const gzipped = (content: string | Uint8Array) => gzipSync(content, { level: 9 }).length;

/** The gzipped size of all scripts of some entry points, bundled and minified. The application brings Yjs itself. */
async function scripts(...entries: string[]): Promise<number> {
  const input = entries.map((name) => at(`../dist/${name}.js`));
  const bundle = await rolldown({ input, external: /^(yjs|y-protocols)(\/|$)/, platform: "browser", logLevel: "silent", preserveEntrySignatures: "allow-extension" });
  const { output } = await bundle.generate({ format: "esm", minify: true, comments: false });
  return output.reduce((sum, { code }) => sum + gzipped(code), 0);
}

const wasm = (path: string) => gzipped(readFileSync(at(`../generated/${path}_bg.wasm`)));

test("a page with a document, authors and presence downloads at most 840 kB of the package", async () => {
  const worker = gzipped(readFileSync(at("../dist/worker.js")));
  const bytes = (await scripts("index", "yjs", "presence")) + worker + wasm("client/remuda_client") + wasm("reader/remuda_reader");
  console.info(`A page with a document, authors and presence: ${bytes} bytes gzipped`);
  expect(bytes).toBeLessThanOrEqual(840_000);
});

const FIRST_PAGE = `import * as Y from "yjs";
import { connect } from "../dist/index.js";
import { RemudaProvider } from "../dist/yjs.js";
new RemudaProvider(connect("/access"), "page", new Y.Doc());`;

/** The scripts of a page with one document, Yjs included, and the first reader. A story of the world shows that its text needs no more. */
async function bytesBeforeText(): Promise<number> {
  const input = at("first-page.js");
  const page = { name: "page", resolveId: (id) => (id === input ? id : null), load: (id) => (id === input ? FIRST_PAGE : null) };
  const bundle = await rolldown({ input, platform: "browser", logLevel: "silent", preserveEntrySignatures: false, plugins: [page] });
  const { output } = await bundle.generate({ format: "esm", minify: true, comments: false });
  const downloaded = new Set([output[0]]);
  for (const { imports } of downloaded) for (const chunk of output) if (imports.includes(chunk.fileName)) downloaded.add(chunk);
  const files = [...[...downloaded].map(({ code }) => code), readFileSync(at("../generated/reader/remuda_reader_bg.wasm"))];
  return files.reduce((sum, file) => sum + brotliCompressSync(file).length, 0);
}

test("the first text of a document needs at most 162 kB in Brotli", async () => {
  const bytes = await bytesBeforeText();
  console.info(`Before the first text: ${bytes} bytes in Brotli`);
  expect(bytes).toBeLessThanOrEqual(162_000);
});

test("`remuda/verify` downloads at most 122 kB", async () => {
  const bytes = (await scripts("verify")) + wasm("verifier/remuda_verifier");
  console.info(`remuda/verify: ${bytes} bytes gzipped`);
  expect(bytes).toBeLessThan(122_000);
});

test("only the streaming module links the gRPC-Web transport", () => {
  // Cargo unifies the features of modules that it builds together. The linker keeps this export of wasm-streams.
  const linksTransport = (name: string): boolean =>
    readFileSync(at(`../generated/${name}/remuda_${name}.js`), "utf8").includes("IntoUnderlyingSource");
  expect(["client", "streaming"].filter(linksTransport)).toEqual(["streaming"]);
});
