import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import { rolldown } from "rolldown";
import { expect, test } from "vitest";

const at = (path: string) => fileURLToPath(new URL(path, import.meta.url));
const gzipped = (content: string | Uint8Array) => gzipSync(content, { level: 9 }).length;

/** What a page downloads of an entry: its modules as one, minified. What is imported only where it is needed is not counted. */
async function script(entry: string): Promise<number> {
  // Otherwise code that a lazy module shares would move to a chunk of its own, and go uncounted.
  const bundle = await rolldown({ input: at(`../src/${entry}.ts`), platform: "browser", logLevel: "silent", preserveEntrySignatures: "allow-extension" });
  const { output } = await bundle.generate({ format: "esm", minify: true, comments: false });
  // A chunk that the entry imports statically is downloaded with it.
  const chunks = output.filter((it) => it.type === "chunk" && (it === output[0] || output[0].imports.includes(it.fileName)));
  return chunks.reduce((sum, { code }) => sum + gzipped(code), 0);
}

const wasm = (path: string) => gzipped(readFileSync(at(`../generated/${path}_bg.wasm`)));

test("a page with a document, authors and presence downloads at most 580 kB of the package", async () => {
  // The client imports the last two when a stream has authors and a document has presence.
  const input = ["index", "yjs", "presence", "access/authors", "presence/documents"].map((name) => at(`../dist/${name}.js`));
  // The application brings Yjs itself.
  const bundle = await rolldown({ input, external: /^(yjs|y-protocols)(\/|$)/, platform: "browser", logLevel: "silent", preserveEntrySignatures: "allow-extension" });
  const { output } = await bundle.generate({ format: "esm", minify: true, comments: false });
  const downloaded = new Set(output.filter(({ isEntry }) => isEntry));
  for (const { imports } of downloaded) for (const chunk of output) if (imports.includes(chunk.fileName)) downloaded.add(chunk);
  const scripts = [...[...downloaded].map(({ code }) => code), readFileSync(at("../dist/worker.js"))];
  const bytes = scripts.reduce((sum, code) => sum + gzipped(code), wasm("client/remuda_client"));
  console.info(`A page with a document, authors and presence: ${bytes} bytes gzipped`);
  expect(bytes).toBeLessThanOrEqual(580_000);
});

// Audits of over 256 kB also load the SIMD kernels, which this does not count.
test("`remuda/verify` downloads at most 104 kB for a receipt or a small audit", async () => {
  expect((await script("verify")) + wasm("verifier/remuda_verifier")).toBeLessThan(104_000);
});
