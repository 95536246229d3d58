/** The vectors of `spec/EXPORTS.md`, whole and damaged. The world's stories make exports. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  type Audited,
  audited,
  CERTIFICATE,
  type Frame,
  framesOf,
  RECORD,
  resealed,
  withHeader,
} from "../../tests-wasm/world/support/exports.js";
import { plainChunks } from "../src/inspect/export/magic.js";
import * as inspect from "../src/inspect.js";
import { gzipForms } from "./audit-support.js";

const VECTORS = JSON.parse(readFileSync(join(import.meta.dirname, "vectors/exports.json"), "utf8")).map((vector) => ({
  ...vector,
  file: Buffer.from(vector.file, "hex"),
}));
const SIGNED = VECTORS.find(({ name }) => name === "fast-signed-terms");
const SEED = process.env.REMUDA_SEED ?? "";
/** The full tier changes every byte. The default tier changes at least one of each id, digest, key and signature. */
const STRIDE = process.env.REMUDA_FULL === "1" ? 1 : 32;

const random = (...place: unknown[]): number =>
  createHash("sha256")
    .update(SEED + place.join())
    .digest()
    .readUInt32BE();
const audit = (file: Uint8Array, trust: object): Promise<Audited> => audited({ inspect }, file, { trust });

function remuda(args: string[], input?: Buffer): { status: number; stdout: string; stderr: string } {
  return spawnSync(process.execPath, [join(import.meta.dirname, "../bin/remuda.mjs"), ...args], {
    input,
    encoding: "utf8",
  });
}

test.each(VECTORS)("$name is $result", async ({ file, trust, result, period, entries }) => {
  expect(await audit(file, trust)).toMatchObject({ result, ...(entries && { period, list: entries }) });
});

function* damaged(frames: Frame[]): Generator<[string, Frame[]]> {
  for (const [at, [tag, body]] of frames.entries()) {
    for (let count = 1; at + count < frames.length; count++)
      yield [`remove ${count} at ${at}`, frames.toSpliced(at, count)];
    yield [`repeat ${at}`, frames.toSpliced(at, 0, frames[at])];
    for (let other = 0; other < at; other++)
      yield [`swap ${other} ${at}`, frames.with(at, frames[other]).with(other, frames[at])];
    yield [`retag ${at}`, frames.with(at, [1 + (random(at) % 11), body])];
    if (tag === RECORD)
      yield [`drop key ${at}`, frames.with(at, [tag, Buffer.concat([body.subarray(0, -33), Buffer.of(0)])])];
    for (let byte = random(at) % STRIDE; byte < body.length; byte += STRIDE) {
      const changed = Buffer.from(body);
      changed[byte] ^= 1 << (random(at, byte) % 8);
      yield [`flip ${at}:${byte}`, frames.with(at, [tag, changed])];
    }
  }
  for (const field of Object.keys(JSON.parse(String(frames[0][1]))))
    for (const value of [undefined, true, false, 1, 2 ** 52, "all", ["11".repeat(32)]])
      yield [`${field} = ${value}`, withHeader(frames, { [field]: value })];
}

describe.each(VECTORS.filter(({ entries }) => entries))("$name", ({ file, trust, entries }) => {
  test("is never verified with a changed entry, even with a corrected digest", { timeout: 900_000 }, async () => {
    const results = new Set<string>();
    for (const [damage, frames] of damaged(framesOf(file))) {
      const { result, list } = await audit(resealed(frames), trust);
      results.add(result);
      if (result === "verified") expect(list, damage).toEqual(entries);
    }
    expect(results).toContain("violations");
  });

  test("is incomplete when it is cut, and fails when it is extended", async () => {
    const frames = framesOf(file);
    for (const at of frames.keys())
      for (const more of [0, 3, 20]) {
        const cut = file.subarray(0, resealed(frames.slice(0, at)).length + more);
        expect(await audit(cut, trust)).toMatchObject({ result: "incomplete", proven: [] });
      }
    expect((await audit(Buffer.concat([file, Buffer.of(0)]), trust)).result).toBe("violations");
  });
});

test.each(VECTORS.filter(({ name }) => name.endsWith("encrypted")))(
  "$name cannot pass for a longer period",
  async ({ file, trust }) => {
    const without = async (field: string): Promise<string> =>
      (await audit(resealed(withHeader(framesOf(file), { [field]: undefined })), trust)).result;
    expect([await without("fromMs"), await without("toMs")]).toEqual(["incomplete", "violations"]);
  },
);

test("only the auditor's own keys make an export verified", async () => {
  const { file, trust } = SIGNED;
  for (const name of ["providerKey", "authority"])
    expect((await audit(file, { ...trust, [name]: undefined })).result).toBe("unconfirmed");
  for (const name of Object.keys(trust))
    expect(await audit(file, { ...trust, [name]: "11".repeat(32) })).toMatchObject({
      result: "violations",
      entries: 0,
    });
  await expect(audit(file, { stream: trust.streamId })).rejects.toThrow("not `stream`");
  await expect(audit(Buffer.from("<html></html>"), trust)).rejects.toThrow("HTML");
});

