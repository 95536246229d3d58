import { createHash, createPublicKey, generateKeyPairSync } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { describe, expect, onTestFinished, test } from "vitest";
import { exportFork, items, outline } from "../src/inspect.js";
import { audit, auditTogether, verifyLaneProof, verifyReceipt, verifySnapshotAnchor } from "../src/verify.js";
import { remuda, sample, samplePath } from "./audit-support.js";

const { version } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));
const honest = sample("honest-fast");
const forked = sample("two-histories");
const OTHER = "11".repeat(32);
const codes = (found: { code: string }[]): string[] => found.map(({ code }) => code);
const refusal = (words: string): object => ({
  code: "client/invalid-argument",
  message: expect.stringContaining(words),
});

/** A sample's key, stream and items, read by `remuda/inspect`. `with` makes a file of other items. */
async function takeApart(name: string) {
  const file = sample(name);
  const seen = await outline(file);
  const rows = await items(new Blob([file]), seen, 0, seen.items);
  const all = rows.map(({ offset, length }) => file.subarray(offset, offset + length));
  return {
    trust: { providerKey: seen.head?.chain[0]?.stream?.providerKey ?? "", streamId: seen.head?.stream ?? "" },
    all,
    of: (kind: string): Buffer[] => all.filter((_, index) => rows[index].kind === kind),
    with(kept: Buffer[]): Buffer {
      const head = Buffer.from(file.subarray(0, seen.head?.bytes));
      head.writeUInt32BE(kept.length, head.length - 4);
      return Buffer.concat([head, ...kept]);
    },
  };
}

const fast = await takeApart("honest-fast");
const { trust } = fast;
const flipped = (bytes: Buffer, at: number): Uint8Array =>
  Uint8Array.from(bytes, (byte, index) => (index === at ? byte ^ 1 : byte));

describe("trust roots", () => {
  test("only a confirmed key verifies, and the report names its subject", async () => {
    expect((await audit(honest)).result).toBe("unconfirmed");
    expect((await audit(honest, { trust: { streamId: trust.streamId } })).result).toBe("unconfirmed");
    const report = await audit(honest, { trust });
    expect(report).toMatchObject({
      verdict: "consistent",
      result: "verified",
      subject: {
        stream: trust.streamId,
        provider_key: trust.providerKey,
        chain_id: String((await outline(honest)).head?.chainId),
      },
      file: { sha256: createHash("sha256").update(honest).digest("hex") },
      tool: { version },
    });
    const checkpoints = (await outline(honest)).timeline.rows.filter((row) => row.kind === "checkpoint");
    const ends = new Map(checkpoints.map(({ epoch, last }) => [String(epoch), String(last)]));
    expect(report.covered).toEqual([...ends].map(([epoch, last]) => ({ epoch, first: "0", last })));
    expect(report.cannot_detect.join()).toContain("mis-partitioning");
  });

  test.each([
    [{ providerKey: OTHER }, "verify/signature"],
    [{ streamId: OTHER }, "verify/stream-mismatch"],
    [{ chainId: 987654 }, "verify/context-mismatch"],
    [{ context: "01".repeat(41) }, "verify/context-mismatch"],
  ])("%o fails as %s", async (pin, code) => {
    const report = await audit(honest, { trust: { ...trust, ...pin } });
    expect(report).toMatchObject({
      verdict: "violations",
      result: "violations",
      findings: [{ code }],
      trust: { confirmed_by: [] },
    });
  });

  test("a file without proofs verifies nothing, even beside a genuine signature", async () => {
    const unproven = [fast.of("subscription")[0], fast.of("held-floor")[0], fast.of("record")[0]];
    expect(await audit(fast.with(unproven), { trust })).toMatchObject({
      verdict: "consistent",
      signatures: 1,
      result: "nothing-verified",
    });
    expect((await audit(fast.with([]), { trust })).result).toBe("nothing-verified");
  });

  test("a node that fails confirms nothing and hides no fork", async () => {
    const options = { trust: { ...trust, node: () => Promise.reject(new Error("down")) } };
    expect(await audit(honest, options)).toMatchObject({
      result: "unconfirmed",
      trust: { errors: [expect.stringContaining("down")] },
    });
    expect((await audit(forked, options)).result).toBe("violations");
  });

  test("a pinned key stands in for chain reads that are gone", async () => {
    const count = ((await outline(honest)).head?.bytes ?? 0) - 4;
    const bare = Buffer.concat([
      honest.subarray(0, 81),
      Buffer.alloc(4),
      fast.with(fast.of("held-floor")).subarray(count),
    ]);
    expect(codes((await audit(bare)).findings)).toContain("verify/key-unresolved");
    expect((await audit(bare, { trust })).result).toBe("verified");
    expect((await audit(bare, { trust: { providerKey: OTHER } })).result).toBe("violations");
  });

  test("keys and ids are read in their usual spellings", async () => {
    const raw = Buffer.from(trust.providerKey, "hex");
    const key = createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "Ed25519", x: raw.toString("base64url") } });
    const pem = key.export({ format: "pem", type: "spki" });
    const streamId = ` 0x${trust.streamId.toUpperCase().replace(/.{8}/g, "$& ")}\n`;
    for (const providerKey of [
      raw,
      pem,
      Buffer.from(`\ufeff${pem}`, "utf16le"),
      key.export({ format: "der", type: "spki" }),
      `0x01${trust.providerKey}`,
      raw.toString("base64"),
    ]) {
      expect((await audit(honest, { trust: { providerKey, streamId } })).result).toBe("verified");
    }
  });

  test("a pin that cannot be read is never ignored", async () => {
    const secret = generateKeyPairSync("ed25519").privateKey.export({ format: "pem", type: "pkcs8" });
    const wrong = {
      "a private key": { providerKey: secret },
      empty: { providerKey: "" },
      "64 hex digits": { streamId: "abcd" },
      "`stream`": { stream: OTHER },
      URL: { node: "example" },
    };
    for (const [words, pin] of Object.entries(wrong))
      await expect(audit(honest, { trust: pin })).rejects.toMatchObject(refusal(words));
  });
});

