import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { brotliCompress, gzip } from "node:zlib";
import { serwist } from "@serwist/vite";
import { defineConfig } from "vite";

const remuda = fileURLToPath(new URL(".", import.meta.resolve("remuda/package.json")));

/** Writes a Brotli and a gzip copy of each file, which start.js serves. @type {import("vite").Plugin} */
const precompress = {
  name: "precompress",
  async writeBundle({ dir = "" }, bundle) {
    const compress = async (/** @type {string} */ name) => {
      const path = join(dir, name);
      const bytes = await readFile(path);
      await writeFile(`${path}.br`, await promisify(brotliCompress)(bytes));
      await writeFile(`${path}.gz`, await promisify(gzip)(bytes, { level: 9 }));
    };
    await Promise.all(Object.keys(bundle).map(compress));
  },
};

/** A service worker caches every built file, so that the page reloads offline. */
const offline = serwist({
  swSrc: "sw.js",
  swDest: "sw.js",
  globDirectory: fileURLToPath(new URL("dist", import.meta.url)),
  globPatterns: ["**/*.{html,js,css,wasm}"],
  maximumFileSizeToCacheInBytes: 16 << 20,
  rollupFormat: "iife",
});

export default defineConfig({
  root: "web",
  plugins: [offline, precompress],
  build: { outDir: "../dist", emptyOutDir: true },
  // Remuda finds its worker and its WebAssembly beside its own files.
  optimizeDeps: { exclude: ["remuda"] },
  // By default Vite would serve the whole project, with the server's code and a DATA_DIR in it.
  server: { host: "127.0.0.1", fs: { allow: [".", "../node_modules", remuda] } },
});
