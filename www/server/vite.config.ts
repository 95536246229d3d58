import { defineConfig } from "vite";

/** Bundles the parts of the server that share TypeScript modules with the page. */
export default defineConfig({
  publicDir: false,
  ssr: { external: ["remuda"] },
  build: { ssr: "server/bundle.ts", outDir: "server/dist", target: "node20" },
});
