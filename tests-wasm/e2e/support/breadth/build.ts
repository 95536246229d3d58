/** Bundles the programs of `pages/breadth`, for a page and for Node. */
import { join } from "node:path";
import { build } from "vite";
import { PAGES } from "../pages.js";

const SOURCES = join(PAGES, "../breadth");
export const PAGE_BUILD = join(PAGES, "breadth-page");
export const NODE_BUILD = join(PAGES, "breadth-node");

export async function buildPrograms(): Promise<void> {
  const shared = { root: SOURCES, configFile: false, logLevel: "error" } as const;
  const output = { target: "es2022", emptyOutDir: true, assetsInlineLimit: 0 };
  await build({ ...shared, worker: { format: "es" }, build: { ...output, outDir: PAGE_BUILD } });
  await build({ ...shared, ssr: { external: true }, build: { ...output, outDir: NODE_BUILD, ssr: "node.ts" } });
}
