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

test("the client's WebAssembly is at most 470 KB", () => {
  expect(wasm("client/remuda_client")).toBeLessThan(470_000);
});

test("the client's JavaScript is at most 48 KB, its worker and the SIMD kernels included", async () => {
  expect((await script("index")) + (await script("worker"))).toBeLessThan(48_000);
});

test("`remuda/verify` is at most 104 KB in all", async () => {
  expect((await script("verify")) + wasm("verifier/remuda_verifier")).toBeLessThan(104_000);
});
