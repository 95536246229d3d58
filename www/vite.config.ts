import { defineConfig } from "vite";
import { FIRST_PAGES, LATER_PAGES } from "./scripts/pages.mjs";
import { PLACEHOLDER, placeholders } from "./scripts/placeholders.ts";
import { precompress } from "./scripts/precompress.ts";
import { offline } from "./shared/offline/plugin.ts";

/** Each page's HTML file, and the folder of its bundle's name. */
const PAGE_SOURCES = Object.entries({ ...FIRST_PAGES, ...LATER_PAGES }).flat();

/** The mode `first-pages` builds what a first `cargo xtask demo` serves while it compiles the rest. */
export default defineConfig(({ mode }) => ({
  // The pages can be served from any folder.
  base: "./",
  plugins: [offline(), mode === "first-pages" ? placeholders(Object.values(LATER_PAGES)) : precompress()],
  worker: { format: "es" },
  // The package finds its worker and its WebAssembly beside itself.
  optimizeDeps: { exclude: ["remuda"] },
  // By default Vite would serve the whole checkout, with the keys of the demo and of any wiki in it.
  server: { fs: { allow: [...PAGE_SOURCES, "shared", "node_modules", "../node_modules", "../pkg/dist", "../pkg/generated"] } },
  build: {
    target: "es2022",
    // A strict policy allows no data: URLs.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    rollupOptions: { input: { ...FIRST_PAGES, ...(mode === "first-pages" ? { building: PLACEHOLDER } : LATER_PAGES) } },
  },
}));