test.each([
  ["=1+1", "'=1+1"],
  [" @SUM(A1)", "' @SUM(A1)"],
  ["a;-2\n+3", "a;'-2\n'+3"],
  ['say "a-b"', 'say ""a-b""'],
])("a spreadsheet takes %j for text", (text, cell) => {
  expect(inspect.csvLine({ ...SIGNED.entries[0], text }).split('"json",')[1]).toBe(`"${cell}"\r\n`);
});

test("the command gives the same entries and verdict, and a user's text cannot forge its lines", () => {
  const { file, trust, entries } = SIGNED;
  const args = ["audit", "-", "--provider-key", trust.providerKey, "--authority", trust.authority];
  const { status, stdout } = remuda([...args, "--json"], file);
  expect(
    stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line)),
  ).toMatchObject([...entries, { result: "verified" }]);
  const cut = remuda(args, file.subarray(0, -1));
  expect([status, cut.status]).toEqual([0, 4]);
  expect(cut.stdout.match(/.*(Verified|Incomplete)/g)).toEqual(["  | Verified", "Incomplete"]);
});

test("the command compares the last export with the files before it", () => {
  const folder = join(import.meta.dirname, "../../www/public/export-samples");
  const { providerKey, authority } = JSON.parse(readFileSync(join(folder, "keys.json"), "utf8"));
  const keys = ["--provider-key", providerKey, "--authority", authority];
  const beside = (name: string) => remuda(["audit", join(folder, "first-year.export"), join(folder, name), ...keys]);
  expect(beside("second-year.export")).toMatchObject({ status: 0, stdout: expect.stringContaining("unchanged since") });
  expect(beside("rewritten.export")).toMatchObject({ status: 1, stdout: expect.stringContaining("cracked valve") });
  const besideFolder = remuda(["audit", folder, join(folder, "rewritten.export"), ...keys]);
  expect(besideFolder).toMatchObject({ status: 1, stdout: expect.stringContaining("cracked valve") });
  expect(besideFolder.stdout.match(/^Export \d of 3: .*rewritten\.export": /gm)).toHaveLength(1);
  const years = ["first-year.export", "second-year.export", "keys.json"].map((name) => join(folder, name));
  expect(remuda(["audit", ...years, ...keys])).toMatchObject({
    status: 4,
    stdout: expect.stringContaining('keys.json" is damaged, or is no export'),
  });
});

test("the command audits a folder's latest export, and marks the CSV beside a damaged year", () => {
  const samples = join(import.meta.dirname, "../../www/public/export-samples");
  const { providerKey, authority } = JSON.parse(readFileSync(join(samples, "keys.json"), "utf8"));
  const folder = mkdtempSync(join(tmpdir(), "remuda-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const csv = join(folder, "entries.csv");
  const args = ["audit", folder, "--provider-key", providerKey, "--authority", authority, "--csv", csv];
  const first = readFileSync(join(samples, "first-year.export"));
  writeFileSync(join(folder, "9.export"), first);
  writeFileSync(join(folder, "10.export"), readFileSync(join(samples, "second-year.export")));
  expect(remuda(args)).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/10\.export" continues .*9\.export"/),
  });
  expect(readFileSync(csv, "utf8").match(/"verified"/g)).toHaveLength(3);

  first[first.length >> 1] ^= 1;
  writeFileSync(join(folder, "9.export"), first);
  const { status, stdout } = remuda(args);
  expect(status).toBe(1);
  expect(stdout).toMatch(/10\.export" itself is verified.*\nFailed: ".*9\.export" is damaged\n$/s);
  const [, warning, ...rows] = readFileSync(csv, "utf8").split("\r\n");
  expect(warning).toMatch(/"note","Failed: /);
  expect(rows.filter((row) => row.includes('"signed (export failed)"'))).toHaveLength(3);
  expect(rows.join()).not.toMatch(/verified/i);
});

test.each(VECTORS.filter(({ entries }) => entries))(
  "one changed bit of $name is named as damage, with no other cause",
  { timeout: 900_000 },
  async ({ file, trust }) => {
    for (let byte = 8 + (random("bit") % STRIDE); byte < file.length; byte += STRIDE) {
      const changed = Buffer.from(file);
      changed[byte] ^= 1 << (random(byte) % 8);
      const { headline, problems, notices, blamed } = await audit(changed, trust);
      expect({ headline, problems, notices, blamed }, `byte ${byte}`).toEqual({
        headline: expect.stringMatching(/^(Failed|Incomplete): this export is damaged$/),
        problems: [expect.stringMatching(/^This export is damaged\. (The file was changed|It is cut off)/)],
        notices: [],
        blamed: ["this export"],
      });
    }
  },
);

test("a certificate after its first use is a violation", async () => {
  const { file, trust } = VECTORS.find(({ name }) => name === "standard-authors");
  const frames = framesOf(file);
  const at = frames.findIndex(([tag]) => tag === CERTIFICATE);
  const late = frames.toSpliced(at, 1).toSpliced(-1, 0, frames[at]);
  expect(await audit(resealed(late), trust)).toMatchObject({
    result: "violations",
    problems: [expect.stringContaining("out of place")],
  });
});

test.each(VECTORS.filter(({ earlier }) => earlier))(
  "the command's headline, report and CSV have the erasures of $name",
  ({ file, trust, earlier, erasedSince }) => {
    const folder = mkdtempSync(join(tmpdir(), "remuda-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const [old, csv] = [join(folder, "old.export"), join(folder, "entries.csv")];
    writeFileSync(old, Buffer.from(earlier, "hex"));
    const keys = ["--provider-key", trust.providerKey, "--erasure-key", trust.erasureKey];
    const { status, stdout } = remuda(["audit", old, "-", ...keys, "--csv", csv], file);
    expect(status).toBe(0);
    expect(stdout).toMatch(/\nVerified: 4 entries, 2 erased by the owner, unchanged since .*\n$/);
    expect(stdout.match(/(?<=^Erased: Entry )\d+/gm).map(Number)).toEqual(erasedSince);
    expect(stdout).toMatch(/erased by the owner .*\n {2}\| "the password is hunter2.*excerpt\. "\n/);
    const kinds = readFileSync(csv, "utf8").match(/(?<=,")(erased|json|note)(?=",)/g);
    expect(kinds.join(" ")).toBe("erased json erased json note note note note");
  },
);

test("a gzipped export gives the same result, also as an earlier file, in single bytes and in the command", async () => {
  const { file, trust, entries } = SIGNED;
  const packed = gzipSync(file);
  expect(await inspect.isExport(new Blob([packed]))).toBe(true);
  expect(await inspect.isExport(new Blob([gzipSync("other text")]))).toBe(false);
  expect(await audit(packed, trust)).toMatchObject({ result: "verified", list: entries });
  const bytewise = new ReadableStream({
    start(output) {
      for (const byte of packed) output.enqueue(Uint8Array.of(byte));
      output.close();
    },
  });
  expect(await inspect.auditExport(bytewise, { trust, earlier: packed })).toMatchObject({
    result: "verified",
    comparisons: [{ result: "continues" }],
  });
  const keys = ["--provider-key", trust.providerKey, "--authority", trust.authority];
  expect(remuda(["audit", "-", ...keys], packed).status).toBe(0);
  expect((await audit(packed.subarray(0, -100), trust)).problems).toEqual([expect.stringContaining("cut off")]);
  await expect(audit(gzipSync("<html></html>"), trust)).rejects.toThrow("HTML");
});

test.each(gzipForms(SIGNED.file))("$name is verified only if it has every byte", async ({ bytes, isWhole }) => {
  const report = await audit(bytes, SIGNED.trust);
  expect(report.result === "verified").toBe(isWhole);
  const bytewise = ReadableStream.from(Array.from(bytes, (byte) => Uint8Array.of(byte)));
  const { result, problems, entries } = report;
  expect(await inspect.auditExport(bytewise, { trust: SIGNED.trust })).toMatchObject({ result, problems, entries });
});

test("gzip that expands to many buffers is unpacked whole", async () => {
  const plain = Buffer.alloc(1 << 20, "a repeated entry ");
  const parts: Uint8Array[] = [];
  for await (const part of plainChunks(Buffer.concat([gzipSync(plain), gzipSync(plain)]), undefined)) parts.push(part);
  expect(Buffer.concat(parts).equals(Buffer.concat([plain, plain]))).toBe(true);
});

test("an export of another stream is not compared", async () => {
  const earlier = VECTORS.find(({ name }) => name === "standard-authors").file;
  expect(await inspect.auditExport(SIGNED.file, { trust: SIGNED.trust, earlier })).toMatchObject({
    result: "incomplete",
    comparisons: [{ result: "incomparable" }],
  });
});

test("different names differ in their visible ASCII characters", () => {
  const alike = ["ace", "ace ", " ace", "a\u200bce", "\u0430ce", "\u0430\u0441\u0435", "ace\\u{20}", "\u202eeca"];
  const names = [...alike, "a b", "a  b", "a\u00a0b", "\u00e9", "e\u0301", `${"x".repeat(70)}1`, `${"x".repeat(70)}2`];
  const shown = names.map((name) => inspect.quotedName(name).replace(/[^!-~]/g, ""));
  expect(new Set(shown).size).toBe(names.length);
  expect(shown[0]).toBe('"ace"');
});

test("`remuda inspect` prints times, short ids and plain fields", () => {
  const sample = join(import.meta.dirname, "../../www/public/samples/honest-fast.audit");
  expect(remuda(["inspect", sample]).stdout).toMatch(/checkpoint .* [\da-f]{8}…, at \d{4}-.* UTC/);
  const { stdout } = remuda(["inspect", sample, "--item", "6"]);
  expect(stdout).toMatch(/committed at ms: \d+, \d{4}-/);
  expect(stdout).not.toMatch(/[{}_]|Some\(/);
});