describe("blame", () => {
  test.each(["honest-fast", "honest-standard", "honest-group"])(
    "deleting any item of %s never convicts the provider",
    async (name) => {
      const file = await takeApart(name);
      const reports = await Promise.all(
        file.all.map((gone) => audit(file.with(file.all.filter((item) => item !== gone)))),
      );
      expect(reports.flatMap(({ blame }) => [...blame.contradictions, ...blame.signed])).toEqual([]);
      expect(reports.some(({ blame }) => blame.unattributed.length > 0)).toBe(true);
    },
  );

  test("a replay that lacks its first record is not verified", async () => {
    const file = await takeApart("honest-standard");
    const late = file.with(file.all.filter((item) => item !== file.of("record")[0]));
    expect(await audit(late)).toMatchObject({ verdict: "consistent", findings: [], result: "violations" });
    expect(await audit(late, file)).toMatchObject({
      verdict: "violations",
      findings: [{ code: "verify/global-chain" }],
    });
  });

  test("a deleted batch does not convict it either", async () => {
    expect((await audit(sample("skipped-batch"))).blame).toMatchObject({
      signed: [],
      unattributed: [{ code: "verify/checkpoint-predecessor" }],
    });
  });

  test("a fork between two files is exported as a file of its own", async () => {
    const file = await takeApart("two-histories");
    const [a, b] = (await audit(forked)).blame.contradictions[0].items;
    const files = [Buffer.from("notes"), sample("honest-standard"), gzipSync(honest), file.with([file.all[b]])];
    const joint = await auditTogether(files);
    expect(joint.files.map(({ verdict }) => verdict)).toEqual([
      "undecodable",
      "consistent",
      "consistent",
      "consistent",
    ]);
    expect(joint).toMatchObject({
      verdict: "violations",
      forks: [{ code: "evidence/checkpoint-fork", files: [2, 3], items: [a, 0] }],
    });
    expect(await audit(await exportFork(files, joint.forks[0]), { trust })).toMatchObject({
      findings: [],
      evidence: [{ items: [0, 1] }],
    });
    expect(await auditTogether([honest, honest], { trust })).toMatchObject({
      result: "verified",
      forks: [],
      notes: [],
    });
  });
});

