/** The page's sample recordings, and the command line. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

export const BIN: string = fileURLToPath(new URL("../bin/remuda.mjs", import.meta.url));

export const samplePath = (name: string): string =>
  fileURLToPath(new URL(`../../www/public/samples/${name}.audit`, import.meta.url));

export const sample = (name: string): Buffer<ArrayBuffer> => readFileSync(samplePath(name));

export function remuda(
  args: string[],
  input: Uint8Array | string = "",
): Promise<{ code: number | null; out: string; err: string }> {
  return new Promise((resolve) => {
    const child = execFile(process.execPath, [BIN, ...args], { maxBuffer: 1 << 26 }, (_, out, err) =>
      resolve({ code: child.exitCode, out, err }),
    );
    child.stdin?.end(input.length > 0 ? input : undefined);
  });
}
