import { fileURLToPath } from "node:url";
import { defineConfig } from "vite";

const remuda = fileURLToPath(new URL(".", import.meta.resolve("remuda/package.json")));

export default defineConfig({
  root: "web",
  build: { outDir: "../dist", emptyOutDir: true },
  // Remuda finds its worker and its WebAssembly beside its own files.
  optimizeDeps: { exclude: ["remuda"] },
  // By default Vite would serve the whole project, with the owner's keys.
  server: { host: "127.0.0.1", fs: { allow: [".", "../node_modules", remuda] } },
});