describe("single objects", () => {
  const [item] = fast.of("checkpoint");
  // Item tag and length, frame version and tag, subscription id, checkpoint, count of proofs.
  const [checkpoint, proof] = [item.subarray(39, 360), item.subarray(364)];

  test("a receipt verifies in every framing, and only under its root", async () => {
    for (const form of [
      item,
      item.subarray(5),
      item.subarray(7),
      checkpoint,
      `0x02${checkpoint.toString("hex")}`,
      checkpoint.toString("base64"),
    ]) {
      expect(await verifyReceipt(form, trust)).toMatchObject({
        result: "verified",
        receipt: { kind: "checkpoint", first: "0" },
      });
    }
    const standard = await takeApart("honest-standard");
    expect(await verifyReceipt(standard.of("record")[0], standard.trust)).toMatchObject({
      result: "verified",
      receipt: { kind: "append-receipt" },
    });
    expect((await verifyReceipt(checkpoint, {})).result).toBe("nothing-verified");
    expect(codes((await verifyReceipt(checkpoint, { providerKey: OTHER })).findings)).toEqual(["verify/signature"]);
    expect(codes((await verifyReceipt(checkpoint, { ...trust, streamId: OTHER })).findings)).toEqual([
      "verify/stream-mismatch",
    ]);
    await expect(verifyReceipt('{"a": 1}', trust)).rejects.toMatchObject(refusal("JSON"));
  });

  test("every byte of a receipt counts", async () => {
    for (const at of checkpoint.keys()) {
      const outcome = await verifyReceipt(flipped(checkpoint, at), trust).then(
        ({ result }) => result,
        ({ code }) => code,
      );
      expect(["violations", "client/invalid-argument"], `byte ${at}`).toContain(outcome);
    }
  });

  test("a lane proof must fold into its own checkpoint and be about the expected lane", async () => {
    const lane = proof.subarray(0, 32);
    expect((await verifyLaneProof({ checkpoint, proof }, trust, { lane })).result).toBe("verified");
    expect((await verifyLaneProof(item, trust, { lane: OTHER })).result).toBe("violations");
    const next = fast.of("checkpoint")[1].subarray(39, 360);
    expect(codes((await verifyLaneProof({ checkpoint: next, proof }, trust)).findings)).toEqual(["verify/range-root"]);
    await expect(verifyLaneProof(checkpoint, trust)).rejects.toMatchObject(refusal("without a lane proof"));
  });

  test("a snapshot needs its receipt, its bytes and a trusted application key", async () => {
    const file = await takeApart("honest-snapshot");
    const [snapshot] = file.of("snapshot");
    const root = { ...file.trust, applicationKey: snapshot.subarray(-33) };
    const end = -33 - (await outline(sample("honest-snapshot"))).snapshots.rows[0].bytes;
    const parts = {
      manifest: snapshot.subarray(1, end - 326),
      receipt: snapshot.subarray(end - 326, end - 4),
      bytes: snapshot.subarray(end, -33),
    };
    const found = async (changed: object, pins = {}): Promise<string[]> =>
      codes((await verifySnapshotAnchor({ ...parts, ...changed }, { ...root, ...pins })).findings);
    expect((await verifySnapshotAnchor(parts, root)).result).toBe("verified");
    expect((await verifySnapshotAnchor(snapshot, file.trust)).result).toBe("unconfirmed");
    expect(await found({}, { applicationKey: trust.providerKey })).toEqual(["verify/signature"]);
    expect(await found({ bytes: new Uint8Array() })).toEqual(["verify/snapshot-hash"]);
    expect(await found({ receipt: fast.of("checkpoint").at(-1)?.subarray(39, 360) })).toEqual([
      "verify/stream-mismatch",
      "verify/snapshot-receipt-binding",
    ]);
  });
});

