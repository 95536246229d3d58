/** The page's sample recordings, and the command line. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";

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

/** The forms in which tools and transfers leave a gzipped file. `isWhole` says whether it still has every plain byte. */
export function gzipForms(plain: Uint8Array): { name: string; bytes: Buffer<ArrayBuffer>; isWhole: boolean }[] {
  const packed = gzipSync(plain);
  const half = plain.length >> 1;
  const damaged = (at: number): Buffer => Buffer.from(packed).fill(0xff, at, at + 4);
  const forms: [name: string, parts: Uint8Array[], isWhole: boolean][] = [
    ["one-member", [packed], true],
    ["uncompressed", [gzipSync(plain, { level: 0 })], true],
    ["two-members", [gzipSync(plain.subarray(0, half)), gzipSync(plain.subarray(half))], true],
    ["empty-members", [gzipSync(""), packed, gzipSync("")], true],
    ["padded", [packed, Buffer.alloc(10_240)], true],
    ["with-line-end", [packed, Buffer.from("\r\n")], true],
    ["with-footer", [packed, Buffer.from("Scanned for viruses. ".repeat(10))], true],
    ["wrong-checksum", [damaged(packed.length - 8)], true],
    ["cut-trailer", [packed.subarray(0, -4)], true],
    ["cut", [packed.subarray(0, -100)], false],
    ["damaged", [damaged(packed.length >> 1)], false],
  ];
  return forms.map(([name, parts, isWhole]) => ({ name: `${name}.export.gz`, bytes: Buffer.concat(parts), isWhole }));
}
