import { join } from "node:path";
import type { Plugin } from "vite";
import { defineConfig } from "vite";

/** Entries that open connections: from the blocks of the documentation they lead to the provider of the test. */
const DOCUMENTED = /^remuda(\/(slim|streaming|streaming\/mls))?$/;

const documentation: Plugin = {
  name: "documentation",
  enforce: "pre",
  resolveId(id, importer) {
    if (!importer?.startsWith(join(import.meta.dirname, "blocks"))) return null;
    const [isOpening, entry = "/remuda"] = DOCUMENTED.exec(id) ?? [];
    if (isOpening) return join(import.meta.dirname, `documented${entry}.ts`);
    // What a file loader makes of it: its address.
    return id.endsWith(".wasm") ? this.resolve(`${id}?url`, importer, { skipSelf: true }) : null;
  },
};

export default defineConfig({
  root: import.meta.dirname,
  base: "./",
  logLevel: "error",
  plugins: [documentation],
  worker: { format: "es" },
  build: {
    target: "es2022",
    outDir: "dist",
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    rollupOptions: { input: { app: "app.html", document: "document.html", documentation: "documentation.html", editors: "editors.html", release: "release.html", team: "team.html", wiki: "wiki.html" } },
  },
});
