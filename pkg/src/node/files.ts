/// <reference types="node" />
/** The package's own files. Plain paths keep server-side bundlers from following them. */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { gunzipSync } from "node:zlib";

export function packagePath(path: string): string {
  return join(fileURLToPath(import.meta.url), "../../..", path);
}

/** Null in a server bundle that was deployed without the package's files. */
export function installedPath(path: string): string | null {
  // A CommonJS bundle has no `import.meta.url`.
  return import.meta.url?.startsWith("file:") && existsSync(packagePath(path)) ? packagePath(path) : null;
}

/** `url` finds the copy that a server's bundler made. */
export async function readWasm(module: string, url?: () => URL): Promise<WebAssembly.Module> {
  const path = `generated/${module}/remuda_${module}_bg.wasm`;
  const installed = installedPath(path);
  const embedded = installed ? null : await embeddedWasm(module);
  return WebAssembly.compile(
    embedded ? gunzipSync(Buffer.from(embedded, "base64")) : await readFile(installed ?? url?.() ?? packagePath(path)),
  );
}

/** A bundler follows these imports. */
async function embeddedWasm(module: string): Promise<string | null> {
  if (module === "admin") return (await import("../../generated/inline/node.js")).ADMIN_WASM;
  return module === "client" ? (await import("../../generated/inline/parts.js")).WASM : null;
}
