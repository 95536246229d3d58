import { defineConfig } from "vite";

/** Bundles `--export` for Node, because it shares TypeScript modules with the page. */
export default defineConfig({
  publicDir: false,
  ssr: { external: ["remuda"] },
  build: { ssr: "server/backup.ts", outDir: "server/dist", target: "node20" },
});
