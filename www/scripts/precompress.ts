/** Writes a Brotli and a gzip copy beside each built asset. The wiki's server sends the one that a browser accepts. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync, constants, gzipSync } from "node:zlib";
import type { Plugin } from "vite";

/** The best quality takes seconds for each megabyte, so only the module that every page waits for gets it. */
function quality(name: string, { length }: Buffer): number {
  const isOptimised = length < 2_000_000;
  return name.startsWith("remuda_client") && isOptimised ? constants.BROTLI_MAX_QUALITY : 5;
}

export function precompress(): Plugin {
  let assets = "";
  return {
    name: "remuda-precompress",
    apply: "build",
    configResolved({ root, build }) {
      assets = join(root, build.outDir, build.assetsDir);
    },
    closeBundle() {
      for (const name of readdirSync(assets).filter((name) => /\.(js|css|svg|wasm)$/.test(name))) {
        const path = join(assets, name);
        const bytes = readFileSync(path);
        const params = { [constants.BROTLI_PARAM_QUALITY]: quality(name, bytes) };
        writeFileSync(`${path}.br`, brotliCompressSync(bytes, { params }));
        writeFileSync(`${path}.gz`, gzipSync(bytes));
      }
    },
  };
}
