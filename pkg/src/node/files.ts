/// <reference types="node" />
/** The package's own files. Plain paths keep server-side bundlers from following them. */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { gunzipSync } from "node:zlib";
import { CommonError } from "../common/common-error.js";
import { refuseEdgeRuntime } from "../common/edge-runtime.js";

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
  refuseEdgeRuntime();
  const path = `generated/${module}/remuda_${module}_bg.wasm`;
  const installed = installedPath(path);
  const embedded = installed ? null : await embeddedWasm(module);
  if (embedded) return WebAssembly.compile(gunzipSync(Buffer.from(embedded, "base64")));
  const read = async (): Promise<Uint8Array<ArrayBuffer>> => readFile(installed ?? url?.() ?? packagePath(path));
  const bytes = await read().catch((thrown: unknown) => {
    if (installed) throw thrown;
    const details = `this bundle lacks ${path}; mark remuda as external, and install it beside the server`;
    throw CommonError.client("client/wasm-missing", details, thrown);
  });
  return WebAssembly.compile(bytes);
}

/** A bundler follows these imports. */
async function embeddedWasm(module: string): Promise<string | undefined> {
  if (module === "client") return (await import("../../generated/inline/parts.js")).WASM;
  const modules: Record<string, string> = (await import("../../generated/inline/node.js")).MODULES;
  return modules[module];
}