describe("files as people bring them", () => {
  const wrapped = (text: string): string => text.replace(/.{75}/g, "$&\r\n");
  const forms: Record<string, (file: Buffer) => Buffer> = {
    plain: (file) => file,
    gzip: (file) => gzipSync(file),
    "a BOM": (file) => Buffer.concat([Buffer.from("\ufeff"), file]),
    "hex with 0x": (file) => Buffer.from(file.toString("hex").replace(/../g, "0x$&, ")),
    "wrapped hex": (file) => Buffer.from(`\ufeff${wrapped(file.toString("hex").toUpperCase())}\n`),
    "UTF-16 base64": (file) => Buffer.from(`\ufeff${wrapped(file.toString("base64"))}`, "utf16le"),
    "base64url of gzip": (file) => Buffer.from(gzipSync(file).toString("base64url")),
    "gzip of hex": (file) => gzipSync(file.toString("hex")),
    certutil: (file) =>
      Buffer.from(
        `-----BEGIN CERTIFICATE-----\r\n${wrapped(file.toString("base64"))}\r\n-----END CERTIFICATE-----\r\n`,
      ),
  };

  test.each(Object.entries(forms))("%s gives the same report, and damage hides no fork", async (_, encode) => {
    const [plain, bytes] = [await audit(honest), encode(honest)];
    const stream = new ReadableStream<Uint8Array>({
      start(controller) {
        for (let at = 0; at < bytes.length; at += 333) controller.enqueue(bytes.subarray(at, at + 333));
        controller.close();
      },
    });
    expect(await audit(stream)).toEqual({ ...plain, file: { ...plain.file, encodings: expect.any(Array) } });
    const file = await takeApart("two-histories");
    const cut = encode(file.with([...file.all, ...(await takeApart("honest-standard")).all])).subarray(0, -200);
    expect((await audit(cut)).verdict).toBe("undecodable");
    for (const damaged of [cut, Buffer.concat([encode(forked), Buffer.from("\n!")])]) {
      expect(await audit(damaged)).toMatchObject({
        result: "violations",
        blame: { contradictions: [{ code: "evidence/checkpoint-fork" }] },
      });
    }
  });

  test("a damaged file is never verified", async () => {
    const gzip = gzipSync(honest);
    for (const file of [honest.subarray(0, -1), gzip.subarray(0, -1), flipped(gzip, gzip.length - 6)]) {
      expect(await audit(file, { trust })).toMatchObject({
        verdict: "undecodable",
        result: "nothing-verified",
        readable: { verdict: "consistent" },
      });
    }
  });

  test("decompression is bounded", async () => {
    expect((await audit(gzipSync(honest), { maxDecompressedBytes: 10_000 })).file.problem).toContain(
      "expands beyond 10000",
    );
    const zeros = gzipSync(Buffer.alloc(1 << 24));
    const endless = new ReadableStream<Uint8Array>({
      start: (controller) => controller.enqueue(gzipSync(honest)),
      pull: (controller) => controller.enqueue(zeros),
    });
    expect((await audit(endless)).verdict).toBe("undecodable");
  });

  test.each([
    ["an empty file", ""],
    ["a zip archive", "PK\x03\x04"],
    ["HTML", "<!doctype html>"],
    ["an audit report", '{"verdict":"consistent"}'],
    ["JSON inside gzip", gzipSync("[1]")],
  ])("%s is named", async (name, content) => {
    expect((await audit(Buffer.from(content))).file.problem).toContain(name);
  });
});

describe("the command line", () => {
  const pinned = ["--provider-key", trust.providerKey];

  test.each(["audit", "verify", "inspect", "tail", "watch"])("%s has --help and --version", async (name) => {
    expect(await remuda([name, "--help"])).toMatchObject({ code: 0, out: expect.stringContaining(`remuda ${name}`) });
    expect(await remuda([name, "--version"])).toMatchObject({ code: 0, out: expect.stringContaining(version) });
  });

  test("an audit passes only a verified file", async () => {
    expect((await remuda(["audit", "-"], honest)).code).toBe(4);
    expect((await remuda(["audit", "-", ...pinned], Buffer.concat([forked, Buffer.from("!")]))).code).toBe(1);
    expect((await remuda(["audit", "-", "--strict", ...pinned], gzipSync(honest))).code).toBe(0);
    expect((await remuda(["audit", "-", "--provider-key", OTHER], honest)).code).toBe(1);
  });

  test("a folder is audited together, and its forks are saved", async () => {
    const folder = mkdtempSync(join(tmpdir(), "remuda-audit-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const files = {
      "a.txt": forked.toString("base64"),
      "b.audit": "",
      "c.gz": gzipSync(sample("feed-equivocation")),
      "notes.md": "# Notes",
    };
    for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
    const { code, out } = await remuda(["audit", folder, "--json", "--evidence", join(folder, "out")]);
    const verdicts = ["violations", "undecodable", "violations"].map((verdict) => ({ verdict }));
    expect([code, JSON.parse(out)]).toMatchObject([1, { files: verdicts, skipped: [join(folder, "notes.md")] }]);
    expect((await remuda(["audit", join(folder, "out"), ...pinned])).out).toContain(
      "checkpoint-fork: signed by the provider",
    );
  });

  test("verify takes what inspect prints", async () => {
    const { out } = await remuda(["inspect", samplePath("honest-fast"), "--item", "6", "--hex"]);
    expect((await remuda(["verify", "-", ...pinned], out)).code).toBe(0);
    expect((await remuda(["verify", out])).code).toBe(4);
    expect(await remuda(["inspect", "-"], "<html>")).toMatchObject({ code: 2, err: expect.stringContaining("HTML") });
  });
});
