/// <reference types="node" />
/** The package's own files. Plain paths keep server-side bundlers from following them. */
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export function packagePath(path: string): string {
  return join(fileURLToPath(import.meta.url), "../../..", path);
}

export async function readWasm(module: string): Promise<WebAssembly.Module> {
  return WebAssembly.compile(await readFile(packagePath(`generated/${module}/remuda_${module}_bg.wasm`)));
}
